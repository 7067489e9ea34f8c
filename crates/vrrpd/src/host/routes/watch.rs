//! Decides when to check that the installed routes and rules still exist.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use lvs_core::addr::Prefix;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::sys::rtnl::DeletionMonitor;
use lvs_core::time::Time;

use crate::config::IpLine;

/// Events within this window share one check.
const COALESCE_WINDOW: Duration = Duration::from_millis(20);
const MIN_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const MAX_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// The schedule of the next check. The descriptor is readable when [`RouteWatch::read`] has work.
pub(in crate::host) struct RouteWatch {
    poll: Poll,
    /// Reports deleted routes with this protocol number, or all of them.
    monitor: Option<(DeletionMonitor, Option<u8>)>,
    due: Option<Time>,
    not_before: Time,
}

impl RouteWatch {
    pub(in crate::host) fn new() -> io::Result<Self> {
        Ok(Self { poll: Poll::new()?, monitor: None, due: None, not_before: Time::ZERO })
    }

    /// Listens for deletions that can concern these configured routes and rules. Other route changes, which are
    /// frequent on some hosts, must not wake vrrpd.
    pub(in crate::host) fn watch<'a>(&mut self, lines: impl Iterator<Item = &'a IpLine>) {
        let lines: Vec<&IpLine> = lines.collect();
        let mark = lines.iter().all(|line| line.is_marked()).then_some(IpLine::PROTOCOL);
        if lines.is_empty() {
            self.monitor = None;
        } else if self.monitor.as_ref().is_none_or(|(_, watched)| *watched != mark) {
            match DeletionMonitor::open(mark)
                .and_then(|monitor| self.poll.add(&monitor, 0, Interest::Read).map(|()| monitor))
            {
                Ok(monitor) => self.monitor = Some((monitor, mark)),
                Err(e) => log::error!(
                    "cannot watch routes and rules: {e}: deleted ones are restored within a minute"
                ),
            }
        }
    }

    /// Reads the kernel's reports of deletions, and calls `deleted` with the destination of each route.
    pub(in crate::host) fn read(&mut self, now: Time, deleted: impl FnMut(Prefix)) {
        // After an error, reports may have been lost.
        if self.monitor.as_mut().is_some_and(|(monitor, _)| monitor.read(deleted).unwrap_or(true)) {
            self.request_check(now);
        }
    }

    /// Requests a check after an event that may have removed a route or rule.
    pub(in crate::host) fn request_check(&mut self, now: Time) {
        let due = self.not_before.max(now + COALESCE_WINDOW);
        self.due = Some(self.due.map_or(due, |old| old.min(due)));
    }

    pub(in crate::host) fn deadline(&self) -> Option<Time> {
        self.due
    }

    /// Records that a check starts.
    pub(in crate::host) fn start_check(&mut self, now: Time) {
        (self.due, self.not_before) = (Some(now + MAX_CHECK_INTERVAL), now + MIN_CHECK_INTERVAL);
    }
}

impl AsFd for RouteWatch {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_coalesced_and_rate_limited() {
        let mut watch = RouteWatch::new().unwrap();
        let checks = (0..100_000_u64).filter(|ms| {
            let now = Time::ZERO + Duration::from_millis(*ms);
            if *ms < 2500 {
                watch.request_check(now);
            }
            let is_due = watch.deadline().is_some_and(|due| due <= now);
            if is_due {
                watch.start_check(now);
            }
            is_due
        });
        assert_eq!(checks.collect::<Vec<_>>(), [20, 1020, 2020, 3020, 63_020]);
    }
}
