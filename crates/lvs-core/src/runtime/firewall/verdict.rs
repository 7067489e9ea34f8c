//! Follows a packet through the chains of a ruleset. A drop is reported only if no rule could have prevented it.

use std::collections::HashMap;

use super::packet::Path;
use super::{Action, Chain, ConnectionState, Field, Inbound, Rule, Ruleset, Syntax};
use crate::addr::Endpoint;
use crate::ipvs::table::Protocol;

/// The kernel's limit on nested jumps.
pub(super) const MAX_JUMP_DEPTH: usize = 16;
/// The chains to which `ufw allow` appends its rules.
const UFW_USER_CHAINS: [&str; 2] = ["ufw-user-input", "ufw6-user-input"];
/// Chains that only the iptables backend of firewalld has: the first in versions 0 and 1, and the second in version 2.
const FIREWALLD_CHAINS: [&str; 2] = ["INPUT_ZONES", "INPUT_POLICIES"];

/// A firewall rule or chain policy that keeps a packet from passing unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dropped<'a> {
    /// The base chain that must accept the packet to prevent the drop.
    pub chain: &'a Chain,
    /// The table and the rule or policy that drops the packet.
    pub rule: String,
    /// True if firewalld manages the chain. It discards rules that were not added with `firewall-cmd`.
    pub is_firewalld: bool,
    /// True if ufw is enabled and manages the chain.
    pub(super) is_ufw: bool,
    /// True if the packet can reach a rule that `ufw allow` appends.
    pub(super) reaches_ufw_allow: bool,
    /// The rule, or `None` for a policy.
    pub(super) cause: Option<&'a Rule>,
}

/// Whether a NAT rule changes a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Translation<'a> {
    /// This rule does, unless an earlier NAT rule does.
    Yes(&'a Rule),
    /// No rule can.
    No,
    /// That depends on a condition that cannot be evaluated.
    Unknown,
}

impl Ruleset {
    /// Returns each base chain that certainly drops the packet. Acceptance by one chain does not override a drop by another.
    pub fn drops(&self, packet: &Inbound<'_>) -> Vec<Dropped<'_>> {
        let mut drops = Vec::new();
        for (chain, outcomes) in self.traverse(&self.after_notrack(packet), Goal::Verdict) {
            if outcomes.may_pass || outcomes.translated_by.is_some() {
                continue;
            }
            let cause = outcomes.dropped_by.filter(|_| !outcomes.may_return);
            if cause.is_some() || chain.drops_by_default {
                drops.push(self.dropped(chain, cause, outcomes));
            }
        }
        drops
    }

    /// Returns a rule or policy that drops the packet, or does so depending on a condition that cannot be evaluated.
    pub fn possible_drop(&self, packet: &Inbound<'_>) -> Option<Dropped<'_>> {
        let mut chains = self.traverse(&self.after_notrack(packet), Goal::Verdict).into_iter();
        let (chain, outcomes) = chains.find(|(chain, outcomes)| outcomes.may_drop_in(chain))?;
        Some(self.dropped(chain, outcomes.dropped_by, outcomes))
    }

    /// Returns a rule that counts the packet against a limit for new connections.
    pub fn connection_limit(&self, packet: &Inbound<'_>) -> Option<Dropped<'_>> {
        let mut chains = self.traverse(&self.after_notrack(packet), Goal::Verdict).into_iter();
        let (chain, outcomes) =
            chains.find(|(chain, outcomes)| outcomes.limited_by.is_some() && outcomes.may_drop_in(chain))?;
        Some(self.dropped(chain, outcomes.limited_by, outcomes))
    }

    /// Returns the chains that may give a service's replies another source address than the VIP.
    ///
    /// That matters after a failover with `net.ipv4.vs.conntrack`: if the real server sends first, its packet starts a tracked
    /// connection, to which the NAT rules apply.
    pub fn translating_replies(&self, protocol: Protocol, vip: Endpoint) -> Vec<Dropped<'_>> {
        let request = Inbound::opening(None, protocol, vip).later(ConnectionState::New);
        let reply = Inbound { destination: None, port: None, source_port: request.port, ..request };
        let mut found = Vec::new();
        for (chain, outcomes) in self.traverse(&reply.source(vip.addr).sent(), Goal::Verdict) {
            match outcomes.translated_by.map(|rule| &rule.action) {
                // The first translation is final, even if it changes nothing.
                Some(Action::Snat(Some(source))) if *source == vip.addr => return Vec::new(),
                Some(Action::Snat(_)) => found.push(self.dropped(chain, outcomes.translated_by, outcomes)),
                _ => {}
            }
        }
        found
    }

    fn dropped<'a>(
        &'a self,
        chain: &'a Chain,
        cause: Option<&'a Rule>,
        outcomes: Outcomes<'_>,
    ) -> Dropped<'a> {
        let policy = if chain.syntax == Syntax::Nft { "policy drop" } else { "policy DROP" };
        Dropped {
            chain,
            rule: format!("{} {}: {}", chain.family, chain.table, cause.map_or(policy, |rule| &rule.text)),
            is_firewalld: self.is_firewalld(&chain.table),
            is_ufw: self.is_ufw(chain),
            reaches_ufw_allow: outcomes.may_reach_ufw_allow,
            cause,
        }
    }

