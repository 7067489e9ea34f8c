//! Finds the place for a rule that opens a port: after the rules that deny certain traffic, and before those that deny the rest.

use super::rule::Match;
use super::verdict::MAX_JUMP_DEPTH;
use super::{Action, Chain, Field, Rule, Ruleset};

/// The fields that select no particular host, network or service.
const GENERAL_FIELDS: [Field; 4] = [Field::Family, Field::Protocol, Field::State, Field::PacketType];

/// A place in a chain.
#[derive(Clone, Copy, Debug)]
pub struct Position<'a> {
    /// The chain.
    pub chain: &'a Chain,
    /// The number of rules before the place.
    pub index: usize,
}

/// Returns the last place that packets reach from `base` before they are dropped for want of a rule that accepts them.
pub fn end_of_specific_rules<'a>(rules: &'a Ruleset, base: &'a Chain) -> Position<'a> {
    final_drop(rules, base, 0).unwrap_or_else(|| before_general_drops(base, base.rules.len()))
}

/// Returns true if a base chain drops packets regardless of their addresses and ports. A list of banned clients does not.
pub fn drops_unlisted_traffic(rules: &Ruleset, base: &Chain) -> bool {
    base.drops_by_default
        || base.parsed_rules().iter().any(is_general_drop)
        || final_drop(rules, base, 0).is_some()
}

/// Returns the place before the rules with which `chain`, or a chain that it always calls, drops all remaining packets.
fn final_drop<'a>(rules: &'a Ruleset, chain: &'a Chain, depth: usize) -> Option<Position<'a>> {
    for (index, text) in chain.rules.iter().enumerate() {
        let parsed = chain.parse(text);
        // The packets that return are the permitted ones, so the drop that follows denies certain clients.
        if depth > 0 && parsed.iter().any(|rule| rule.action == Action::Return) {
            return None;
        }

        let Some(rule) = parsed.into_iter().find(|rule| rule.matches.is_empty()) else { continue };
        let name = match &rule.action {
            Action::Drop => return Some(before_general_drops(chain, index)),
            Action::Jump(name) | Action::Goto(name) if depth < MAX_JUMP_DEPTH => name,
            Action::Accept | Action::Return => return None,
            _ => continue,
        };

        let Some(called) = rules.called_chain(chain, name) else { continue };
        match final_drop(rules, called, depth + 1) {
            // That chain only logs and drops, so the rules that deny a client may call it too.
            Some(Position { chain: last, index: 0 }) if last.name == called.name => {
                return Some(before_general_drops(chain, index));
            }
            Some(position) => return Some(position),
            None => {}
        }
    }
    None
}

/// Moves back from `index` over the rules that only log, count, or drop whole classes of packets.
fn before_general_drops(chain: &Chain, index: usize) -> Position<'_> {
    let is_specific = |text: &String| !chain.parse(&without_rate_limit(text)).iter().all(is_general_drop);
    Position { chain, index: chain.rules[..index].iter().rposition(is_specific).map_or(0, |last| last + 1) }
}

fn is_general_drop(rule: &Rule) -> bool {
    let is_general =
        |condition: &Match| condition.field().is_some_and(|field| GENERAL_FIELDS.contains(&field));
    rule.action == Action::Drop && rule.matches.iter().all(is_general)
}

/// Removes nft's `limit rate N/UNIT`, with which a final rule limits its rejections. `limit rate over` denies a flood, and stays.
fn without_rate_limit(text: &str) -> String {
    let Some((before, rest)) = text.split_once("limit rate ") else { return text.to_owned() };
    match rest.split(' ').collect::<Vec<_>>()[..] {
        ["over", ..] | [] => text.to_owned(),
        [_, "burst", _, _, ref after @ ..] | [_, ref after @ ..] => format!("{before}{}", after.join(" ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(rules: &Ruleset) -> (&str, usize) {
        let base = rules.chains().iter().find(|chain| chain.hook.is_some()).unwrap();
        let Position { chain, index } = end_of_specific_rules(rules, base);
        (&chain.name, index)
    }

    #[test]
    fn place_follows_each_specific_denial_and_precedes_the_final_ones() {
        for (listed, expected) in [
            ("INPUT -s 10.0.0.9 -j DROP", ("INPUT", 1)),
            (
                "INPUT -p udp -j DROP; INPUT -p tcp --dport 80 -j DROP; INPUT -j LOG; INPUT -j DROP",
                ("INPUT", 2),
            ),
            (
                "INPUT -m set --match-set bad src -j DROP; INPUT -p tcp -j REJECT; INPUT -j REJECT",
                ("INPUT", 1),
            ),
            ("INPUT -j REJECT; INPUT -p tcp --dport 22 -j ACCEPT", ("INPUT", 0)),
            ("INPUT -s 10.0.0.9 -j DENY; INPUT -j DENY; DENY -j LOG; DENY -j DROP", ("INPUT", 1)),
            ("INPUT -j SITE; SITE -s 10.0.0.9 -j DROP; SITE -j REJECT", ("SITE", 1)),
            ("INPUT -j GATE; GATE -s 10.0.0.8 -j RETURN; GATE -j DROP", ("INPUT", 1)),
            ("INPUT -j BANS; BANS -s 10.0.0.9 -j DROP; BANS -j RETURN", ("INPUT", 1)),
        ] {
            let saved = format!("*filter\n-A {}\n", listed.replace("; ", "\n-A "));
            assert_eq!(place(&Ruleset::from_saved("ip", &saved)), expected, "{listed}");
        }
    }

    #[test]
    fn limited_rejection_is_final_but_a_flood_limit_is_not() {
        let rules = Ruleset::from_nft(
            "table inet t {\nchain c {\ntype filter hook input priority 0; policy drop;\nlimit rate over 9/second drop\n\
             meta pkttype 0 limit rate 5/second burst 5 packets reject\ncounter packets 0 bytes 0\n}\n}\n",
        );
        assert_eq!(place(&rules), ("c", 1));
    }
}
