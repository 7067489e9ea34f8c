//! Lists the firewall rules and classifies those that affect a real server.

use std::net::IpAddr;

use lvs_core::runtime::firewall::{self, Action, Chain, Field, Rule, Ruleset, Syntax};

use super::{ArpRule, DnatRule, MarkRule};

/// The kernel's number for the conntrack state INVALID.
const INVALID: u16 = 1;

/// Firewall rules by effect. nftables rules are prefixed with family, table and chain; others use iptables-save format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rules {
    /// Rules that translate addresses.
    pub nat: Vec<Rule>,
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

    /// Classifies one rule in either syntax. `place` is its family, table and chain.
    #[cfg(test)]
    pub(crate) fn from_rule(place: &str, hook: &str, rule: &str) -> Self {
        let [family, table, chain] = place.split(' ').collect::<Vec<_>>()[..] else { panic!("{place}") };
        if rule.starts_with("-A ") {
            return Self::classify(&Ruleset::from_saved(family, &format!("*{table}\n{rule}\n")));
        }
        Self::from_nft(&format!(
            "table {family} {table} {{\nchain {chain} {{\ntype filter hook {hook}\n{rule}\n}}\n}}\n"
        ))
    }

    pub(crate) fn classify(ruleset: &Ruleset) -> Self {
        let mut rules = Self::default();
        for chain in ruleset.chains() {
            for rule in chain.parsed_rules() {
                rules.add(chain, rule.clone());
            }
        }
        rules
    }

    fn add(&mut self, chain: &Chain, mut rule: Rule) {
        if chain.syntax == Syntax::Nft {
            rule.text = format!("{} {} {} {}", chain.family, chain.table, chain.name, rule.text);
        }
        let hook = chain.hook.as_deref().unwrap_or_default();
        if chain.family == "arp" {
            if hook == "input" || hook == "output" {
                self.arp.push(ArpRule { incoming: hook == "input", rule });
            }
        } else if rule.action.is_nat() || chain.syntax == Syntax::Iptables && chain.table == "nat" {
            if matches!(rule.action, Action::Dnat | Action::Redirect(_)) && hook != "output" {
                let sees_all_packets = hook == "prerouting" && !rule.tests(Field::AddressType);
                self.dnat.push(DnatRule { sees_all_packets, rule: rule.clone() });
            }
            self.nat.push(rule);
        } else {
            self.has_mac_match |= rule.tests(Field::SourceMac);
            match rule.action {
                Action::Drop if rule.numbers(Field::State).contains(&INVALID) => self.invalid.push(rule.text),
                Action::Mark { value, .. } => self.marks.push(MarkRule { mark: value, rule }),
                _ => {}
            }
        }
    }

    /// Returns true if a rule may rewrite the source of clients' packets that leave on `device` for the real server `rip`.
    pub(crate) fn masquerades(&self, device: &str, rip: IpAddr) -> bool {
        self.nat.iter().any(|rule| {
            rule.masquerades_any_source()
                && rule.admits_interface(Field::OutInterface, device) == Some(true)
                && rule.admits_address(Field::Destination, rip) == Some(true)
        })
    }
}

#[cfg(test)]
mod tests;
