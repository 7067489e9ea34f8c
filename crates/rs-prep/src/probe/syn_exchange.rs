//! Sends SYNs to real servers and collects the responses, without moving clients to a server.
//!
//! A server that lacks `arp_announce` resolves its next hop in the name of the packet that waits for it. If that is a reply
//! from the VIP, every neighbor then sends the VIP's clients to that server. A *primer* prevents this: a SYN from the same
//! source to the server's own address, whose reply needs the same next hop.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::channel::PORTS;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};
use lvs_protocol::rs_prep::PortState;

use super::address_resolution::Claims;
use super::cache_repair::CacheRepair;
use super::packet_socket::PacketSocket;
use super::timing::{BATCH_INTERVAL, BATCH_SIZE, Timing};
use crate::host::HostState;

/// How long a server may take to resolve its next hop.
pub(super) const NEXT_HOP_TIMEOUT: Duration = Duration::from_millis(100);
/// Each SYN in flight, and its primer, needs one of the source [`PORTS`].
const MAX_IN_FLIGHT: usize = 2048;

/// A SYN for one real server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Syn {
    /// The server's own address.
    pub rip: IpAddr,
    pub to: Endpoint,
    pub from: IpAddr,
    /// The MAC address of the server, or of the router before it.
    pub mac: Mac,
    /// True if the SYN is encapsulated in a packet to `rip`.
    pub is_tunneled: bool,
}

/// The state of a port and the MAC address that reported it, or `None` for silence.
pub(super) type Response = Option<(PortState, Mac)>;
/// Returns false if a response from this MAC address is not that of the SYN's server.
pub(super) type ResponseFilter<'a> = &'a dyn Fn(&Syn, Mac) -> bool;

impl Syn {
    /// Returns the same SYN for the server's own address.
    pub(super) fn at_rip(self) -> Self {
        Self { to: Endpoint::new(self.rip, self.to.port), is_tunneled: false, ..self }
    }

    /// Sends the segment that `build` returns on the path of this SYN.
    fn send(
        &self,
        wire: &PacketSocket,
        port: u16,
        build: fn(&Path, u32) -> Vec<u8>,
        sequence: u32,
    ) -> Result<()> {
        let path = Path { own: wire.mac, mac: self.mac, from: Endpoint::new(self.from, port), to: self.to };
        let frame = build(&path, sequence);
        wire.send(&if self.is_tunneled { ethernet::tunneled(&frame, &path, self.rip) } else { frame })
    }

    /// Sends the server this host's MAC address, so that it need not ask. A simulated client has none.
    fn introduce_source(&self, wire: &PacketSocket, host: &HostState) -> Result<()> {
        if !host.addresses_of(self.from).any(|own| own.device == wire.device) {
            return Ok(());
        }
        wire.send(&ethernet::readdressed(
            ethernet::cache_update_request(wire.mac, self.from, self.rip),
            self.mac,
        ))
    }
}

/// Returns the primers for those SYNs that are addressed to a VIP.
fn primers<'a>(syns: impl IntoIterator<Item = &'a Syn>) -> Vec<Syn> {
    let to_vip = syns.into_iter().filter(|syn| syn.to.addr != syn.rip);
    to_vip.map(|syn| syn.at_rip()).collect::<BTreeSet<_>>().into_iter().collect()
}

/// SYNs that are in flight together.
struct Flight<'a> {
    /// The SYNs that were sent and have no response yet, by source port.
    pending: BTreeMap<u16, Syn>,
    responses: BTreeMap<Syn, Response>,
    filter: ResponseFilter<'a>,
    /// The sequence number that a response to these SYNs acknowledges.
    after_syn: u32,
}

impl Flight<'_> {
    /// Records a TCP response, and resets the connection that it belongs to.
    fn record(&mut self, wire: &PacketSocket, packet: ParsedFrame) -> Result<()> {
        let ParsedFrame::Tcp { from, port, open, reset, ack, mac } = packet else { return Ok(()) };
        let Some(&syn) = self.pending.get(&port) else { return Ok(()) };
        if syn.to != from || !(self.filter)(&syn, mac) {
            return Ok(());
        }
        // A bare ACK means that an old connection from this port still exists. Reset it, so that the next SYN works.
        if !reset {
            syn.send(wire, port, ethernet::rst, ack)?;
        }
        // tcpcheck and other probes use the same source ports, but other sequence numbers.
        if (open || reset) && ack == self.after_syn {
            self.pending.remove(&port);
            self.responses.insert(syn, Some((if open { PortState::Open } else { PortState::Closed }, mac)));
        }
        Ok(())
    }
}

/// Exchanges SYNs on one interface.
pub(super) struct Prober<'a> {
    pub wire: &'a mut PacketSocket,
    pub host: &'a HostState,
    /// True to send no primers, so that a server that lacks `arp_announce` shows it.
    pub provokes_announcements: bool,
    /// The ARP packets and neighbor advertisements that have arrived meanwhile.
    pub claims: Claims,
    guarded: BTreeSet<IpAddr>,
    /// The guarded VIPs that another host has announced during the current exchange.
    announced: BTreeSet<IpAddr>,
    repair: CacheRepair,
    sequence: u32,
    last_port: u16,
}

impl<'a> Prober<'a> {
    /// If a server announces one of the `guarded` VIPs while this host holds it, the prober restores the neighbors' entries.
    pub(super) fn new(wire: &'a mut PacketSocket, host: &'a HostState, guarded: BTreeSet<IpAddr>) -> Self {
        let sequence = clock::now().as_nanos() as u32;
        Self {
            repair: CacheRepair::new(wire.link()),
            wire,
            host,
            provokes_announcements: false,
            claims: Claims::default(),
            guarded,
            announced: BTreeSet::new(),
            sequence,
            // The ports differ between runs, because a server may still remember the previous SYN.
            last_port: PORTS.start() + (sequence as usize / 1000 % PORTS.len()) as u16,
        }
    }

