//! The virtual service options of a rule line.

use std::net::IpAddr;

use super::errors::{IgnoredOption, ParseError};
use super::name_resolver::Names;
use super::scheduler_flags::parse_flags;
use super::values::{MAX_TIMEOUT_SECS, bad_address, host_port, kernel_name, netmask, number32};
use crate::addr::{Endpoint, Family};
use crate::ipvs::scheduler;
use crate::ipvs::table::{Protocol, Service, ServiceFlags, ServiceKey};

/// The persistence timeout in seconds for `-p` without a value.
const DEFAULT_PERSISTENCE: u32 = 360;

/// The virtual service options parsed so far.
#[derive(Default)]
pub(super) struct ServiceOptions<'a> {
    protocol: Option<Protocol>,
    addr: Option<IpAddr>,
    pub(super) port: u16,
    mark: Option<u32>,
    ipv6: bool,
    mask: Option<u32>,
    persistence: Option<u32>,
    pub(super) scheduler: Option<&'a str>,
    pub(super) engine: Option<&'a str>,
    pub(super) flags: Option<&'a str>,
    /// Warnings about ignored parts of the line, including real server options.
    pub(super) dropped: Vec<IgnoredOption>,
}

impl ServiceOptions<'_> {
    pub(super) fn endpoint(
        &mut self,
        protocol: Protocol,
        text: &str,
        names: &dyn Names,
    ) -> Result<(), ParseError> {
        let read = host_port(text, Some(protocol), names);
        let (addr, port) = read.map_err(|part| bad_address(text, part))?;
        if addr.is_ipv6() {
            self.reset_mask();
        } else if text.starts_with('[') {
            self.dropped.push(IgnoredOption::bracketed(text));
        } else {
            self.dropped.extend(IgnoredOption::odd_address(text));
        }
        (self.protocol, self.addr, self.port) = (Some(protocol), Some(addr), port.unwrap_or(0));
        Ok(())
    }

    pub(super) fn mark(&mut self, text: &str) -> Result<(), ParseError> {
        let bad = || ParseError::invalid(format!("-f '{text}': not a firewall mark (1 to 4294967295)"));
        self.mark = Some(number32(text, 1, u32::MAX).ok_or_else(bad)?);
        Ok(())
    }

    pub(super) fn ipv6(&mut self) -> Result<(), ParseError> {
        if self.mark.is_none() {
            return Err(ParseError::invalid("-6 applies to a firewall mark and must follow -f"));
        }
        self.ipv6 = true;
        self.reset_mask();
        Ok(())
    }

    /// Discards an earlier `-M`, as ipvsadm does when it sees an IPv6 address or `-6`.
    fn reset_mask(&mut self) {
        if self.mask.take().is_some() {
            self.dropped.push(IgnoredOption::mask());
        }
    }

    pub(super) fn persistent(&mut self, text: Option<&str>) -> Result<(), ParseError> {
        let seconds = match text {
            None => Some(DEFAULT_PERSISTENCE),
            Some(text) => number32(text, 1, MAX_TIMEOUT_SECS),
        };
        let bad = || {
            let text = text.unwrap_or_default();
            ParseError::invalid(format!("-p '{text}': not 1 to {MAX_TIMEOUT_SECS} seconds"))
        };
        self.persistence = Some(seconds.ok_or_else(bad)?);
        Ok(())
    }

    /// Returns the protocol for resolving port names. For a firewall mark, ipvsadm uses TCP.
    pub(super) fn port_name_protocol(&self) -> Option<Protocol> {
        self.protocol.or(self.mark.map(|_| Protocol::Tcp))
    }

    /// Returns the address family known so far, which determines how `-M` is parsed.
    fn family(&self) -> Family {
        match self.addr {
            Some(addr) => Family::of(addr),
            None if self.ipv6 => Family::Inet6,
            None => Family::Inet,
        }
    }

    pub(super) fn netmask(&mut self, text: &str, names: &dyn Names) -> Result<(), ParseError> {
        let bad = || {
            let form = match self.family() {
                Family::Inet => "an IPv4 mask (255.255.255.0)",
                Family::Inet6 => "an IPv6 prefix length (1 to 128)",
            };
            ParseError::invalid(format!("-M '{text}': not {form}"))
        };
        self.mask = Some(netmask(text, self.family(), names).ok_or_else(bad)?);
        Ok(())
    }

    pub(super) fn key(&self) -> Option<ServiceKey> {
        match (self.mark, self.protocol, self.addr) {
            (Some(mark), ..) => Some(ServiceKey::Mark { mark, family: self.family() }),
            (None, Some(protocol), Some(addr)) => {
                Some(ServiceKey::Addr { protocol, vip: Endpoint { addr, port: self.port } })
            }
            _ => None,
        }
    }

    fn service(&self, one_packet: bool) -> Result<Service, ParseError> {
        let scheduler = self.scheduler.filter(|s| !s.is_empty()).unwrap_or(scheduler::DEFAULT);
        let mut service = Service::new(kernel_name(scheduler), self.family());
        if let Some(list) = self.flags {
            service.flags = parse_flags(list, scheduler).map_err(|word| {
                ParseError::invalid(format!("-b '{word}': scheduler {scheduler} has no such flag"))
            })?;
        }
        if one_packet {
            service.flags = service.flags.with(ServiceFlags::ONE_PACKET);
        }
        service.persistence = self.persistence;
        service.netmask = self.mask.unwrap_or(service.netmask);
        service.engine = self.engine.filter(|e| !e.is_empty()).map(|e| kernel_name(e).to_owned());
        Ok(service)
    }

    /// Returns the service's key, or an error if the line has none.
    pub(super) fn required_key(&self) -> Result<ServiceKey, ParseError> {
        self.key().ok_or_else(|| ParseError::invalid("which service? give -t, -u, --sctp-service or -f"))
    }

    /// Validates and returns the service that `-A` or `-E` defines.
    pub(super) fn definition(&self, one_packet: bool) -> Result<(ServiceKey, Service), ParseError> {
        let key = self.required_key()?;
        match key {
            ServiceKey::Addr { vip, .. } if vip.port == 0 && self.persistence.is_none() => {
                Err(ParseError::invalid("port 0 (or none) means every port and needs persistence (-p)"))
            }
            ServiceKey::Addr { protocol: Protocol::Tcp | Protocol::Sctp, .. } if one_packet => {
                Err(ParseError::invalid("-o (one packet a connection) is for UDP and firewall marks"))
            }
            _ => Ok((key, self.service(one_packet)?)),
        }
    }
}
