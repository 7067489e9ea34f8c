//! Options that take `[SERVICE=]VALUE`. The value without a prefix covers the services that have none of their own.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use anyhow::Context;
use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::time::parse_duration;
use lvs_protocol::tcpcheck::UnusedCheck;

/// The `SERVICE` of a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ServiceSelector {
    /// `VIP:PORT` in every protocol, or in the one that a suffix such as `/udp` names.
    Address(Endpoint, Option<Protocol>),
    /// `fwmark:N` in both address families.
    Mark(u32),
}

impl ServiceSelector {
    /// Returns every selector that selects this service.
    pub(super) fn all_of(key: &ServiceKey) -> impl Iterator<Item = Self> {
        let (exact, any_protocol) = match *key {
            ServiceKey::Addr { protocol, vip } => {
                (Self::Address(vip, Some(protocol)), Some(Self::Address(vip, None)))
            }
            ServiceKey::Mark { mark, .. } => (Self::Mark(mark), None),
        };
        std::iter::once(exact).chain(any_protocol)
    }

    /// Returns true if one service can be selected by both.
    fn overlaps(self, other: Self) -> bool {
        match (self, other) {
            (Self::Address(vip, None), Self::Address(other_vip, _))
            | (Self::Address(vip, _), Self::Address(other_vip, None)) => vip == other_vip,
            _ => self == other,
        }
    }

    fn without_protocol(self) -> Self {
        match self {
            Self::Address(vip, _) => Self::Address(vip, None),
            Self::Mark(_) => self,
        }
    }

    fn parse(text: &str) -> Option<Self> {
        if let Some(mark) = text.strip_prefix("fwmark:") {
            return mark.parse().ok().filter(|mark| *mark != 0).map(Self::Mark);
        }
        let (vip, protocol) = match text.split_once('/') {
            None => (text, None),
            Some((vip, "tcp")) => (vip, Some(Protocol::Tcp)),
            Some((vip, "udp")) => (vip, Some(Protocol::Udp)),
            Some((vip, "sctp")) => (vip, Some(Protocol::Sctp)),
            Some(_) => return None,
        };
        Some(Self::Address(vip.parse().ok()?, protocol))
    }
}

impl FromStr for ServiceSelector {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        Self::parse(text).with_context(|| {
            format!("'{text}' is not a service; write 10.0.0.1:80, [2001:db8::1]:80 or fwmark:1")
        })
    }
}

/// Directors of different releases compare this spelling.
impl fmt::Display for ServiceSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(vip, None) => write!(f, "{vip}"),
            Self::Address(vip, Some(protocol)) => write!(f, "{vip}/{}", protocol.to_string().to_lowercase()),
            Self::Mark(mark) => write!(f, "fwmark:{mark}"),
        }
    }
}

/// Finds services in a list without searching it, because thousands of options may each select one.
pub(super) struct ServiceIndex<'a> {
    keys: &'a [ServiceKey],
    by_selector: BTreeMap<ServiceSelector, Vec<usize>>,
    /// The firewall marks have no VIP.
    by_vip: BTreeMap<Option<IpAddr>, Vec<usize>>,
}

impl<'a> ServiceIndex<'a> {
    pub(super) fn new(keys: &'a [ServiceKey]) -> Self {
        let mut all = Self { keys, by_selector: BTreeMap::new(), by_vip: BTreeMap::new() };
        for (index, key) in keys.iter().enumerate() {
            for selector in ServiceSelector::all_of(key) {
                all.by_selector.entry(selector).or_default().push(index);
            }
            all.by_vip.entry(key.vip().map(|vip| vip.addr)).or_default().push(index);
        }
        all
    }

    pub(super) fn selected_by(&self, selector: ServiceSelector) -> &[usize] {
        self.by_selector.get(&selector).map_or(&[], Vec::as_slice)
    }

    pub(super) fn with_vip(&self, vip: IpAddr) -> &[usize] {
        self.by_vip.get(&Some(vip)).map_or(&[], Vec::as_slice)
    }

    /// Returns the first service that has this VIP or is a firewall mark.
    pub(super) fn first_with_vip_or_mark(&self, vip: Option<IpAddr>) -> Option<&'a ServiceKey> {
        let first = [vip, None].iter().filter_map(|vip| self.by_vip.get(vip)?.first()).min()?;
        self.keys.get(*first)
    }
}

/// One value of an option, for one service or for all others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Scoped<T> {
    pub service: Option<ServiceSelector>,
    pub value: T,
    /// The argument as it was written, with its prefix.
    pub text: String,
}

