//! Finds the addresses and ports whose packets get a firewall mark. No I/O.

use std::collections::BTreeSet;

use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{Action, Field, Rule, Ruleset};
use lvs_protocol::marks::may_set;
use lvs_protocol::paths::{Mark, MarkRules, Target, Transport};

const TRANSPORTS: [(Protocol, Transport); 3] =
    [(Protocol::Tcp, Transport::Tcp), (Protocol::Udp, Transport::Udp), (Protocol::Sctp, Transport::Sctp)];

/// Returns what the firewall does with `mark`. `ruleset` is `None` if it cannot be read.
pub(crate) fn look_up(ruleset: Option<&Ruleset>, mark: Mark) -> MarkRules {
    let Some(ruleset) = ruleset else { return MarkRules::Unknown };
    let rules: Vec<_> = ruleset.rules().filter(|rule| may_set(rule, mark.value)).collect();
    if rules.is_empty() {
        return MarkRules::Unset;
    }
    if rules.iter().all(|rule| rule.action == Action::ComputedMark) {
        return MarkRules::Unknown;
    }
    let mut found = BTreeSet::new();
    for rule in rules {
        // A rule that sets only some bits also selects packets that end up with another mark.
        if matches!(rule.action, Action::Mark { value, .. } if value == mark.value) {
            found.extend(targets(rule));
        }
    }
    MarkRules::Set(found.into_iter().filter(|target| target.address.is_ipv6() == mark.is_ipv6).collect())
}

fn targets(rule: &Rule) -> Vec<Target> {
    let mut found = Vec::new();
    for (number, protocol) in TRANSPORTS {
        if rule.admits_number(Field::Protocol, number.number()) == Some(false) {
            continue;
        }
        for vip in rule.addresses(Field::Destination) {
            found
                .extend(ports(rule).into_iter().map(|port| Target { address: (vip, port).into(), protocol }));
        }
    }
    found
}

/// Returns the single ports of a rule, or else port 0. A range, such as that of passive FTP, need not have a listener.
fn ports(rule: &Rule) -> Vec<u16> {
    let listed = rule.numbers(Field::Port);
    let mut single = Vec::new();
    for port in &listed {
        let next = port.saturating_add(1);
        if listed.contains(&next) || rule.admits_number(Field::Port, next) != Some(true) {
            single.push(*port);
        }
    }
    if single.is_empty() { vec![0] } else { single }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MARK: Mark = Mark { value: 7, is_ipv6: false };

    fn with_rule(rule: &str) -> MarkRules {
        let text = format!("table inet m {{\nchain p {{\ntype filter hook prerouting\n{rule}\n}}\n}}\n");
        look_up(Some(&Ruleset::from_nft(&text)), MARK)
    }

    #[test]
    fn mark_is_unset_only_if_no_rule_can_set_it() {
        assert_eq!(with_rule("meta mark set 0x8"), MarkRules::Unset);
        assert_eq!(with_rule("meta mark set ct mark"), MarkRules::Unknown);
        assert_eq!(look_up(None, MARK), MarkRules::Unknown);
        assert_eq!(with_rule("ip daddr 10.0.0.0/24 meta mark set 0x7"), MarkRules::Set(vec![]));
    }

    #[test]
    fn targets_have_single_ports_but_no_ranges() {
        let tcp = |port| Target { address: ([10, 0, 0, 1], port).into(), protocol: Transport::Tcp };
        let with_ports = |ports| with_rule(&format!("ip daddr 10.0.0.1 tcp dport {ports} meta mark set 0x7"));
        assert_eq!(with_ports("{ 20, 21, 10000-20000 }"), MarkRules::Set(vec![tcp(20), tcp(21)]));
        assert_eq!(with_ports("10000-20000"), MarkRules::Set(vec![tcp(0)]));
    }
}
