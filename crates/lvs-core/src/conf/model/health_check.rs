//! Health checks of a real server.

use std::net::IpAddr;
use std::time::Duration;

use super::{Command, Weight};
use crate::addr::Endpoint;
use crate::conf::At;

/// The connection settings of a health check.
#[derive(Clone, Debug, PartialEq)]
pub struct Probe {
    /// `connect_ip` and `connect_port`: the destination. Defaults to the real server's address and configured port,
    /// even if direct routing puts the virtual server's port into the IPVS table.
    pub connect_to: At<Endpoint>,
    /// `bindto`: the source address.
    pub bind_addr: Option<At<IpAddr>>,
    /// `bind_port`: the source port.
    pub bind_port: Option<At<u16>>,
    /// `bind_if`: the interface to bind the socket to.
    pub bind_if: Option<At<String>>,
    /// `fwmark`: the socket's firewall mark, or 0 for none.
    pub mark: At<u32>,
    /// `connect_timeout` (default 5 s).
    pub timeout: At<Duration>,
}

/// One health check of a real server, with its schedule.
#[derive(Clone, Debug, PartialEq)]
pub struct Check {
    /// The source location of the check's block.
    pub place: At<()>,
    /// The type of check and its type-specific settings.
    pub kind: CheckKind,
    /// The connection settings. Unused by checks that open no socket, such as `MISC_CHECK`.
    pub probe: Probe,
    /// `retry` (or `nb_get_retry`): retries after the first failed attempt. Default 1; MISC, FILE and BFD 0; DNS 3.
    pub retry: At<u32>,
    /// `delay_before_retry`: the delay after a failed attempt. Default 1 s; HTTP 3 s; DNS `interval`.
    pub retry_delay: At<Duration>,
    /// `delay_loop`: the delay after a successful check (default: the virtual server's, or 60 s).
    pub interval: At<Duration>,
    /// `warmup`: the maximum random delay before the first check (default: `interval`).
    pub warmup: At<Duration>,
    /// `alpha`: the server counts as down until this check first succeeds.
    pub alpha: At<bool>,
    /// `log_all_failures`: log every failed attempt until the server is marked down.
    pub log_all_failures: At<bool>,
}

/// The type of a health check.
#[derive(Clone, Debug, PartialEq)]
pub enum CheckKind {
    /// `TCP_CHECK`: opens a TCP connection.
    Tcp,
    /// `HTTP_GET`: fetches URLs over HTTP.
    Http(Box<Http>),
    /// `SSL_GET`: fetches URLs over HTTPS.
    Ssl(Box<Http>),
    /// `MISC_CHECK`: runs a command.
    Misc(Box<Misc>),
    /// `UDP_CHECK`: sends a datagram.
    Udp(Box<Udp>),
    /// `PING_CHECK`: sends an ICMP echo request.
    Ping,
    /// `DNS_CHECK`: sends a DNS query.
    Dns(Box<Dns>),
    /// `SMTP_CHECK`: expects a greeting and sends HELO with the given name, or with `smtp_helo_name` if `None`.
    Smtp(Option<At<String>>),
    /// `FILE_CHECK`: reads a number from a tracked file.
    File(Box<FileCheck>),
    /// `BFD_CHECK`: follows the named session in [`super::Config::bfd_sessions`].
    Bfd(At<String>),
}

/// The HTTP version of a check's requests (`http_protocol`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum HttpVersion {
    /// `1.0`.
    #[default]
    V1_0,
    /// `1.0C`: with `Connection: close`.
    V1_0Close,
    /// `1.1`.
    V1_1,
}

/// The settings of an `HTTP_GET` or `SSL_GET` check.
#[derive(Clone, Debug, PartialEq)]
pub struct Http {
    /// `http_protocol`: the HTTP version of the requests.
    pub version: At<HttpVersion>,
    /// `virtualhost`: the `Host` header (default: the real server's, then the virtual server's).
    pub virtualhost: Option<At<String>>,
    /// `enable_sni`: send `virtualhost` as the TLS server name (`SSL_GET` only).
    pub sni: At<bool>,
    /// `sni_name`: the TLS server name to send, with or without `enable_sni` (`SSL_GET` only).
    pub sni_name: Option<At<String>>,
    /// `fast_recovery`. Has no effect, because there is never a pause between URLs.
    pub fast_recovery: At<bool>,
    /// The URLs to fetch. There is at least one, and all must pass.
    pub urls: Vec<Url>,
}

