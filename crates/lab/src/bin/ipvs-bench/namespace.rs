//! Temporary network namespaces, each with an empty IPVS table.

use anyhow::{Context, Result};
use lvs_core::sys::rtnl::Rtnl;
use nix::sched::{CloneFlags, unshare};

/// The index of lo. The kernel accepts no real server while lo is down.
const LOOPBACK: u32 = 1;

/// A network namespace with an empty table.
pub(crate) struct Namespace;

impl Namespace {
    /// Runs `work` in a new network namespace. It gets its own thread because namespaces are per thread.
    pub(crate) fn fresh<T: Send>(work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        let inside = || {
            unshare(CloneFlags::CLONE_NEWNET).context("a network namespace (are we root?)")?;
            Rtnl::open()?.set_up(LOOPBACK, true)?;
            work()
        };
        let result =
            std::thread::scope(|s| s.spawn(inside).join()).unwrap_or_else(|e| std::panic::resume_unwind(e));
        // The kernel destroys the namespace asynchronously, which would disturb the next measurement.
        lab::pause(std::time::Duration::from_millis(300));
        result
    }
}
