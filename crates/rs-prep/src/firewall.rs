//! Selects the nftables, iptables and arptables rules that affect a real server.

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::runtime::firewall::{self, Action, Chain, Field, Rule, Ruleset, Syntax};

// Lists the firewall rules and classifies those that affect a real server.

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

    fn classify(ruleset: &Ruleset) -> Self {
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

// ARP firewall rules, which can hide a VIP in place of the sysctls.

/// A rule for ARP packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ArpRule {
    /// True for a rule on the input hook, false for one on the output hook.
    incoming: bool,
    pub rule: Rule,
}

impl ArpRule {
    /// Returns true if the rule drops ARP requests for `addr` or the replies to them.
    pub(crate) fn hides_answers(&self, addr: IpAddr) -> bool {
        let field = if self.incoming { Field::Destination } else { Field::Source };
        self.rule.action == Action::Drop && self.selects(field, addr)
    }

    /// Returns true if the rule stops this host from using `addr` as the sender of ARP requests.
    pub(crate) fn hides_sender(&self, addr: IpAddr) -> bool {
        let hides = matches!(self.rule.action, Action::Drop | Action::Snat(_));
        !self.incoming && hides && self.selects(Field::Source, addr)
    }

    fn selects(&self, field: Field, addr: IpAddr) -> bool {
        self.rule.tests_only(field) && self.rule.admits_address(field, addr) == Some(true)
    }
}

// DNAT and REDIRECT rules. A port that is forwarded to a container or another host needs no local listener.

/// A rule that rewrites the destination of incoming packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DnatRule {
    /// True if the rule sees all incoming packets, not only those for local addresses.
    sees_all_packets: bool,
    pub rule: Rule,
}

impl DnatRule {
    /// Returns the local port to which a REDIRECT rule sends traffic for `port`, or `None` for DNAT.
    pub(crate) fn redirect_port(&self, port: u16) -> Option<u16> {
        let Action::Redirect(to) = self.rule.action else { return None };
        Some(to.unwrap_or(port))
    }

    /// Returns true if the rule may match `protocol`. `None` matches any rule.
    pub(crate) fn matches_protocol(&self, protocol: Option<Protocol>) -> bool {
        let Some(protocol) = protocol else { return true };
        self.rule.admits_number(Field::Protocol, protocol.number()) != Some(false)
    }

    /// Returns true if the rule matches `addr` and `port` (`None` for any). `is_held` is true if `addr` is a local
    /// address.
    pub(crate) fn matches_destination(&self, addr: IpAddr, port: Option<u16>, is_held: bool) -> bool {
        if self.rule.admits_address(Field::Destination, addr) != Some(true) {
            return false;
        }
        let sees_address = self.sees_all_packets || self.rule.tests(Field::Destination);
        let Some(port) = port else { return sees_address || is_held };
        // In a user-defined chain, a rule without a port applies only to packets that an earlier rule selected.
        let applies = sees_address || is_held && self.rule.tests(Field::Port);
        applies && self.rule.admits_number(Field::Port, port) != Some(false)
    }
}

// Rules that set a firewall mark, which IPVS can use to select a service.

/// A firewall rule that sets a packet mark.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MarkRule {
    pub mark: u32,
    pub rule: Rule,
}

impl MarkRule {
    /// Returns whether the rule covers the destination `addr`, or `None` if that is unknown, as with a named set.
    pub(crate) fn applies_to(&self, addr: IpAddr) -> Option<bool> {
        self.rule.admits_address(Field::Destination, addr)
    }

    /// Returns one service at `vip` whose packets the rule marks, if the rule selects that address. Its port is 0 if the
    /// rule covers all ports.
    pub(crate) fn service_at(&self, vip: IpAddr) -> Option<ServiceKey> {
        if !self.rule.tests(Field::Destination) || !self.applies_to(vip)? {
            return None;
        }
        let port = self.rule.numbers(Field::Port).first().copied().unwrap_or(0);
        for protocol in [Protocol::Tcp, Protocol::Udp, Protocol::Sctp] {
            if self.rule.admits_number(Field::Protocol, protocol.number()) != Some(false) {
                return Some(ServiceKey::Addr { protocol, vip: Endpoint::new(vip, port) });
            }
        }
        None
    }
}

#[cfg(test)]
mod tests;
