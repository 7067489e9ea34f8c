//! Decides which packets a director must accept.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use anyhow::{Result, bail};
use lvs_core::addr::{Endpoint, Family, Prefix};
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey};
use lvs_core::runtime::firewall;

use super::site::{Router, Site};
use crate::config_summary::sync_destination;

pub(super) const IPIP: u8 = 4;
const AH: u8 = 51;
const VRRP: u8 = 112;
const LINK_LOCAL: Prefix = Prefix { addr: IpAddr::V6(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0)), len: 10 };

/// A kind of packet between directors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Message {
    /// Any packet of this IP protocol.
    Protocol(u8),
    /// A UDP datagram for this port, and for this multicast group if the source identifies no director.
    Sync { port: u16, group: Option<IpAddr> },
}

/// A virtual service.
#[derive(Clone, Debug)]
pub(super) struct Service {
    pub key: ServiceKey,
    pub servers: Vec<(Endpoint, Forward)>,
    /// True if all replies pass the director, so that connection tracking can follow the connections.
    pub is_nat: bool,
    /// True if the administrator's rules alone decide which clients may connect.
    pub is_restricted: bool,
    /// True if the administrator's rules would drop or limit the packets that follow a SYN.
    pub needs_later_packets: bool,
}

impl Service {
    pub(super) fn name(&self) -> String {
        match self.key {
            ServiceKey::Addr { protocol, vip } => format!("{protocol} {vip}"),
            ServiceKey::Mark { mark, .. } => format!("mark {mark}"),
        }
    }
}

/// The packets that a director must accept.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    /// What the directors send, each with its source.
    pub messages: BTreeSet<(Message, Prefix)>,
    pub services: Vec<Service>,
    /// The addresses for which ICMP messages must reach IPVS.
    pub balanced_vips: BTreeSet<IpAddr>,
    /// The sources of the replies that the director forwards.
    pub nat_servers: BTreeSet<(Protocol, Endpoint)>,
    /// True if the firewall also drops the outgoing packets that no rule accepts.
    pub is_output_filtered: bool,
}

impl Traffic {
    /// # Errors
    /// `directors` has a VIP, or lacks the other directors or an address from which this host sends.
    pub(super) fn of(site: &Site, directors: &[IpAddr]) -> Result<Self> {
        let directors = Directors::new(site, directors)?;
        let mut traffic = Self::default();

        for (key, entry) in &site.table.services {
            let is_nat = entry.servers.values().all(|server| server.forward == Forward::Masq);
            let servers = entry.servers.iter();
            let servers = servers
                .map(|(at, server)| firewall::Service::server(*at, server.forward, |addr| site.has(addr)))
                .collect();
            traffic.services.push(Service {
                key: *key,
                servers,
                is_nat,
                is_restricted: false,
                needs_later_packets: false,
            });

            let protocol = match *key {
                ServiceKey::Addr { protocol, vip } => {
                    traffic.balanced_vips.insert(vip.addr);
                    protocol
                }
                ServiceKey::Mark { family, .. } => {
                    traffic
                        .balanced_vips
                        .extend(site.vips().into_iter().filter(|vip| Family::of(*vip) == family));
                    Protocol::Tcp
                }
            };
            for (endpoint, server) in &entry.servers {
                if server.forward == Forward::Masq && !endpoint.addr.is_loopback() {
                    traffic.nat_servers.insert((protocol, *endpoint));
                }
            }
        }

        for router in &site.routers {
            let protocol = if router.uses_ah { AH } else { VRRP };
            traffic.admit(Message::Protocol(protocol), directors.of_router(router)?);
        }
        // A new director is opened before it has its options. If VRRP stayed closed, each director would become master.
        if site.routers.is_empty() {
            let families: BTreeSet<_> =
                directors.addresses.iter().chain(&site.vips()).copied().map(Family::of).collect();
            for family in families {
                traffic.admit(Message::Protocol(VRRP), directors.multicast_sources(family, None)?);
            }
            traffic.admit(Message::Protocol(IPIP), directors.of_family(Family::Inet));
        }
        if !traffic.services.is_empty() {
            traffic.admit_connection_sync(&directors)?;
        }
        Ok(traffic)
    }

    /// Returns true if a rule admits every IPv6 host of the LAN, because the directors' link-local addresses are unknown.
    pub(super) fn admits_any_link_local(&self) -> bool {
        self.messages.iter().any(|(_, source)| *source == LINK_LOCAL)
    }

    fn admit(&mut self, message: Message, sources: Vec<Prefix>) {
        self.messages.extend(sources.into_iter().map(|source| (message, source)));
    }

