//! Parses a rule in the syntax of `iptables-save` and `arptables-save`.

use super::rule::{Action, Match, Rule};
use super::values::{Field, first_port, tcp_flags};
use crate::text::integer::decimal_or_hex;

/// The extensions that match every packet unless they have options.
const PLAIN_EXTENSIONS: [&str; 13] = [
    "tcp",
    "udp",
    "sctp",
    "icmp",
    "icmp6",
    "multiport",
    "conntrack",
    "state",
    "addrtype",
    "pkttype",
    "comment",
    "set",
    "iprange",
];

/// Returns `None` for a rule that only counts or logs.
pub(super) fn parse(text: &str) -> Option<Rule> {
    let Some(words) = shlex::split(text) else {
        return Some(Rule { matches: Vec::new(), action: Action::Unknown, text: text.to_owned() });
    };
    let mut words = words.iter().map(String::as_str).skip(2);
    let (mut matches, mut action) = (Vec::new(), None);
    let (mut target_name, mut is_negated) = ("", false);
    while let Some(option) = words.next() {
        match option {
            "!" => {}
            "-m" => {
                if !PLAIN_EXTENSIONS.contains(&words.next()?) {
                    matches.push(Match::Unknown);
                }
            }
            // Free text may look like an option.
            "--comment" | "--log-prefix" | "--nflog-prefix" | "--string" => _ = words.next(),
            "-j" => {
                target_name = words.next()?;
                action = target(target_name);
            }
            "-g" => action = Some(Action::Goto(words.next()?.to_owned())),
            "--to-ports" if target_name == "REDIRECT" => {
                action = Some(Action::Redirect(first_port(words.next()?)));
            }
            "--to-source" | "--mangle-ip-s" => action = Some(Action::Snat(words.next()?.parse().ok())),
            "--set-xmark" | "--set-mark" if target_name == "MARK" => action = mark(words.next()?),
            "--restore-mark" => action = Some(Action::ComputedMark),
            "--notrack" => action = Some(Action::Notrack),
            "--tcp-flags" => matches.push(match tcp_flags(words.next()?).zip(tcp_flags(words.next()?)) {
                Some((mask, value)) => Match::TcpFlags { mask, value, is_negated },
                None => Match::Unknown,
            }),
            "--match-set" => matches.push(match words.nth(1)? {
                "src" => Match::parse(Field::Source, is_negated, "@set"),
                "dst" | "dst,dst" => Match::parse(Field::Destination, is_negated, "@set"),
                _ => Match::Unknown,
            }),
            _ => match field(option) {
                Some(field) => matches.push(Match::parse(field, is_negated, words.next()?)),
                None if target_name.is_empty() || is_negated => matches.push(Match::Unknown),
                None => {}
            },
        }
        is_negated = option == "!";
    }
    Some(Rule { matches, action: action?, text: text.to_owned() })
}

fn field(option: &str) -> Option<Field> {
    Some(match option {
        "-i" => Field::InInterface,
        "-o" => Field::OutInterface,
        "-p" => Field::Protocol,
        "-s" | "--src-range" => Field::Source,
        "-d" | "--dst-range" => Field::Destination,
        "--mac-source" => Field::SourceMac,
        "--dport" | "--dports" => Field::Port,
        "--sport" | "--sports" => Field::SourcePort,
        "--ctstate" | "--state" => Field::State,
        "--dst-type" => Field::AddressType,
        "--icmp-type" => Field::IcmpType,
        "--icmpv6-type" => Field::Icmpv6Type,
        "--pkt-type" => Field::PacketType,
        _ => return None,
    })
}

/// Returns the action of a target without its options.
pub(super) fn target(name: &str) -> Option<Action> {
    Some(match name {
        "ACCEPT" => Action::Accept,
        "DROP" | "REJECT" => Action::Drop,
        "RETURN" => Action::Return,
        "DNAT" | "TPROXY" => Action::Dnat,
        "REDIRECT" => Action::Redirect(None),
        "SNAT" | "MASQUERADE" => Action::Snat(None),
        "MARK" | "HMARK" => Action::ComputedMark,
        "NOTRACK" => Action::Notrack,
        "LOG" | "NFLOG" | "CONNMARK" | "TCPMSS" | "CT" => return None,
        chain => Action::Jump(chain.to_owned()),
    })
}

fn mark(text: &str) -> Option<Action> {
    let (value, mask) = text.split_once('/').unwrap_or((text, "0xffffffff"));
    Some(Action::Mark { value: decimal_or_hex(value)?, mask: decimal_or_hex(mask)? })
}
