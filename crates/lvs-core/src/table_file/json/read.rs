//! Parses the JSON format and converts it to a table.

use super::Positions;
use super::document::{Document, FLAGS, Method, ServerDoc, ServiceDoc, TunnelDoc};
use crate::addr::{Endpoint, Family};
use crate::desired::table_endpoint;
use crate::ipvs::scheduler;
use crate::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceFlags, ServiceKey, Table, Tunnel};
use crate::rule::{IgnoredOption, MAX_TIMEOUT_SECS};

/// The default scheduler, as in rule lines without -s.
pub(super) fn scheduler() -> String {
    scheduler::DEFAULT.to_owned()
}

/// The default weight, as in rule lines without -w.
pub(super) fn weight() -> u32 {
    1
}

/// A syntax or validation error in a JSON document, with its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JsonError {
    /// The line, from 1.
    pub(crate) line: usize,
    /// The column, from 1.
    pub(crate) column: usize,
    /// The error message.
    pub(crate) text: String,
}

/// Parses a JSON document and returns it with the table that it describes.
pub(crate) fn read(text: &str) -> Result<(Document, Table), JsonError> {
    let document: Document = serde_json::from_str(text).map_err(|e| convert(&e))?;
    let table = document.table().map_err(|ValidationError { service, server, reason }| {
        let (line, column) = Positions::of(text).position(service, server);
        JsonError { line, column, text: reason.to_string() }
    })?;
    Ok((document, table))
}

/// A validation error, with the index of the service and server that caused it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ValidationError {
    service: usize,
    server: Option<usize>,
    reason: InvalidEntry,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum InvalidEntry {
    #[error("a service needs protocol, address and port, or a mark above 0")]
    IncompleteKey,
    #[error("the persistence timeout must be 1 to {MAX_TIMEOUT_SECS} seconds")]
    PersistenceTimeout,
    #[error("{0} is defined twice")]
    DuplicateService(ServiceKey),
    #[error("real server {1} of {0} is defined twice")]
    DuplicateServer(ServiceKey, Endpoint),
}

impl ServiceDoc {
    fn key(&self) -> Result<ServiceKey, InvalidEntry> {
        match (self.protocol, self.address, self.port, self.mark) {
            (Some(protocol), Some(addr), Some(port), None) => {
                Ok(ServiceKey::Addr { protocol, vip: Endpoint { addr, port } })
            }
            (None, None, None, Some(mark)) if mark > 0 => {
                Ok(ServiceKey::Mark { mark, family: self.family.unwrap_or(Family::Inet) })
            }
            _ => Err(InvalidEntry::IncompleteKey),
        }
    }

    fn service(&self, family: Family) -> Result<Service, InvalidEntry> {
        let mut service = Service::new(&self.scheduler, family);
        for (flag, _) in FLAGS.into_iter().zip(self.scheduler_flags).filter(|(_, set)| *set) {
            service.flags = service.flags.with(flag);
        }
        if self.one_packet {
            service.flags = service.flags.with(ServiceFlags::ONE_PACKET);
        }
        service.persistence = self.persistence.map(|p| p.timeout);
        if service.persistence.is_some_and(|timeout| !(1..=MAX_TIMEOUT_SECS).contains(&timeout)) {
            return Err(InvalidEntry::PersistenceTimeout);
        }
        service.netmask = self.persistence.map_or(service.netmask, |p| p.mask(family));
        service.engine.clone_from(&self.engine);
        Ok(service)
    }
}

impl ServerDoc {
    fn server(&self) -> Server {
        let forward = match (self.forward, self.tunnel) {
            (Method::Masq, _) => Forward::Masq,
            (Method::Local, _) => Forward::Local,
            (Method::Route, _) => Forward::Route,
            (Method::Bypass, _) => Forward::Bypass,
            (Method::Tunnel, None | Some(TunnelDoc::Ipip)) => Forward::Tunnel(Tunnel::Ipip),
            (Method::Tunnel, Some(TunnelDoc::Gue { port, checksum })) => {
                Forward::Tunnel(Tunnel::Gue { port, checksum })
            }
            (Method::Tunnel, Some(TunnelDoc::Gre { checksum })) => Forward::Tunnel(Tunnel::Gre { checksum }),
        };
        Server { forward, weight: self.weight, upper: self.upper_threshold, lower: self.lower_threshold }
    }
}