    /// Returns whether the packet reaches a NAT rule that matches it.
    pub fn translation(&self, packet: &Inbound<'_>) -> Translation<'_> {
        let packet = self.after_notrack(packet);
        let mut translation = Translation::No;
        for (_, outcomes) in self.traverse(&packet, Goal::Verdict) {
            let is_certain = packet.is_untracked.is_some() && !outcomes.may_pass && !outcomes.may_return;
            match outcomes.translated_by {
                // NAT needs connection tracking.
                _ if packet.is_untracked == Some(true) => {}
                Some(rule) if is_certain => return Translation::Yes(rule),
                Some(_) => translation = Translation::Unknown,
                None => {}
            }
        }
        translation
    }

    /// Returns true if firewalld manages `table`. Its iptables backend adds chains to the standard tables.
    pub(super) fn is_firewalld(&self, table: &str) -> bool {
        let is_firewalld_chain =
            |chain: &Chain| chain.table == table && FIREWALLD_CHAINS.contains(&chain.name.as_str());
        table == "firewalld" || self.chains().iter().any(is_firewalld_chain)
    }

    /// Returns true if ufw has rules in the table of `base`. A disabled ufw leaves empty chains behind.
    fn is_ufw(&self, base: &Chain) -> bool {
        let name = if base.family == "ip6" { "ufw6-before-input" } else { "ufw-before-input" };
        self.chains().iter().any(|chain| {
            chain.name == name
                && (&chain.family, &chain.table) == (&base.family, &base.table)
                && !chain.rules.is_empty()
        })
    }

    /// Returns the packet with the effect of the NOTRACK rules that it reaches.
    pub(super) fn after_notrack<'p>(&self, packet: &Inbound<'p>) -> Inbound<'p> {
        let mut is_untracked = packet.is_untracked;
        for (chain, outcomes) in self.traverse(packet, Goal::Notrack) {
            if outcomes.may_untrack && is_untracked != Some(true) {
                // An ingress chain sees only the packets of its devices, which are not modelled.
                let is_ingress = chain.hook.as_deref() == Some("ingress");
                is_untracked = (!is_ingress && !outcomes.may_pass && !outcomes.may_return).then_some(true);
            }
        }
        Inbound { is_untracked, ..*packet }
    }

    /// Returns each base chain that sees the packet, with what can happen there.
    fn traverse(&self, packet: &Inbound<'_>, goal: Goal) -> Vec<(&Chain, Outcomes<'_>)> {
        let hooks = match packet.path {
            Path::Received => ["prerouting", "input"],
            Path::Forwarded => ["prerouting", "forward"],
            Path::Sent => ["output", "postrouting"],
        };
        let mut results = Vec::new();
        for base in self.chains() {
            let hook = base.hook.as_deref().unwrap_or_default();
            let is_relevant = match goal {
                Goal::Verdict => hooks.contains(&hook),
                Goal::Notrack if hook == "ingress" => !matches!(packet.path, Path::Sent),
                Goal::Notrack => hook == hooks[0] && base.is_raw,
            };
            if !is_relevant || !packet.is_seen_by(base) {
                continue;
            }
            let mut chains = HashMap::new();
            for chain in self.chains() {
                if chain.shares_table(base) {
                    chains.insert(chain.name.as_str(), chain);
                }
            }
            results.push((base, Traversal { chains, packet, goal, cache: HashMap::new() }.run(base, 0)));
        }
        results
    }
}

