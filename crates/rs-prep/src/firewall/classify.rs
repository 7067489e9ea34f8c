//! Lists the firewall rules and classifies those that affect a real server.

use std::net::IpAddr;

use lvs_core::runtime::firewall::{self, Chain, Ruleset, Syntax};

use super::{ArpRule, DnatRule, MarkRule, mark_rules};

/// Firewall rules by effect. nftables rules are prefixed with family, table and chain; others use iptables-save format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rules {
    /// Rules that translate addresses.
    pub nat: Vec<String>,
    /// The NAT rules that rewrite the destination of incoming packets.
    pub dnat: Vec<DnatRule>,
    /// Rules that drop packets in conntrack state INVALID.
    pub invalid: Vec<String>,
    /// Rules that set a firewall mark.
    pub marks: Vec<MarkRule>,
    /// Rules for incoming or outgoing ARP packets.
    pub arp: Vec<ArpRule>,
    /// True if any rule matches on the source MAC address.
    pub has_mac_match: bool,
}

/// Lists the rules of this network namespace. Returns `None` if some exist but cannot be listed.
pub(crate) fn list_rules() -> Option<Rules> {
    Some(Rules::classify(&Ruleset::parse(&firewall::rulesets()?)))
}

impl Rules {
    #[cfg(test)]
    pub(crate) fn from_nft(text: &str) -> Self {
        Self::classify(&Ruleset::from_nft(text))
    }

    #[cfg(test)]
    pub(crate) fn from_iptables_save(text: &str) -> Self {
        Self::classify(&Ruleset::from_saved("ip", text))
    }

    fn classify(ruleset: &Ruleset) -> Self {
        let mut rules = Self::default();
        for chain in ruleset.chains() {
            chain.rules.iter().for_each(|rule| rules.add(chain, rule));
        }
        rules
    }

    fn add(&mut self, chain: &Chain, text: &str) {
        let words: Vec<_> = text.split_whitespace().collect();
        let hook = chain.hook.as_deref().unwrap_or_default();
        let (rule, is_nat) = match chain.syntax {
            Syntax::Nft => {
                (format!("{} {} {} {text}", chain.family, chain.table, chain.name), translates(&words))
            }
            _ => (text.to_owned(), chain.table == "nat"),
        };
        if chain.family == "arp" {
            self.arp.extend(ArpRule::read(hook, &rule));
        } else if is_nat {
            self.dnat
                .extend(DnatRule::read(&words, hook == "prerouting", &rule).filter(|_| hook != "output"));
            self.nat.push(rule);
        } else {
            self.add_filter_rule(&words, &rule);
        }
    }

    /// Returns true if a rule may rewrite the source of clients' packets that leave on `device` for the real server `rip`.
    /// Rules for certain source networks do not count: they serve containers and the real servers' own connections.
    pub(crate) fn masquerades(&self, device: &str, rip: IpAddr) -> bool {
        self.nat.iter().any(|rule| {
            let words: Vec<_> = rule.split_whitespace().map(|word| word.trim_matches('"')).collect();
            let find = |names: &[&str]| words.iter().position(|word| names.contains(word));
            let is_negated = |at: usize| words[..at].last() == Some(&"!") || words.get(at + 1) == Some(&"!=");
            let is_all = |at: usize| words.get(at + 1).is_some_and(|net| net.ends_with("/0"));
            find(&["snat", "masquerade", "SNAT", "MASQUERADE"]).is_some()
                && find(&["-s", "saddr"]).is_none_or(|at| is_negated(at) || is_all(at))
                && find(&["-o", "oif", "oifname"])
                    .is_none_or(|at| is_negated(at) || words.get(at + 1) == Some(&device))
                && mark_rules::destination_matches(rule, rip).unwrap_or(true)
        })
    }

    /// Classifies a rule that is not a NAT or ARP rule.
    fn add_filter_rule(&mut self, words: &[&str], rule: &str) {
        if drops_invalid(words) {
            self.invalid.push(rule.to_owned());
        }
        self.has_mac_match |= mark_rules::matches_source_mac(words);
        self.marks.extend(MarkRule::read(words, rule));
    }
}

fn translates(words: &[&str]) -> bool {
    let targets = ["snat", "dnat", "masquerade", "redirect", "SNAT", "DNAT", "MASQUERADE", "REDIRECT"];
    words.iter().any(|word| targets.contains(word))
}

/// Recognizes `ct state invalid drop` (also as 0x1, in a set or in a `vmap`) and `--ctstate INVALID -j DROP`.
fn drops_invalid(words: &[&str]) -> bool {
    let Some(at) = words.iter().rposition(|word| ["state", "--state", "--ctstate"].contains(word)) else {
        return false;
    };
    let rest = &words[at + 1..];
    let end = match rest.first() {
        Some(&("{" | "vmap")) => rest.iter().position(|word| *word == "}").unwrap_or(rest.len()),
        _ => rest.len().min(1),
    };
    let invalid = |word: &&str| word.split(',').any(|state| ["invalid", "INVALID", "0x1"].contains(&state));
    let verdict = |word: &&str| ["drop", "reject", "DROP", "REJECT"].contains(&word.trim_end_matches(','));
    match rest[..end].iter().position(invalid) {
        Some(at) if rest.get(at + 1) == Some(&":") => rest.get(at + 2).is_some_and(verdict),
        Some(_) => rest[end..].iter().any(verdict),
        None => false,
    }
}

#[cfg(test)]
mod tests;
