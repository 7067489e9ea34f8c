//! Parses a command-line target into a host, a port and a check type.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

use anyhow::anyhow;
use lvs_core::addr::Endpoint;
use lvs_core::conf::At;
use lvs_core::conf::model::{CheckKind, Dns, DnsType, Http, HttpVersion, Udp, Url};
use lvs_core::sys::socket::tcp::Dial;

use crate::checks::Task;
use crate::checks::datagram::dns::{DnsCheck, DnsError};
use crate::checks::datagram::udp::UdpCheck;
use crate::checks::http::HttpCheck;
use crate::checks::http::tls::Tls;
use crate::checks::smtp::SmtpCheck;

const FORMS: &str = "write HOST:PORT, ping://HOST, udp://HOST:PORT[/HEX], dns://HOST[/NAME[?type=TYPE]], smtp://HOST, \
                     http://HOST[/PATH] or https://HOST[/PATH]";

/// A parsed command-line target.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    /// The target as the user wrote it.
    pub text: String,
    /// The host name or address, without the brackets of an IPv6 address.
    pub host: String,
    /// The port, or 0 for a ping.
    pub port: u16,
    /// True if the port is not written, but is the default of the URL's scheme.
    pub is_port_implied: bool,
    /// The type of check and its request.
    pub kind: CheckKind,
}

/// Whether a target must have a host.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Host {
    Required,
    Optional,
}

impl Target {
    /// Parses `HOST:PORT` or a URL.
    pub(crate) fn parse(text: &str) -> anyhow::Result<Self> {
        Self::parse_with(text, Host::Required)
    }

    /// Parses a target whose host may be empty, as in `:80` or `http:///path`.
    pub(crate) fn parse_with_optional_host(text: &str) -> anyhow::Result<Self> {
        Self::parse_with(text, Host::Optional)
    }

    fn parse_with(text: &str, host: Host) -> anyhow::Result<Self> {
        let url = text.split_once("://").filter(|(scheme, _)| !scheme.is_empty());
        let (scheme, mut rest) = url.unwrap_or(("", text));
        if let ("http" | "https", Some((before_fragment, _))) = (scheme, rest.split_once('#')) {
            rest = before_fragment;
        }
        let path_from = rest.find(['/', '?']).filter(|_| !scheme.is_empty()).unwrap_or(rest.len());
        let (authority, path) = rest.split_at(path_from);
        let port = match scheme {
            "" | "udp" => None,
            "ping" => Some(0),
            "smtp" => Some(25),
            "dns" => Some(53),
            "http" => Some(80),
            "https" => Some(443),
            _ => return Err(anyhow!("'{text}': {scheme}:// is unknown; {FORMS}")),
        };
        let parts =
            host_and_port(authority, port).filter(|(name, _)| host == Host::Optional || !name.is_empty());
        let (host, port) = parts.ok_or_else(|| match scheme {
            "" => anyhow!("'{text}' is not HOST:PORT (10.0.0.1:80, [2001:db8::1]:80 or name:80)"),
            _ => anyhow!("'{text}': '{authority}' is not a valid host and port; {FORMS}"),
        })?;
        let kind = kind(scheme, &host, authority, path).map_err(|why| anyhow!("'{text}': {why}"))?;
        let is_port_implied = port != 0 && host_and_port(authority, None).is_none();
        Ok(Self { text: text.to_owned(), host, port, is_port_implied, kind })
    }

    /// Returns the target in a fixed spelling, with every default written out.
    pub(crate) fn normalized(&self) -> String {
        let host = self
            .host
            .parse::<Ipv6Addr>()
            .map_or(self.host.to_ascii_lowercase(), |address| format!("[{address}]"));
        let authority = format!("{host}:{}", self.port);
        let path = |http: &Http| http.urls.iter().map(|url| url.path.as_str()).collect::<String>();
        match &self.kind {
            CheckKind::Ping => format!("ping://{host}"),
            CheckKind::Udp(udp) => {
                let digits = udp.payload.as_deref().map(hex::encode).unwrap_or_default();
                format!("udp://{authority}/{digits}")
            }
            CheckKind::Dns(dns) => {
                let name = dns.name.trim_end_matches('.').to_ascii_lowercase();
                format!("dns://{authority}/{name}?type={}", dns.kind.name())
            }
            CheckKind::Smtp(_) => format!("smtp://{authority}"),
            CheckKind::Http(http) => format!("http://{authority}{}", path(http)),
            CheckKind::Ssl(http) => format!("https://{authority}{}", path(http)),
            _ => authority,
        }
    }

