//! Finds the interface, the source address and the next hop of the frames for a real server.

use std::collections::{BTreeSet, HashMap};
use std::io;
use std::net::IpAddr;

use lvs_core::sys::ethernet::ParsedFrame;
use lvs_core::sys::ethernet::channel::{Arp, ProbeChannel};
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::rtnl::{Monitor, RouteKind, Rtnl};
use nix::errno::Errno;

use super::source_address;

/// The packet sockets and the cached routes.
#[derive(Default)]
pub(super) struct Lan {
    /// The packet sockets, by interface index.
    channels: HashMap<u32, ProbeChannel>,
    routes: HashMap<IpAddr, Route>,
    /// Reports when the cached routes may have a source address that this host has given up.
    address_changes: Option<Monitor>,
    /// The configured VIPs. A real server also holds them, so it would deliver its response to itself.
    vips: BTreeSet<IpAddr>,
}

/// How frames reach a real server.
#[derive(Clone, Copy)]
pub(super) struct Route {
    pub link: u32,
    /// The source address, or `None` if the interface has only VIPs.
    pub source: Option<IpAddr>,
    /// The router before the server, unless that is on the LAN.
    pub gateway: Option<IpAddr>,
}

/// Why no frame reaches a real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Obstacle {
    #[error("it is this host, or has no route")]
    NoRoute,
    #[error("it is not on a LAN of this host")]
    Router,
    #[error("its interface is not Ethernet")]
    NotEthernet,
    #[error("the interface to it has no address but VIPs (set a source address with bindto)")]
    NoSource,
    #[error("tcpcheck lacks CAP_NET_RAW")]
    NotPermitted,
}

impl Lan {
    pub(super) fn set_vips(&mut self, vips: BTreeSet<IpAddr>) {
        self.vips = vips;
        self.routes.clear();
    }

    /// Returns the route to a server. A new socket is registered with `token` plus its interface's index.
    pub(super) fn route(
        &mut self,
        rip: IpAddr,
        poll: &Poll,
        token: u64,
    ) -> io::Result<Result<Route, Obstacle>> {
        if self.address_changes.is_none() {
            self.address_changes = Some(Monitor::open()?);
        }
        if let Some(route) = self.routes.get(&rip) {
            return Ok(Ok(*route));
        }

        let mut rtnl = Rtnl::open()?;
        let found = rtnl.route_to(rip).ok().flatten().filter(|route| route.kind == RouteKind::Unicast);
        let Some((link, found)) = found.and_then(|route| Some((route.link?, route))) else {
            return Ok(Err(Obstacle::NoRoute));
        };
        match self.open_channel(link, &mut rtnl, poll, token) {
            Ok(true) => {}
            Ok(false) => return Ok(Err(Obstacle::NotEthernet)),
            Err(e) if e.kind() == io::ErrorKind::PermissionDenied => return Ok(Err(Obstacle::NotPermitted)),
            Err(e) => return Err(e),
        }

        let source = match found.source.filter(|source| !self.vips.contains(source)) {
            Some(source) => Some(source),
            None => source_address::choose(&rtnl.addresses()?, link, rip, &self.vips),
        };
        let route = Route { link, source, gateway: found.gateway };
        self.routes.insert(rip, route);
        Ok(Ok(route))
    }

    /// Forgets all routes if an address has changed. A query from a floating address that has moved would draw its traffic here.
    pub(super) fn drop_outdated_routes(&mut self) {
        if self
            .address_changes
            .as_mut()
            .is_some_and(|monitor| !monitor.changes().is_ok_and(|changes| changes.is_empty()))
        {
            self.routes.clear();
        }
    }

    /// Makes the next attempt look up the route again.
    pub(super) fn forget(&mut self, rip: IpAddr) {
        self.routes.remove(&rip);
    }

    /// Fails if the interface is down or gone.
    pub(super) fn channel(&self, link: u32) -> io::Result<&ProbeChannel> {
        Ok(self.channels.get(&link).ok_or(Errno::ENETDOWN)?)
    }

    pub(super) fn receive(&mut self, link: u32) -> Vec<ParsedFrame> {
        self.channel(link).and_then(ProbeChannel::receive).unwrap_or_else(|_| {
            // The socket would not work on a new interface, even with the same index.
            self.channels.remove(&link);
            self.routes.retain(|_, route| route.link != link);
            Vec::new()
        })
    }

    /// Opens an interface's packet socket if needed. Returns false if the interface is not Ethernet.
    fn open_channel(&mut self, index: u32, rtnl: &mut Rtnl, poll: &Poll, token: u64) -> io::Result<bool> {
        // If the interface disappeared after the route lookup, the next attempt repeats the lookup.
        let link = rtnl.link_at(index).ok().flatten().ok_or(Errno::EAGAIN)?;
        if let Some(channel) = self.channels.get_mut(&index) {
            // A bond's MAC address can change. A stale one in an ARP request would poison the real servers' caches.
            channel.mac = link.mac.unwrap_or(channel.mac);
            return Ok(true);
        }

        let Some(channel) = ProbeChannel::open(&link, Arp::Replies)? else { return Ok(false) };
        poll.add(&channel, token + u64::from(index), Interest::Read)?;
        self.channels.insert(index, channel);
        Ok(true)
    }
}
