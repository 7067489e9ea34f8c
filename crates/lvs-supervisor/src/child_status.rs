//! Follows the systemd notifications (sd_notify(3)) of a child: whether it hangs, and the result of its reloads.

use std::time::Duration;

use lvs_core::time::Time;

/// How much of the watchdog timeout a child gets after the parent has noticed its silence. If the whole host or container
/// was paused, the timeout has passed for a healthy child too, and it needs time to send its ping.
const GRACE_DIVISOR: u32 = 4;

/// A finished attempt of a child to load the configuration, at startup or for a reload.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Load {
    /// The child has read the configuration after this time.
    pub began: Time,
    pub result: Result<(), String>,
}

/// What a running child has reported.
#[derive(Debug)]
pub(super) struct ChildStatus {
    /// When the child was started.
    pub started: Time,
    /// The child's summary for `systemctl status`.
    pub summary: String,
    /// The startup or reload in progress.
    loading: Option<Load>,
    timeout: Duration,
    /// When the watchdog next acts. It is off during startup and shutdown.
    deadline: Option<Time>,
    is_overdue: bool,
}

impl ChildStatus {
    /// Describes a child that has just been started. It may stay silent for `timeout`.
    pub(super) fn new(timeout: Duration, now: Time) -> Self {
        let loading = Some(Load { began: now, result: Ok(()) });
        Self { started: now, summary: String::new(), loading, timeout, deadline: None, is_overdue: false }
    }

    /// Handles one notification. Returns the load that it finishes, if any.
    pub(super) fn handle(&mut self, message: &str, now: Time) -> Option<Load> {
        let (name, value) = message.split_once('=')?;
        self.is_overdue = false;
        let is_watched = name == "READY" || self.deadline.is_some() && name != "STOPPING";
        self.deadline = is_watched.then(|| now + (self.timeout - self.timeout / GRACE_DIVISOR));
        match name {
            "READY" => return self.loading.take(),
            "RELOADING" => {
                let micros: u64 = value.rsplit_once('=')?.1.parse().ok()?;
                // The time was rounded down.
                self.loading =
                    Some(Load { began: Time::ZERO + Duration::from_micros(micros + 1), result: Ok(()) });
            }
            "X_REFUSED" => self.loading.as_mut()?.result = Err(value.to_owned()),
            "STATUS" => value.clone_into(&mut self.summary),
            _ => {}
        }
        None
    }

    /// Returns when [`Self::take_hang`] must be called next.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    /// Returns true, once, if the child has been silent for the whole timeout.
    pub(super) fn take_hang(&mut self, now: Time) -> bool {
        if self.deadline.take_if(|deadline| *deadline <= now).is_none() {
            return false;
        }
        let hangs = std::mem::replace(&mut self.is_overdue, true);
        self.deadline = (!hangs).then(|| now + self.timeout / GRACE_DIVISOR);
        hangs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn ready() -> ChildStatus {
        let mut child = ChildStatus::new(Duration::from_secs(40), at(0));
        assert_eq!(child.handle("READY=1", at(0)), Some(Load { began: at(0), result: Ok(()) }));
        child
    }

    #[test]
    fn silent_child_hangs_after_the_timeout() {
        let mut child = ready();
        child.handle("WATCHDOG=1", at(20));
        assert_eq!((0..100).filter(|second| child.take_hang(at(*second))).collect::<Vec<_>>(), [60]);
    }

    #[test]
    fn paused_host_and_slow_shutdown_are_no_hang() {
        let mut child = ready();
        assert!(!child.take_hang(at(1000)));
        child.handle("WATCHDOG=1", at(1001));
        assert!(!child.take_hang(at(1020)));
        child.handle("STOPPING=1", at(1020));
        child.handle("WATCHDOG=1", at(1021));
        assert_eq!(child.deadline(), None);
    }

    #[test]
    fn refusal_belongs_to_one_reload() {
        let mut child = ready();
        for (messages, result) in
            [(&["X_REFUSED=a=b\nREADY=1"][..], Err("a=b\nREADY=1".to_owned())), (&[], Ok(()))]
        {
            for message in ["RELOADING=1\nMONOTONIC_USEC=4999999"].iter().chain(messages) {
                assert_eq!(child.handle(message, at(5)), None);
            }
            assert_eq!(child.handle("READY=1", at(6)), Some(Load { began: at(5), result }));
        }
    }
}
