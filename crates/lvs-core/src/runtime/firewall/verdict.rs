//! Follows a packet through the chains of a ruleset. A drop is reported only if no rule could have prevented it.

use std::borrow::Cow;
use std::collections::HashMap;

use super::matching::{Verdict, evaluate};
use super::{Chain, Inbound, Ruleset, Syntax, iptables};
use crate::addr::Family;

/// The kernel's limit on nested jumps.
const MAX_JUMP_DEPTH: usize = 16;

/// A firewall rule or chain policy that is certain to drop a packet.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Dropped<'a> {
    /// The base chain that must accept the packet to prevent the drop.
    pub chain: &'a Chain,
    /// The table and the rule or policy that drops the packet.
    pub rule: String,
    /// True if firewalld manages the chain. It discards rules that were not added with `firewall-cmd`.
    pub is_firewalld: bool,
}

impl Ruleset {
    /// Returns each base chain that certainly drops the packet. Acceptance by one chain does not override a drop by another.
    pub fn drops(&self, packet: &Inbound<'_>) -> Vec<Dropped<'_>> {
        let family = if packet.family == Family::Inet { "ip" } else { "ip6" };
        let last_hook = if packet.is_forwarded { "forward" } else { "input" };
        let sees_packet = |chain: &&Chain| {
            [Some("prerouting"), Some(last_hook)].contains(&chain.hook.as_deref())
                && [family, "inet"].contains(&&*chain.family)
        };
        let dropped = |chain| {
            let rule = self.dropping_rule(chain, packet)?;
            Some(Dropped { chain, rule, is_firewalld: self.is_firewalld(&chain.table) })
        };
        self.chains().iter().filter(sees_packet).filter_map(dropped).collect()
    }

    /// Returns true if firewalld manages `table`. Its iptables backend adds chains to the standard tables.
    pub(super) fn is_firewalld(&self, table: &str) -> bool {
        table == "firewalld"
            || self.chains().iter().any(|chain| chain.table == table && chain.name == "INPUT_ZONES")
    }

    fn dropping_rule(&self, base: &Chain, packet: &Inbound<'_>) -> Option<String> {
        let in_table = |chain: &&Chain| {
            (chain.syntax, &chain.family, &chain.table) == (base.syntax, &base.family, &base.table)
        };
        let chains =
            self.chains().iter().filter(in_table).map(|chain| (chain.name.as_str(), chain)).collect();
        let rule = match (Traversal { chains, packet, outcomes: HashMap::new() }).run(base, 0) {
            Outcome::Dropped(rule) => rule,
            Outcome::Returned if base.drops_by_default && base.syntax == Syntax::Nft => "policy drop",
            Outcome::Returned if base.drops_by_default => "policy DROP",
            Outcome::Returned | Outcome::MayPass => return None,
        };
        Some(format!("{} {}: {rule}", base.family, base.table))
    }
}

/// How a packet leaves a chain.
#[derive(Clone, Copy)]
enum Outcome<'a> {
    /// The packet was accepted, or may have been.
    MayPass,
    /// This rule dropped the packet.
    Dropped(&'a str),
    /// The packet returned to the calling chain, unless a rule that may or may not match dropped it first.
    Returned,
}

/// The traversal of one table by one packet.
struct Traversal<'a, 'p> {
    chains: HashMap<&'a str, &'a Chain>,
    packet: &'p Inbound<'p>,
    /// The cached outcome of each chain, so that it is evaluated only once, however many rules jump to it.
    outcomes: HashMap<&'a str, Outcome<'a>>,
}

impl<'a> Traversal<'a, '_> {
    fn run(&mut self, chain: &'a Chain, depth: usize) -> Outcome<'a> {
        for rule in &chain.rules {
            let text =
                if chain.syntax == Syntax::Nft { Cow::from(rule) } else { iptables::to_nft(rule).into() };
            let (verdict, is_certain) = evaluate(&text, self.packet);
            let outcome = match &verdict {
                Verdict::Continue => continue,
                Verdict::Accept => Outcome::MayPass,
                Verdict::Drop => Outcome::Dropped(rule),
                Verdict::Return => Outcome::Returned,
                Verdict::Jump(name) | Verdict::Goto(name) => self.call(name, depth + 1),
            };
            match outcome {
                Outcome::Returned if matches!(verdict, Verdict::Jump(_)) => {}
                Outcome::Dropped(_) if !is_certain => {}
                Outcome::Returned if !is_certain => return Outcome::MayPass,
                outcome => return outcome,
            }
        }
        Outcome::Returned
    }

    fn call(&mut self, name: &str, depth: usize) -> Outcome<'a> {
        // A name without a chain is an iptables target that is not modelled here.
        let Some(&chain) = self.chains.get(name).filter(|_| depth <= MAX_JUMP_DEPTH) else {
            return Outcome::MayPass;
        };
        if let Some(outcome) = self.outcomes.get(name) {
            return *outcome;
        }
        let outcome = self.run(chain, depth);
        self.outcomes.insert(&chain.name, outcome);
        outcome
    }
}
