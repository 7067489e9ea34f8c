//! `--follow-checks`: notices that the host has neither an IPVS service nor a report from a running tcpcheck.
//!
//! The kernel does not announce changes of the IPVS table, so this polls.

use std::io::{BufRead, BufReader, ErrorKind};
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use lvs_core::runtime::ownership::service_owner;
use lvs_core::sys::file;
use lvs_core::sys::process::background_task::Background;
use lvs_core::time::Time;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const STACK_BYTES: usize = 128 * 1024;
/// Unlike a netlink query, reading this file does not load the module or wait for a change of the table.
const TABLE: &str = "/proc/net/ip_vs";
/// The number of lines before the first service.
const HEADER_LINES: usize = 3;

#[derive(Default)]
pub(super) struct TableProbe {
    /// True if the host would refuse every client of a VIP.
    pub(super) is_missing: bool,
    /// The time of the next poll; `None` before the first.
    pub(super) due: Option<Time>,
    /// Finds out whether a running tcpcheck reports. That takes a lock, for which the event loop must not wait.
    query: Option<Background<bool>>,
}

impl TableProbe {
    /// Looks at the table, and returns true if the result has changed. After the start, it takes two polls to find the table
    /// missing, so that `ipvsadm -C` followed by `-R` causes no failover.
    pub(super) fn poll(&mut self, has_report: fn() -> bool, now: Time) -> bool {
        let was_missing = self.is_missing;
        let is_first = self.due.replace(now + POLL_INTERVAL).is_none();
        if has_service() {
            (self.is_missing, self.query) = (false, None);
            return was_missing;
        }
        match self.query.as_ref().map(Background::value) {
            Some(Err(TryRecvError::Empty)) => return false,
            Some(Ok(is_reported)) => self.is_missing = !is_reported,
            _ => self.is_missing |= is_first,
        }
        let query = move || has_report() && service_owner::any_claimed();
        // After a failure, the next poll tries again.
        self.query = Background::spawn("checks", STACK_BYTES, query).ok();
        if self.is_missing && !was_missing {
            log::warn!(
                "--follow-checks: this host has no IPVS service, so other routers are preferred: see 'tcpcheck status'"
            );
        }
        self.is_missing != was_missing
    }
}

/// Returns true if the kernel has a service, or if that cannot be determined.
fn has_service() -> bool {
    match file::open(TABLE) {
        Ok(table) => BufReader::new(table).lines().nth(HEADER_LINES).is_some(),
        Err(e) => e.kind() != ErrorKind::NotFound,
    }
}
