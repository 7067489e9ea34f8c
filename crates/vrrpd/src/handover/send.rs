//! Sends connection state from the old master to its successor, and forwards the packets that the successor relays.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use lvs_core::addr::Family;
use lvs_core::ipvs::connection::{Connection, parse};
use lvs_core::ipvs::plan::{Daemon, DaemonRole};
use lvs_core::ipvs::wire::sync::{GROUP, PORT, Packer, records};
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::socket::multicast::Listener;
use lvs_core::sys::socket::raw::RawIp;

use crate::config::Spec;
use crate::handover::ipvs_table::start_daemon;
use crate::handover::listing::{Listing, table_size};
use crate::handover::record::{self, Record};
use crate::handover::services::Services;
use crate::handover::sync_target::{SyncSocket, SyncTarget};
use crate::handover::sync_threshold;
use crate::handover::tcp_packet::{IPIP, MAX_PACKET_BYTES, RECEIVE_BATCH, TCP, established_port, segment};
use crate::handover::threads::{self, Shared};
use crate::host::sync_daemons::{HANDOVER_TTL, stop_handover_sender};
use crate::instance::Instance;

// Sends each sync record to the targets that should get it.

/// Selects the connections to send.
#[derive(Clone, Default)]
pub(in crate::handover) struct Selection {
    /// The VIPs whose connections are sent to each target.
    pub(in crate::handover) vips: BTreeMap<SyncTarget, BTreeSet<IpAddr>>,
    /// The real servers that the successor knows, or none if that is uncertain. It may be unable to reach any other.
    pub(in crate::handover) servers: BTreeSet<IpAddr>,
}

impl Selection {
    pub(in crate::handover) fn add(&mut self, target: &SyncTarget, vips: &BTreeSet<IpAddr>) {
        self.vips.entry(target.clone()).or_default().extend(vips);
    }

    /// Opens the sockets to all targets.
    pub(in crate::handover) fn open(&self, services: Arc<Services>) -> io::Result<Outbox> {
        let mut targets = Vec::new();
        for (target, vips) in &self.vips {
            targets.push((vips.clone(), target.sender()?, target.packer()));
        }
        Ok(Outbox { targets, servers: self.servers.clone(), services })
    }
}

/// An address outside all instances is included, because it reached a firewall mark service through a route to some
/// VIP. The exception is a service's own address, which other directors may serve too.
fn includes(vips: &BTreeSet<IpAddr>, address: IpAddr, services: &Services) -> bool {
    vips.contains(&address) || !services.site.vips.contains(&address) && !services.has_address(address)
}

/// Returns the VIPs of all given instances.
pub(in crate::handover) fn addresses<'a>(specs: impl IntoIterator<Item = &'a Spec>) -> BTreeSet<IpAddr> {
    specs.into_iter().flat_map(|spec| &spec.vips).map(|vip| vip.prefix.addr).collect()
}

/// What became of a record.
enum Fate {
    NotSelected,
    UnknownServer,
    Sent,
}

/// The open sockets and unfinished messages of a transfer.
pub(in crate::handover) struct Outbox {
    targets: Vec<(BTreeSet<IpAddr>, SyncSocket, Packer)>,
    servers: BTreeSet<IpAddr>,
    services: Arc<Services>,
}

impl Outbox {
    fn push(&mut self, bytes: &[u8]) -> io::Result<Fate> {
        let mut fate = Fate::NotSelected;
        let Some(record) = Record::parse(bytes) else { return Ok(fate) };
        for (vips, socket, packer) in &mut self.targets {
            if !includes(vips, record.vip.addr, &self.services) || !self.services.can_move(record) {
                continue;
            }
            if !self.servers.is_empty() && !self.servers.contains(&record.server) {
                return Ok(Fate::UnknownServer);
            }
            fate = Fate::Sent;
            let Some(full) = packer.push(bytes) else { continue };
            socket.send(&full)?;
        }
        Ok(fate)
    }

    /// Sends the unfinished messages.
    fn flush(&mut self) -> io::Result<()> {
        for (_, socket, packer) in &mut self.targets {
            let Some(message) = packer.finish() else { continue };
            socket.send(&message)?;
        }
        Ok(())
    }
}

// Lets the kernel report the connections that have traffic, at a cost that does not depend on the table's size.
//
// The kernel's sender reports the connections of every service. It therefore sends to the loopback interface, and only
// the selected records are passed on. A sender that already runs, as with `lvs_sync_daemon`, is used as it is.

/// The kernel sends a message that is not full after two seconds, and checks for one every second.
pub(in crate::handover) const FLUSH_TIME: Duration = Duration::from_millis(3100);
/// The name and index of the loopback interface.
const LOOPBACK: (&str, u32) = ("lo", 1);
/// Not the sync port, on which a receiver may be listening.
const FEED_PORT: u16 = PORT + 1;
/// Small messages fill up, and so leave the kernel, sooner.
const MESSAGE_BYTES: u16 = 512;

