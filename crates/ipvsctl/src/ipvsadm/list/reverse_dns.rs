//! Reverse lookup of host and port names for listings without -n.

use std::cell::RefCell;
use std::collections::HashSet;
use std::fmt::{self, Write};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;
use lvs_core::rule::{Numeric, Spelling};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::parallel_lookup::{Key, NamesByKey, names};
use crate::ipvsadm::exit_status::ExitError;
use crate::ipvsadm::program_name::ProgramName;
use crate::output::print_error;
use crate::rule_tokenizer::truncated;

/// ipvsadm formats `address:port` in a 60-byte buffer and truncates longer text.
const MAX_ENDPOINT_BYTES: usize = 59;
/// The total time allowed for all lookups of one listing.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// The addresses and ports of a listing that need names.
#[derive(Default)]
pub(crate) struct Lookups {
    hosts: HashSet<IpAddr>,
    services: HashSet<(u16, Protocol)>,
}

impl Lookups {
    pub(crate) fn add(&mut self, protocol: Option<Protocol>, e: Endpoint) {
        self.hosts.insert(e.addr);
        self.services.extend(protocol.map(|p| (e.port, p)));
    }

    /// Drops the IPv6 hosts, whose names `-R` cannot resolve.
    fn restorable(mut self) -> Self {
        self.hosts.retain(IpAddr::is_ipv4);
        self
    }
}

/// The intended consumer of a listing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reader {
    /// The listing is for display.
    Human,
    /// The output must be valid input for `-R`.
    Restore,
}

/// Returns a numeric or resolving formatter. Lookups are limited to one second in total, except when invoked as
/// ipvsadm.
pub(crate) fn spelling(
    program: ProgramName,
    numeric: bool,
    reader: Reader,
    lookups: impl FnOnce() -> Result<Lookups, ExitError>,
) -> Result<Box<dyn Spelling>, ExitError> {
    Ok(match program {
        ProgramName::Ipvsctl if numeric => Box::new(Numeric),
        _ if numeric => Box::new(CNumeric),
        ProgramName::Ipvsctl if reader == Reader::Restore => {
            Box::new(Resolved { untruncated: true, ..Resolved::look_up(&lookups()?.restorable(), program) })
        }
        program => Box::new(Resolved::look_up(&lookups()?, program)),
    })
}

/// A formatter that prints resolved names and falls back to numbers.
#[derive(Default)]
pub(crate) struct Resolved {
    hosts: RefCell<NamesByKey<IpAddr>>,
    services: RefCell<NamesByKey<(u16, Protocol)>>,
    /// Whether to also resolve entries that were added after the initial lookup.
    resolves_lazily: bool,
    /// Whether to print long names without truncation.
    untruncated: bool,
}

impl Resolved {
    /// Resolves all names at once, and warns about lookups that timed out.
    fn look_up(lookups: &Lookups, program: ProgramName) -> Self {
        let resolves_lazily = program.emulates_ipvsadm();
        let end = (!resolves_lazily).then(|| clock::now() + LOOKUP_TIMEOUT);
        let mut timed_out = 0;
        let services = all(&lookups.services, end, &mut timed_out);
        let hosts = all(&lookups.hosts, end, &mut timed_out);
        match services.and_then(|services| Ok((services, hosts?))) {
            Err(e) => {
                print_error(program.name(), format!("no names: {e}; -n asks for none"));
                Self::default()
            }
            Ok((services, hosts)) => {
                if timed_out > 0 {
                    print_error(program.name(), timeout_warning(timed_out));
                }
                Self {
                    hosts: RefCell::new(hosts),
                    services: RefCell::new(services),
                    resolves_lazily,
                    untruncated: false,
                }
            }
        }
    }

    fn host(&self, out: &mut String, addr: IpAddr) {
        let mut hosts = self.hosts.borrow_mut();
        let _ = match (self.name(&mut hosts, addr), addr) {
            (Some(name), IpAddr::V4(_)) => write!(out, "{name}"),
            (Some(name), IpAddr::V6(_)) => write!(out, "[{name}]"),
            (None, IpAddr::V4(a)) => write!(out, "{a}"),
            (None, IpAddr::V6(a)) => CNumeric.v6(out, a),
        };
    }

    fn port(&self, out: &mut String, protocol: Option<Protocol>, port: u16) {
        let mut services = self.services.borrow_mut();
        let _ = match protocol.and_then(|p| self.name(&mut services, (port, p))) {
            Some(name) => write!(out, "{name}"),
            None => write!(out, "{port}"),
        };
    }

    fn name<'a, K: Key>(&self, known: &'a mut NamesByKey<K>, key: K) -> Option<&'a str> {
        if self.resolves_lazily && !known.contains_key(&key) {
            known.extend(names(&[key], None).unwrap_or_default());
        }
        known.get(&key)?.as_deref()
    }
}

