//! Writes the commands that let connection tracking follow the NAT connections, without harm to a failover.

use std::collections::BTreeSet;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Forward, Protocol};
use lvs_core::runtime::firewall::{Chain, Position, Ruleset, UfwLine, iptables_program};
use lvs_core::shell::word;
use lvs_protocol::firewall_rules::{Conditions, firewalld_keep_source};
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::site::Site;
use super::traffic::Traffic;
use super::{Tool, ports};

const SYSCTL_FILE: &str = "/etc/sysctl.d/91-lvs-nat.conf";

/// Returns the sources that the replies of the NAT real servers have when they leave the director.
pub(super) fn reply_sources(
    site: &Site,
    traffic: &Traffic,
    present: &Ruleset,
) -> BTreeSet<(Protocol, Endpoint)> {
    let mut sources = BTreeSet::new();
    for service in &traffic.services {
        if service.servers.iter().any(|(_, forward)| *forward == Forward::Masq) {
            let ranges = ports::of(service.key, site, present);
            sources.extend(ranges.into_iter().map(|ports| (ports.protocol, ports.endpoint())));
        }
    }
    sources
}

pub(super) fn commands(tool: Tool, site: &Site, traffic: &Traffic, present: &Ruleset) -> Vec<String> {
    if traffic.nat_servers.is_empty() {
        return Vec::new();
    }

    let mut exemptions = BTreeSet::new();
    for (protocol, vip) in reply_sources(site, traffic, present) {
        for translation in present.translating_replies(protocol, vip) {
            exemptions.insert(exemption(tool, translation.chain, protocol, vip));
        }
    }

    let mut lines = Vec::new();
    if !exemptions.is_empty() {
        lines.push(
            "# After a failover, your NAT rules would change the source of the services' replies.".to_owned(),
        );
        lines.extend(exemptions);
    }
    lines.extend([
        "# Let connection tracking follow the NAT connections. The first command has ip_vs loaded before sysctl.d is read.".to_owned(),
        "ipvsctl settings --persist".to_owned(),
        format!("echo {}=1 >{SYSCTL_FILE}", IpvsSysctl::Conntrack.name()),
        format!("sysctl -p {SYSCTL_FILE}"),
    ]);
    lines
}

/// Returns the command that keeps the replies of a service from the rules of a NAT chain.
fn exemption(tool: Tool, chain: &Chain, protocol: Protocol, vip: Endpoint) -> String {
    if tool == Tool::Firewalld {
        return format!("add {}", firewalld_keep_source(protocol, vip));
    }

    let Conditions { iptables, nft } = Conditions::source(protocol, vip);
    let Some(program) = iptables_program(chain) else {
        let rule = format!("{nft} accept");
        let insertion = Position { chain, index: 0 }.nft_insertion(&rule);
        return format!(
            "nft list chain {} | grep -F {} >/dev/null ||\n  nft {insertion}",
            chain.nft_name(),
            word(&rule)
        );
    };

    let rule = format!("POSTROUTING {iptables} -j ACCEPT");
    let load = format!("{program} -w -t nat -C {rule} 2>/dev/null ||\n  {program} -w -t nat -I {rule}");
    if tool != Tool::Ufw {
        return load;
    }
    // ufw has no chain in the table nat, but loads each table of its files.
    let (file, line) = (UfwLine::file(Family::of(vip.addr), "after"), format!("-I {rule}"));
    let line = word(&line);
    format!("{load}\ngrep -qxFe {line} {file} ||\n  printf '%s\\n' '' '*nat' {line} COMMIT >>{file}")
}
