//! The check types with their parameters.

use std::fmt;
use std::sync::Arc;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::BfdSession;
use lvs_core::sys::socket::tcp::Dial;

use crate::checks::datagram::dns::DnsCheck;
use crate::checks::datagram::udp::UdpCheck;
use crate::checks::file::FileCheck;
use crate::checks::http::HttpCheck;
use crate::checks::misc::MiscCheck;
use crate::checks::smtp::SmtpCheck;

/// A check type with its parameters. Real servers with equal tasks and schedules share one check.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Task {
    /// TCP_CHECK: opens a TCP connection.
    Tcp(Dial),
    /// The probe of the VIP: sends a SYN for the VIP to the real server's MAC address.
    Vip(Box<VipCheck>),
    /// HTTP_GET or SSL_GET: fetches and validates pages.
    Http(Arc<HttpCheck>),
    /// UDP_CHECK: sends a datagram.
    Udp(Arc<UdpCheck>),
    /// SMTP_CHECK: expects a greeting and a reply to HELO.
    Smtp(Arc<SmtpCheck>),
    /// DNS_CHECK: sends a DNS query.
    Dns(Arc<DnsCheck>),
    /// FILE_CHECK: reads a number from a file.
    File(Arc<FileCheck>),
    /// BFD_CHECK: follows a BFD session.
    Bfd(Arc<BfdSession>),
    /// PING_CHECK: sends an ICMP echo request. The port is ignored.
    Ping(Dial),
    /// Asks a host on the LAN for its MAC address, and pings any other. The port is ignored.
    Host(Dial),
    /// MISC_CHECK: runs a command.
    Misc(Arc<MiscCheck>),
}

impl Task {
    /// Returns where the check sends its packets, if it sends any.
    pub(crate) fn dial(&self) -> Option<&Dial> {
        match self {
            Self::Tcp(dial) | Self::Ping(dial) | Self::Host(dial) => Some(dial),
            Self::Vip(via) => Some(&via.dial),
            Self::Http(http) => Some(&http.dial),
            Self::Udp(udp) => Some(&udp.dial),
            Self::Smtp(smtp) => Some(&smtp.dial),
            Self::Dns(dns) => Some(&dns.dial),
            Self::File(_) | Self::Bfd(_) | Self::Misc(_) => None,
        }
    }

    /// Returns true if an open TCP port is all that the check needs to pass.
    pub(crate) fn only_connects(&self) -> bool {
        match self {
            Self::Tcp(_) | Self::Vip(_) => true,
            Self::Http(_) | Self::Udp(_) | Self::Smtp(_) | Self::Dns(_) => false,
            Self::File(_) | Self::Bfd(_) | Self::Ping(_) | Self::Host(_) | Self::Misc(_) => false,
        }
    }

    /// Returns true if a response says something about the server's application, and not only about its host.
    pub(crate) fn tests_application(&self) -> bool {
        match self {
            Self::Tcp(_) | Self::Vip(_) | Self::Http(_) | Self::Udp(_) | Self::Smtp(_) | Self::Dns(_) => true,
            Self::File(_) | Self::Bfd(_) | Self::Misc(_) => true,
            Self::Ping(_) | Self::Host(_) => false,
        }
    }

    /// Returns true if a healthy server may fail the check, so that only the daemon can tell whether that counts.
    pub(crate) fn needs_proof(&self) -> bool {
        matches!(self, Self::Host(_)) || matches!(self, Self::Vip(via) if via.needs_proof)
    }

    /// Returns false if the check passes by getting no error until its timeout, so that its duration says nothing.
    pub(crate) fn awaits_response(&self) -> bool {
        !matches!(self, Self::Udp(udp) if udp.reply.is_none())
    }

    /// Returns true if the check's outcomes can change the weights of its servers.
    pub(crate) fn sets_weights(&self) -> bool {
        match self {
            Self::Misc(misc) => misc.dynamic,
            Self::File(_) => true,
            _ => false,
        }
    }
}

/// The parameters of a TCP_CHECK that tests a VIP on a real server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct VipCheck {
    /// The VIP and port to connect to.
    pub vip: Endpoint,
    /// The real server's own address, which determines the destination MAC. If no frame can reach the server, the check
    /// connects to this address instead.
    pub dial: Dial,
    /// True if the server may be another director, whose IPVS would forward a SYN for the VIP to any server. Unless only this
    /// host forwards, the check then also passes if the server's own address accepts a SYN.
    pub may_be_director: bool,
    /// True if the SYN goes through the server's IPIP tunnel.
    pub is_tunneled: bool,
    /// True if a failure counts only once the probe has passed, or clients fail too. Such a probe runs beside the server's
    /// other checks, so it never connects.
    pub needs_proof: bool,
}

// `SilentVip` in lvs-protocol parses the descriptions of `Task::Vip`.
impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(dial) => write!(f, "connect to {}", dial.to),
            Self::Vip(via) if via.may_be_director => {
                write!(f, "ask for {} or {} on {}", via.dial.to, via.vip, via.dial.to.addr)
            }
            Self::Vip(via) => write!(f, "ask for {} on {}", via.vip, via.dial.to.addr),
            Self::Http(http) => {
                let way = if http.tls.is_some() { " over TLS" } else { "" };
                write!(f, "fetch {} from {}{way}", http.paths(), http.dial.to)
            }
            Self::Udp(udp) => write!(f, "send a datagram to {}", udp.dial.to),
            Self::Smtp(smtp) => write!(f, "greet the mail server {}", smtp.dial.to),
            Self::Dns(dns) => write!(f, "ask {} for {}", dns.dial.to, dns.name),
            Self::File(check) => write!(f, "read {}", *check.file.path),
            Self::Bfd(session) => write!(f, "look at the BFD session with {}", *session.neighbour),
            Self::Ping(dial) => write!(f, "ping {}", dial.to.addr),
            Self::Host(dial) => write!(f, "look for the host {}", dial.to.addr),
            Self::Misc(misc) => write!(f, "run {}", misc.command.name()),
        }
    }
}
