//! `--via vip`: checks the VIP on a real server with raw Ethernet frames.
//!
//! An ordinary connection to the VIP would reach the master director. The SYN is therefore sent directly to the real
//! server's MAC address. The response is read from a packet socket and followed by a reset, so the local kernel never sees
//! the connection and the server is not left with a half-open one.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Context;
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::ethernet::channel::{Arp, PORTS, ProbeChannel as EthernetChannel};
use lvs_core::sys::ethernet::sender::FrameSender;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::rtnl::{RouteKind, Rtnl};
use lvs_core::time::Time;

use crate::checks::VipCheck;
use crate::checks::outcome::Reason;
use crate::checks::via_vip::arp_waiters::ArpWaiters;
use crate::checks::via_vip::destinations::{Destinations, is_only_forwarder};
use crate::checks::via_vip::source_address;
use crate::checks::via_vip::vip_history::{Accepted, VipHistory};

/// The retransmission interval of a SYN, equal to TCP's initial timeout.
pub(crate) const RETRANSMIT_INTERVAL: Duration = Duration::from_secs(1);
/// How long a server that may be a director has to respond at its own address, before the VIP is tried too.
const OWN_ADDRESS_HEAD_START: Duration = Duration::from_millis(50);

/// Returns the time from the start of an attempt to its first retransmission.
pub(crate) fn first_retransmission(via: &VipCheck) -> Duration {
    if via.may_be_director { OWN_ADDRESS_HEAD_START } else { RETRANSMIT_INTERVAL }
}

/// All `--via vip` attempts in flight, with cached routes and MAC addresses of their servers.
#[derive(Default)]
pub(crate) struct FrameProbes {
    /// The packet sockets, by interface index.
    channels: HashMap<u32, EthernetChannel>,
    /// The attempts in flight, by source port.
    probes: HashMap<u16, FrameProbe>,
    last_port: u16,
    routes: HashMap<IpAddr, Route>,
    macs: HashMap<IpAddr, Mac>,
    arp_waiters: ArpWaiters,
    /// The configured VIPs, which must not be used as source addresses.
    vips: BTreeSet<IpAddr>,
    /// Real servers that cannot be reached directly by MAC address. Each is logged once.
    unreachable_by_frame: HashSet<IpAddr>,
    /// How the servers that may be directors have responded at their VIPs.
    vip_history: VipHistory,
    /// The own addresses at which such servers have accepted a SYN.
    accepted_own_addresses: HashSet<Endpoint>,
}

/// The interface and source address that reach a real server.
#[derive(Clone, Copy)]
struct Route {
    link: u32,
    /// The source address, or `None` if the interface has only VIPs. The check then needs `bindto`.
    source: Option<IpAddr>,
}

/// One attempt in flight.
#[derive(Clone, Copy)]
struct FrameProbe {
    check: u32,
    started: Time,
    rip: IpAddr,
    link: u32,
    /// The sender address of the ARP request or neighbor solicitation.
    resolver: IpAddr,
    from: Endpoint,
    vip: Endpoint,
    /// The own address of a server that may be a director, until it has refused the SYN.
    own_address: Option<Endpoint>,
    /// False while only the server's own address is tried.
    tries_vip: bool,
    accepted: Accepted,
    /// True if the server's own address has refused the SYN, although it has accepted an earlier one.
    has_stopped_listening: bool,
    /// The MAC address that the SYN was sent to, or `None` while ARP is pending.
    mac: Option<Mac>,
    sequence: u32,
    /// True if the SYN has a hop limit of 1, so the real server cannot forward it.
    one_hop: bool,
}

/// Fails with a remedy if this process may not open packet sockets.
pub(crate) fn permitted() -> anyhow::Result<()> {
    FrameSender::open().map(drop).context(
        "--via vip: frames cannot be sent: run it as root, give its unit CAP_NET_RAW, or leave --via vip out",
    )
}

impl FrameProbes {
    /// Sets the configured VIPs, which must not be used as source addresses. A real server also holds them, so it would
    /// deliver its response to itself.
    pub(crate) fn set_vips(&mut self, vips: BTreeSet<IpAddr>) {
        self.vips = vips;
        self.routes.clear();
    }

