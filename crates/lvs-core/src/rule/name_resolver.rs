//! Resolution of host and service names in rule lines.

use std::net::Ipv4Addr;

use crate::ipvs::table::Protocol;

/// A resolver for the host and service names in a rule line.
pub trait Names {
    /// The first IPv4 address of a host.
    fn host(&self, name: &str) -> Option<Ipv4Addr>;
    /// Returns the port of a named service, such as `http`.
    fn port(&self, name: &str, protocol: Protocol) -> Option<u16>;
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