/// An inclusive range of HTTP status codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// The first code.
    pub from: u16,
    /// The last code.
    pub to: u16,
}

/// A `url` block: one HTTP request and the expected response.
#[derive(Clone, Debug, PartialEq)]
pub struct Url {
    /// `path`: the request path (default `/`).
    pub path: At<String>,
    /// `digest`: MD5 of the body.
    pub digest: Option<At<[u8; 16]>>,
    /// `status_code`: the accepted status codes (default 200-299).
    pub status: Vec<At<Status>>,
    /// `virtualhost`: the `Host` header (default: the check's).
    pub virtualhost: Option<At<String>>,
    /// `regex`: a regular expression that the body must match.
    pub regex: Option<At<String>>,
    /// `regex_no_match`: the check passes only if `regex` does not match.
    pub regex_no_match: At<bool>,
    /// `regex_options`, as written.
    pub regex_options: Vec<At<String>>,
    /// `regex_min_offset`: the offset of the first byte to search.
    pub regex_min_offset: At<u32>,
    /// `regex_max_offset`: the offset after the last byte to search, or `None` for no limit.
    pub regex_max_offset: Option<At<u32>>,
}

/// The settings of a `MISC_CHECK`, which runs a command.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Misc {
    /// The command to run, from `misc_path` and `user`.
    pub command: Command,
    /// `misc_timeout` (default: `interval`).
    pub timeout: At<Duration>,
    /// `misc_dynamic`: an exit status from 2 to 255 sets the weight to the status minus 2.
    pub dynamic: At<bool>,
}

/// The settings of a `UDP_CHECK`.
#[derive(Clone, Debug, PartialEq)]
pub struct Udp {
    /// `payload`: the bytes to send, or `None` for random bytes.
    pub payload: Option<At<Vec<u8>>>,
    /// `require_reply`: if set, a reply is required and must start with these bytes. The comparison stops at the end of
    /// the shorter of the two.
    pub reply: Option<At<Vec<ReplyByte>>>,
    /// `min_reply_length` in bytes (default 0). Both length limits apply only if `reply` specifies bytes.
    pub min_reply: At<u32>,
    /// `max_reply_length`, bytes (default 255).
    pub max_reply: At<u32>,
}

/// One byte of the pattern in `require_reply`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ReplyByte {
    /// The expected value. Bits outside `mask` are 0.
    pub value: u8,
    /// The bits that are compared.
    pub mask: u8,
}

/// The settings of a `DNS_CHECK`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dns {
    /// `type`: the record type to query (default SOA).
    pub kind: At<DnsType>,
    /// `name`: the domain name to query (default: the root zone).
    pub name: At<String>,
}

/// The record type that a `DNS_CHECK` queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)] // As RFC 1035 and RFC 3596 name them.
pub enum DnsType {
    A,
    Ns,
    Cname,
    Soa,
    Mx,
    Txt,
    Aaaa,
}

impl DnsType {
    /// All supported record types.
    pub const ALL: [Self; 7] = [Self::A, Self::Ns, Self::Cname, Self::Soa, Self::Mx, Self::Txt, Self::Aaaa];

    /// Returns the name used in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::A => "A",
            Self::Ns => "NS",
            Self::Cname => "CNAME",
            Self::Soa => "SOA",
            Self::Mx => "MX",
            Self::Txt => "TXT",
            Self::Aaaa => "AAAA",
        }
    }

    /// Looks up a record type by name, ignoring case.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(name))
    }
}

/// The settings of a `FILE_CHECK`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileCheck {
    /// `track_file`: the name of an entry in [`super::Config::track_files`].
    pub file: At<String>,
    /// `weight`: the multiplier for the file's value, or `None` to use the weight of the `track_file`.
    pub weight: Option<At<Weight>>,
}

/// The `SSL` block: the client certificate that `SSL_GET` presents if a server requests one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Ssl {
    /// The path of the certificate.
    pub certificate: Option<At<String>>,
    /// The path of the private key, or `None` if the key is in the certificate file.
    pub key: Option<At<String>>,
    /// The password of the key.
    pub password: Option<At<String>>,
}
