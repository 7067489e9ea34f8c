//! Predicts the effect of a new rule that opens a port: whether it would bypass an allow list, and whether it would suffice.

use super::placement::Position;
use super::rule::Match;
use super::verdict::MAX_JUMP_DEPTH;
use super::{Action, Chain, Field, Inbound, Rule, Ruleset, port_sets};

/// The test for the first packet of a TCP connection, as iptables and the versions of nft list it.
const SYN_TESTS: [&str; 5] = [
    "--tcp-flags FIN,SYN,RST,ACK SYN",
    "flags 0x2 / 0x1,0x2,0x4,0x10",
    "flags & (0x1 | 0x2 | 0x4 | 0x10) == 0x2",
    "flags & (0x1|0x2|0x4|0x10) == 0x2",
    "flags 0x2 ",
];

/// A rule that opens a port or an address to some clients.
#[derive(Clone, Debug)]
pub struct AllowList {
    /// The table and the rule.
    pub rule: String,
    /// A rule of the same table that opens the port of this address to all clients.
    pub bypassed_by: Option<String>,
}

/// Returns a rule that opens the packet's port or address to some clients. One that is not bypassed takes precedence.
///
/// It does not count if another rule opens the port on all addresses, because the administrator has then opened the service.
pub fn allow_list(rules: &Ruleset, packet: &Inbound<'_>) -> Option<AllowList> {
    let rules = rules.with_parsed_rules(|chain| rules_for_syn(rules, chain, &chain.rules, packet));
    let mut bypassed = None;
    for base in rules.chains() {
        if base.hook.as_deref() != Some("input") || !packet.is_seen_by(base) {
            continue;
        }

        let mut search = Search { rules: &rules, packet, for_some: None, for_all: None };
        search.visit(base, Route { is_certain: true, ..Route::default() });
        let Some(for_some) = search.for_some else { continue };
        let rule = format!("{} {}: {}", base.family, base.table, for_some.text);
        match search.for_all {
            None => return Some(AllowList { rule, bypassed_by: None }),
            Some(for_all) if for_all.tests(Field::Destination) => {
                bypassed = Some(AllowList { rule, bypassed_by: Some(for_all.text.clone()) });
            }
            Some(_) => {}
        }
    }
    bypassed
}

/// Returns the rule that drops the packet of a client that no rule names, although it is accepted at each of `places`.
pub fn remaining_drop(rules: &Ruleset, places: &[Position<'_>], packet: &Inbound<'_>) -> Option<String> {
    let opened = rules.with_parsed_rules(|chain| {
        let place = places.iter().find(|place| place.chain == chain);
        let lines = &chain.rules[..place.map_or(chain.rules.len(), |at| at.index)];
        let mut kept = rules_for_syn(rules, chain, lines, packet);
        // A client that returns from a chain goes on to the new rule.
        kept.retain(|rule| packet.matches(rule) == Some(true) || rule.action == Action::Return);
        if place.is_some() {
            kept.push(Rule { matches: Vec::new(), action: Action::Accept, text: String::new() });
        }
        kept
    });
    opened.drops(packet).into_iter().next().map(|drop| drop.rule)
}

/// Parses some lines of a chain for the first packet of a connection: without their tests for a SYN, and with their sets of ports.
fn rules_for_syn(all: &Ruleset, chain: &Chain, lines: &[String], packet: &Inbound<'_>) -> Vec<Rule> {
    let mut rules = Vec::new();
    for line in lines {
        let mut text = port_sets::expand(&all.port_sets, chain, line);
        if packet.port.is_some_and(|port| port_sets::concatenation_lacks_port(&text, port)) {
            continue;
        }

        if let Some(test) =
            SYN_TESTS.iter().find(|test| line.contains(*test) && !line.contains("! --tcp-flags"))
        {
            text = text.replace(test, "");
        }
        rules.extend(chain.parse(&text).into_iter().map(|rule| Rule { text: line.clone(), ..rule }));
    }
    rules
}

/// What the rules that lead to an action require of a packet.
#[derive(Clone, Copy, Default)]
struct Route {
    names_service: bool,
    selects_clients: bool,
    /// True if every client's packet meets the conditions.
    is_certain: bool,
    depth: usize,
}

impl Route {
    /// Adds the conditions of a rule. Returns `None` if no client's packet meets them.
    fn through(mut self, rule: &Rule, packet: &Inbound<'_>) -> Option<Self> {
        // The port may be part of a concatenation, which is not parsed.
        self.names_service |= rule.tests(Field::Destination) || rule.text.contains("dport");
        for condition in &rule.matches {
            match (condition, packet.meets(condition)) {
                (_, Some(true)) => continue,
                (Match::Unknown, _) => self.selects_clients = true,
                _ if matches!(
                    condition.field(),
                    Some(Field::Source | Field::SourceMac | Field::InInterface)
                ) =>
                {
                    self.selects_clients = true;
                }
                (_, Some(false)) => return None,
                (_, None) => {}
            }
            self.is_certain = false;
        }
        Some(self)
    }
}

/// The search of one table for the rules that accept a service's packets.
struct Search<'a> {
    rules: &'a Ruleset,
    packet: &'a Inbound<'a>,
    for_some: Option<&'a Rule>,
    for_all: Option<&'a Rule>,
}

impl<'a> Search<'a> {
    /// Returns true if no packet returns from the chain.
    fn visit(&mut self, chain: &'a Chain, mut entry: Route) -> bool {
        let mut may_return = false;
        for rule in chain.parsed_rules() {
            let Some(route) = entry.through(rule, self.packet) else { continue };
            let always_matches = self.packet.matches(rule) == Some(true);
            let is_final = match &rule.action {
                Action::Accept | Action::Unknown => {
                    let accepts = rule.action == Action::Accept;
                    if route.names_service && route.is_certain && accepts {
                        self.for_all.get_or_insert(rule);
                    }
                    if route.names_service && route.selects_clients {
                        self.for_some.get_or_insert(rule);
                    }
                    // An allow list may follow the rule that bypasses it.
                    accepts && !route.names_service
                }
                Action::Drop => true,
                Action::Return if always_matches => return false,
                Action::Return => {
                    may_return = true;
                    entry = Route { selects_clients: true, is_certain: false, ..entry };
                    false
                }
                Action::Jump(name) | Action::Goto(name) if route.depth < MAX_JUMP_DEPTH => {
                    let Some(called) = self.rules.called_chain(chain, name) else { continue };
                    let is_final = self.visit(called, Route { depth: route.depth + 1, ..route });
                    let is_goto = matches!(rule.action, Action::Goto(_));
                    may_return |= is_goto && !is_final;
                    is_final || is_goto
                }
                _ => false,
            };
            if is_final && always_matches {
                return !may_return;
            }
        }
        false
    }
}
