//! Reads the kernel's connection table and sends it. A thread does this, so a large table cannot delay advertisements.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use lvs_core::ipvs::connection::{self, Connection};
use lvs_core::sys::clock;
use lvs_core::sys::poll::Poll;

use super::outbox::{Fate, Outbox, Selection};
use crate::peers::kernel::listing::{Listing, table_size};
use crate::peers::services::Services;
use crate::peers::sync_message::records;
use crate::peers::threads::{self, Shared};

/// Table entries per batch. With IPv4 they fill 7 datagrams; the kernel's receive queue holds about 90 by default.
const BATCH_ENTRIES: u32 = 256;
/// The pause after that many were sent, in which the receiver catches up.
const BATCH_PAUSE: Duration = Duration::from_millis(2);

/// The purpose of a pass over the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::peers) enum Pass {
    /// Finds out whether the table is small enough to be listed again when the VIPs move.
    Trial,
    /// Copies a large table while this host serves. Closing connections, which are most of it, are left out.
    Long,
    /// Runs while the VIPs move. The successor waits slightly longer than it may take.
    Moving,
}

impl Pass {
    pub(in crate::peers) fn limit(self) -> Duration {
        match self {
            Self::Trial => Duration::from_millis(250),
            Self::Long => Duration::MAX,
            Self::Moving => Duration::from_secs(2),
        }
    }
}

/// What a pass has achieved so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::peers) struct Tally {
    /// The connections and templates that were sent.
    pub(in crate::peers) entries: u32,
    /// The open connections among them.
    pub(in crate::peers) open: u32,
    /// The open connections to real servers that the successor does not know.
    pub(in crate::peers) unknown_server: u32,
    pub(in crate::peers) percent: u8,
    /// True once every entry of the table has been read.
    pub(in crate::peers) is_complete: bool,
    pub(in crate::peers) error: Option<String>,
    /// True once the pass has ended, for whatever reason.
    pub(in crate::peers) is_finished: bool,
}

/// A pass that runs in a thread. Dropping it ends a long pass.
pub(in crate::peers) struct Job {
    thread: io::Result<JoinHandle<()>>,
    progress: Shared<Tally>,
}

impl Job {
    /// With `rereads`, the thread first reads the services again.
    pub(in crate::peers) fn start(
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

    pub(in crate::peers) fn tally(&self) -> Tally {
        match self.thread.as_ref().map(JoinHandle::is_finished) {
            Ok(is_finished) => Tally { is_finished, ..self.progress.lock().clone() },
            Err(e) => Tally { is_finished: true, error: Some(e.to_string()), ..Tally::default() },
        }
    }
}

/// Lists the connection table and sends each target its connections.
pub(in crate::peers) fn send_connections(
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
            let Some(c) = connection::parse(&line) else { continue };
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
