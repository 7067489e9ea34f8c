//! Writes the commands for firewalld. Its rich rules that accept packets follow those that deny them.

use std::collections::BTreeSet;

use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::runtime::firewall::Ruleset;
use lvs_core::shell::word;
use lvs_protocol::firewall_rules::{
    Conditions, firewalld_accept, firewalld_accept_too_big, firewalld_notrack, protocol_name,
};

use super::ports::{self, Ports};
use super::site::Site;
use super::traffic::{Message, Traffic};

/// Applies a change without a reload, which would stall connections, and stores it only if that has worked.
const ADD_FUNCTION: &str = r#"# A stored rule that cannot be loaded would close all ports at the next boot, so each is loaded first.
add() {
  said=$(firewall-cmd "$@" 2>&1 && firewall-cmd --permanent "$@" 2>&1) && return
  printf 'firewall-cmd %s\n%s\n' "$*" "$said" >&2
  exit 1
}"#;
const FIND_ZONE: &str = r#"  zone=$(firewall-cmd --get-zone-of-interface="$interface" 2>/dev/null) || zone=$(firewall-cmd --get-default-zone)"#;
/// A zone that lists a client as its source takes precedence over the zone of the interface.
const WARN_OF_SOURCE_ZONES: &str = r#"for zone in $(firewall-cmd --get-active-zones | awk '/^[^ ]/ { zone = $1 } /sources:/ { print zone }'); do
  case $zone in block|drop|trusted) continue;; esac
  echo "warning: the sources of zone $zone reach only the ports of that zone; add the services to it if they need them" >&2
done"#;

pub(super) fn commands(site: &Site, traffic: &Traffic, present: &Ruleset) -> Vec<String> {
    let mut lines = vec![ADD_FUNCTION.to_owned()];
    if !traffic.messages.is_empty() {
        lines.extend(admit_directors(traffic));
    }

    let (mut accepted, mut untracked) = (BTreeSet::new(), BTreeSet::new());
    for service in &traffic.services {
        // A rich rule cannot test a mark.
        let all_ports = ports::of(service.key, site, present);
        if let (ServiceKey::Mark { mark, .. }, true) = (service.key, all_ports.is_empty()) {
            lines.push(format!("echo 'mark {mark} stays closed: add the rule that sets it, and print these commands again' >&2"));
        }

        for ports @ Ports { vip, protocol, .. } in all_ports {
            let (family, name) = (Family::of(vip), protocol_name(protocol));
            let conditions =
                format!("destination address={vip} port port={} protocol={name}", ports.text('-'));
            if !service.is_restricted {
                accepted.insert(firewalld_accept(family, &conditions));
            }
            // NAT needs connection tracking.
            if service.is_nat {
                continue;
            }

            accepted.insert(firewalld_accept_too_big(vip));
            untracked.insert(firewalld_notrack(vip, &Conditions::too_big(family).iptables));
            if protocol != Protocol::Udp {
                untracked.insert(firewalld_notrack(vip, &format!("-p {name} --dport {}", ports.text(':'))));
            }
        }
    }

    if !accepted.is_empty() {
        lines.extend(in_zones(&site.interfaces(), &accepted));
    }
    if traffic.services.iter().any(|service| !service.is_restricted) {
        lines.push(WARN_OF_SOURCE_ZONES.to_owned());
    }
    if !untracked.is_empty() {
        lines.push(
            "# Connection tracking would consider the clients' FIN, RST and ICMP packets invalid.".to_owned(),
        );
        lines.extend(untracked.iter().map(|options| format!("add {options}")));
    }
    lines
}

/// Returns the commands that add the directors' rules to each zone in use, because a zone may list a director as its source.
fn admit_directors(traffic: &Traffic) -> Vec<String> {
    let mut lines = vec![
        "# The directors' packets, in whichever zone their addresses select.".to_owned(),
        "for zone in $({ firewall-cmd --get-default-zone; firewall-cmd --get-active-zones; } | grep -o '^[^ ]*' | sort -u); do".to_owned(),
    ];
    for (message, source) in &traffic.messages {
        let conditions = format!("source address={source} {}", of_message(*message));
        lines.push(format!(
            "  add --zone=\"$zone\" {}",
            firewalld_accept(Family::of(source.addr), &conditions)
        ));
    }
    lines.push("done".to_owned());
    lines
}

/// Returns the commands that add rules to the zone of each interface, or to the default zone if no interface is known.
fn in_zones(interfaces: &BTreeSet<&str>, rules: &BTreeSet<String>) -> Vec<String> {
    let mut lines = vec!["# The services, for all sources that you do not deny.".to_owned()];
    if interfaces.is_empty() {
        lines.extend(rules.iter().map(|option| format!("add {option}")));
        return lines;
    }

    let names: Vec<_> = interfaces.iter().map(|name| word(name)).collect();
    lines.extend([format!("for interface in {}; do", names.join(" ")), FIND_ZONE.to_owned()]);
    lines.extend(rules.iter().map(|option| format!("  add --zone=\"$zone\" {option}")));
    lines.push("done".to_owned());
    lines
}

fn of_message(message: Message) -> String {
    match message {
        Message::Protocol(number) => format!("protocol value={number}"),
        Message::Sync { port, group: None } => format!("port port={port} protocol=udp"),
        Message::Sync { port, group: Some(group) } => {
            format!("destination address={group} port port={port} protocol=udp")
        }
    }
}