    /// Admits the sync messages, and the IPv4 packets that are relayed during a planned failover.
    fn admit_connection_sync(&mut self, directors: &Directors<'_>) -> Result<()> {
        let Site { routers, sync_daemon, .. } = directors.site;
        let daemon = sync_daemon.as_ref();
        let Endpoint { addr: group, port } = sync_destination(daemon);
        let message = Message::Sync { port, group: None };

        let interfaces: Vec<_> = match daemon {
            Some(daemon) => vec![Some(daemon.interface.as_str())],
            // Active-active directors run the kernel's sync daemons without VRRP.
            None if routers.is_empty() => vec![None],
            None => routers.iter().map(|router| router.interface.as_deref()).collect(),
        };
        for interface in interfaces {
            self.admit(message, directors.multicast_sources(Family::of(group), interface)?);
            let is_unnumbered = match interface {
                Some(name) => directors.is_unnumbered(name),
                None => directors.of_family(Family::Inet).is_empty(),
            };
            if group.is_ipv4() && is_unnumbered {
                self.admit(
                    Message::Sync { port, group: Some(group) },
                    vec![host(Ipv4Addr::UNSPECIFIED.into())],
                );
            }
        }

        for router in routers {
            if !router.peers.is_empty() {
                self.admit(message, directors.of_family(router.family));
            }
            if router.family == Family::Inet {
                self.admit(Message::Protocol(IPIP), directors.of_family(Family::Inet));
            }
        }
        Ok(())
    }
}

/// The addresses of all directors.
struct Directors<'a> {
    site: &'a Site,
    addresses: BTreeSet<IpAddr>,
}

impl<'a> Directors<'a> {
    /// Combines the `given` addresses with those in the configuration.
    fn new(site: &'a Site, given: &[IpAddr]) -> Result<Self> {
        if let Some(vip) =
            given.iter().find(|address| site.routers.iter().any(|router| router.vips.contains(address)))
        {
            bail!("{vip} is a VIP\nname the directors' own addresses");
        }
        if !given.iter().any(|address| site.has(*address)) {
            bail!(
                "none of the addresses belongs to this host\nrun this on each director, and name all of them"
            );
        }

        let mut addresses = BTreeSet::from_iter(given.iter().copied());
        for router in &site.routers {
            addresses.extend(router.peers.iter().chain(&router.source));
        }
        if !site.routers.is_empty() && addresses.iter().all(|address| site.has(*address)) {
            bail!(
                "all of the addresses belong to this host\nalso name the other directors, or each would become master"
            );
        }
        Ok(Self { site, addresses })
    }

    fn of_family(&self, family: Family) -> Vec<Prefix> {
        self.addresses.iter().filter(|address| Family::of(**address) == family).copied().map(host).collect()
    }

    /// Returns the sources of an instance's advertisements.
    fn of_router(&self, router: &Router) -> Result<Vec<Prefix>> {
        if router.peers.is_empty() && router.source.is_none_or(|source| LINK_LOCAL.contains(source)) {
            return self.multicast_sources(router.family, router.interface.as_deref());
        }
        Ok(self.of_family(router.family))
    }

    /// Returns the addresses from which the directors send multicast on an interface.
    fn multicast_sources(&self, family: Family, interface: Option<&str>) -> Result<Vec<Prefix>> {
        let mut sources = self.of_family(family);
        if family == Family::Inet6 {
            sources.retain(|source| LINK_LOCAL.contains(source.addr));
            // One address may be just this host's own.
            return Ok(if sources.len() < 2 { vec![LINK_LOCAL] } else { sources });
        }

        // If this host's address on that network is missing, so are those of the others, and each would become master.
        let Some(interface) = interface else { return Ok(sources) };
        match self.primary_address(interface) {
            Some(own) if !self.addresses.contains(&own) && !self.has_configured_source(interface) => {
                bail!(
                    "this director sends from {own} on {interface}\nalso name each director's address in that network"
                )
            }
            _ => Ok(sources),
        }
    }

    fn has_configured_source(&self, interface: &str) -> bool {
        let mut routers =
            self.site.routers.iter().filter(|router| router.interface.as_deref() == Some(interface));
        routers.any(|router| router.source.is_some_and(|source| source.is_ipv4()))
    }

    /// Returns true if an interface has only IPv6 addresses. Its sync messages then come from 0.0.0.0.
    fn is_unnumbered(&self, interface: &str) -> bool {
        self.site.addresses.iter().any(|(name, _)| name == interface)
            && self.primary_address(interface).is_none()
    }

    fn primary_address(&self, interface: &str) -> Option<IpAddr> {
        let is_floating = |address| self.site.routers.iter().any(|router| router.vips.contains(address));
        let mut own =
            self.site.addresses.iter().filter(|(name, _)| name == interface).map(|(_, address)| address);
        own.find(|address| address.is_ipv4() && !is_floating(address)).copied()
    }
}

fn host(addr: IpAddr) -> Prefix {
    Prefix { addr, len: Family::of(addr).host_prefix() }
}
