//! Parses the output of `nft list ruleset` and `iptables-save` into chains of rules.

use std::collections::BTreeMap;

use super::listing::LEGACY_MARKER;
use super::port_sets::{self, PortSet};
use super::{Rule, Rulesets, iptables, nft};
use crate::addr::Family;

const BUILT_IN_CHAINS: [&str; 5] = ["PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING"];

/// The hook priority of connection tracking, `NF_IP_PRI_CONNTRACK`.
const CONNTRACK_PRIORITY: i32 = -200;

/// The language that a rule is written in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// The syntax that `nft list ruleset` prints.
    Nft,
    /// The syntax that `iptables-save` and `arptables-save` print. Each rule begins with `-A CHAIN`.
    Iptables,
}

/// A chain of firewall rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chain {
    /// The language of `rules`.
    pub syntax: Syntax,
    /// The table's family as nft names it: `ip`, `ip6`, `inet`, `arp` and so on.
    pub family: String,
    /// The table's name.
    pub table: String,
    /// The chain's name.
    pub name: String,
    /// The netfilter hook of a base chain, in lower case: `input`, `prerouting` and so on.
    pub hook: Option<String>,
    /// Whether the policy drops packets that no rule accepts.
    pub drops_by_default: bool,
    /// The rules in order, as listed.
    pub rules: Vec<String>,
    parsed: Vec<Rule>,
    /// Whether this base chain sees packets before connection tracking, which NOTRACK requires.
    pub(super) is_raw: bool,
    /// Whether the chain is in the legacy backend of an iptables that has two. The command `iptables` may use the other.
    pub(super) is_legacy: bool,
}

impl Chain {
    fn new(syntax: Syntax, family: &str, table: &str, name: &str) -> Self {
        let (family, table, name) = (family.to_owned(), table.to_owned(), name.to_owned());
        Self {
            syntax,
            family,
            table,
            name,
            hook: None,
            drops_by_default: false,
            rules: Vec::new(),
            parsed: Vec::new(),
            is_raw: false,
            is_legacy: false,
        }
    }

    fn push(&mut self, rule: &str, sets: &[PortSet]) {
        self.rules.push(rule.to_owned());
        let expanded = port_sets::expand(sets, self, rule);
        let ports = port_sets::concatenated_ports(&expanded);
        for mut parsed in self.parse(&expanded) {
            parsed.matches.extend(ports.clone());
            self.parsed.push(Rule { text: rule.to_owned(), ..parsed });
        }
    }

    /// Returns one rule for each action of a line in this chain's syntax.
    pub(super) fn parse(&self, rule: &str) -> Vec<Rule> {
        match self.syntax {
            Syntax::Nft => nft::parse(rule),
            Syntax::Iptables => Vec::from_iter(iptables::parse(rule)),
        }
    }

    /// Returns true if both chains are in the same table. Each backend of iptables has its own tables.
    pub(super) fn shares_table(&self, other: &Self) -> bool {
        (self.is_legacy, &self.family, &self.table) == (other.is_legacy, &other.family, &other.table)
            && self.syntax == other.syntax
    }

    /// Returns the parsed rules in order. Those that only count or log are left out.
    pub fn parsed_rules(&self) -> &[Rule] {
        &self.parsed
    }
}

/// The chains of all active tables. Dormant tables see no packets and are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ruleset {
    chains: Vec<Chain>,
}

impl Ruleset {
    /// Parses all listings of a host.
    pub fn parse(listings: &Rulesets) -> Self {
        let mut rules = listings.nft.as_deref().map(Self::from_nft).unwrap_or_default();
        for (family, text) in &listings.saved {
            let family = if *family == Family::Inet { "ip" } else { "ip6" };
            rules.chains.extend(Self::from_saved(family, text).chains);
        }
        if let Some(text) = &listings.arptables {
            rules.chains.extend(Self::from_saved("arp", text).chains);
        }
        rules
    }

    /// Parses the output of `nft list ruleset`.
    pub fn from_nft(text: &str) -> Self {
        let (mut chains, sets) = (Vec::<Chain>::new(), port_sets::parse(text));
        let (mut family, mut table) = ("", "");
        let (mut depth, mut in_chain, mut is_dormant) = (0_usize, false, false);
        for line in text.lines().map(str::trim) {
            let words: Vec<&str> = line.split_whitespace().collect();
            match (depth, words.as_slice(), chains.last_mut().filter(|_| in_chain)) {
                (0, ["table", new_family, name, ..], _) => {
                    (family, table, is_dormant) = (new_family, name, false);
                }
                (1, ["flags", ..], _) => is_dormant = line.contains("dormant"),
                (1, ["chain", name, ..], _) if !is_dormant => {
                    chains.push(Chain::new(Syntax::Nft, family, table, name));
                    in_chain = true;
                }
                (1, [_, ..], _) => in_chain = false,
                (2, ["type", _, "hook", hook, rest @ ..], Some(chain)) => {
                    chain.hook = Some((*hook).to_owned());
                    chain.drops_by_default = line.contains("policy drop");
                    let priority = rest.get(1).unwrap_or(&"").trim_end_matches(';');
                    chain.is_raw =
                        priority == "raw" || priority.parse().is_ok_and(|n: i32| n < CONNTRACK_PRIORITY);
                }
                (2, [first, ..], Some(chain)) if *first != "}" => chain.push(line, &sets),
                _ => {}
            }
            // Comments and log prefixes may contain braces.
            let count =
                |brace| line.split('"').step_by(2).map(|part| part.matches(brace).count()).sum::<usize>();
            depth = (depth + count('{')).saturating_sub(count('}'));
        }
        Self { chains }
    }

    /// Parses the output of `iptables-save` or one of its relatives. `family` is `ip`, `ip6` or `arp`.
    pub fn from_saved(family: &str, text: &str) -> Self {
        let mut chains = BTreeMap::new();
        let mut table = "";
        let is_legacy = text.starts_with(LEGACY_MARKER);
        for line in text.lines() {
            let (name, policy) = match line.split_whitespace().collect::<Vec<_>>()[..] {
                [name] if name.starts_with('*') => {
                    table = &name[1..];
                    continue;
                }
                [name, policy, ..] if name.starts_with(':') => (&name[1..], Some(policy)),
                ["-A", name, ..] => (name, None),
                _ => continue,
            };
            let chain = chains.entry((table, name)).or_insert_with(|| Chain {
                hook: BUILT_IN_CHAINS.contains(&name).then(|| name.to_lowercase()),
                is_raw: table == "raw",
                is_legacy,
                ..Chain::new(Syntax::Iptables, family, table, name)
            });
            match policy {
                Some(policy) => chain.drops_by_default = policy == "DROP",
                None => chain.push(line, &[]),
            }
        }
        Self { chains: chains.into_values().collect() }
    }

    /// Returns the parsed rules of all chains.
    pub fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.chains.iter().flat_map(Chain::parsed_rules)
    }

    /// Returns the chain that a rule of `caller` means by `name`.
    pub(super) fn called_chain(&self, caller: &Chain, name: &str) -> Option<&Chain> {
        self.chains.iter().find(|chain| chain.name == name && chain.shares_table(caller))
    }

    /// Returns all chains.
    pub fn chains(&self) -> &[Chain] {
        &self.chains
    }
}
