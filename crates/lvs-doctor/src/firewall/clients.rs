//! Decides which services can be opened to all clients, and which stay closed to some of them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use anyhow::{Result, bail};
use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::runtime::firewall::{
    AllowList, Field, Inbound, Ruleset, allow_list, singles_out_later_packets,
};

use super::ports::{self, Ports};
use super::site::Site;
use super::traffic::Traffic;
use super::{Tool, manager};

const FTP_PORT: u16 = 21;

/// Marks the services that must not be opened. Returns a warning for each service that not all clients will reach.
///
/// # Errors
/// A rule that cannot be read may be an allow list.
pub(super) fn restrict(
    tool: Tool,
    site: &Site,
    traffic: &mut Traffic,
    present: &Ruleset,
) -> Result<Vec<String>> {
    let is_inactive = matches!(tool, Tool::Firewalld | Tool::Ufw) && manager(present) != Some(tool);
    // Only firewalld's rules are limited to the configured interfaces.
    let mut opened_on: Vec<_> = site.interfaces().into_iter().map(Some).collect();
    if tool != Tool::Firewalld || opened_on.is_empty() {
        opened_on = vec![None];
    }

    let mut warnings = Vec::new();
    for service in &mut traffic.services {
        let allow_list = strictest_allow_list(service.key, site, &opened_on, present);
        if let Some(AllowList { rule, .. }) = allow_list.as_ref().filter(|list| list.is_unreadable()) {
            bail!(
                "this rule may admit only some clients, but nft cannot show its conditions: {rule}\n\
                 install iptables, or write the rule without the extensions of iptables"
            );
        }
        service.is_restricted =
            is_inactive || allow_list.as_ref().is_some_and(|list| list.bypassed_by.is_none());

        service.needs_later_packets = samples(service.key, site, present)
            .iter()
            .any(|sample| singles_out_later_packets(present, &sample.packet(None)));

        let name = service.name();
        if is_inactive {
            warnings.push(format!(
                "{name} was not opened, because the rules of {tool} are not loaded; enable it, and print these commands again"
            ));
        } else if let Some(AllowList { rule, bypassed_by }) = allow_list {
            warnings.push(match bypassed_by {
                None => format!("{name} was not opened, because a rule admits only some clients: {rule}"),
                Some(open) => format!(
                    "{name} is open to all clients, in spite of '{rule}'; to limit it, {}",
                    how_to_delete(tool, &open)
                ),
            });
        }

        // With NAT, connection tracking admits the data connections, as it must for any FTP server.
        let is_ftp =
            matches!(service.key, ServiceKey::Addr { protocol: Protocol::Tcp, vip } if vip.port == FTP_PORT);
        if is_ftp && !service.is_nat {
            warnings.push(format!(
                "{name} is FTP, but the servers' range of passive data ports was not opened; \
                 give that range and port {FTP_PORT} one firewall mark, and balance the mark"
            ));
        }
    }
    Ok(warnings)
}

/// Says how to delete the rule that opens a service. `listed` can be in nft's syntax whichever tool has added it.
fn how_to_delete(tool: Tool, listed: &str) -> String {
    match tool {
        Tool::Firewalld => {
            "remove its rich rule with 'firewall-cmd --remove-rich-rule', and again with --permanent"
                .to_owned()
        }
        Tool::Ufw => {
            "delete its line in /etc/ufw/after.rules or after6.rules, and run 'ufw reload'".to_owned()
        }
        Tool::Nftables => format!("delete '{listed}'"),
        Tool::Iptables => format!("find '{listed}' with 'iptables -S' or 'ip6tables -S', and delete it"),
    }
}

/// Returns an allow list for any port of a service, preferably one that is not bypassed.
fn strictest_allow_list(
    key: ServiceKey,
    site: &Site,
    interfaces: &[Option<&str>],
    present: &Ruleset,
) -> Option<AllowList> {
    let mut lists = Vec::new();
    for sample in samples(key, site, present) {
        for interface in interfaces {
            lists.extend(allow_list(present, &sample.packet(*interface)));
        }
    }

    let mut list = lists.into_iter().min_by_key(|list| list.bypassed_by.is_some())?;
    if let ServiceKey::Mark { mark, .. } = key {
        // A packet's mark is not modelled, so look for the rule of an earlier run as iptables and nft list it.
        let forms = [format!("--mark {mark:#x} -j ACCEPT"), format!("meta mark {mark:#010x} accept")];
        let earlier = present
            .rules()
            .find(|rule| forms.iter().any(|form| rule.text.contains(form)) && !rule.tests(Field::State));
        list.bypassed_by = earlier.map(|rule| rule.text.clone()).or(list.bypassed_by);
    }
    Some(list)
}

/// One port of a service.
struct Sample {
    vip: IpAddr,
    protocol: Protocol,
    port: u16,
}

impl Sample {
    fn packet<'a>(&self, interface: Option<&'a str>) -> Inbound<'a> {
        Inbound::opening(interface, self.protocol, Endpoint::new(self.vip, self.port))
    }
}

/// Returns the first port of each range of a service, and those that a rule names.
fn samples(key: ServiceKey, site: &Site, present: &Ruleset) -> Vec<Sample> {
    let mut ranges = ports::of(key, site, present);
    if ranges.is_empty() {
        // The mark may be set for any port.
        for vip in site.vips().into_iter().filter(|vip| Family::of(*vip) == key.family()) {
            ranges.extend([Protocol::Tcp, Protocol::Udp].map(|protocol| Ports::all(vip, protocol)));
        }
    }

    let mut samples = Vec::new();
    for range @ Ports { vip, protocol, first, last } in ranges {
        let mut ports = BTreeSet::from([first]);
        for rule in present.rules() {
            // A service on all ports includes those of the director itself, such as ssh. Their rules do not name the VIP.
            if range != Ports::all(vip, protocol) || rule.addresses(Field::Destination).contains(&vip) {
                ports.extend(rule.numbers(Field::Port));
            }
        }
        samples.extend(ports.range(first..=last).map(|&port| Sample { vip, protocol, port }));
    }
    samples
}