    /// Starts an attempt and returns the source port that identifies it. New sockets are registered with `token` plus their
    /// interface's index.
    ///
    /// Returns `None` if frames cannot reach the real server because it is local, behind a router or not on Ethernet. The
    /// caller then connects to the server's own address. Fails if no port is free, the link is down or CAP_NET_RAW is missing.
    pub(crate) fn start(
        &mut self,
        check: u32,
        via: &VipCheck,
        now: Time,
        poll: &Poll,
        token: u64,
    ) -> io::Result<Option<u16>> {
        let (rip, bound) = (via.dial.to.addr, via.dial.from_addr());
        let known = self.routes.get(&rip).copied().filter(|route| bound.or(route.source).is_some());
        let route = match known {
            Some(route) => Some(route),
            None => self.find_route(via, poll, token)?,
        };
        let Some((route, source)) = route.and_then(|route| Some((route, bound.or(route.source)?))) else {
            return Ok(None);
        };

        let port = self.free_port()?;
        let from = Endpoint::new(source, port);
        // The server caches this address, and that of `bindto` may currently be on the other director.
        let resolver = route.source.filter(IpAddr::is_ipv6).unwrap_or(source);
        let destinations = if via.may_be_director {
            Destinations::choose(is_only_forwarder(), self.vip_history.begin_attempt((rip, via.vip)))
        } else {
            Destinations::Vip
        };
        let probe = FrameProbe {
            check,
            started: now,
            rip,
            link: route.link,
            resolver,
            from,
            vip: via.vip,
            own_address: (destinations != Destinations::Vip).then_some(via.dial.to),
            tries_vip: destinations != Destinations::OwnAddressFirst,
            accepted: Accepted::Undecided,
            has_stopped_listening: false,
            mac: None,
            sequence: now.as_nanos() as u32,
            one_hop: false,
        };

        self.probes.insert(port, probe);
        if let Err(e) = self.send(port) {
            self.end(port, true);
            return Err(e);
        }
        Ok(Some(port))
    }

    /// Returns true if the server refuses at its own address, where it used to listen. The attempt should then fail instead
    /// of retransmitting: a master forwards the SYN for the VIP, so waiting would only turn the refusal into a slower timeout.
    pub(crate) fn has_stopped_listening(&self, port: u16) -> bool {
        self.probes.get(&port).is_some_and(|probe| probe.has_stopped_listening)
    }

    /// Resends an attempt's SYN or ARP request. Fails if the link is down or gone.
    pub(crate) fn retransmit(&mut self, port: u16) -> io::Result<()> {
        if let Some(probe) = self.probes.get_mut(&port) {
            probe.tries_vip = true;
        }
        self.send(port)
    }

    /// Ends an attempt. After a failure, the route and MAC address are resolved again for the next one.
    pub(crate) fn end(&mut self, port: u16, failed: bool) {
        let Some(probe) = self.probes.remove(&port) else { return };
        self.arp_waiters.leave(probe.rip, port);
        self.vip_history.end_attempt((probe.rip, probe.vip), port, probe.accepted, probe.started);
        if failed {
            self.routes.remove(&probe.rip);
            self.macs.remove(&probe.rip);
        }
    }

    /// Returns why an attempt timed out: the host did not respond to ARP, or it drops packets for the VIP.
    pub(crate) fn timeout_reason(&self, port: u16) -> Reason {
        let known = self.probes.get(&port).is_some_and(|probe| probe.mac.is_some());
        if known { Reason::TimedOut } else { Reason::Unreachable }
    }

    /// Reads the frames of an interface. Returns each check that got a response, with true if that was a reset.
    pub(crate) fn receive(&mut self, link: u32) -> Vec<(u32, bool)> {
        let Some(Ok(received)) = self.channels.get(&link).map(EthernetChannel::receive) else {
            // The interface is down or gone. Its socket would not work on a new one, even with the same index.
            self.channels.remove(&link);
            self.routes.retain(|_, route| route.link != link);
            return Vec::new();
        };
        let mut answered = Vec::new();
        for received in received {
            match received {
                ParsedFrame::Claim { addr, mac, answer: true } => self.learn_mac(addr, mac),
                ParsedFrame::Claim { .. } => {}
                ParsedFrame::Tcp { from, port, open: true, .. } if !self.probes.contains_key(&port) => {
                    self.vip_history.record_late_response(from, port);
                }
                ParsedFrame::Tcp { .. } => answered.extend(self.match_answer(received)),
            }
        }
        answered
    }

