//! Reads the values of route and rule options.

use std::net::{IpAddr, Ipv6Addr};

use super::entry::{Id, Namespace, Value};
use crate::addr::{Family, Prefix};
use crate::text::integer::c_unsigned;

const MAX_INTERFACE_NAME_BYTES: usize = 15;
const OPTIONS_WITH_NAME: [&str; 10] =
    ["dev", "iif", "oif", "vrf", "table", "lookup", "realms", "proto", "protocol", "track_group"];

/// A line is not a valid route or rule.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ParseError {
    /// The index of the offending word.
    pub(crate) word: usize,
    /// The code of the finding that reports the error.
    pub(crate) code: &'static str,
    message: String,
}

pub(super) type Result<T> = std::result::Result<T, ParseError>;

/// A cursor over the words of a line. The methods that return a value consume the next word.
pub(super) struct Words<'a> {
    words: &'a [&'a str],
    next: usize,
    /// The family of the addresses so far.
    pub(super) family: Option<Family>,
}

impl<'a> Words<'a> {
    pub(super) fn new(words: &'a [&'a str], family: Option<Family>) -> Self {
        Self { words, next: 0, family }
    }

    pub(super) fn peek(&self) -> Option<&'a str> {
        self.words.get(self.next).copied()
    }

    pub(super) fn next(&mut self) -> Option<&'a str> {
        self.peek().inspect(|_| self.next += 1)
    }

    /// Consumes the next word if it is `word`.
    pub(super) fn accept(&mut self, word: &str) -> bool {
        self.peek() == Some(word) && self.next().is_some()
    }

    /// Returns an error about the last word that was consumed.
    pub(super) fn error(&self, code: &'static str, message: impl Into<String>) -> ParseError {
        ParseError { word: self.next.saturating_sub(1), code, message: message.into() }
    }

    fn read<T>(
        &mut self,
        code: &'static str,
        what: &str,
        read: impl FnOnce(&'a str) -> Option<T>,
    ) -> Result<T> {
        let option = self.words[..self.next].last().copied().unwrap_or_default();
        let word =
            self.next().ok_or_else(|| self.error("missing-value", format!("{option} has no value")))?;
        read(word).ok_or_else(|| self.error(code, format!("'{word}' after {option} is not {what}")))
    }

    /// Converts the next word with `read`. `what` describes the valid values.
    pub(super) fn value<T>(&mut self, what: &str, read: impl FnOnce(&'a str) -> Option<T>) -> Result<T> {
        self.read("never-accepted", what, read)
    }

    pub(super) fn number(&mut self, max: u32) -> Result<u32> {
        self.value(&format!("a number from 0 to {max}"), |word| c_unsigned(word).filter(|n| *n <= max))
    }

    /// Reads one of `names`, and returns its index.
    pub(super) fn choice(&mut self, names: &[&str]) -> Result<u8> {
        let index = |word| names.iter().position(|name| *name == word)?.try_into().ok();
        self.value(&format!("one of {}", names.join(", ")), index)
    }

    pub(super) fn interface_index(&mut self) -> Result<Value> {
        Ok(Value::U32(Id::Name(Namespace::Interface, self.interface()?)))
    }

    pub(super) fn byte(&mut self) -> Result<Value> {
        Ok(Value::U8(Id::Number(self.number(u8::MAX.into())?)))
    }

    pub(super) fn tunnel_id(&mut self) -> Result<Value> {
        Ok(Value::Bytes(self.value("a number", c_unsigned::<u64>)?.to_be_bytes().to_vec()))
    }

    /// Reads `N` or `FROM-TO`.
    pub(super) fn range<T: TryFrom<u64> + Ord>(&mut self) -> Result<[T; 2]> {
        self.value("a range FROM-TO", |word| {
            let (from, to) = word.split_once('-').unwrap_or((word, word));
            Some([c_unsigned(from)?, c_unsigned(to)?]).filter(|[from, to]| from <= to)
        })
    }

    pub(super) fn id(&mut self, namespace: Namespace) -> Result<Id> {
        self.value("a name or a number in the valid range", |word| id(namespace, word))
    }

    /// Reads `TO` or `FROM/TO`.
    pub(super) fn realms(&mut self) -> Result<Value> {
        self.value("REALM or FROM/TO", |word| {
            let (from, to) = word.split_once('/').unwrap_or(("0", word));
            Some(Value::Realms(id(Namespace::Realm, from)?, id(Namespace::Realm, to)?))
        })
    }

    pub(super) fn interface(&mut self) -> Result<String> {
        self.value("a valid interface name (at most 15 characters)", |word| {
            (word.len() <= MAX_INTERFACE_NAME_BYTES && is_name(word)).then(|| word.to_owned())
        })
    }

    /// Reads an address of any family.
    pub(super) fn address(&mut self) -> Result<IpAddr> {
        self.read("bad-address", "a valid address", |word| word.parse().ok())
    }

    /// Reads a prefix of the line's family. `None` stands for all addresses.
    pub(super) fn prefix(&mut self) -> Result<Option<Prefix>> {
        let prefix = self.read("bad-address", "a valid address", prefix)?;
        self.of_family(prefix)
    }

    /// Checks that a prefix has the line's family, and returns `None` if it covers all addresses.
    pub(super) fn of_family(&mut self, prefix: Option<Prefix>) -> Result<Option<Prefix>> {
        let Some(prefix) = prefix else { return Ok(None) };
        self.require_family(prefix.addr)?;
        Ok(Some(prefix).filter(|prefix| prefix.len > 0))
    }

    pub(super) fn require_family(&mut self, addr: IpAddr) -> Result<()> {
        if *self.family.get_or_insert(Family::of(addr)) == Family::of(addr) {
            return Ok(());
        }
        Err(self.error("never-accepted", "the line mixes IPv4 and IPv6 addresses"))
    }
}

/// Returns the words of a route or rule, with an empty word in place of each name. A search for an option in the result does not
/// find an interface or table that is named like it.
pub fn without_names<'a>(words: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let mut result = Vec::new();
    for word in words {
        let is_name = result.last().is_some_and(|option| OPTIONS_WITH_NAME.contains(option));
        result.push(if is_name { "" } else { word });
    }
    result
}