impl<T> Scoped<T> {
    /// Parses `[SERVICE=]VALUE`.
    pub(crate) fn parse(text: &str, parse_value: impl Fn(&str) -> anyhow::Result<T>) -> anyhow::Result<Self> {
        let (service, value) = match text.split_once('=') {
            Some((service, value)) => (Some(service.parse()?), value),
            None => (None, text),
        };
        Ok(Self { service, value: parse_value(value)?, text: text.to_owned() })
    }
}

/// Parses `[SERVICE=]TIME`.
pub(crate) fn duration(text: &str) -> anyhow::Result<Scoped<Duration>> {
    Scoped::parse(text, |time| parse_duration(time).map_err(anyhow::Error::msg))
}

/// Parses `[SERVICE=]TIME`, and refuses 0.
pub(crate) fn positive_duration(text: &str) -> anyhow::Result<Scoped<Duration>> {
    let scoped = duration(text)?;
    anyhow::ensure!(!scoped.value.is_zero(), "it must be more than 0");
    Ok(scoped)
}

/// The values of one option, by service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PerService<T> {
    /// The value without a prefix.
    pub general: Option<T>,
    pub by_service: BTreeMap<ServiceSelector, T>,
}

impl<T> Default for PerService<T> {
    fn default() -> Self {
        Self::from(None)
    }
}

impl<T> From<Option<T>> for PerService<T> {
    fn from(general: Option<T>) -> Self {
        Self { general, by_service: BTreeMap::new() }
    }
}

impl<T: Clone> PerService<T> {
    /// Collects values that have no [conflict](Arguments::conflict).
    pub(crate) fn new(values: &[Scoped<T>]) -> Self {
        let mut all = Self::default();
        for Scoped { service, value, .. } in values {
            match service {
                Some(service) => all.by_service.insert(*service, value.clone()),
                None => all.general.replace(value.clone()),
            };
        }
        all
    }

    /// Sets the value without a prefix, unless there is one.
    pub(crate) fn or(mut self, default: T) -> Self {
        self.general.get_or_insert(default);
        self
    }

    /// Returns the value of a virtual server with these services.
    pub(crate) fn get(&self, keys: &[ServiceKey]) -> Option<T> {
        self.own(keys).or(self.general.as_ref()).cloned()
    }

    /// Returns the value that a prefix gives to such a virtual server. In a group, the first service with one decides.
    pub(crate) fn own(&self, keys: &[ServiceKey]) -> Option<&T> {
        keys.iter().flat_map(ServiceSelector::all_of).find_map(|selector| self.by_service.get(&selector))
    }

    /// Returns a word such as `--timeout=10.0.0.1:25=8s` for each value, for the comparison of the directors.
    pub(crate) fn compared(&self, option: &str, spell: impl Fn(&T) -> String) -> Vec<String> {
        let mut words = Vec::from_iter(self.general.iter().map(|value| format!("{option}={}", spell(value))));
        for (service, value) in &self.by_service {
            words.push(format!("{option}={service}={}", spell(value)));
        }
        words
    }
}

/// Two arguments of a command line that contradict each other.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Conflict {
    /// The word at which the error is shown.
    pub word: String,
    pub message: String,
}

struct Argument<'a> {
    option: &'static str,
    service: Option<ServiceSelector>,
    text: &'a str,
}

/// The arguments of several options, whatever the types of their values.
#[derive(Default)]
pub(crate) struct Arguments<'a>(Vec<Argument<'a>>);

impl<'a> Arguments<'a> {
    /// Adds the values of an option, such as `--timeout`.
    pub(crate) fn with<T>(mut self, option: &'static str, values: &'a [Scoped<T>]) -> Self {
        for Scoped { service, text, .. } in values {
            self.0.push(Argument { option, service: *service, text });
        }
        self
    }

    /// Finds two values of one option for the same service, or two without a prefix.
    pub(crate) fn conflict(&self) -> Option<Conflict> {
        let mut seen: BTreeMap<_, Vec<&Argument<'_>>> = BTreeMap::new();
        for argument in &self.0 {
            let Argument { option, service, text } = *argument;
            let similar = seen.entry((option, service.map(ServiceSelector::without_protocol))).or_default();
            let overlaps =
                |other: &&&Argument<'_>| other.service.zip(service).is_none_or(|(a, b)| a.overlaps(b));

            if let Some(earlier) = similar.iter().find(overlaps) {
                let cause = match service {
                    Some(_) => "apply to the same service; remove one",
                    None => "both apply to all services; remove one, or name its service with VIP:PORT=",
                };
                let message = format!("{option} {} and {option} {text} {cause}", earlier.text);
                return Some(Conflict { word: text.to_owned(), message });
            }
            similar.push(argument);
        }
        None
    }

