//! Checks whether the firewall drops packets of the virtual services. It filters them before IPVS sees them.

use std::collections::BTreeSet;

use lvs_core::addr::Family;
use lvs_core::ipvs::table::{Forward, ServiceKey, Table};
use lvs_core::runtime::firewall::{ConnectionState, Dropped, Inbound, Ruleset, Service, Stage};
use lvs_core::shell::word;
use lvs_protocol::findings::Severity;
use lvs_protocol::firewall_rules::{
    self, Conditions, firewalld_accept_too_big, firewalld_notrack, opening_hint, reply_exemption,
    too_big_name,
};

use super::entry::Entry;
use super::host_state::{Host, NatInterface};

/// The limit on services times firewall rules. Every service is evaluated against every rule, and hosts such as
/// Kubernetes nodes have many thousands of both.
const MAX_RULE_EVALUATIONS: usize = 2_000_000;

/// Checks whether the firewall drops traffic of the services in `table`. `rules` is `None` if the firewall rules cannot
/// be listed.
pub(super) fn check(table: &Table, rules: Option<&Ruleset>, host: &Host) -> Vec<Entry> {
    let unknown = |meaning| {
        let mut entry = Entry::new("firewall", "firewall", 0, meaning);
        entry.setting.severity = Severity::Unknown;
        entry
    };

    let Some(rules) = rules else {
        return vec![unknown("the rules cannot be listed; install nft, or iptables for its own rules")];
    };

    let services = services(table, host);
    if services.len().saturating_mul(rules.rules().count()) > MAX_RULE_EVALUATIONS {
        return vec![unknown("there are too many services and rules to evaluate")];
    }

    let (mut blocked, mut untracked) = (Vec::new(), Vec::new());
    for service in &services {
        match service.obstacle(rules) {
            Some((stage, drop)) => blocked.push((service, (stage, drop))),
            None if service.packets(rules).iter().any(|(stage, _)| *stage == Stage::Closing) => {
                untracked.push(service);
            }
            None => {}
        }
    }

    let with_nat: Vec<_> = services.iter().filter(|service| has_nat(service)).collect();
    let keep_conntrack =
        firewall_rules::keep_conntrack(rules, with_nat.iter().map(|one| (one.protocol, one.vip)));
    let mut entries = vec![service_ports(&blocked)];
    entries.extend(invalid_packets(rules, &untracked, &keep_conntrack));
    entries.extend(path_mtu(rules, &untracked, &keep_conntrack));

    for interface in &host.nat_interfaces {
        if host.keeps_conntrack {
            entries.extend(nat_replies_after_failover(rules, interface));
        } else if !untracked.is_empty() {
            entries.extend(nat_replies(rules, interface, &keep_conntrack));
        }
    }
    if host.keeps_conntrack {
        entries.extend(translated_replies(rules, &with_nat));
    }
    entries
}

/// Returns the virtual services that have an address and a port.
fn services(table: &Table, host: &Host) -> Vec<Service<'static>> {
    let mut services = Vec::new();
    for (key, entry) in &table.services {
        let ServiceKey::Addr { protocol, vip } = *key else { continue };
        let active = entry.servers.iter().filter(|(_, server)| server.weight > 0);
        let servers = active
            .map(|(at, server)| Service::server(*at, server.forward, |addr| host.addresses.contains(&addr)))
            .collect();
        services.push(Service {
            interface: None,
            protocol,
            vip,
            servers,
            keeps_conntrack: host.keeps_conntrack,
        });
    }
    services
}

fn has_nat(service: &Service<'_>) -> bool {
    service.servers.iter().any(|(_, forward)| *forward == Forward::Masq)
}

fn conditions(service: &Service<'_>) -> Conditions {
    Conditions::port(service.protocol, service.vip.port)
}

fn count<T>(items: &[T]) -> i32 {
    items.len().try_into().unwrap_or(i32::MAX)
}

