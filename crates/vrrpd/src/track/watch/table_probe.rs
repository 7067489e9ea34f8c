//! `--follow-checks`: observes whether the kernel has an IPVS service, and if not, whether a tcpcheck is running.

use std::io::{BufRead, BufReader, ErrorKind};
use std::sync::mpsc::TryRecvError;

use lvs_core::runtime::ownership::service_owner;
use lvs_core::sys::file;
use lvs_core::sys::process::background_task::Background;

use crate::track::ability::KernelTable;

const STACK_BYTES: usize = 128 * 1024;
/// Unlike a netlink query, reading this file does not load the module or wait for a change of the table.
const TABLE: &str = "/proc/net/ip_vs";
/// The number of lines before the first service.
const HEADER_LINES: usize = 3;

#[derive(Default)]
pub(super) struct TableProbe {
    pub(super) state: KernelTable,
    /// Finds out whether a running tcpcheck reports. That takes a lock, for which the event loop must not wait.
    query: Option<Background<bool>>,
}

impl TableProbe {
    /// Reads the table at vrrpd's start, when an empty table needs no confirmation.
    pub(super) fn at_start() -> Self {
        let mut probe = Self { state: KernelTable::Empty, query: None };
        probe.read();
        probe
    }

    /// Updates the state, but does not confirm that a table is empty.
    pub(super) fn read(&mut self) {
        let state = match has_service() {
            Some(false) if self.is_empty() => return,
            Some(false) => KernelTable::JustEmptied,
            Some(true) => KernelTable::HasServices,
            None => KernelTable::Unknown,
        };
        *self = Self { state, query: None };
    }

    /// Updates the state. If the previous poll also found the table empty, returns whether a running tcpcheck reports.
    pub(super) fn poll(&mut self, has_report: fn() -> bool) -> Option<bool> {
        self.read();
        if !self.is_empty() {
            return None;
        }
        let is_reported = match self.query.as_ref().map(Background::value) {
            Some(Err(TryRecvError::Empty)) => return None,
            Some(Ok(is_reported)) => {
                self.state = KernelTable::Empty;
                Some(is_reported)
            }
            _ => None,
        };
        let query = move || has_report() && service_owner::any_claimed();
        // After a failure, the next poll tries again.
        self.query = Background::spawn("checks", STACK_BYTES, query).ok();
        is_reported
    }

    fn is_empty(&self) -> bool {
        matches!(self.state, KernelTable::JustEmptied | KernelTable::Empty)
    }
}

/// Returns whether the kernel has a service, or `None` if that cannot be determined.
fn has_service() -> Option<bool> {
    match file::open(TABLE) {
        Ok(table) => Some(BufReader::new(table).lines().nth(HEADER_LINES).is_some()),
        Err(e) if e.kind() == ErrorKind::NotFound => Some(false),
        Err(_) => None,
    }
}