impl ServerDoc {
    /// Returns the address and port as written. The port defaults to the service's.
    fn endpoint(&self, key: &ServiceKey) -> Endpoint {
        Endpoint { addr: self.address, port: self.port.unwrap_or(key.port()) }
    }

    /// Returns the server's endpoint in the table. A firewall mark service keeps the written port, as in rule lines.
    fn place(&self, key: &ServiceKey) -> Endpoint {
        let written = self.endpoint(key);
        match key {
            ServiceKey::Addr { .. } => table_endpoint(written, self.server().forward, key),
            ServiceKey::Mark { .. } => written,
        }
    }
}

impl Document {
    /// Converts the document to a table. Servers without NAT get the port of their service.
    ///
    /// # Errors
    /// Fails on an incomplete service key, a duplicate service or server, or a persistence timeout out of range.
    pub(super) fn table(&self) -> Result<Table, ValidationError> {
        let mut table = Table::default();
        for (service, doc) in self.services.iter().enumerate() {
            let invalid = |server, reason| ValidationError { service, server, reason };
            let key = doc.key().map_err(|e| invalid(None, e))?;
            let mut entry = ServiceEntry::new(doc.service(key.family()).map_err(|e| invalid(None, e))?);
            for (i, server) in doc.servers.iter().enumerate() {
                let endpoint = server.place(&key);
                if entry.servers.insert(endpoint, server.server()).is_some() {
                    return Err(invalid(Some(i), InvalidEntry::DuplicateServer(key, endpoint)));
                }
            }
            if table.services.insert(key, entry).is_some() {
                return Err(invalid(None, InvalidEntry::DuplicateService(key)));
            }
        }
        Ok(table)
    }

    /// Iterates over the services in document order. Each server comes with its endpoint in the table, and with a
    /// warning if its port is ignored.
    pub(crate) fn items(&self) -> impl Iterator<Item = (ServiceKey, Vec<(Endpoint, Option<IgnoredOption>)>)> {
        self.services.iter().filter_map(|doc| {
            let key = doc.key().ok()?;
            let server = |s: &ServerDoc| {
                let (written, placed) = (s.endpoint(&key), s.place(&key));
                (placed, (written != placed).then(|| IgnoredOption::port(written.port, placed.port)))
            };
            Some((key, doc.servers.iter().map(server).collect()))
        })
    }
}

/// serde's names for expected types, each with its replacement.
const TYPES: [(&str, &str); 12] = [
    ("u8", "a number from 0 to 255"),
    ("u16", "a number from 0 to 65535"),
    ("u32", "a number from 0 to 4294967295"),
    ("u64", "a whole number"),
    ("a boolean", "true or false"),
    ("a string", "text in quotes"),
    ("IP address", "an IP address in quotes"),
    ("IPv4 address", "an IPv4 address in quotes"),
    ("a sequence", "a list [ ... ]"),
    ("an array of length 3", "a list of three"),
    ("struct ", "an object { ... }"),
    ("internally tagged enum ", "an object { ... }"),
];

/// Converts a serde_json error, separating the position from the message.
fn convert(e: &serde_json::Error) -> JsonError {
    let text = e.to_string();
    let place = format!(" at line {} column {}", e.line(), e.column());
    let text = text.strip_suffix(&place).unwrap_or(&text);
    JsonError { line: e.line().max(1), column: e.column().max(1), text: plain(text) }
}

fn plain(text: &str) -> String {
    let quoted = text.replace('`', "'");
    if let Some(field) = quoted.strip_prefix("missing field ") {
        return format!("{field} is missing");
    }
    if quoted.starts_with("EOF while parsing") {
        return "unexpected end of input: is a bracket or quote missing?".to_owned();
    }
    let wrong = ["invalid type: ", "invalid value: "].iter().find_map(|p| quoted.strip_prefix(p));
    let Some((found, expected)) = wrong.and_then(|w| w.split_once(", expected ")) else { return quoted };
    let known = TYPES
        .iter()
        .find(|(theirs, _)| expected == *theirs || (theirs.ends_with(' ') && expected.starts_with(theirs)));
    format!("expected {}, found {found}", known.map_or(expected, |(_, ours)| ours))
}