    /// Returns the target's check for the resolved destination.
    pub(crate) fn task(&self, dial: Dial) -> Result<Task, DnsError> {
        Ok(match &self.kind {
            CheckKind::Ping => Task::Ping(dial),
            CheckKind::Udp(udp) => Task::Udp(Arc::new(UdpCheck::new(dial, udp))),
            CheckKind::Dns(dns) => Task::Dns(Arc::new(DnsCheck::new(dial, dns)?)),
            CheckKind::Smtp(_) => {
                Task::Smtp(Arc::new(SmtpCheck { dial, helo: None, has_timeout_per_reply: false }))
            }
            CheckKind::Http(http) => Task::Http(Arc::new(HttpCheck::new(dial, http, None))),
            CheckKind::Ssl(http) => Task::Http(Arc::new(HttpCheck::new(dial, http, Some(Tls::anonymous())))),
            _ => Task::Tcp(dial),
        })
    }
}

/// Splits `HOST[:PORT]`, with `default_port` as the default port. A default of 0 means that no port is allowed.
fn host_and_port(text: &str, default_port: Option<u16>) -> Option<(String, u16)> {
    let (host, port) = match (text.rsplit_once(':'), default_port) {
        (_, Some(0)) if text.parse::<Ipv6Addr>().is_ok() => return Some((text.to_owned(), 0)),
        (Some((host, port)), _) if !port.ends_with(']') => {
            (host, port.parse().ok().filter(|port| *port != 0 && default_port != Some(0))?)
        }
        (_, default_port) => (text, default_port?),
    };
    let host = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']').filter(|h| h.parse::<Ipv6Addr>().is_ok())?,
        None if host.contains([':', ']']) => return None,
        None => host,
    };
    Some((host.to_owned(), port))
}

fn kind(scheme: &str, host: &str, authority: &str, path: &str) -> anyhow::Result<CheckKind> {
    let name = path.strip_prefix('/').unwrap_or(path);
    match scheme {
        "dns" => {
            let (name, kind) =
                name.split_once("?type=").unwrap_or((name, if name.is_empty() { "SOA" } else { "A" }));
            let name = if name.is_empty() { "." } else { name };
            let kind = DnsType::named(kind).ok_or_else(|| {
                let known = DnsType::ALL.map(DnsType::name).join(", ");
                anyhow!("the type '{kind}' is unknown; write one of {known}")
            })?;
            let dns = Dns { kind: At::assumed(kind), name: At::assumed(name.to_owned()) };
            // Building a query validates the name.
            DnsCheck::new(Dial::to(Endpoint::new(Ipv4Addr::UNSPECIFIED, 0)), &dns)?;
            Ok(CheckKind::Dns(Box::new(dns)))
        }
        "http" | "https" => {
            let path = if path.starts_with('/') { path.to_owned() } else { format!("/{path}") };
            if !path.bytes().all(|b| b.is_ascii_graphic()) {
                return Err(anyhow!("the path has a character that must be written as %XX"));
            }
            let http = Box::new(page((!host.is_empty()).then_some(authority), path));
            Ok(if scheme == "https" { CheckKind::Ssl(http) } else { CheckKind::Http(http) })
        }
        "udp" => {
            let payload = Some(name).filter(|hex| !hex.is_empty()).map(bytes).transpose()?.map(At::assumed);
            // An empty pattern accepts a reply of any length.
            let reply = payload.is_some().then(At::default);
            let udp = Udp { payload, reply, min_reply: At::default(), max_reply: At::default() };
            Ok(CheckKind::Udp(Box::new(udp)))
        }
        _ if !name.is_empty() => Err(anyhow!("'{path}' has no meaning after the host {host}")),
        "ping" => Ok(CheckKind::Ping),
        "smtp" => Ok(CheckKind::Smtp(None)),
        _ => Ok(CheckKind::Tcp),
    }
}

