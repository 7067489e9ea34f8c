//! Finds the host names of a file of rule lines, so that the resolver gets them all at once.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::rule_lines::{MAX_BAD_LINES, MAX_LINE_BYTES, is_comment, operation, words};
use crate::conf::{Diag, Severity};
use crate::ipvs::table::Protocol;
use crate::rule::Names;

/// The code of the warning about host names that do not resolve, and keep their last addresses.
pub const NAME_NOT_RESOLVED: &str = "name-not-resolved";

/// A resolver for one file. It searches the file when it meets the first host name, so a numeric file is parsed only once.
pub(super) struct FileNames<'a> {
    text: &'a str,
    resolver: &'a dyn Names,
    hosts: OnceCell<BTreeSet<String>>,
}

impl<'a> FileNames<'a> {
    pub(super) fn new(text: &'a str, resolver: &'a dyn Names) -> Self {
        Self { text, resolver, hosts: OnceCell::new() }
    }

    /// Returns one warning for all names that have kept their last addresses.
    pub(super) fn warning(&self) -> Option<Diag> {
        let mut outdated = self.hosts.get()?.iter().filter(|host| self.resolver.is_outdated(host));
        let first = outdated.next()?;
        let address = self.resolver.host(first)?;
        let mut message =
            format!("the host name '{first}' does not resolve yet, and uses the address {address} meanwhile");
        match outdated.count() {
            0 => {}
            1 => message += "; 1 other name keeps its address too",
            others => message += &format!("; {others} other names keep theirs too"),
        }
        let help = Some("check the name server and /etc/hosts, or write the addresses".to_owned());
        Some(Diag { help, ..Diag::new(Severity::Warning, NAME_NOT_RESOLVED, None, message) })
    }

    fn find_hosts(&self) -> BTreeSet<String> {
        let recorder = Recorder { resolver: self.resolver, hosts: RefCell::default() };
        let lines = self.text.lines().take_while(|line| line.len() <= MAX_LINE_BYTES);
        let rules = lines.filter(|line| !is_comment(line) && words(line).next().is_some());
        rules.filter(|line| operation(line, &recorder).is_none()).take(MAX_BAD_LINES).for_each(drop);
        recorder.hosts.into_inner()
    }
}

impl Names for FileNames<'_> {
    fn host(&self, name: &str) -> Option<Ipv4Addr> {
        self.hosts.get_or_init(|| {
            let hosts = self.find_hosts();
            self.resolver.prefetch(&hosts);
            hosts
        });
        self.resolver.host(name)
    }

    fn port(&self, name: &str, protocol: Protocol) -> Option<u16> {
        self.resolver.port(name, protocol)
    }
}

/// Records each host name, and gives it an arbitrary address so that the parser reads the rest of its line.
struct Recorder<'a> {
    resolver: &'a dyn Names,
    hosts: RefCell<BTreeSet<String>>,
}

impl Names for Recorder<'_> {
    fn host(&self, name: &str) -> Option<Ipv4Addr> {
        self.hosts.borrow_mut().insert(name.to_owned());
        Some(Ipv4Addr::new(192, 0, 2, 1))
    }

    fn port(&self, name: &str, protocol: Protocol) -> Option<u16> {
        self.resolver.port(name, protocol)
    }
}