/// Names the first affected service and counts the others.
fn describe<T>(affected: &[(&Service<'_>, T)]) -> String {
    let first = affected
        .first()
        .map(|(service, _)| format!("{} {}", service.protocol, service.vip))
        .unwrap_or_default();
    if affected.len() > 1 { format!("{first} and {} more", affected.len() - 1) } else { first }
}

fn service_ports(blocked: &[(&Service<'_>, (Stage, Dropped<'_>))]) -> Entry {
    let entry = Entry::new("firewall", "firewall", count(blocked), "no rule is known to block a service");
    let Some((_, (stage, drop))) = blocked.first() else { return entry };
    let meaning = format!("the firewall drops {stage} {} ({})", describe(blocked), drop.rule);
    entry.problem(Severity::Error, &meaning, opening_hint(drop))
}

/// Reports a firewall rule that drops clients' FIN and RST packets as INVALID.
fn invalid_packets(rules: &Ruleset, untracked: &[&Service<'_>], keep_conntrack: &str) -> Option<Entry> {
    let drop = |service: &Service<'_>| rules.drops(&service.opening().closing()).into_iter().next();
    let affected: Vec<_> = untracked.iter().filter_map(|service| Some((*service, drop(service)?))).collect();
    let (service, drop) = affected.first()?;
    let meaning = format!(
        "the firewall drops the FIN and RST packets of {}, which connection tracking considers INVALID on a director ({})",
        describe(&affected),
        drop.rule
    );
    let entry = Entry::new("invalid_packets", "invalid_packets", count(&affected), "");
    let fix = if !drop.is_firewalld {
        exception(drop, &conditions(service).invalid())
    } else if affected.iter().any(|(service, _)| has_nat(service)) {
        keep_conntrack.to_owned()
    } else {
        firewall_cmd(
            affected
                .iter()
                .map(|(service, _)| firewalld_notrack(service.vip.addr, &conditions(service).iptables)),
        )
    };
    Some(entry.problem(Severity::Warning, &meaning, fix))
}

/// Reports a firewall rule that drops the ICMP messages of path MTU discovery, which IPVS must pass on to the real server.
/// This is only advice, because the paths of all clients may carry full-sized packets.
fn path_mtu(rules: &Ruleset, untracked: &[&Service<'_>], keep_conntrack: &str) -> Option<Entry> {
    let mut affected = Vec::new();
    for service in untracked {
        let message = Inbound::too_big(service.vip.addr).later(ConnectionState::Invalid);
        if let Some(drop) = rules.drops(&message).into_iter().next() {
            affected.push((*service, drop));
        }
    }
    let (service, drop) = affected.first()?;
    let family = Family::of(service.vip.addr);
    let name = too_big_name(family);
    let meaning = format!(
        "the firewall drops the ICMP message {name} for {}, so large responses hang for clients behind a tunnel ({})",
        describe(&affected),
        drop.rule
    );
    let fix = if !drop.is_firewalld {
        exception(drop, &Conditions::too_big(family))
    } else if affected.iter().any(|(service, _)| has_nat(service)) {
        keep_conntrack.to_owned()
    } else {
        let changes = affected.iter().flat_map(|(service, _)| firewalld_too_big(rules, service));
        firewall_cmd(BTreeSet::from_iter(changes))
    };
    Some(Entry::new("path_mtu", "path_mtu", count(&affected), "").problem(Severity::Advice, &meaning, fix))
}

/// Returns the `firewall-cmd` options that admit the ICMP messages of path MTU discovery for the VIP of a service.
fn firewalld_too_big(rules: &Ruleset, service: &Service<'_>) -> Vec<String> {
    let vip = service.vip.addr;
    let mut changes = vec![firewalld_notrack(vip, &Conditions::too_big(Family::of(vip)).iptables)];
    if !rules.drops(&Inbound::too_big(vip)).is_empty() {
        changes.push(firewalld_accept_too_big(vip));
    }
    changes
}

/// Returns a command that applies each of these changes to firewalld, and then stores it. firewalld does not test a permanent
/// rule, and falls back to its stock rules at boot if one cannot be loaded.
fn firewall_cmd(changes: impl IntoIterator<Item = String>) -> String {
    let mut commands = Vec::new();
    for options in changes {
        commands.push(format!("firewall-cmd {options} && firewall-cmd --permanent {options}"));
    }
    commands.join(" && ")
}

/// Reports a firewall rule that drops the replies of NAT real servers. Without `net.ipv4.vs.conntrack`, the client's
/// SYN leaves no conntrack entry, so the reply is INVALID.
fn nat_replies(rules: &Ruleset, interface: &NatInterface, keep_conntrack: &str) -> Option<Entry> {
    let reply = nat_reply(interface, ConnectionState::Invalid);
    let drop = rules.drops(&reply).into_iter().next()?;
    let drops_only_invalid = rules.drops(&reply.later(ConnectionState::New)).is_empty();
    let why = if drops_only_invalid { ", which are INVALID without net.ipv4.vs.conntrack" } else { "" };
    let meaning = format!(
        "the firewall does not forward the replies of the NAT real servers on {}{why} ({})",
        interface.name, drop.rule
    );
    let fix = if drop.is_firewalld || drops_only_invalid {
        keep_conntrack.to_owned()
    } else {
        forward_replies(&drop, interface)
    };
    Some(Entry::new("forward_firewall", "forward_firewall", 1, "").problem(Severity::Error, &meaning, fix))
}

/// Reports a firewall rule that drops the replies of NAT real servers after a failover. The new master has no conntrack entry
/// for a synchronized connection, so a reply that precedes the client's next packet is NEW. This is only advice, because a
/// director may have no backup.
fn nat_replies_after_failover(rules: &Ruleset, interface: &NatInterface) -> Option<Entry> {
    let drop = rules.drops(&nat_reply(interface, ConnectionState::New)).into_iter().next()?;
    let name = &interface.name;
    let meaning = format!(
        "after a failover, the firewall does not forward the replies of the NAT real servers on {name} until their client \
         sends again, so slow responses hang ({})",
        drop.rule
    );
    let fix = if drop.is_firewalld {
        format!("firewall-cmd --list-all-policies  # add one that forwards from the zone of {}", word(name))
    } else {
        forward_replies(&drop, interface)
    };
    Some(Entry::new("forward_firewall", "forward_firewall", 1, "").problem(Severity::Advice, &meaning, fix))
}

/// Reports a NAT rule that would give the replies of open connections another source after a failover. This is only advice
/// too.
fn translated_replies(rules: &Ruleset, with_nat: &[&Service<'_>]) -> Option<Entry> {
    let (mut affected, mut commands) = (Vec::new(), Vec::new());
    for &service in with_nat {
        let translations = rules.translating_replies(service.protocol, service.vip);
        commands.extend(translations.iter().map(|rule| reply_exemption(rule, service.protocol, service.vip)));
        affected.extend(translations.into_iter().next().map(|translation| (service, translation)));
    }
    let (_, translation) = affected.first()?;
    let meaning = format!(
        "after a failover, a NAT rule may change the source of the replies of {}, so their connections hang ({})",
        describe(&affected),
        translation.rule
    );
    let entry = Entry::new("forward_firewall", "forward_firewall", count(&affected), "");
    Some(entry.problem(Severity::Advice, &meaning, commands.join(" && ")))
}

fn nat_reply(interface: &NatInterface, state: ConnectionState) -> Inbound<'_> {
    const TCP: u8 = 6;
    Inbound::new(interface.name.as_str(), interface.family, TCP).later(state).forwarded()
}

/// Returns the command that forwards the real servers' TCP packets, except those that open a connection.
fn forward_replies(drop: &Dropped<'_>, interface: &NatInterface) -> String {
    let name = word(&interface.name);
    exception(drop, &Conditions::new(format!("-i {name} -p tcp"), format!("iifname {name}")).not_opening())
}

/// Returns the command that accepts some of the packets that a rule drops.
fn exception(drop: &Dropped<'_>, Conditions { iptables, nft }: &Conditions) -> String {
    drop.exception_command(iptables, &nft.replace("(syn|ack)", "'(syn|ack)'"))
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Endpoint;
    use lvs_core::ipvs::table::{self, Server, ServiceEntry};

    use super::*;

    fn keep_conntrack() -> String {
        firewall_rules::keep_conntrack(&Ruleset::default(), [])
    }

    fn host(nat: &[NatInterface], keeps_conntrack: bool) -> Host {
        Host { nat_interfaces: nat.to_vec(), keeps_conntrack, ..Host::default() }
    }

    /// Returns the problems of a NAT service on port 80 under these iptables rules.
    fn problems(rules: &str, keeps_conntrack: bool) -> Vec<&'static str> {
        let mut entry = ServiceEntry::new(table::Service::new("rr", Family::Inet));
        entry.servers.insert(Endpoint::new([10, 1, 0, 2], 80), Server::new(Forward::Masq, 1));
        let table = Table { services: [(ServiceKey::tcp([10, 0, 0, 1], 80), entry)].into() };
        let rules = Ruleset::from_saved(
            "ip",
            &format!("*filter\n:INPUT ACCEPT [0:0]\n:FORWARD ACCEPT [0:0]\n{rules}\nCOMMIT\n"),
        );
        let nat =
            NatInterface { family: Family::Inet, name: "eth1".to_owned(), forwards: true, has_vmac: false };
        let entries = check(&table, Some(&rules), &host(&[nat], keeps_conntrack));
        entries
            .iter()
            .filter(|entry| !matches!(entry.setting.severity, Severity::Ok | Severity::Advice))
            .map(|entry| entry.setting.name)
            .collect()
    }

    #[test]
    fn fixes_for_firewalld_are_permanent_and_store_only_rules_that_load() {
        let fixes = |forward, port, allowed: &str| {
            let mut entry = ServiceEntry::new(table::Service::new("rr", Family::Inet));
            entry.servers.insert(Endpoint::new([10, 1, 0, 2], port), Server::new(forward, 1));
            let table = Table { services: [(ServiceKey::tcp([10, 0, 0, 1], port), entry)].into() };
            let chain = |hook| {
                format!(
                    "chain {hook} {{\ntype filter hook {hook} priority 10;\nct state invalid drop\n{allowed}\nreject\n}}\n"
                )
            };
            let rules = Ruleset::from_nft(&format!(
                "table inet firewalld {{\n{}{}}}\n",
                chain("input"),
                chain("forward")
            ));
            let nat = NatInterface {
                family: Family::Inet,
                name: "eth1".to_owned(),
                forwards: true,
                has_vmac: false,
            };
            let nat = Vec::from_iter((forward == Forward::Masq).then_some(nat));
            check(&table, Some(&rules), &host(&nat, false))
                .into_iter()
                .filter_map(|entry| entry.setting.fix)
                .collect::<Vec<_>>()
        };
        let closed = fixes(Forward::Route, 80, "");
        assert!(closed[0].starts_with("lvs-doctor firewall firewalld DIRECTOR..."), "{closed:?}");
        let notrack = |conditions| {
            let rule =
                format!("--direct --add-rule ipv4 raw PREROUTING 0 -d 10.0.0.1 {conditions} -j CT --notrack");
            format!("firewall-cmd {rule} && firewall-cmd --permanent {rule}")
        };
        assert_eq!(
            fixes(Forward::Route, 80, "tcp dport 80 accept\nmeta l4proto icmp accept"),
            ["-p tcp --dport 80", "-p icmp --icmp-type fragmentation-needed"].map(notrack)
        );
        let without_icmp = fixes(Forward::Route, 80, "tcp dport 80 accept");
        assert!(without_icmp[1].contains("icmp-type name=fragmentation-needed accept"), "{without_icmp:?}");
        assert_eq!(fixes(Forward::Masq, 80, "tcp dport 80 accept"), vec![keep_conntrack(); 3]);
    }

    #[test]
    fn rule_against_invalid_replies_is_not_bypassed() {
        let nat =
            NatInterface { family: Family::Inet, name: "eth1".to_owned(), forwards: true, has_vmac: false };
        let fix = |matches: &str| {
            let saved = format!("*filter\n:FORWARD ACCEPT [0:0]\n-A FORWARD {matches} -j DROP\nCOMMIT\n");
            nat_replies(&Ruleset::from_saved("ip", &saved), &nat, &keep_conntrack())
                .unwrap()
                .setting
                .fix
                .unwrap()
        };
        assert_eq!(fix("-m conntrack --ctstate INVALID"), keep_conntrack());
        assert!(fix("-i eth1").ends_with("-i eth1 -p tcp ! --tcp-flags SYN,ACK SYN -j ACCEPT"));
    }

    #[test]
    fn replies_that_only_a_failover_would_lose_are_advice() {
        let nat =
            [NatInterface { family: Family::Inet, name: "eth1".to_owned(), forwards: true, has_vmac: false }];
        let advice = |exception: &str| {
            let saved = format!(
                "*filter\n:FORWARD DROP [0:0]\n-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n{exception}\n"
            );
            let entries =
                check(&Table::default(), Some(&Ruleset::from_saved("ip", &saved)), &host(&nat, true));
            entries.into_iter().map(|entry| entry.setting).find(|setting| setting.name == "forward_firewall")
        };
        let setting = advice("").unwrap();
        assert_eq!(setting.severity, Severity::Advice);
        assert!(advice(&setting.fix.unwrap().replace("iptables -I", "-A")).is_none());
    }

    #[test]
    fn only_certain_drops_are_reported() {
        const INVALID: &str = "-A INPUT -m conntrack --ctstate INVALID -j DROP";
        for (rules, expected) in [
            ("-A INPUT -p tcp --dport 22 -j ACCEPT\n-A INPUT -j REJECT", &["firewall"][..]),
            ("-A INPUT -p tcp --dport 80 -j ACCEPT\n-A INPUT -j REJECT", &[]),
            ("-A INPUT -s 10.9.0.0/16 -j ACCEPT\n-A INPUT -j REJECT", &[]),
            (INVALID, &["invalid_packets"]),
            ("-A INPUT -p tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -m state --state NEW -j DROP", &["firewall"]),
            ("-A OUTPUT -m state --state NEW,ESTABLISHED -j ACCEPT\n-A OUTPUT -j DROP", &["firewall"]),
            ("-A OUTPUT -d 10.1.0.0/24 -j ACCEPT\n-A OUTPUT -j DROP", &[]),
            ("-A INPUT ! -i lo -p tcp --dport 80 -j DROP", &[]),
            (
                "-A INPUT -p tcp -m state --state NEW --dport 80 -j ACCEPT\n-A INPUT -j DROP",
                &["invalid_packets"],
            ),
            (&format!("-A INPUT -p tcp --dport 80 -j ACCEPT\n{INVALID}"), &[]),
            (
                &format!("{INVALID}\nCOMMIT\n*raw\n:PREROUTING ACCEPT [0:0]\n-A PREROUTING -j CT --notrack"),
                &[],
            ),
            (&format!("{INVALID}\nCOMMIT\n*raw\n-A PREROUTING -p udp -j CT --notrack"), &["invalid_packets"]),
            ("-A FORWARD -i docker0 -j ACCEPT\n-A FORWARD -j DROP", &["forward_firewall"]),
            ("-A FORWARD -i eth1 -j ACCEPT\n-A FORWARD -j DROP", &[]),
        ] {
            assert_eq!(problems(rules, false), expected, "{rules}");
        }
        assert_eq!(problems(INVALID, true), [""; 0]);
    }
}
