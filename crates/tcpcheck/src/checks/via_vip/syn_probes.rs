//! `--via vip`: checks the VIP on a real server with raw Ethernet frames.
//!
//! An ordinary connection to the VIP would reach the master director. The SYN is therefore sent directly to the real
//! server's MAC address. The response is read from a packet socket and followed by a reset, so the local kernel never sees
//! the connection and the server is not left with a half-open one.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io;
use std::net::IpAddr;
use std::sync::LazyLock;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::ethernet::channel::{PORTS, ProbeChannel as EthernetChannel};
use lvs_core::sys::ethernet::sender::FrameSender;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};
use lvs_core::sys::poll::Poll;
use lvs_core::time::Time;

use crate::checks::VipCheck;
use crate::checks::outcome::Reason;
use crate::checks::via_vip::arp_waiters::ArpWaiters;
use crate::checks::via_vip::destinations::{Destinations, is_only_forwarder};
use crate::checks::via_vip::host_queries::{HostQueries, HostQuery};
use crate::checks::via_vip::lan::{Lan, Obstacle, Route};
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
    lan: Lan,
    hosts: HostQueries,
    /// The attempts in flight, by source port.
    probes: HashMap<u16, FrameProbe>,
    last_port: u16,
    /// The MAC addresses of the next hops.
    macs: HashMap<IpAddr, Mac>,
    arp_waiters: ArpWaiters,
    /// Real servers that cannot be reached directly by MAC address. Each is logged once.
    unreachable_by_frame: HashSet<IpAddr>,
    /// How the servers that may be directors have responded at their VIPs.
    vip_history: VipHistory,
    /// The own addresses at which such servers have accepted a SYN.
    accepted_own_addresses: HashSet<Endpoint>,
}

/// One attempt in flight.
#[derive(Clone, Copy)]
struct FrameProbe {
    check: u32,
    started: Time,
    rip: IpAddr,
    /// The server, or for a tunnel the router before it.
    next_hop: IpAddr,
    is_tunneled: bool,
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

/// Returns true if this process may open packet sockets.
pub(crate) fn is_permitted() -> bool {
    // Closing a packet socket takes milliseconds, and every edit of the table asks.
    static IS_PERMITTED: LazyLock<bool> = LazyLock::new(|| FrameSender::open().is_ok());
    *IS_PERMITTED
}

impl FrameProbes {
    /// Sets the configured VIPs, which must not be used as source addresses. A real server also holds them, so it would
    /// deliver its response to itself.
    pub(crate) fn set_vips(&mut self, vips: BTreeSet<IpAddr>) {
        self.lan.set_vips(vips);
    }

    /// Starts an attempt and returns the source port that identifies it. New sockets are registered with `token` plus their
    /// interface's index.
    ///
    /// Returns an obstacle if frames cannot reach the real server. Fails if no port is free or the link is down.
    pub(crate) fn start(
        &mut self,
        check: u32,
        via: &VipCheck,
        now: Time,
        poll: &Poll,
        token: u64,
    ) -> io::Result<Result<u16, Obstacle>> {
        let rip = via.dial.to.addr;
        let usable = self.lan.route(rip, poll, token)?.and_then(|route| match route.gateway {
            Some(_) if !via.is_tunneled => Err(Obstacle::Router),
            _ => Ok((route, via.dial.from_addr().or(route.source).ok_or(Obstacle::NoSource)?)),
        });
        let (route, source) = match usable {
            Ok(usable) => usable,
            Err(why) => return Ok(Err(self.note_obstacle(via, why))),
        };
        self.unreachable_by_frame.remove(&rip);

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
            next_hop: route.gateway.unwrap_or(rip),
            is_tunneled: via.is_tunneled,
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
            // A router hides which server has responded.
            one_hop: via.is_tunneled,
        };

        self.probes.insert(port, probe);
        if let Err(e) = self.send(port) {
            self.end(port, true);
            return Err(e);
        }
        Ok(Ok(port))
    }