/// The kernel's reports, from now until the value is dropped.
pub(in crate::handover) struct KernelFeed {
    listener: Listener,
    pub(in crate::handover) outbox: Outbox,
}

impl KernelFeed {
    pub(in crate::handover) fn open(outbox: Outbox, poll: &Poll) -> io::Result<Self> {
        let listener = Listener::open(LOOPBACK.0, LOOPBACK.1, SocketAddr::new(GROUP.into(), FEED_PORT))?;
        poll.add(&listener, 0, Interest::Read)?;
        let sender = Daemon {
            role: DaemonRole::Master,
            interface: LOOPBACK.0.to_owned(),
            max_len: MESSAGE_BYTES,
            port: FEED_PORT,
            ttl: HANDOVER_TTL,
            ..Daemon::default()
        };
        start_daemon(sender)?;
        // /proc/sys is read-only in a container. The default threshold still reports a connection at its third packet.
        if let Err(e) = sync_threshold::change() {
            log::info!("busy connections may be reported late: cannot set net.ipv4.vs.sync_threshold: {e}");
        }
        Ok(Self { listener, outbox })
    }

    /// Passes a batch of the kernel's reports on.
    pub(in crate::handover) fn receive(&mut self) -> io::Result<()> {
        let mut buffer = [0; 2 * MESSAGE_BYTES as usize];
        for _ in 0..RECEIVE_BATCH {
            let Some(message) = self.listener.receive(&mut buffer) else { break };
            for record in record::split(message) {
                self.outbox.push(record)?;
            }
        }
        self.outbox.flush()
    }
}

impl Drop for KernelFeed {
    fn drop(&mut self) {
        stop_handover_sender();
        sync_threshold::restore();
    }
}

// Reads the kernel's connection table and sends it. A thread does this, so a large table cannot delay advertisements.

/// Table entries per batch. With IPv4 they fill 7 datagrams; the kernel's receive queue holds about 90 by default.
const BATCH_ENTRIES: u32 = 256;
/// The pause after that many were sent, in which the receiver catches up.
const BATCH_PAUSE: Duration = Duration::from_millis(2);

/// The purpose of a pass over the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::handover) enum Pass {
    /// Finds out whether the table is small enough to be listed again when the VIPs move.
    Trial,
    /// Copies a large table while this host serves. Closing connections, which are most of it, are left out.
    Long,
    /// Runs while the VIPs move. The successor waits slightly longer than it may take.
    Moving,
}

impl Pass {
    pub(in crate::handover) fn limit(self) -> Duration {
        match self {
            Self::Trial => Duration::from_millis(250),
            Self::Long => Duration::MAX,
            Self::Moving => Duration::from_secs(2),
        }
    }
}

/// What a pass has achieved so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::handover) struct Tally {
    /// The connections and templates that were sent.
    pub(in crate::handover) entries: u32,
    /// The open connections among them.
    pub(in crate::handover) open: u32,
    /// The open connections to real servers that the successor does not know.
    pub(in crate::handover) unknown_server: u32,
    pub(in crate::handover) percent: u8,
    /// True once every entry of the table has been read.
    pub(in crate::handover) is_complete: bool,
    pub(in crate::handover) error: Option<String>,
    /// True once the pass has ended, for whatever reason.
    pub(in crate::handover) is_finished: bool,
}

/// A pass that runs in a thread. Dropping it ends a long pass.
pub(in crate::handover) struct Job {
    thread: io::Result<JoinHandle<()>>,
    progress: Shared<Tally>,
}

impl Job {
    /// With `rereads`, the thread first reads the services again.
    pub(in crate::handover) fn start(
        pass: Pass,
        selection: Selection,
        services: Arc<Services>,
        rereads: bool,
    ) -> Self {
        let progress = Shared::<Tally>::default();
        let shared = progress.share();
        let run = move |progress: &Shared<Tally>| {
            let services = if rereads { Arc::new(Services::read(services.site.clone())?) } else { services };
            send_connections(pass, &mut selection.open(services)?, progress)
        };
        let thread = threads::spawn("handover", move || {
            if let Err(e) = run(&shared) {
                shared.lock().error = Some(e.to_string());
            }
        });
        Self { thread, progress }
    }

    pub(in crate::handover) fn tally(&self) -> Tally {
        match self.thread.as_ref().map(JoinHandle::is_finished) {
            Ok(is_finished) => Tally { is_finished, ..self.progress.lock().clone() },
            Err(e) => Tally { is_finished: true, error: Some(e.to_string()), ..Tally::default() },
        }
    }
}

