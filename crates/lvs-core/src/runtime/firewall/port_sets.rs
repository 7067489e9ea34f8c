//! The named sets and maps of nftables that contain ports, and the rules that use them.

use super::Chain;
use super::rule::Match;
use super::values::{Field, Value};

/// A named set or map whose keys contain a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PortSet {
    family: String,
    table: String,
    name: String,
    /// The elements as they are listed, without the braces.
    elements: String,
}

/// Finds the sets in the output of `nft list ruleset`.
pub(super) fn parse(listing: &str) -> Vec<PortSet> {
    let mut sets = Vec::new();
    let (mut family, mut table) = ("", "");
    let mut lines = listing.lines().map(str::trim);
    while let Some(line) = lines.next() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["table", new_family, name, ..] => (family, table) = (new_family, name),
            ["set" | "map", name, "{", ..] => {
                let body = lines.by_ref().take_while(|line| *line != "}").collect::<Vec<_>>().join(" ");
                let (declaration, elements) = body.split_once("elements = {").unwrap_or((&body, ""));
                if declaration.contains("inet_service") || declaration.contains("dport") {
                    sets.push(PortSet {
                        family: family.to_owned(),
                        table: table.to_owned(),
                        name: format!("@{name}"),
                        elements: elements.trim_end_matches('}').to_owned(),
                    });
                }
            }
            _ => {}
        }
    }
    sets
}

/// Returns a rule of `chain` in which the elements replace the name of each set that it looks up.
pub(super) fn expand(sets: &[PortSet], chain: &Chain, rule: &str) -> String {
    let (mut words, mut previous) = (Vec::new(), "");
    for word in rule.split(' ') {
        let is_meant =
            |set: &&PortSet| set.name == word && set.family == chain.family && set.table == chain.table;
        words.push(match sets.iter().find(is_meant) {
            Some(set) if !["add", "update", "delete"].contains(&previous) => format!("{{{}}}", set.elements),
            _ => word.to_owned(),
        });
        previous = word;
    }
    words.join(" ")
}

/// If a rule selects packets by a concatenation with the destination port, returns a condition that all of them meet.
pub(super) fn concatenated_ports(rule: &str) -> Option<Match> {
    let has_concatenation =
        ["dport . ", ". tcp dport", ". udp dport", ". th dport"].iter().any(|text| rule.contains(text));
    if !has_concatenation || rule.contains("!=") {
        return None;
    }

    let words: Vec<_> = rule.split([' ', ',', '{', '}']).collect();
    let parts = words.windows(2).filter(|pair| pair.contains(&".")).flatten();
    let ports: Vec<_> =
        parts.map(|word| Value::parse(Field::Port, word)).filter(|port| *port != Value::Unknown).collect();
    (!ports.is_empty() || rule.contains("{}")).then_some(Match::OneOf(Field::Port, ports))
}
