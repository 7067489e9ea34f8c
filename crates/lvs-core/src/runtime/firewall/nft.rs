//! Parses a rule in the syntax of `nft list ruleset`.

use super::iptables;
use super::rule::{Action, Match, Rule};
use super::values::{Field, first_port, is_protocol, tcp_flags};
use crate::text::integer::decimal_or_hex;

/// The characters with which the tokens of a test for TCP flags begin.
const FLAGS_SYNTAX: [char; 7] = ['0', '(', '&', '|', '/', '!', '='];

/// Returns one rule for each action in `text`.
pub(super) fn parse(text: &str) -> Vec<Rule> {
    let mut parser = Parser { text, matches: Vec::new(), rules: Vec::new(), is_opaque: false };
    let tokens = tokenize(text);
    let mut rest = tokens.as_slice();
    while !rest.is_empty() {
        if let Some(action) = final_action(rest) {
            parser.add(action);
            break;
        }
        rest = &rest[parser.statement(rest)..];
    }
    parser.rules
}

/// Splits a rule at spaces. A string is one token with its quotes, so it never equals a keyword. So is a set with its braces.
fn tokenize(text: &str) -> Vec<&str> {
    let (mut is_quoted, mut depth) = (false, 0_usize);
    let is_separator = |c| {
        match c {
            '"' => is_quoted = !is_quoted,
            '{' if !is_quoted => depth += 1,
            '}' if !is_quoted => depth = depth.saturating_sub(1),
            _ => {}
        }
        c == ' ' && !is_quoted && depth == 0
    };
    text.split(is_separator).filter(|token| !token.is_empty()).collect()
}

/// Parses an action that ends the rule.
fn final_action(tokens: &[&str]) -> Option<Action> {
    Some(match *tokens {
        ["accept", ..] => Action::Accept,
        ["drop" | "reject", ..] => Action::Drop,
        ["return", ..] => Action::Return,
        ["jump", chain, ..] => Action::Jump(chain.to_owned()),
        ["goto", chain, ..] => Action::Goto(chain.to_owned()),
        ["dnat" | "tproxy", ..] => Action::Dnat,
        ["redirect", "to", port, ..] => Action::Redirect(first_port(port)),
        ["redirect", ..] => Action::Redirect(None),
        ["snat", "to", to, ..] | ["snat", _, "to", to, ..] => Action::Snat(to.parse().ok()),
        ["snat" | "masquerade", ..] | ["arp", "saddr", "ip", "set", ..] => Action::Snat(None),
        // nft hides the options of an iptables target, so CT may be NOTRACK.
        ["queue" | "synproxy" | "vmap", ..] | ["xt", "target", "CT" | "\"CT\"", ..] => Action::Unknown,
        ["xt", "target", name, ..] => iptables::target(name.trim_matches('"'))?,
        _ => return None,
    })
}

/// Returns the field that the first tokens select, and their number.
fn selector(tokens: &[&str]) -> Option<(Field, usize)> {
    Some(match tokens {
        ["iif" | "iifname", ..] => (Field::InInterface, 1),
        ["oif" | "oifname", ..] => (Field::OutInterface, 1),
        ["ether", "saddr", ..] => (Field::SourceMac, 2),
        ["meta", "nfproto" | "protocol", ..] => (Field::Family, 2),
        ["l4proto" | "protocol" | "nexthdr", ..] => (Field::Protocol, 1),
        ["arp", "saddr", "ip", ..] => (Field::Source, 3),
        ["arp", "daddr", "ip", ..] => (Field::Destination, 3),
        ["saddr", ..] => (Field::Source, 1),
        ["daddr", ..] => (Field::Destination, 1),
        ["dport", ..] => (Field::Port, 1),
        ["sport", ..] => (Field::SourcePort, 1),
        ["ct", "state", ..] => (Field::State, 2),
        ["pkttype", ..] => (Field::PacketType, 1),
        ["fib", "daddr", "type", ..] => (Field::AddressType, 3),
        _ => return None,
    })
}

/// Parses the value after `meta mark set`.
fn mark(tokens: &[&str]) -> Option<Action> {
    let (value, mask) = match tokens.strip_prefix(&["meta"]).unwrap_or(tokens) {
        ["mark", "&" | "and", kept, "|" | "^" | "or" | "xor", bits, ..] => {
            (decimal_or_hex(bits)?, !decimal_or_hex::<u32>(kept)?)
        }
        ["mark", "|" | "^" | "or" | "xor", bits, ..] => (decimal_or_hex(bits)?, 0),
        other => (decimal_or_hex(other.first()?)?, u32::MAX),
    };
    Some(Action::Mark { value, mask: mask | value })
}