/// Lists the connection table and sends each target its connections.
pub(in crate::handover) fn send_connections(
    pass: Pass,
    outbox: &mut Outbox,
    progress: &Shared<Tally>,
) -> io::Result<()> {
    let size = if pass == Pass::Long { table_size()? } else { u64::MAX };
    let (mut listing, mut tally, begin) = (Listing::open()?, Tally::default(), clock::now());
    let (mut is_over, mut paused_at, mut poll) = (false, 0, Poll::new()?);
    while !is_over {
        for _ in 0..BATCH_ENTRIES {
            let Some(line) = listing.next_line()? else {
                (is_over, tally.is_complete) = (true, listing.is_exact);
                break;
            };
            let Some(c) = parse(&line) else { continue };
            if pass != Pass::Long || c.state != "FIN_WAIT" {
                send(&c, outbox, &mut tally)?;
            }
        }
        // A record that waits here could overtake the kernel's report that its connection has closed.
        outbox.flush()?;
        tally.percent = (listing.lines() * 100 / size.max(1)).min(99) as u8;
        progress.lock().clone_from(&tally);
        if tally.entries - paused_at >= BATCH_ENTRIES {
            paused_at = tally.entries;
            poll.wait(Some(clock::now() + BATCH_PAUSE), &mut Vec::new())?;
        }
        is_over |= clock::now() - begin > pass.limit() || pass == Pass::Long && progress.is_abandoned();
    }
    Ok(())
}

fn send(c: &Connection<'_>, outbox: &mut Outbox, tally: &mut Tally) -> io::Result<()> {
    let mut fate = Fate::NotSelected;
    for record in outbox.services.records(c, records) {
        fate = outbox.push(&record)?;
    }
    let open = u32::from(c.client.port != 0 && matches!(c.state, "ESTABLISHED" | "UDP"));
    match fate {
        Fate::Sent => (tally.entries, tally.open) = (tally.entries + 1, tally.open + open),
        Fate::UnknownServer => tally.unknown_server += open,
        Fate::NotSelected => {}
    }
    Ok(())
}

// Forwards packets that reached the new master but belong to connections that only the old master knows.
//
// The new master tunnels such packets (IP in IP) to the old master, which injects them into its own IPVS. This works
// immediately, while the connection table may take a while to transfer. It is limited to IPv4, because a raw IPv6
// socket does not return the IP header.

/// The old master's end of the relay tunnel.
pub(in crate::handover) struct Relay {
    rx_socket: RawIp,
    tx_socket: RawIp,
    vips: Vec<IpAddr>,
    forwarded: u16,
}

impl Relay {
    /// Listens for tunneled packets to the instance's VIPs.
    ///
    /// # Errors
    /// `EPERM` without CAP_NET_RAW.
    pub(in crate::handover) fn open(instance: &Instance, poll: &Poll) -> io::Result<Self> {
        let (spec, link) = (&instance.spec, instance.link.ok_or(io::ErrorKind::NotFound)?);
        let rx_socket = RawIp::open(Family::Inet, IPIP, &spec.interface, link)?;
        let tx_socket = RawIp::open(Family::Inet, TCP, &spec.interface, link)?;
        poll.add(&rx_socket, 0, Interest::Read)?;
        let vips = spec.vips.iter().map(|vip| vip.prefix.addr).collect();
        Ok(Self { rx_socket, tx_socket, vips, forwarded: 0 })
    }

    /// Reads pending tunneled packets and injects them into IPVS.
    pub(in crate::handover) fn receive(&mut self) {
        let mut buffer = vec![0; MAX_PACKET_BYTES];
        for _ in 0..RECEIVE_BATCH {
            let Ok(Some(outer)) = self.rx_socket.receive(&mut buffer) else { return };
            // A successor is on the same link and sends with TTL 255. A lower TTL means that the packet was routed.
            if outer.ttl == u8::MAX {
                self.forward(&buffer[outer.payload]);
            }
        }
    }

    fn forward(&mut self, packet: &[u8]) {
        let Some((route, segment)) = segment(packet, self.forwarded) else { return };
        if !self.vips.contains(&route.dst) || established_port(segment).is_none() {
            return;
        }
        self.forwarded = self.forwarded.saturating_add(1);
        if let Err(e) = self.tx_socket.send(route, segment, &mut Vec::new()) {
            log::debug!("a packet of {} is lost in the handover: {e}", route.src);
        }
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        if self.forwarded > 0 {
            log::info!("{} packets forwarded for the successor during the handover", self.forwarded);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selects_own_and_routed_addresses_only() {
        let [own, others, routed, shared] = [1, 2, 3, 4].map(|last| IpAddr::from([10, 0, 0, last]));
        let services = Services::with_addresses([own, others].into(), [shared].into());
        let sent = [own, others, routed, shared].map(|address| includes(&[own].into(), address, &services));
        assert_eq!(sent, [true, false, true, false]);
    }
}