/// Builds the HTTP settings for a URL. The host goes into the Host header, and into SNI unless it is an IP address.
fn page(authority: Option<&str>, path: String) -> Http {
    let url = Url { path: At::assumed(path), ..Url::default() };
    let (version, sni) = (At::assumed(HttpVersion::V1_1), At::assumed(true));
    Http { version, sni, urls: vec![url], ..Http::new(authority.map(|text| At::assumed(text.to_owned()))) }
}

/// Decodes a hexadecimal string.
fn bytes(digits: &str) -> anyhow::Result<Vec<u8>> {
    hex::decode(digits)
        .map_err(|_| anyhow!("'{digits}' is not hexadecimal; write two digits (0-9, a-f) per byte"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> (String, u16, String) {
        let target = Target::parse(text).unwrap();
        let to = Endpoint::new(Ipv4Addr::new(10, 0, 0, 9), target.port);
        (target.host.clone(), target.port, target.task(Dial::to(to)).unwrap().to_string())
    }

    #[test]
    fn scheme_selects_check_and_default_port() {
        for (text, host, port, task) in [
            ("10.0.0.1:80", "10.0.0.1", 80, "connect to 10.0.0.9:80"),
            ("[2001:db8::1]:443", "2001:db8::1", 443, "connect to 10.0.0.9:443"),
            ("ping://web", "web", 0, "ping 10.0.0.9"),
            ("ping://fd00::1", "fd00::1", 0, "ping 10.0.0.9"),
            ("udp://web:514", "web", 514, "send a datagram to 10.0.0.9:514"),
            ("dns://10.0.0.2/www.example.com", "10.0.0.2", 53, "ask 10.0.0.9:53 for www.example.com"),
            ("dns://[fd00::1]:5353", "fd00::1", 5353, "ask 10.0.0.9:5353 for ."),
            ("smtp://mx/", "mx", 25, "greet the mail server 10.0.0.9:25"),
            ("http://web/a?b=c", "web", 80, "fetch /a?b=*** from 10.0.0.9:80"),
            ("http://web/a?b=c#d", "web", 80, "fetch /a?b=*** from 10.0.0.9:80"),
            ("http://web#/a", "web", 80, "fetch / from 10.0.0.9:80"),
            ("https://web:8443", "web", 8443, "fetch / from 10.0.0.9:8443 over TLS"),
        ] {
            assert_eq!(parsed(text), (host.to_owned(), port, task.to_owned()), "{text}");
        }
    }

    #[test]
    fn url_host_sets_host_header_and_sni() {
        let dial = Dial::to(Endpoint::new([10, 0, 0, 9], 8443));
        let Ok(Task::Http(http)) = Target::parse("https://web.example:8443/x").unwrap().task(dial) else {
            unreachable!()
        };
        let request = String::from_utf8(http.pages[0].request.clone()).unwrap();
        assert!(request.contains("\r\nHost: web.example:8443\r\n"), "{request}");
        assert_eq!(http.pages[0].server_name.as_deref(), Some("web.example"));
    }

    #[test]
    fn invalid_target_error_names_the_cause() {
        for (text, why) in [
            ("ftp://web", "ftp:// is unknown; write HOST:PORT"),
            ("udp://web", "'web' is not a valid host and port"),
            ("ping://web:80", "'web:80' is not a valid host and port"),
            ("dns://", "'' is not a valid host and port"),
            ("dns://fd00::1/a", "'fd00::1' is not a valid host and port"),
            ("dns://ns/a?type=XX", "the type 'XX' is unknown; write one of A, NS"),
            ("dns://ns/a..b", "is not a valid domain name"),
            ("udp://web:514/0", "'0' is not hexadecimal"),
            ("udp://web:514/+f", "'+f' is not hexadecimal"),
            ("smtp://mx/you", "'/you' has no meaning after the host mx"),
            ("http://web/a b", "must be written as %XX"),
            ("http://web/a\r\nb", "must be written as %XX"),
        ] {
            let found = Target::parse(text).unwrap_err().to_string();
            assert!(found.contains(why), "{found}");
        }
    }
}
