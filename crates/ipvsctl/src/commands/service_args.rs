//! The arguments that select a service or real server in subcommands, named as in ipvsadm.

use std::net::IpAddr;
use std::str::FromStr;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::rule::{Command, NoNames, parse};
use lvs_core::runtime::cli::dynamic_candidates;

use crate::commands::completions::{marks, tcp_services, udp_services};
use crate::error::Failure;

/// The options that name a virtual service.
#[derive(Clone, Debug, Default, clap::Args)]
#[group(skip)]
#[command(next_help_heading = "Select one service")]
pub(super) struct ServiceArgs {
    /// A TCP service
    #[arg(short, long, value_name = "VIP:PORT", group = "service", add = dynamic_candidates(tcp_services))]
    tcp_service: Option<String>,
    /// A UDP service
    #[arg(short, long, value_name = "VIP:PORT", group = "service", add = dynamic_candidates(udp_services))]
    udp_service: Option<String>,
    /// An SCTP service
    #[arg(long, value_name = "VIP:PORT", group = "service")]
    sctp_service: Option<String>,
    /// A firewall mark
    #[arg(short, long, value_name = "MARK", group = "service", add = dynamic_candidates(marks))]
    fwmark_service: Option<String>,
    /// The firewall mark applies to IPv6 packets
    #[arg(short = '6', long, requires = "fwmark_service")]
    ipv6: bool,
}

impl ServiceArgs {
    /// Returns the selected service, if any. Fails if the value is not a valid address or mark.
    pub(super) fn key(&self) -> Result<Option<ServiceKey>, Failure> {
        let options = [
            ("-t", &self.tcp_service),
            ("-u", &self.udp_service),
            ("--sctp-service", &self.sctp_service),
            ("-f", &self.fwmark_service),
        ];
        let Some((option, value)) = options.into_iter().find_map(|(o, v)| Some((o, v.as_deref()?))) else {
            return Ok(None);
        };
        // Reuse the rule parser. `-D` is a command that needs only a service.
        let words = ["-D", option, value].into_iter().chain(self.ipv6.then_some("-6"));
        match parse(words, &NoNames) {
            Ok(Command::Op(Op::DelService(key))) => Ok(Some(key)),
            Ok(_) => Ok(None),
            Err(error) => Err(Failure::Usage(error.text)),
        }
    }
}

/// A real server: one port of a host, or all its ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RealServer {
    pub addr: IpAddr,
    /// The port, or `None` for every port.
    pub port: Option<u16>,
}

impl RealServer {
    /// Returns true if `endpoint` has this address and, if a port was given, this port.
    pub(super) fn covers(&self, endpoint: Endpoint) -> bool {
        self.addr == endpoint.addr && self.port.is_none_or(|p| p == endpoint.port)
    }
}

/// The error for a real server argument that is not an address.
#[derive(Debug, thiserror::Error)]
#[error("not ADDRESS or ADDRESS:PORT (10.0.0.1, 10.0.0.1:80, 2001:db8::1, [2001:db8::1]:80)")]
pub(super) struct InvalidServer;

impl FromStr for RealServer {
    type Err = InvalidServer;

    fn from_str(text: &str) -> Result<Self, InvalidServer> {
        if let Ok(Endpoint { addr, port }) = text.parse() {
            return Ok(Self { addr, port: Some(port) });
        }
        Ok(Self { addr: text.parse().map_err(|_| InvalidServer)?, port: None })
    }
}

impl std::fmt::Display for RealServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.port {
            Some(port) => Endpoint { addr: self.addr, port }.fmt(f),
            None => self.addr.fmt(f),
        }
    }
}
