//! Temporary network namespaces, each with an empty IPVS table.

use anyhow::{Context, Result};
use lvs_core::sys::netlink::Netlink;
use nix::sched::{CloneFlags, unshare};

/// `RTM_NEWLINK` with `LO_UP` brings up lo (index 1). The kernel accepts no real server while lo is down.
const RTM_NEWLINK: u16 = 16;
const LO_UP: [u8; 16] = [0, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0];

/// A network namespace with an empty table.
pub(crate) struct Namespace;

impl Namespace {
    /// Runs `work` in a new network namespace. It gets its own thread because namespaces are per thread.
    pub(crate) fn fresh<T: Send>(work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        let inside = || {
            unshare(CloneFlags::CLONE_NEWNET).context("a network namespace (are we root?)")?;
            Netlink::route()?.request(RTM_NEWLINK, 0, &LO_UP)?;
            work()
        };
        let result =
            std::thread::scope(|s| s.spawn(inside).join()).unwrap_or_else(|e| std::panic::resume_unwind(e));
        // The kernel destroys the namespace asynchronously, which would disturb the next measurement.
        lab::pause(std::time::Duration::from_millis(300));
        result
    }
}
