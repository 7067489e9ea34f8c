//! Reads the kernel's connection table and sends it. A thread does this, so a large table cannot delay advertisements.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufReader};
use std::net::IpAddr;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use lvs_core::ipvs::connection::{Connection, PATH, next_line, parse};
use lvs_core::ipvs::wire::sync::{Notice, Packer, records};
use lvs_core::sys::clock;
use lvs_core::sys::file;

use crate::config::Spec;
use crate::handover::services::{Services, Site};
use crate::handover::sync_target::{SyncSocket, SyncTarget};

/// The time limit for reading the connection table; the successor waits slightly longer. Reading is slow because the
/// kernel walks the whole table for each page of output.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of table lines read between two checks of the time limit.
const LINES_PER_CLOCK_CHECK: usize = 256;
/// Small, because `mlockall` locks the whole stack.
const STACK_BYTES: usize = 128 * 1024;

/// Selects the connections to send to one target.
#[derive(Default)]
pub(in crate::handover) struct Selection {
    /// The VIPs whose connections are sent.
    pub(in crate::handover) vips: BTreeSet<IpAddr>,
    /// The subset of `vips` that this host has removed. A final notice for them follows the connections.
    pub(in crate::handover) given_up: BTreeSet<IpAddr>,
}

impl Selection {
    /// Returns true if connections to `addr` are sent.
    ///
    /// An address outside all instances is included, because it reached a firewall mark service through a route to some
    /// VIP. The exception is a service's own address, which other directors may serve too.
    fn includes(&self, addr: IpAddr, services: &Services) -> bool {
        self.vips.contains(&addr) || !services.site.vips.contains(&addr) && !services.has_address(addr)
    }
}

/// The connections that are waiting to be sent, by target.
pub(in crate::handover) type PendingTransfers = BTreeMap<SyncTarget, Selection>;

/// Returns the VIPs of all given instances.
pub(in crate::handover) fn addresses<'a>(specs: impl IntoIterator<Item = &'a Spec>) -> BTreeSet<IpAddr> {
    specs.into_iter().flat_map(|spec| &spec.vips).map(|vip| vip.prefix.addr).collect()
}

/// Notifies the successor that the connections of `vips` will follow, which extends its wait.
pub(super) fn announce_transfer(target: &SyncTarget, vips: impl Iterator<Item = IpAddr>) -> io::Result<()> {
    target.notify(Notice::Telling, vips, &target.sender()?)
}

/// Starts a thread that sends each target its connections.
///
/// # Errors
/// Fails if the thread cannot be started.
pub(in crate::handover) fn start(selection: PendingTransfers, site: Site) -> io::Result<JoinHandle<()>> {
    thread::Builder::new().name("handover".to_owned()).stack_size(STACK_BYTES).spawn(move || {
        if let Err(e) = Services::read(site).and_then(|services| send_connections(&selection, &services)) {
            log::warn!("cannot send the connections to the successor, which will reset them: {e}");
        }
    })
}

/// The state of a running transfer to one target.
struct Transfer<'a> {
    target: &'a SyncTarget,
    selection: &'a Selection,
    sender: SyncSocket,
    packer: Packer,
    sent: usize,
}

/// Sends each target its connections and returns their total.
///
/// # Errors
/// Fails if the connections cannot be read or sent.
pub(in crate::handover) fn send_connections(
    selection: &PendingTransfers,
    services: &Services,
) -> io::Result<usize> {
    let transfers = selection.iter().map(|(target, selection)| Transfer::open(target, selection));
    let mut transfers = transfers.collect::<io::Result<Vec<_>>>()?;
    let begin = clock::now();
    let mut lines = BufReader::new(file::open(PATH)?);
    let mut line = Vec::new();
    let mut seen = 0;
    while let Some(line) = next_line(&mut lines, &mut line)? {
        if let Some(c) = parse(&line) {
            transfers.iter_mut().try_for_each(|transfer| transfer.push(&c, services))?;
        }
        seen += 1;
        if seen % LINES_PER_CLOCK_CHECK == 0 && clock::now() - begin > READ_TIMEOUT {
            log::warn!(
                "sent only the first {seen} connections to the successor: reading the table takes too long"
            );
            break;
        }
    }
    transfers.into_iter().map(Transfer::finish).sum()
}

impl<'a> Transfer<'a> {
    fn open(target: &'a SyncTarget, selection: &'a Selection) -> io::Result<Self> {
        let sender = target.sender()?;
        target.notify(Notice::Telling, selection.vips.iter().copied(), &sender)?;
        Ok(Self { target, selection, sender, packer: target.packer(), sent: 0 })
    }

    fn push(&mut self, c: &Connection<'_>, services: &Services) -> io::Result<()> {
        // Templates of firewall mark services have no address, so every target gets them.
        if c.protocol != "IP" && !self.selection.includes(c.virtual_service.addr, services) {
            return Ok(());
        }
        let mut records = services.records(c, records).into_iter().peekable();
        self.sent += usize::from(records.peek().is_some());
        records.filter_map(|record| self.packer.push(&record)).try_for_each(|full| self.sender.send(&full))
    }

    fn finish(mut self) -> io::Result<usize> {
        self.packer.finish().map_or(Ok(()), |last| self.sender.send(&last))?;
        let vips = &self.selection.given_up;
        if !vips.is_empty() {
            self.target.notify(Notice::GivenUp, vips.iter().copied(), &self.sender)?;
        }
        if self.sent > 0 {
            log::info!("{} connections sent to the successor on {}", self.sent, self.target.interface());
        }
        Ok(self.sent)
    }
}