    /// Matches a TCP segment to its attempt. Responses from other hosts that hold the VIP are ignored.
    fn match_answer(&mut self, received: ParsedFrame) -> Option<(u32, bool)> {
        let ParsedFrame::Tcp { from, port, open, reset, ack, mac } = received else { return None };
        let probe = self.probes.get_mut(&port)?;
        let is_own_address = probe.own_address == Some(from);
        if !is_own_address && from != probe.vip {
            return None;
        }
        let target_mac = probe.mac?;

        if !reset {
            // Reset the half-open connection. The response counts even if the reset cannot be sent.
            let channel = self.channels.get(&probe.link)?;
            let _ = channel.send(&ethernet::rst(&probe.path(channel.mac, target_mac, from), ack));
        }

        if is_own_address && open {
            self.accepted_own_addresses.insert(from);
            if probe.tries_vip {
                probe.accepted = probe.accepted.max(Accepted::OwnAddress);
            }
        }
        if is_own_address && reset {
            probe.has_stopped_listening = self.accepted_own_addresses.contains(&from);
            (probe.own_address, probe.tries_vip) = (None, true);
            let _ = self.send(port);
            return None;
        }

        if !is_own_address && !probe.is_answered_by(mac, ack) {
            if !probe.one_hop {
                // A new sequence number distinguishes the response from those to the earlier SYN.
                (probe.one_hop, probe.sequence) = (true, probe.sequence.wrapping_add(1));
                let _ = self.send(port);
            }
            return None;
        }

        let check = probe.check;
        if !open && !reset {
            // The server responded for an older connection from this port. The reset has closed it, so send the SYN again.
            let _ = self.send(port);
            return None;
        }
        if !is_own_address && probe.own_address.is_some() {
            if reset {
                // The server's own address may still accept its SYN.
                return None;
            }
            probe.accepted = Accepted::Vip;
        }
        Some((check, reset))
    }

    fn learn_mac(&mut self, rip: IpAddr, mac: Mac) {
        if let Some(waiting) = self.arp_waiters.answered(rip) {
            self.macs.insert(rip, mac);
            for port in waiting {
                // If this fails, the SYN is sent again in a second.
                let _ = self.send(port);
            }
        }
    }

    /// Sends the SYN, or an ARP request if the MAC address is unknown.
    fn send(&mut self, port: u16) -> io::Result<()> {
        let Some(probe) = self.probes.get_mut(&port) else { return Ok(()) };
        let channel = self.channels.get(&probe.link).ok_or(nix::errno::Errno::ENETDOWN)?;
        if let Some(mac) = self.macs.get(&probe.rip) {
            probe.mac = Some(*mac);
            return probe.send_syns(channel, *mac);
        }
        if !self.arp_waiters.join(probe.rip, port) {
            return Ok(());
        }
        channel.send(&ethernet::cache_update_request(channel.mac, probe.resolver, probe.rip))
    }

    fn free_port(&mut self) -> io::Result<u16> {
        for _ in PORTS {
            self.last_port =
                if PORTS.contains(&(self.last_port + 1)) { self.last_port + 1 } else { *PORTS.start() };
            if !self.probes.contains_key(&self.last_port) {
                return Ok(self.last_port);
            }
        }
        Err(nix::errno::Errno::EAGAIN.into())
    }

