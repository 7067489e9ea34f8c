//! Reads the kernel's connection table and sends it. A thread does this, so a large table cannot delay advertisements.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use lvs_core::ipvs::connection::{Connection, parse};
use lvs_core::ipvs::wire::sync::{Notice, records};
use lvs_core::sys::clock;
use lvs_core::sys::poll::Poll;

use super::outbox::{Fate, Outbox, PendingTransfers};
use crate::handover::listing::{Listing, table_size};
use crate::handover::services::{Services, Site};

/// Table entries per batch. With IPv4 they fill 7 datagrams; the kernel's receive queue holds about 90 by default.
const BATCH_ENTRIES: u32 = 256;
/// The pause after that many were sent, in which the receiver catches up.
const BATCH_PAUSE: Duration = Duration::from_millis(2);
/// Small, because `mlockall` locks the whole stack.
const STACK_BYTES: usize = 128 * 1024;

/// The purpose of a pass over the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::handover) enum Pass {
    /// Finds out whether the table is small enough to be listed again when the VIPs move.
    Trial,
    /// Copies a large table while this host serves. Closing connections, which are most of it, are left out.
    Long,
    /// Runs while the VIPs move, and includes the notices. The successor waits slightly longer than it may take.
    Moving,
}

impl Pass {
    fn limit(self) -> Duration {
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
    pub(super) open: u32,
    /// The open connections to real servers that the successor does not know.
    pub(super) unknown_server: u32,
    pub(super) percent: u8,
    /// True once every entry of the table has been read.
    pub(super) is_complete: bool,
    pub(super) error: Option<String>,
}

/// The tally of a pass, shared with its thread.
#[derive(Clone, Default)]
pub(in crate::handover) struct Progress(Arc<Mutex<Tally>>);

impl Progress {
    pub(in crate::handover) fn lock(&self) -> MutexGuard<'_, Tally> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn is_abandoned(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }
}

/// A pass that runs in a thread. Dropping it ends the pass.
pub(super) struct Job {
    thread: Option<JoinHandle<()>>,
    pub(super) progress: Progress,
}

impl Job {
    pub(super) fn start(pass: Pass, transfers: PendingTransfers, site: Site) -> Self {
        let progress = Progress::default();
        let shared = progress.clone();
        let run = move || {
            let services = Services::read(site);
            let result = services.and_then(|services| send_connections(pass, &transfers, &services, &shared));
            shared.lock().error = result.err().map(|e| e.to_string());
        };
        let thread = thread::Builder::new().name("handover".to_owned()).stack_size(STACK_BYTES).spawn(run);
        let thread = thread.inspect_err(|e| progress.lock().error = Some(e.to_string())).ok();
        Self { thread, progress }
    }

    pub(super) fn is_finished(&self) -> bool {
        self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }
}

/// Sends each target its connections.
///
/// # Errors
/// Fails if the connections cannot be read or sent.
pub(in crate::handover) fn send_connections(
    pass: Pass,
    transfers: &PendingTransfers,
    services: &Services,
    progress: &Progress,
) -> io::Result<()> {
    let notified = || transfers.iter().filter(|_| pass == Pass::Moving);
    notified().try_for_each(|(target, selection)| target.notify(Notice::Telling, &selection.vips))?;
    let listed = send_listing(pass, &mut Outbox::open(transfers)?, services, progress);
    notified().try_for_each(|(target, selection)| target.notify(Notice::GivenUp, &selection.given_up))?;
    listed
}

fn send_listing(pass: Pass, outbox: &mut Outbox, services: &Services, progress: &Progress) -> io::Result<()> {
    let size = if pass == Pass::Long { table_size()? } else { u64::MAX };
    let (mut listing, mut tally, begin) = (Listing::open()?, Tally::default(), clock::now());
    let (mut is_over, mut paused_at, mut poll) = (false, 0, Poll::new()?);
    while !is_over {
        for _ in 0..BATCH_ENTRIES {
            let Some(line) = listing.next_line()? else {
                (is_over, tally.is_complete) = (true, listing.is_exact);
                break;
            };
            if let Some(c) = parse(&line).filter(|c| pass != Pass::Long || c.state != "FIN_WAIT") {
                send(&c, outbox, services, &mut tally)?;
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

fn send(c: &Connection<'_>, outbox: &mut Outbox, services: &Services, tally: &mut Tally) -> io::Result<()> {
    let mut fate = Fate::NotSelected;
    for record in services.records(c, records) {
        fate = outbox.push(&record, services)?;
    }
    let open = u32::from(c.client.port != 0 && matches!(c.state, "ESTABLISHED" | "UDP"));
    match fate {
        Fate::Sent => (tally.entries, tally.open) = (tally.entries + 1, tally.open + open),
        Fate::UnknownServer => tally.unknown_server += open,
        Fate::NotSelected => {}
    }
    Ok(())
}