    /// Sends the distinct SYNs in their order. The result lacks those that the deadline has cut short.
    pub(super) fn exchange(
        &mut self,
        mut syns: Vec<Syn>,
        timing: Timing,
        filter: ResponseFilter<'_>,
    ) -> Result<BTreeMap<Syn, Response>> {
        let (mut seen, mut responses) = (BTreeSet::new(), BTreeMap::new());
        syns.retain(|syn| seen.insert(*syn));
        for syns in syns.chunks(MAX_IN_FLIGHT) {
            if !self.provokes_announcements {
                self.prime(syns, timing)?;
            }
            let mut flight = self.transmit(syns, timing, filter)?;
            self.abort_pending(&mut flight)?;
            responses.append(&mut flight.responses);
        }
        self.restore_announced()?;
        Ok(responses)
    }

    /// Makes the servers resolve the next hops of their replies in their own name.
    fn prime(&mut self, syns: &[Syn], timing: Timing) -> Result<()> {
        let timing = Timing { timeout: NEXT_HOP_TIMEOUT, ..timing };
        let mut flight = self.transmit(&primers(syns), timing, &|_, _| true)?;
        // A firewall may drop the primer and still admit the SYN for the VIP.
        for batch in Vec::from_iter(flight.pending.values().copied()).chunks(BATCH_SIZE) {
            for primer in batch {
                primer.introduce_source(self.wire, self.host)?;
            }
            self.receive(&mut flight, BATCH_INTERVAL)?;
        }
        self.abort_pending(&mut flight)
    }

    /// Sends the SYNs until each has a response or the time is up.
    fn transmit<'f>(
        &mut self,
        syns: &[Syn],
        timing: Timing,
        filter: ResponseFilter<'f>,
    ) -> Result<Flight<'f>> {
        let after_syn = self.sequence.wrapping_add(1);
        let mut flight = Flight { pending: BTreeMap::new(), responses: BTreeMap::new(), filter, after_syn };
        let mut unanswered: Vec<_> = syns.iter().map(|syn| (self.next_port(), *syn)).collect();
        for wait in timing.waits() {
            for batch in unanswered.chunks(BATCH_SIZE) {
                if timing.has_expired() {
                    return Ok(flight);
                }
                for (port, syn) in batch.iter().filter(|(_, syn)| !flight.responses.contains_key(syn)) {
                    syn.send(self.wire, *port, ethernet::syn, self.sequence)?;
                    flight.pending.insert(*port, *syn);
                }
                self.receive(&mut flight, BATCH_INTERVAL)?;
            }
            self.receive(&mut flight, wait)?;
            unanswered.retain(|(port, _)| flight.pending.contains_key(port));
        }
        flight.responses.extend(unanswered.into_iter().map(|(_, syn)| (syn, None)));
        Ok(flight)
    }

    /// Keeps the servers whose replies have not arrived here from sending more packets in the name of a VIP.
    fn abort_pending(&mut self, flight: &mut Flight<'_>) -> Result<()> {
        let (pending, after_syn) = (flight.pending.clone(), flight.after_syn);
        for batch in Vec::from_iter(&pending).chunks(BATCH_SIZE) {
            for (port, syn) in batch {
                syn.send(self.wire, **port, ethernet::rst, after_syn)?;
            }
            // If the next hop is silent, Linux repeats its request in the name of the last packet that waits for it.
            for primer in primers(batch.iter().map(|(_, syn)| *syn)) {
                let port = self.next_port();
                primer.send(self.wire, port, ethernet::syn, self.sequence)?;
                primer.send(self.wire, port, ethernet::rst, after_syn)?;
            }
            self.receive(flight, BATCH_INTERVAL)?;
        }
        Ok(())
    }

    /// Records responses until no SYN is pending or `wait` has passed. Reverts a server's announcement at once.
    fn receive(&mut self, flight: &mut Flight<'_>, wait: Duration) -> Result<()> {
        if flight.pending.is_empty() {
            return Ok(());
        }
        self.wire.listen(clock::now() + wait, |wire, packet| {
            self.claims.record(self.host, packet);
            match packet {
                ParsedFrame::Claim { addr, mac, answer: false }
                    if self.guarded.contains(&addr) && !self.host.is_own(mac) =>
                {
                    self.announced.insert(addr);
                    if let Some(syn) = flight.pending.values().find(|syn| syn.mac == mac) {
                        self.repair.restore(addr)?;
                        // The kernel ignores a request from its own address, so the server would repeat it.
                        syn.introduce_source(wire, self.host)?;
                    }
                }
                _ => flight.record(wire, packet)?,
            }
            Ok(flight.pending.is_empty())
        })
    }

    /// Repeats the repair, which also covers a server that has announced from another of its interfaces.
    fn restore_announced(&mut self) -> Result<()> {
        if self.announced.is_empty() {
            return Ok(());
        }
        // If the announcement was that of a new master, this host gives up the VIP meanwhile.
        self.wire.listen(clock::now() + NEXT_HOP_TIMEOUT, |_, _| Ok(false))?;
        while let Some(vip) = self.announced.pop_first() {
            self.repair.restore(vip)?;
        }
        Ok(())
    }

    fn next_port(&mut self) -> u16 {
        self.last_port = if self.last_port == *PORTS.end() { *PORTS.start() } else { self.last_port + 1 };
        self.last_port
    }
}