fn all<K: Key>(keys: &HashSet<K>, end: Option<Time>, timed_out: &mut usize) -> io::Result<NamesByKey<K>> {
    let keys: Vec<K> = keys.iter().copied().collect();
    let answers = names(&keys, end)?;
    *timed_out += keys.len() - answers.len();
    Ok(answers)
}

fn timeout_warning(count: usize) -> String {
    let (names, are) = if count == 1 {
        ("name was", "is shown as a number")
    } else {
        ("names were", "are shown as numbers")
    };
    format!("{count} {names} not answered within {} s and {are}; -n asks for none", LOOKUP_TIMEOUT.as_secs())
}

impl Spelling for Resolved {
    fn endpoint(&self, out: &mut dyn Write, protocol: Option<Protocol>, e: Endpoint) -> fmt::Result {
        let mut text = String::new();
        self.host(&mut text, e.addr);
        text.push(':');
        self.port(&mut text, protocol, e.port);
        out.write_str(if self.untruncated { &text } else { truncated(&text, MAX_ENDPOINT_BYTES) })
    }
}

/// A numeric formatter that matches the C library's `inet_ntop`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CNumeric;

impl CNumeric {
    /// Writes an IPv6 address. If its first 96 bits are zero, the C library uses dots (`[::0.1.0.128]`), unless the
    /// next 16 are zero too.
    fn v6(self, out: &mut dyn Write, a: Ipv6Addr) -> fmt::Result {
        let low = Ipv4Addr::from(u128::from(a) as u32);
        match a.segments() {
            [0, 0, 0, 0, 0, 0, high, _] if high != 0 => write!(out, "[::{low}]"),
            _ => write!(out, "[{a}]"),
        }
    }
}

impl Spelling for CNumeric {
    fn endpoint(&self, out: &mut dyn Write, _: Option<Protocol>, e: Endpoint) -> fmt::Result {
        match e.addr {
            IpAddr::V4(_) => write!(out, "{e}"),
            IpAddr::V6(a) => {
                self.v6(out, a)?;
                write!(out, ":{}", e.port)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spelled(names: &Resolved, protocol: Option<Protocol>, e: Endpoint) -> String {
        let mut out = String::new();
        names.endpoint(&mut out, protocol, e).unwrap();
        out
    }

    #[test]
    fn fwmark_port_stays_numeric() {
        let e = Endpoint::new([127, 0, 0, 1], 80);
        let names = Resolved { resolves_lazily: true, ..Resolved::default() };
        assert_eq!(spelled(&names, Some(Protocol::Tcp), e), "localhost:http");
        assert_eq!(spelled(&names, None, e), "localhost:80");
    }

    #[test]
    fn unresolved_address_stays_numeric() {
        let names = Resolved::default();
        assert_eq!(spelled(&names, None, Endpoint::new([127, 0, 0, 1], 80)), "127.0.0.1:80");
    }

    #[test]
    fn timed_out_lookups_are_counted() {
        assert_eq!(
            [1, 12].map(timeout_warning),
            [
                "1 name was not answered within 1 s and is shown as a number; -n asks for none",
                "12 names were not answered within 1 s and are shown as numbers; -n asks for none"
            ]
        );
    }

    #[test]
    fn ipv4_compatible_addresses_have_dots() {
        for (addr, text) in
            [("::1:80", "[::0.1.0.128]:9"), ("::1", "[::1]:9"), ("2001:db8::1", "[2001:db8::1]:9")]
        {
            let mut out = String::new();
            CNumeric.endpoint(&mut out, None, Endpoint::new(addr.parse::<IpAddr>().unwrap(), 9)).unwrap();
            assert_eq!(out, text);
        }
    }

    #[test]
    fn long_names_are_truncated_like_ipvsadm() {
        let addr = IpAddr::from([192, 0, 2, 1]);
        let names = Resolved::default();
        names.hosts.borrow_mut().insert(addr, Some("x".repeat(70)));
        assert_eq!(spelled(&names, None, Endpoint::new(addr, 80)), "x".repeat(59));
        let names = Resolved { untruncated: true, ..names };
        assert_eq!(spelled(&names, None, Endpoint::new(addr, 80)), "x".repeat(70) + ":80");
    }

    #[test]
    fn restorable_output_keeps_ipv6_numeric() {
        let mut all = Lookups::default();
        for addr in [IpAddr::from([127, 0, 0, 1]), Ipv6Addr::LOCALHOST.into()] {
            all.add(Some(Protocol::Tcp), Endpoint::new(addr, 80));
        }
        let asked = all.restorable();
        assert_eq!(asked.hosts, HashSet::from([IpAddr::from([127, 0, 0, 1])]));
        assert_eq!(asked.services, HashSet::from([(80, Protocol::Tcp)]));
    }
}
