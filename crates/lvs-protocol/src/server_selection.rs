//! The real servers that a request selects, and the ways to drain them.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use lvs_core::addr::Endpoint;

/// Selects one real server, or all real servers of a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum Drained {
    /// Every port of this address.
    Host(IpAddr),
    /// One port of an address.
    Server(Endpoint),
}

impl Drained {
    /// Returns the address of the selected real servers.
    pub fn address(self) -> IpAddr {
        match self {
            Self::Host(address) => address,
            Self::Server(endpoint) => endpoint.addr,
        }
    }

    /// Returns true if `server` is among the selected real servers.
    pub fn selects(self, server: Endpoint) -> bool {
        self == Self::Server(server) || self == Self::Host(server.addr)
    }
}

/// The text names neither a real server nor a host.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a real server: ADDRESS:PORT or ADDRESS (10.0.0.1:80, 10.0.0.1, [2001:db8::1]:80)")]
pub struct InvalidServer(String);

impl FromStr for Drained {
    type Err = InvalidServer;

    fn from_str(text: &str) -> Result<Self, InvalidServer> {
        let server = text.parse().map(Self::Server);
        // An IPv6 address may have brackets even without a port.
        let inner = text.strip_prefix('[').and_then(|t| t.strip_suffix(']')).filter(|t| t.contains(':'));
        server
            .or_else(|_| inner.unwrap_or(text).parse().map(Self::Host))
            .map_err(|_| InvalidServer(text.to_owned()))
    }
}

impl fmt::Display for Drained {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(addr) => addr.fmt(f),
            Self::Server(endpoint) => endpoint.fmt(f),
        }
    }
}

/// How a drain treats the server's existing connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DrainMode {
    /// The server gets weight 0, and its connections continue.
    Graceful,
    /// The server is removed from the table, and its connections end.
    Now,
}
