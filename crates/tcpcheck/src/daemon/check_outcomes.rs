//! Passes the outcome of each attempt to the monitor, and logs failed (`log_all_failures`) and inconclusive attempts.

pub(super) mod patient_checks;

use lvs_core::rate_limit::RateLimiter;
use lvs_core::sys::socket::tcp::{self, Source};
use lvs_core::text::pluralize;
use lvs_core::time::Time;

use super::Daemon;
use crate::checks::outcome::{Outcome, Reason};
use crate::engine::Finished;
use crate::monitor::effects::OutcomeEffects;

impl Daemon {
    pub(super) fn handle_outcome(&mut self, mut ended: Finished) {
        if self.patient_checks.handle(&ended, &mut self.monitor) {
            return;
        }
        if self.passive.as_mut().is_some_and(|p| p.handle(&ended, &mut self.monitor, &mut self.engine)) {
            return;
        }

        let dial = self.monitor.check(ended.check).and_then(|check| check.key.task.dial());
        if let Some(source) = dial.and_then(|dial| dial.source.as_deref()) {
            ended.outcome = excuse_missing_source(ended.outcome, source);
        }
        ended.outcome = self.monitor.excuse_broken_command(ended.check, ended.outcome, &self.programs);
        match &ended.outcome {
            Outcome::Fail(why) => self.log_failure(ended.check, why),
            Outcome::Unknown(why) => {
                if let Some(line) = inconclusive_line(&mut self.inconclusive_log, why, ended.at) {
                    log::warn!("{line}");
                }
            }
            Outcome::Pass { .. } => self.log_excused(ended.check, ended.at),
        }

        let OutcomeEffects { next_attempt, standby_starts, probe_warnings } =
            self.monitor.observe(ended.check, ended.outcome, ended.at);
        if let Some(due) = next_attempt {
            self.engine.schedule(ended.check, due);
        }
        self.patient_checks.start_if_needed(ended.check, &self.monitor, &mut self.engine, ended.at);
        self.execute(standby_starts);
        for line in probe_warnings {
            log::warn!("{line}");
        }
        self.stop_awaiting_check(ended.check, ended.at);
    }

    fn log_excused(&mut self, check: u32, now: Time) {
        let Some(why) = self.monitor.check(check).and_then(|check| check.excused.as_ref()) else { return };
        if self.excused_log.pass(now).is_some() {
            log::warn!("MISC_CHECK: {why}; {}", why.excuse());
        }
    }

    /// Logs a failed attempt on a server that is still up, if `log_all_failures` is set.
    fn log_failure(&self, check: u32, why: &Reason) {
        let check = self.monitor.check(check).filter(|c| c.key.log_all_failures && c.state.is_up());
        if let Some(check) = check {
            log::info!("{}: {} failed: {why}", self.monitor.server_of(check), check.key.task);
        }
    }
}

/// Makes a failure inconclusive if this host cannot use the check's source address, interface or mark. A backup lacks a
/// floating `bindto` address, and must have the complete table when it takes over.
fn excuse_missing_source(outcome: Outcome, source: &Source) -> Outcome {
    let Outcome::Fail(_) = outcome else { return outcome };
    let errno = tcp::check_source(&Source { port: 0, ..source.clone() }).err().and_then(|e| e.raw_os_error());
    errno.map_or(outcome, |errno| Outcome::Unknown(Reason::from_errno(errno)))
}

/// Returns the log line for a check that could not run, at most once a minute. A resource shortage affects thousands at once.
fn inconclusive_line(limit: &mut RateLimiter, why: &Reason, now: Time) -> Option<String> {
    let more = match limit.pass(now)? {
        0 => String::new(),
        suppressed => {
            format!(" (and {} since the last message)", pluralize(suppressed as usize, "other check"))
        }
    };
    Some(format!("a check could not run, so its server keeps its state: {why}{more}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_counts_only_if_the_source_is_usable() {
        let excuse = |source| excuse_missing_source(Outcome::Fail(Reason::TimedOut), &source);
        let from = |addr: [u8; 4]| Source { addr: Some(addr.into()), ..Source::default() };
        assert_eq!(excuse(from([127, 0, 0, 1])), Outcome::Fail(Reason::TimedOut));
        assert_eq!(excuse(from([192, 0, 2, 77])), Outcome::Unknown(Reason::Source));
        let no_device = Source { device: Some("no-such-if".to_owned()), ..Source::default() };
        assert!(matches!(excuse(no_device), Outcome::Unknown(_)));
    }

    #[test]
    fn inconclusive_checks_are_logged_once_a_minute() {
        let mut limit = RateLimiter::default();
        let why = Reason::Errno(24);
        let output: Vec<_> = (0..121)
            .filter_map(|n| inconclusive_line(&mut limit, &why, Time::from_nanos(n * 500_000_000)))
            .collect();
        assert_eq!(output.len(), 2, "{output:?}");
        assert!(output[0].ends_with("keeps its state: Too many open files (os error 24)"), "{output:?}");
        assert!(output[1].ends_with("(and 119 other checks since the last message)"), "{output:?}");
    }
}
