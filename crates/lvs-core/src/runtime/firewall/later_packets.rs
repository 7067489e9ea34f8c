//! Finds the rules that admit a client's SYN but not the rest of its connection, which on a director has the state NEW too.

use std::collections::HashSet;

use super::{Action, Chain, ConnectionState, Field, Inbound, Ruleset};

/// Returns true if an input rule may drop or limit the packets that follow `opening`.
///
/// The order of the rules is ignored, so an exception for these packets does not change the result.
pub fn singles_out_later_packets(rules: &Ruleset, opening: &Inbound<'_>) -> bool {
    let later = opening.later(ConnectionState::New);
    let mut bases = rules
        .chains()
        .iter()
        .filter(|chain| chain.hook.as_deref() == Some("input") && opening.is_seen_by(chain));
    bases.any(|base| {
        let mut search = Search { rules, opening, later: &later, visited: HashSet::new() };
        search.visit(base, Route { has_opening: true, has_later: true, tests_state: false })
    })
}

/// Which of the two packets may reach a rule, and whether their state was tested on the way.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Route {
    has_opening: bool,
    has_later: bool,
    tests_state: bool,
}

struct Search<'a> {
    rules: &'a Ruleset,
    opening: &'a Inbound<'a>,
    later: &'a Inbound<'a>,
    visited: HashSet<(&'a str, Route)>,
}

impl<'a> Search<'a> {
    fn visit(&mut self, chain: &'a Chain, entry: Route) -> bool {
        if !self.visited.insert((&chain.name, entry)) {
            return false;
        }
        chain.parsed_rules().iter().any(|rule| {
            let route = Route {
                has_opening: entry.has_opening && self.opening.matches(rule) != Some(false),
                has_later: entry.has_later && self.later.matches(rule) != Some(false),
                tests_state: entry.tests_state || rule.tests(Field::State),
            };
            match (&rule.action, route.has_opening, route.has_later) {
                (_, false, false) => false,
                (_, _, true) if route.tests_state && rule.is_limit() => true,
                (Action::Accept, true, false) | (Action::Drop, false, true) => true,
                (Action::Return, true, false) => entry.has_later,
                (Action::Jump(name) | Action::Goto(name), ..) => {
                    self.rules.called_chain(chain, name).is_some_and(|called| self.visit(called, route))
                }
                _ => false,
            }
        })
    }
}