/// Parses a prefix. The inner `None` stands for all addresses of either family.
pub(super) fn prefix(word: &str) -> Option<Option<Prefix>> {
    match word {
        "default" | "any" | "all" => Some(None),
        "default6" | "any6" | "all6" => Some(Some(Prefix { addr: Ipv6Addr::UNSPECIFIED.into(), len: 0 })),
        _ => word.parse().ok().map(Some),
    }
}

/// Clears the host bits of a prefix.
pub(super) fn network(prefix: Prefix) -> Prefix {
    Prefix { addr: prefix.network(), ..prefix }
}

pub(super) fn octets(addr: IpAddr) -> Vec<u8> {
    match addr {
        IpAddr::V4(addr) => addr.octets().to_vec(),
        IpAddr::V6(addr) => addr.octets().to_vec(),
    }
}

/// Parses the time of a TCP metric. Returns the kernel's units, and how many of them make a millisecond.
pub(crate) fn time(metric: &str, word: &str) -> Option<(u32, u32)> {
    let (_, per_ms) =
        [("rtt", 8), ("rttvar", 4), ("rto_min", 1)].into_iter().find(|(name, _)| *name == metric)?;
    let (number, unit) = word.split_at(word.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(word.len()));
    let factor = match unit {
        "" => 1,
        "ms" | "msec" | "msecs" => per_ms,
        "s" | "sec" | "secs" => 1000 * per_ms,
        _ => return None,
    };
    let units = (number.parse::<f64>().ok()? * f64::from(factor)).ceil();
    (0.0..=f64::from(u32::MAX)).contains(&units).then_some((units as u32, per_ms))
}

pub(super) fn is_name(word: &str) -> bool {
    !word.is_empty() && !word.contains(|c: char| c == '/' || c.is_whitespace() || c.is_control())
}

fn id(namespace: Namespace, word: &str) -> Option<Id> {
    let (number, max) = match namespace {
        Namespace::Tos => (u32::from_str_radix(word.trim_start_matches("0x"), 16).ok(), u8::MAX.into()),
        Namespace::Table | Namespace::Group => (c_unsigned(word), u32::MAX),
        Namespace::Realm => (c_unsigned(word), u16::MAX.into()),
        _ => (c_unsigned(word), u8::MAX.into()),
    };
    // Names such as AF11 and EF are also hexadecimal numbers.
    match number
        .filter(|_| word.starts_with(|c: char| c.is_ascii_digit()))
        .or_else(|| builtin(namespace, word))
    {
        Some(number) => (number <= max).then_some(Id::Number(number)),
        None => is_name(word).then(|| Id::Name(namespace, word.to_owned())),
    }
}

/// Looks up the names that also work on a host without iproute2's files.
fn builtin(namespace: Namespace, name: &str) -> Option<u32> {
    let names: &[(&str, u32)] = match namespace {
        Namespace::Table => &[("unspec", 0), ("default", 253), ("main", 254), ("local", 255)],
        Namespace::Scope => &[("global", 0), ("site", 200), ("link", 253), ("host", 254), ("nowhere", 255)],
        Namespace::Protocol => &[("kernel", 2), ("boot", 3), ("static", 4), ("keepalived", 18)],
        Namespace::IpProtocol => &[("icmp", 1), ("tcp", 6), ("udp", 17), ("ipv6-icmp", 58), ("sctp", 132)],
        Namespace::Tos | Namespace::Group => &[("default", 0)],
        _ => &[],
    };
    names.iter().find(|(known, _)| *known == name).map(|(_, number)| *number)
}
