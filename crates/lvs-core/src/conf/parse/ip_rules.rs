//! Parses and validates the lines of `virtual_rules` and `static_rules`.

use super::context::Context;
use super::ip_common::{Words, ip_words};
use crate::addr::Family;
use crate::conf::At;
use crate::conf::model::Rule;
use crate::conf::syntax::Stmt;

/// The preference of the first rule that specifies none.
pub(super) const FIRST_RULE_PREFERENCE: u32 = 16384;

/// The `ip rule` options that take a value.
const RULE_OPTIONS: [&str; 31] = [
    "from",
    "to",
    "tos",
    "dsfield",
    "fwmark",
    "iif",
    "dev",
    "oif",
    "uidrange",
    "ipproto",
    "sport",
    "dport",
    "table",
    "lookup",
    "preference",
    "priority",
    "order",
    "pref",
    "protocol",
    "proto",
    "nat",
    "map-to",
    "realms",
    "goto",
    "type",
    "tun_id",
    "suppress_prefixlength",
    "sup_pl",
    "suppress_ifgroup",
    "sup_group",
    "dscp",
];

/// The `ip rule` options that take no value.
const RULE_FLAGS: [&str; 8] =
    ["not", "l3mdev", "nop", "unreachable", "prohibit", "blackhole", "throw", "unicast"];

impl Context<'_> {
    /// Parses a line of `virtual_rules` or `static_rules`.
    pub(super) fn rule(&mut self, s: Stmt<'_>) -> Option<Rule> {
        let Words { mut words, no_track, track_group, family } = ip_words(s);
        let first = words.first()?;
        self.check_addresses(&words, &["from", "to"])?;
        self.rule_words(&words)?;
        self.check_kernel_accepts(&words, None)?;
        let first = At::new((), first.place);
        let given = words.iter().any(|w| matches!(w.as_str(), "preference" | "priority" | "order" | "pref"));
        if !given && words.iter().any(|w| w.as_str() == "goto") {
            let message = "a rule with goto needs a preference; the line is skipped".to_owned();
            self.findings.warning("rule-preference", first.place, message).help("add preference N");
            return None;
        }
        if !given {
            let number = self.preference(family).to_string();
            let message = format!("the rule has no preference: it gets {number}");
            self.findings.warning("rule-preference", first.place, message).help("add preference N");
            words.extend(["preference".to_owned(), number].map(At::assumed));
        }
        Some(Rule { family, words, no_track, track_group })
    }

    /// Assigns the next default preference. As in keepalived (measured), each family counts down through the file, so
    /// later rules match first.
    fn preference(&mut self, family: Family) -> u32 {
        let next = &mut self.preferences[usize::from(family == Family::Inet6)];
        std::mem::replace(next, next.saturating_sub(1))
    }

    /// Returns `None` if a word is not an `ip rule` option.
    fn rule_words(&mut self, words: &[At<String>]) -> Option<()> {
        let mut n = 0;
        while let Some(word) = words.get(n) {
            let valued = RULE_OPTIONS.contains(&word.as_str());
            if valued && words.get(n + 1).is_none() {
                let message = format!("{} has no value; the line is skipped", word.value);
                self.findings.warning("missing-value", word.place, message);
                return None;
            }
            if !valued && !RULE_FLAGS.contains(&word.as_str()) {
                let message = format!("'{}' is not a rule option; the line is skipped", word.value);
                let near = crate::text::nearest(word, RULE_OPTIONS.into_iter());
                let finding = self.findings.warning("unknown-option", word.place, message);
                finding.help(
                    near.map_or("'man ip-rule' lists them".to_owned(), |n| format!("did you mean '{n}'?")),
                );
                return None;
            }
            n += if valued { 2 } else { 1 };
        }
        Some(())
    }
}
