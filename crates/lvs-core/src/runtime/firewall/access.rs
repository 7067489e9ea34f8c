//! Finds the rules that open a service to some clients only, and that a new rule for its port would bypass.

use super::rule::Match;
use super::verdict::MAX_JUMP_DEPTH;
use super::{Action, Chain, Field, Inbound, Rule, Ruleset};

/// What nft lists for a condition of iptables that it cannot translate.
const UNTRANSLATED: &str = "xt match";
/// Parts of the conditions that are not parsed, but may select a service, such as concatenations.
const DESTINATION_TESTS: [&str; 8] =
    ["dport", "daddr .", ". ip daddr", ". ip6 daddr", "--ports", "src,dst", "dst,src", UNTRANSLATED];

/// A rule that opens a port or an address to some clients.
#[derive(Clone, Debug)]
pub struct AllowList {
    /// The table and the rule.
    pub rule: String,
    /// A rule of the same table that opens the port of this address to all clients.
    pub bypassed_by: Option<String>,
}

impl AllowList {
    /// Returns true if the listing hides a condition of the rule, so that it may concern any service.
    pub fn is_unreadable(&self) -> bool {
        self.rule.contains(UNTRANSLATED)
    }
}

/// Returns a rule that opens the packet's port or address to some clients. One that is not bypassed takes precedence.
///
/// It does not count if another rule opens the port on all addresses, because the administrator has then opened the service.
pub fn allow_list(rules: &Ruleset, packet: &Inbound<'_>) -> Option<AllowList> {
    let mut bypassed = None;
    for base in rules.chains() {
        if base.hook.as_deref() != Some("input") || !packet.is_seen_by(base) {
            continue;
        }

        let mut search = Search { rules, packet, for_some: None, for_all: None };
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
        self.names_service |=
            rule.tests(Field::Destination) || rule.tests(Field::Port) || rule.has_unknown(&DESTINATION_TESTS);
        for condition in &rule.matches {
            match (condition, packet.meets(condition)) {
                (_, Some(true)) => continue,
                (Match::Unknown, _) => self.selects_clients = true,
                _ if matches!(
                    condition.field(),
                    Some(Field::Source | Field::SourcePort | Field::SourceMac | Field::InInterface)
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