    /// Starts the check of a host. Returns `None` if it is not on a LAN of this host.
    pub(crate) fn ask_host(
        &mut self,
        check: u32,
        host: IpAddr,
        poll: &Poll,
        token: u64,
    ) -> io::Result<Option<HostQuery>> {
        self.lan.drop_outdated_routes();
        let Ok(Route { link, source: Some(source), gateway: None }) = self.lan.route(host, poll, token)?
        else {
            self.lan.forget(host);
            return Ok(None);
        };
        let query = HostQuery { check, host, link, source };
        self.hosts.start(query, &self.lan).inspect_err(|_| self.lan.forget(host))?;
        Ok(Some(query))
    }

    /// Repeats a query as a broadcast, because the host may have a new MAC address.
    pub(crate) fn ask_host_again(&self, query: HostQuery) -> io::Result<()> {
        query.send(&self.lan, None)
    }

    pub(crate) fn end_host_query(&mut self, query: HostQuery, failed: bool) {
        self.hosts.end(query);
        if failed {
            self.lan.forget(query.host);
        }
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
        self.arp_waiters.leave(probe.next_hop, port);
        self.vip_history.end_attempt((probe.rip, probe.vip), port, probe.accepted, probe.started);
        if failed {
            self.lan.forget(probe.rip);
            self.macs.remove(&probe.next_hop);
        }
    }

    /// Returns why an attempt timed out: the host did not respond to ARP, or it drops packets for the VIP.
    pub(crate) fn timeout_reason(&self, port: u16) -> Reason {
        let known = self.probes.get(&port).is_some_and(|probe| probe.mac.is_some());
        if known { Reason::TimedOut } else { Reason::Unreachable }
    }

    /// Reads the frames of an interface. Returns each check that got a response, with true if that was a reset.
    pub(crate) fn receive(&mut self, link: u32) -> Vec<(u32, bool)> {
        let mut answered = Vec::new();
        for received in self.lan.receive(link) {
            match received {
                ParsedFrame::Claim { addr, mac, answer: true } => {
                    self.learn_mac(addr, mac);
                    answered.extend(self.hosts.answered(addr, mac).into_iter().map(|check| (check, false)));
                }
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
            let channel = self.lan.channel(probe.link).ok()?;
            let _ = probe.send(channel, target_mac, from, |path| ethernet::rst(path, ack));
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
        let channel = self.lan.channel(probe.link)?;
        if let Some(mac) = self.macs.get(&probe.next_hop) {
            probe.mac = Some(*mac);
            return probe.send_syns(channel, *mac);
        }
        if !self.arp_waiters.join(probe.next_hop, port) {
            return Ok(());
        }
        channel.send(&ethernet::cache_update_request(channel.mac, probe.resolver, probe.next_hop))
    }

    fn free_port(&mut self) -> io::Result<u16> {
        if self.probes.len() >= PORTS.len() {
            return Err(nix::errno::Errno::EAGAIN.into());
        }
        loop {
            self.last_port =
                if PORTS.contains(&(self.last_port + 1)) { self.last_port + 1 } else { *PORTS.start() };
            if !self.probes.contains_key(&self.last_port) {
                return Ok(self.last_port);
            }
        }
    }

    /// Logs once that a check connects instead. A probe that needs proof reports the obstacle in its outcome.
    fn note_obstacle(&mut self, via: &VipCheck, why: Obstacle) -> Obstacle {
        let rip = via.dial.to.addr;
        self.lan.forget(rip);
        if !via.needs_proof && why != Obstacle::NoRoute && self.unreachable_by_frame.insert(rip) {
            log::warn!("--via vip: {rip}: {why}, so its own address is checked instead of the VIP");
        }
        why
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
            self.send(channel, mac, self.vip, |path| syn(path, self.sequence))?;
        }
        if let Some(own_address) = self.own_address {
            self.send(channel, mac, own_address, |path| ethernet::syn(path, self.sequence))?;
        }
        Ok(())
    }

    /// Sends the segment that `build` returns.
    fn send(
        &self,
        channel: &EthernetChannel,
        mac: Mac,
        to: Endpoint,
        build: impl Fn(&Path) -> Vec<u8>,
    ) -> io::Result<()> {
        let path = Path { own: channel.mac, mac, from: self.from, to };
        let frame = build(&path);
        channel.send(&if self.is_tunneled { ethernet::tunneled(&frame, &path, self.rip) } else { frame })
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
            next_hop: rip,
            is_tunneled: false,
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
