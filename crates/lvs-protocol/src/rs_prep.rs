//! The JSON of `rs-prep check` and `rs-prep probe`.

use std::net::{IpAddr, SocketAddr};

use lvs_core::addr::Mac;
use serde::{Deserialize, Serialize};

use crate::findings::Finding;

/// The output of `rs-prep check`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CheckReport<F = Finding> {
    /// True if the host has VIPs, and no finding is an error.
    pub ready: bool,
    /// The VIPs and NAT services that were checked.
    pub vips: Vec<String>,
    /// The problems that remain.
    pub findings: Vec<F>,
    /// Observations that a working host can have. They are separate because earlier readers count every finding.
    #[serde(default = "Vec::new", skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<F>,
    /// The steps that `--fix` has applied.
    pub mended: Vec<String>,
    /// The error that stopped `--fix`, if any.
    pub error: Option<String>,
    /// The checks that could not run, each as the affected codes and the reason.
    pub not_checked: Vec<String>,
}

/// The output of `rs-prep probe`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ProbeReport<F = Finding> {
    /// True if no finding is an error.
    pub well: bool,
    /// The address that was probed.
    pub vip: IpAddr,
    /// True if this host has the VIP on an ARP-capable interface.
    pub held_here: bool,
    /// The other interfaces that answer for the VIP.
    pub answers: Vec<Holder>,
    /// The real servers with direct routing.
    pub servers: Vec<DirectServer>,
    /// The real servers behind NAT or a tunnel.
    pub routed: Vec<RoutedReport>,
    /// The problems that the responses show.
    pub findings: Vec<F>,
    /// The tests that were left out, each as the affected code and the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_checked: Vec<String>,
}

/// An interface that answers for a VIP.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Holder {
    /// Its MAC address.
    pub mac: String,
    /// An IP address of its host, if one is known.
    pub address: Option<IpAddr>,
    /// With `--dad`, the VRID under which its host advertises the VIP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vrid: Option<u8>,
}

/// The responses of a real server with direct routing.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DirectServer {
    /// The server's own address.
    pub rip: IpAddr,
    /// The MAC addresses that answer for it.
    pub macs: Vec<String>,
    /// The results of the port tests.
    pub ports: Vec<PortResult>,
}

/// The result of testing one port of a real server at the VIP and at its own address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortResult {
    /// The TCP port.
    pub port: u16,
    /// The response to a SYN sent to the VIP.
    pub vip: PortState,
    /// The response to a SYN sent to the server's own address.
    pub rip: PortState,
    /// The MAC address that accepted the SYN for the VIP, if it is not known to belong to this server.
    #[serde(skip)]
    pub unknown_mac: Option<Mac>,
}

/// The responses of a real server behind NAT or a tunnel. A response is `None` if its SYN was not sent.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RoutedReport {
    /// The server's address and port.
    pub server: SocketAddr,
    /// `nat`, `tunnel`, or `unsupported` if the service itself cannot be probed.
    pub method: String,
    /// The response at the server's own address.
    pub rip: Option<PortState>,
    /// The response to the simulated client.
    pub client: Option<PortState>,
    /// For NAT, whether replies to distant clients come back through this director.
    pub replies_return: Option<bool>,
}

string_enum! {
    /// The response of a port to a SYN.
    PortState {
        /// The port replied with SYN-ACK.
        Open = "open",
        /// The port replied with RST.
        Closed = "closed",
        /// There was no response before the timeout.
        Silent = "silent",
    }
}
