//! Decides how long the daemon waits for its last notify scripts before it exits.

use std::time::Duration;

use lvs_core::runtime::notify::KEEPALIVED_EXIT_DELAY;
use lvs_core::time::Time;

/// The longest wait.
const TIMEOUT: Duration = Duration::from_secs(10);

/// How far the notify scripts have got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// Some scripts have not started yet.
    Queued,
    /// All scripts have started.
    Running,
    /// The last script of each instance and sync group has exited.
    Done,
}

/// The wait between the cleanup of the host and the exit.
pub(crate) struct ExitWait {
    as_keepalived: bool,
    end: Time,
}

impl ExitWait {
    /// Starts the wait. It lasts until the scripts are done or, with `as_keepalived`, for as long as keepalived's does.
    pub(crate) fn new(as_keepalived: bool, now: Time) -> Self {
        Self { as_keepalived, end: now + TIMEOUT }
    }

    /// Returns the latest end of the wait, or `None` if it is over.
    pub(crate) fn until(&mut self, scripts: Progress, now: Time) -> Option<Time> {
        match scripts {
            Progress::Running | Progress::Done if self.as_keepalived => {
                self.end = self.end.min(now + KEEPALIVED_EXIT_DELAY);
            }
            Progress::Done => return None,
            Progress::Queued | Progress::Running => (),
        }
        (now < self.end).then_some(self.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn vrrpd_waits_until_the_scripts_are_done() {
        let mut wait = ExitWait::new(false, at(0));
        assert_eq!(wait.until(Progress::Running, at(5)), Some(at(10)));
        assert_eq!(wait.until(Progress::Done, at(6)), None);
        assert_eq!(wait.until(Progress::Running, at(10)), None);
    }

    #[test]
    fn keepalived_exits_a_second_after_the_last_script_has_started() {
        for scripts in [Progress::Running, Progress::Done] {
            let mut wait = ExitWait::new(true, at(0));
            assert_eq!(wait.until(Progress::Queued, at(2)), Some(at(10)));
            assert_eq!(wait.until(scripts, at(3)), Some(at(4)));
            assert_eq!(wait.until(scripts, at(4)), None);
        }
    }
}
