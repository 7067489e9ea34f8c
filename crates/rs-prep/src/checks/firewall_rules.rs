//! Checks for NAT rules that match a VIP, and for rules that drop packets in conntrack state INVALID.

use lvs_core::runtime::firewall::{Action, Field};
use lvs_core::shell::word;

use crate::checks::redirect;
use crate::cluster::expected::Expected;
use crate::finding::Finding;
use crate::host::HostState;
use crate::observe::{LENIENT_CONNTRACK, Observed};

/// The start of a rule in firewalld's table, which only `firewall-cmd` may change.
const FIREWALLD_TABLE: &str = "inet firewalld ";

/// Reports NAT rules that match a VIP.
pub(super) fn nat(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let mut found = Vec::new();
    for vip in expected.vips.iter().filter(|vip| redirect::rule(host, expected, observed, **vip).is_none()) {
        for rule in observed.rules.iter().flat_map(|rules| &rules.nat) {
            let field =
                if matches!(rule.action, Action::Snat(_)) { Field::Source } else { Field::Destination };
            if rule.addresses(field).contains(&vip.addr) {
                found.push(nat_rule(&vip.addr.to_string(), field, &rule.text));
            }
        }
    }
    found
}

/// Reports rules that drop packets in conntrack state INVALID. Valid client packets get that state after a failover or
/// with asymmetric routing.
pub(super) fn conntrack_invalid(expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let Some(vip) = expected.vips.first().map(|vip| vip.addr) else { return Vec::new() };
    if observed.is_conntrack_lenient {
        return Vec::new();
    }

    let settings = LENIENT_CONNTRACK.map(|name| format!("{name}=1"));
    let rules = observed.rules.iter().flat_map(|rules| &rules.invalid);
    let found = rules.map(|rule| {
        let sentence = format!(
            "a rule drops packets in conntrack state INVALID, so partly tracked connections to a VIP hang: {rule}"
        );
        // NOTRACK is no remedy: a firewall that accepts only new and established connections drops untracked packets.
        let finding = Finding::warning("conntrack-invalid", &vip, sentence);
        let finding = settings.iter().fold(finding, |f, setting| f.command(format!("sysctl -w {setting}")));
        if !rule.starts_with(FIREWALLD_TABLE) {
            return finding;
        }
        finding
            .command(format!("printf '%s\\n' {} >/etc/sysctl.d/91-lvs-conntrack-tcp.conf", settings.join(" ")))
            .command("echo nf_conntrack >/etc/modules-load.d/lvs-conntrack.conf".to_owned())
    });
    found.collect()
}

fn nat_rule(vip: &str, translated: Field, rule: &str) -> Finding {
    if translated == Field::Destination {
        let sentence = format!("a NAT rule redirects packets for {vip} away from local listeners: {rule}");
        let advice =
            "this is correct for a service in a container or on another port; otherwise remove the rule";
        return Finding::warning("nat", &vip, sentence).advice(advice.to_owned());
    }
    let sentence = format!(
        "a NAT rule rewrites the source address of packets from {vip}, so clients discard the replies: {rule}"
    );
    let finding = Finding::error("nat", &vip, sentence);
    match rule.strip_prefix("-A ") {
        Some(rest) if vip.contains(':') => finding.command(format!("ip6tables -t nat -D {rest}")),
        Some(rest) => finding.command(format!("iptables -t nat -D {rest}")),
        None if rule.starts_with(FIREWALLD_TABLE) => finding.advice(
            "remove the rule with 'firewall-cmd --permanent'; 'firewall-cmd --list-all-zones' shows it"
                .to_owned(),
        ),
        None => finding.command(format!("nft delete rule {}", handle(rule))),
    }
}

/// Returns `FAMILY TABLE CHAIN handle N` for an nftables rule that starts with those three and ends in `# handle N`.
fn handle(rule: &str) -> String {
    let place: Vec<_> = rule.split_whitespace().take(3).map(word).collect();
    let number = rule.rsplit("# handle ").next().unwrap_or_default();
    format!("{} handle {number}", place.join(" "))
}