/// Parses what follows `tcp flags`, without its spaces. The versions of nft list the same test in different forms.
fn flags_condition(text: &str) -> Option<Match> {
    let (left, is_negated, right) = match (text.split_once("!="), text.split_once("==")) {
        (Some((left, right)), _) => (left, true, right),
        (_, Some((left, right))) => (left, false, right),
        _ if text.contains('/') => ("", false, text),
        // A plain list selects the packets with any of its flags, and `!` those with none.
        _ => {
            let mask = tcp_flags(text.trim_start_matches('!'))?;
            return Some(Match::TcpFlags { mask, value: 0, is_negated: !text.starts_with('!') });
        }
    };
    let (value, mask) = right.split_once('/').unwrap_or((right, left.strip_prefix('&').unwrap_or("0xff")));
    Some(Match::TcpFlags { mask: tcp_flags(mask)?, value: tcp_flags(value)?, is_negated })
}

struct Parser<'a> {
    text: &'a str,
    /// The conditions so far. They apply to all later actions.
    matches: Vec<Match>,
    rules: Vec<Rule>,
    /// True after a token that changes the meaning of the following selectors, such as a concatenation.
    is_opaque: bool,
}

impl Parser<'_> {
    fn add(&mut self, action: Action) {
        self.rules.push(Rule { matches: self.matches.clone(), action, text: self.text.to_owned() });
    }

    /// Parses the start of `tokens`, and returns the number of tokens used.
    fn statement(&mut self, tokens: &[&str]) -> usize {
        match selector(tokens) {
            Some((field, length)) if !self.is_opaque => {
                return length + self.comparison(field, &tokens[length..]);
            }
            _ => {}
        }

        let (condition, length) = match *tokens {
            ["meta", "mark", "set", _, ..] => {
                self.add(mark(&tokens[3..]).unwrap_or(Action::ComputedMark));
                return 4;
            }
            ["notrack", ..] => {
                self.add(Action::Notrack);
                return 1;
            }
            ["counter" | "log" | "meta" | "th", ..] => return 1,
            ["packets" | "bytes" | "comment" | "prefix" | "level" | "group", _, ..] => return 2,
            ["arp", "htype" | "ptype" | "hlen" | "plen" | "operation", _, ..]
            | ["xt", "match", "comment" | "\"comment\"", ..]
            | ["flags", "tcp" | "ip", _, ..] => return 3,
            ["ct", "status", "dnat" | "0x20", ..] => (Match::parse(Field::State, false, "dnat"), 3),
            // These values have the names of actions.
            ["status" | "type" | "!=", "snat" | "dnat" | "redirect", ..] => (Match::Unknown, 2),
            ["." | "fib" | "original" | "reply", ..] => {
                self.is_opaque = true;
                (Match::Unknown, 1)
            }
            [header @ ("icmp" | "icmpv6"), "type", ..] if !self.is_opaque => {
                let field = if header == "icmp" { Field::IcmpType } else { Field::Icmpv6Type };
                self.matches.push(Match::parse(Field::Protocol, false, header));
                return 2 + self.comparison(field, &tokens[2..]);
            }
            ["tcp", "flags", ref rest @ ..] if !self.is_opaque => {
                let length = rest.iter().take_while(|token| token.starts_with(FLAGS_SYNTAX)).count();
                self.matches.push(Match::parse(Field::Protocol, false, "tcp"));
                (flags_condition(&rest[..length].concat()).unwrap_or(Match::Unknown), 2 + length)
            }
            // A header field, such as `tcp dport`, implies its protocol.
            [header @ ("ip" | "ip6"), ..] => (Match::parse(Field::Family, false, header), 1),
            [header, ..] if is_protocol(header) => (Match::parse(Field::Protocol, false, header), 1),
            _ => (Match::Unknown, 1),
        };

        self.matches.push(if self.is_opaque { Match::Unknown } else { condition });
        length
    }

    /// Parses the value, set or verdict map after a selector, and returns the number of tokens used.
    fn comparison(&mut self, field: Field, tokens: &[&str]) -> usize {
        let (is_negated, values, length) = match *tokens {
            ["vmap", map, ..] if map.starts_with('{') => {
                self.verdict_map(field, map);
                return 2;
            }
            [] | ["vmap" | ".", ..] => return 0,
            ["!=", values, ..] => (true, values, 2),
            [values, ..] => (false, values, 1),
        };
        self.matches.push(Match::parse(field, is_negated, values.trim_matches(['{', '}'])));
        length
    }

    fn verdict_map(&mut self, field: Field, map: &str) {
        for element in map.trim_matches(['{', '}']).split(',') {
            let (value, verdict) = element.split_once(" : ").unwrap_or((element, ""));
            self.matches.push(Match::parse(field, false, value));
            self.add(final_action(&tokenize(verdict)).unwrap_or(Action::Unknown));
            self.matches.pop();
        }
    }
}
