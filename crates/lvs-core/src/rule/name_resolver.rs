//! Resolution of host and service names in rule lines.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use crate::ipvs::table::Protocol;

/// A resolver for the host and service names in a rule line.
pub trait Names {
    /// The first IPv4 address of a host.
    fn host(&self, name: &str) -> Option<Ipv4Addr>;
    /// Returns the port of a named service, such as `http`.
    fn port(&self, name: &str, protocol: Protocol) -> Option<u16>;
    /// Announces all host names of a file before the first call of [`Self::host`], so that they can be looked up together.
    fn prefetch(&self, _hosts: &BTreeSet<String>) {}
    /// Returns true if [`Self::host`] has returned an earlier address, because the name does not resolve now.
    fn is_outdated(&self, _host: &str) -> bool {
        false
    }
}

/// A resolver that knows no names, so only numeric addresses and ports are accepted.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoNames;

impl Names for NoNames {
    fn host(&self, _: &str) -> Option<Ipv4Addr> {
        None
    }

    fn port(&self, _: &str, _: Protocol) -> Option<u16> {
        None
    }
}