    /// Looks up the route to a real server and opens a packet socket on its interface. Returns `None` if frames cannot reach it.
    fn find_route(&mut self, via: &VipCheck, poll: &Poll, token: u64) -> io::Result<Option<Route>> {
        let rip = via.dial.to.addr;
        let mut rtnl = Rtnl::open()?;
        let route = match rtnl.route_to(rip) {
            Ok(Some(route)) if route.kind == RouteKind::Unicast => route,
            // The server is local or unreachable. An ordinary connection handles both cases.
            _ => return Ok(None),
        };
        let (None, Some(link)) = (route.gateway, route.link) else {
            return Ok(self.fall_back_to_connection(rip, "it is not on a LAN of this host"));
        };
        if !self.open_channel(link, &mut rtnl, poll, token)? {
            return Ok(self.fall_back_to_connection(rip, "its interface is not Ethernet"));
        }
        let source = match route.source.filter(|source| !self.vips.contains(source)) {
            Some(source) => Some(source),
            None => source_address::choose(&rtnl.addresses()?, link, rip, &self.vips),
        };
        if source.or(via.dial.from_addr()).is_none() {
            let why = "the interface to it has no address but VIPs (set a source address with bindto)";
            return Ok(self.fall_back_to_connection(rip, why));
        }
        let route = Route { link, source };
        self.routes.insert(rip, route);
        self.unreachable_by_frame.remove(&rip);
        Ok(Some(route))
    }

    fn fall_back_to_connection(&mut self, rip: IpAddr, why: &str) -> Option<Route> {
        if self.unreachable_by_frame.insert(rip) {
            log::warn!("--via vip: {rip}: {why}, so its own address is checked instead of the VIP");
        }
        None
    }

    /// Opens an interface's packet socket if needed. Returns false if the interface is not Ethernet.
    fn open_channel(&mut self, index: u32, rtnl: &mut Rtnl, poll: &Poll, token: u64) -> io::Result<bool> {
        // If the interface disappeared after the route lookup, the next attempt repeats the lookup.
        let link = rtnl.link_at(index).ok().flatten().ok_or(nix::errno::Errno::EAGAIN)?;
        if let Some(channel) = self.channels.get_mut(&index) {
            // A bond's MAC address can change. A stale one in an ARP request would poison the real servers' caches.
            channel.mac = link.mac.unwrap_or(channel.mac);
            return Ok(true);
        }
        let Some(channel) = EthernetChannel::open(&link, Arp::Replies)? else { return Ok(false) };
        poll.add(&channel, token + u64::from(index), Interest::Read)?;
        self.channels.insert(index, channel);
        Ok(true)
    }
}

impl FrameProbe {
    /// Returns true if a response certainly comes from the real server.
    ///
    /// A different source MAC may be another port of the server's bond, or a host to which a server without the VIP forwarded
    /// the SYN. A one-hop SYN rules out the latter. It is not the default, because a real server may forward to a container.
    fn is_answered_by(&self, mac: Mac, ack: u32) -> bool {
        self.mac == Some(mac) || self.one_hop && ack == self.sequence.wrapping_add(1)
    }

    fn send_syns(&self, channel: &EthernetChannel, mac: Mac) -> io::Result<()> {
        // The first response ends the attempt, and that of the VIP says more.
        if self.tries_vip {
            let syn = if self.one_hop { ethernet::single_hop_syn } else { ethernet::syn };
            channel.send(&syn(&self.path(channel.mac, mac, self.vip), self.sequence))?;
        }
        if let Some(own_address) = self.own_address {
            channel.send(&ethernet::syn(&self.path(channel.mac, mac, own_address), self.sequence))?;
        }
        Ok(())
    }

    fn path(&self, own: Mac, mac: Mac, to: Endpoint) -> Path {
        Path { own, mac, from: self.from, to }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_mac_counts_only_for_one_hop_syn() {
        let [own, other] = [1, 2].map(|last| Mac([2, 0, 0, 0, 0, last]));
        let [from, vip] = ["10.0.0.101:61000", "10.0.0.100:80"].map(|at| at.parse::<Endpoint>().unwrap());
        let (rip, mac) = ("10.0.0.1".parse().unwrap(), Some(own));
        let first = FrameProbe {
            check: 0,
            started: Time::ZERO,
            rip,
            link: 2,
            resolver: from.addr,
            from,
            vip,
            mac,
            own_address: None,
            tries_vip: true,
            accepted: Accepted::Undecided,
            has_stopped_listening: false,
            sequence: u32::MAX,
            one_hop: false,
        };
        let second = FrameProbe { sequence: 0, one_hop: true, ..first };
        assert_eq!([own, other].map(|mac| first.is_answered_by(mac, 0)), [true, false]);
        assert_eq!([own, other].map(|mac| second.is_answered_by(mac, 1)), [true, true]);
        assert!(!second.is_answered_by(other, 0), "a response to the first SYN");
    }
}
