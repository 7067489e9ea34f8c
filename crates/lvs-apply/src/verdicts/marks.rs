//! Tests that a firewall rule sets each new mark.

use std::collections::BTreeSet;

use lvs_protocol::paths::MarkRules;

use super::{Code, Level, Verdict};
use crate::director::Director;
use crate::new_paths::Marks;

/// Evaluates the marks of the `changed` services.
pub(crate) fn evaluate(director: &Director, changed: &BTreeSet<String>, rules: &Marks) -> Vec<Verdict> {
    let running: BTreeSet<_> = director.services.running.iter().flat_map(|service| &service.marks).collect();
    let mut verdicts = Vec::new();
    for service in director.services.planned.iter().filter(|service| changed.contains(&service.name)) {
        for mark in &service.marks {
            let (name, value) = (&service.name, mark.value);
            verdicts.push(match rules.get(mark) {
                Some(MarkRules::Set(targets)) if targets.is_empty() => {
                    Code::Mark.note(format!("{name}: its paths are not tested: the rules for mark {value} name no VIP"))
                }
                Some(MarkRules::Set(_)) => Code::Mark.ok(format!("a firewall rule sets mark {value}")),
                Some(MarkRules::Unset) => {
                    let level = if running.contains(mark) { Level::Note } else { Level::Failure };
                    let program = if mark.is_ipv6 { "ip6tables" } else { "iptables" };
                    let message = format!("no firewall rule sets mark {value}, so {name} would get no clients");
                    Code::Mark.at(level, message).with_help(format!(
                        "first run: {program} -t mangle -A PREROUTING -d VIP -p tcp --dport PORT -j MARK --set-mark {value}"
                    ))
                }
                Some(MarkRules::Unknown) | None => {
                    Code::Mark.note(format!("{name}: its paths are not tested: the rules for mark {value} are unknown"))
                }
            });
        }
    }
    verdicts
}
