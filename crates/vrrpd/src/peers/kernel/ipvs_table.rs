//! Access to the kernel's IPVS table during a handover.

use std::io;
use std::time::Duration;

use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::{Daemon, DaemonRole, Op};
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;
use nix::errno::Errno;

/// Exists while the IPVS module is loaded. A netlink query would load the module as a side effect.
pub(crate) const IPVS: &str = "/proc/net/ip_vs";
/// The pause between periodic table reads is at least this multiple of a read's duration, to leave time for VRRP.
const READ_PAUSE_FACTOR: u32 = 20;

/// Returns when to repeat a read that began at `started` and has just ended.
pub(in crate::peers) fn next_read(started: Time, min_pause: Duration) -> Time {
    let end = clock::now();
    end + ((end - started) * READ_PAUSE_FACTOR).max(min_pause)
}

pub(in crate::peers) fn open() -> io::Result<Client> {
    Client::open().map_err(io::Error::other)
}

pub(in crate::peers) fn apply(client: &mut Client, ops: &[Op]) -> io::Result<()> {
    client.apply(ops).into_iter().collect::<Result<(), _>>().map_err(io::Error::other)
}

/// Starts a sync daemon. One that already runs in that role is used instead.
pub(in crate::peers) fn start_daemon(daemon: Daemon) -> io::Result<()> {
    match open()?.apply(&[Op::StartDaemon(daemon)]).pop() {
        Some(Err(e)) if e.errno != Errno::EEXIST as i32 => Err(io::Error::other(e)),
        _ => Ok(()),
    }
}

/// Returns the kernel's sync receiver, if one runs.
pub(in crate::peers) fn running_receiver() -> Option<Daemon> {
    open().ok()?.daemons().ok()?.into_iter().find(|daemon| daemon.role == DaemonRole::Backup)
}