    /// Returns the arguments whose prefix selects none of these services.
    pub(crate) fn unused(&self, keys: &[ServiceKey]) -> Vec<UnusedCheck> {
        if self.0.iter().all(|argument| argument.service.is_none()) {
            return Vec::new();
        }

        let known: BTreeSet<_> = keys.iter().flat_map(ServiceSelector::all_of).collect();
        let mut unused = Vec::new();
        for Argument { option, service, text } in &self.0 {
            if service.is_some_and(|service| !known.contains(&service)) {
                let (option, check) = (Some((*option).to_owned()), (*text).to_owned());
                unused.push(UnusedCheck { option, check, suggestion: None });
            }
        }
        unused
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;

    use super::*;

    const DNS: Endpoint = Endpoint { addr: IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 9)), port: 53 };
    const TCP: ServiceKey = ServiceKey::Addr { protocol: Protocol::Tcp, vip: DNS };
    const UDP: ServiceKey = ServiceKey::Addr { protocol: Protocol::Udp, vip: DNS };
    const MARK: ServiceKey = ServiceKey::Mark { mark: 1, family: Family::Inet6 };

    fn values(line: &str) -> Vec<Scoped<Duration>> {
        line.split(' ').map(|text| duration(text).unwrap()).collect()
    }

    #[test]
    fn service_has_its_own_value_or_the_general_one_in_any_order() {
        for (line, expected) in [
            ("1", [Some(1), Some(1), Some(1)]),
            ("1 10.0.0.9:53=2", [Some(2), Some(2), Some(1)]),
            ("10.0.0.9:53=2 1", [Some(2), Some(2), Some(1)]),
            ("10.0.0.9:53/udp=2 fwmark:1=3", [None, Some(2), Some(3)]),
            ("10.0.0.9:54=2 10.0.0.8:53=2 fwmark:2=2", [None, None, None]),
        ] {
            let all = PerService::new(&values(line));
            assert_eq!(
                [TCP, UDP, MARK].map(|key| all.get(&[key]).map(|time| time.as_secs())),
                expected,
                "{line}"
            );
        }
    }

    #[test]
    fn one_member_sets_the_value_of_its_group() {
        let all = PerService::new(&values("1 10.0.0.9:53/udp=2"));
        assert_eq!(all.get(&[TCP, UDP]), Some(Duration::from_secs(2)));
    }

    #[test]
    fn two_values_for_one_service_conflict() {
        for (line, conflicts) in [
            ("1 2", true),
            ("10.0.0.9:53=1 10.0.0.9:53=1", true),
            ("10.0.0.9:53=1 10.0.0.9:53/udp=2", true),
            ("10.0.0.9:53/udp=1 10.0.0.9:53=2", true),
            ("[fd00::9]:53=1 [FD00:0::9]:53=2", true),
            ("fwmark:1=1 fwmark:01=2", true),
            ("1 10.0.0.9:53=1", false),
            ("10.0.0.9:53/tcp=1 10.0.0.9:53/udp=2", false),
            ("10.0.0.9:53=1 10.0.0.9:54=2", false),
        ] {
            let conflict = Arguments::default().with("--timeout", &values(line)).conflict();
            assert_eq!(conflict.is_some(), conflicts, "{line}");

            let both = format!("--timeout {}", line.replace(' ', " and --timeout "));
            assert!(conflict.is_none_or(|conflict| conflict.message.starts_with(&both)), "{line}");
        }

        let one = values("10.0.0.9:53=1");
        assert_eq!(Arguments::default().with("--timeout", &one).with("--interval", &one).conflict(), None);
    }

    #[test]
    fn prefix_without_a_service_is_unused() {
        let values = values("1 10.0.0.9:53=2 10.0.0.9:53/udp=3 fwmark:1=4 fwmark:2=5");
        let unused = Arguments::default().with("--timeout", &values).unused(&[TCP, MARK]);
        assert_eq!(
            Vec::from_iter(unused.iter().map(|unused| &unused.check)),
            ["10.0.0.9:53/udp=3", "fwmark:2=5"]
        );
    }

    #[test]
    fn invalid_prefix_or_value_is_refused() {
        for text in ["=1", "10.0.0.9=1", "shop:443=1", "10.0.0.9:53=", "10.0.0.9:53=1=2", "10.0.0.9:53=0"] {
            assert!(positive_duration(text).is_err(), "{text}");
        }
    }
}