/// What a traversal looks for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    Verdict,
    /// The traversal also ends at a NOTRACK rule.
    Notrack,
}

/// The ways in which a packet can leave a chain. There are several if a rule may or may not match.
#[derive(Clone, Copy, Default)]
struct Outcomes<'a> {
    may_pass: bool,
    may_return: bool,
    may_untrack: bool,
    may_reach_ufw_allow: bool,
    /// The last rule that may drop the packet.
    dropped_by: Option<&'a Rule>,
    /// The last rule that may translate the packet.
    translated_by: Option<&'a Rule>,
    /// The last rule that may count the packet against a limit for one state of connection tracking.
    limited_by: Option<&'a Rule>,
    /// The last limit of any kind, because the rule that calls its chain may test the state.
    any_limit: Option<&'a Rule>,
}

impl<'a> Outcomes<'a> {
    /// Records a limit that the packet reaches `through` a rule of the current chain.
    fn note_limit(&mut self, limit: &'a Rule, through: &Rule) {
        self.any_limit = Some(limit);
        if through.tests(Field::State) {
            self.limited_by = Some(limit);
        }
    }

    fn may_drop_in(&self, base: &Chain) -> bool {
        self.dropped_by.is_some() || self.may_return && base.drops_by_default
    }
}

/// The traversal of one table by one packet.
struct Traversal<'a, 'p> {
    chains: HashMap<&'a str, &'a Chain>,
    packet: &'p Inbound<'p>,
    goal: Goal,
    /// Each chain is evaluated only once, however many rules jump to it.
    cache: HashMap<&'a str, Outcomes<'a>>,
}

impl<'a> Traversal<'a, '_> {
    fn run(&mut self, chain: &'a Chain, depth: usize) -> Outcomes<'a> {
        let mut outcomes = Outcomes::default();
        for rule in chain.parsed_rules() {
            let is_match = self.packet.matches(rule);
            if is_match.is_none() && rule.is_limit() {
                outcomes.note_limit(rule, rule);
            }
            match &rule.action {
                _ if is_match == Some(false) => continue,
                Action::Notrack if self.goal == Goal::Notrack => outcomes.may_untrack = true,
                Action::Mark { .. } | Action::ComputedMark | Action::Notrack => continue,
                Action::Accept => outcomes.may_pass = true,
                Action::Drop => outcomes.dropped_by = Some(rule),
                Action::Return => outcomes.may_return = true,
                Action::Dnat | Action::Redirect(_) | Action::Snat(_) => outcomes.translated_by = Some(rule),
                Action::Unknown => {
                    outcomes.may_pass = true;
                    outcomes.may_untrack = true;
                    continue;
                }
                Action::Jump(name) | Action::Goto(name) => {
                    let called = self.call(name, depth + 1);
                    outcomes.may_pass |= called.may_pass;
                    outcomes.may_untrack |= called.may_untrack;
                    outcomes.may_reach_ufw_allow |= called.may_reach_ufw_allow;
                    outcomes.dropped_by = called.dropped_by.or(outcomes.dropped_by);
                    outcomes.translated_by = called.translated_by.or(outcomes.translated_by);
                    outcomes.limited_by = called.limited_by.or(outcomes.limited_by);
                    if let Some(limit) = called.any_limit {
                        outcomes.note_limit(limit, rule);
                    }
                    if called.may_return && matches!(rule.action, Action::Jump(_)) {
                        continue;
                    }
                    outcomes.may_return |= called.may_return;
                }
            }
            if is_match == Some(true) {
                return outcomes;
            }
        }
        outcomes.may_reach_ufw_allow |= UFW_USER_CHAINS.contains(&chain.name.as_str());
        Outcomes { may_return: true, ..outcomes }
    }

    fn call(&mut self, name: &str, depth: usize) -> Outcomes<'a> {
        if let Some(outcomes) = self.cache.get(name) {
            return *outcomes;
        }
        let chain = match self.chains.get(name) {
            Some(chain) if depth <= MAX_JUMP_DEPTH => *chain,
            // A name without a chain is an iptables target that is not modelled here.
            _ => return Outcomes { may_pass: true, may_return: true, ..Outcomes::default() },
        };
        let outcomes = self.run(chain, depth);
        self.cache.insert(&chain.name, outcomes);
        outcomes
    }
}
