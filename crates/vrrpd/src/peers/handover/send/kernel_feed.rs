//! Lets the kernel report the connections that have traffic, at a cost that does not depend on the table's size.
//!
//! The kernel's sender reports the connections of every service. It therefore sends to the loopback interface, and only
//! the selected records are passed on. A sender that already runs, as with `lvs_sync_daemon`, is used as it is.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use lvs_core::ipvs::plan::{Daemon, DaemonRole, SYNC_GROUP, SYNC_PORT};
use lvs_core::sys::poll::{Interest, Poll};

use super::outbox::Outbox;
use crate::host::sync_daemons::{HANDOVER_TTL, stop_handover_sender};
use crate::peers::handover::tcp_packet::RECEIVE_BATCH;
use crate::peers::kernel::ipvs_table::start_daemon;
use crate::peers::kernel::{record, sync_threshold};
use crate::peers::multicast::Listener;

/// The kernel sends a message that is not full after two seconds, and checks for one every second.
pub(in crate::peers) const FLUSH_TIME: Duration = Duration::from_millis(3100);
/// The name and index of the loopback interface.
const LOOPBACK: (&str, u32) = ("lo", 1);
/// Not the sync port, on which a receiver may be listening.
const FEED_PORT: u16 = SYNC_PORT + 1;
/// Small messages fill up, and so leave the kernel, sooner.
const MESSAGE_BYTES: u16 = 512;

/// The kernel's reports, from now until the value is dropped.
pub(in crate::peers) struct KernelFeed {
    listener: Listener,
    pub(in crate::peers) outbox: Outbox,
}

impl KernelFeed {
    pub(in crate::peers) fn open(outbox: Outbox, poll: &Poll) -> io::Result<Self> {
        let listener = Listener::open(LOOPBACK.0, LOOPBACK.1, SocketAddr::new(SYNC_GROUP.into(), FEED_PORT))?;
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
    pub(in crate::peers) fn receive(&mut self) -> io::Result<()> {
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
