//! Passes check outcomes to the monitor, and applies the resulting changes to the table, the log and the notifications.

use lvs_core::conf::findings::report::pluralize;
use lvs_core::desired::Health;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::time::Time;

use super::Daemon;
use crate::checks::outcome::{Outcome, Reason};
use crate::engine::Finished;
use crate::monitor::event::Event;
use crate::scale_out::announce_interface::Announcer;

impl Daemon {
    pub(super) fn handle_outcome(&mut self, ended: Finished) {
        if self.passive.as_mut().is_some_and(|p| p.handle(&ended, &mut self.monitor, &mut self.engine)) {
            return;
        }
        match &ended.outcome {
            Outcome::Fail(why) => self.log_failure(ended.check, why),
            Outcome::Unknown(why) => {
                if let Some(line) = inconclusive_line(&mut self.inconclusive_log, why, ended.at) {
                    log::warn!("{line}");
                }
            }
            Outcome::Pass { .. } => {}
        }
        if let Some(due) = self.monitor.observe(ended.check, ended.outcome, ended.at) {
            self.engine.schedule(ended.check, due);
        }
        self.record_outcome(ended.check, ended.at);
    }

    /// Logs a failed attempt on a server that is still up, if `log_all_failures` is set.
    fn log_failure(&self, check: u32, why: &Reason) {
        let check = self.monitor.check(check).filter(|c| c.key.log_all_failures && c.state.is_up());
        if let Some(check) = check {
            log::info!("{}: {} failed: {why}", self.monitor.server_of(check), check.key.task);
        }
    }

    /// Returns when [`Self::apply_changes`] should run next.
    pub(super) fn changes_due(&self) -> Option<Time> {
        let has_changes =
            self.monitor.has_changes() || self.announcer.as_ref().is_some_and(Announcer::is_complete);
        self.debounce.due(has_changes, self.table.as_ref().map(|table| table.next_resync))
    }

    /// Writes the monitor's pending changes to the table, then reports its events.
    pub(crate) fn apply_changes(&mut self, now: Time) {
        self.debounce.written(now);
        let mut services = self.monitor.settle();
        if let Some((want, gone)) = &mut services {
            self.adapt_to_host(want, gone);
        }
        let vips_changed = self.vips_may_have_changed(services.as_ref().map(|(_, gone)| gone));
        if let Some((_, gone)) = services.as_ref().filter(|_| vips_changed) {
            self.withdraw(gone);
        }
        let has_services = services.is_some();
        let mut printed = None;
        if let Some((mut want, gone)) = services {
            if let Some(table) = self.table.as_mut().filter(|_| self.announcer.is_some()) {
                table.set_idle_weights(self.monitor.order_for_mh(&mut want));
            }
            printed = self.notify.prints_table().then(|| (want.clone(), gone.clone()));
            if let Some(table) = &mut self.table {
                table.apply(want, &gone, now);
            }
        }
        if vips_changed {
            self.announce(now);
        }
        if has_services {
            self.publish_served(now);
        }
        if self.monitor.take_manual_edits_changed() {
            self.save_state(now);
        }
        self.notify.print_table(printed, || self.monitor.table());
        let notify = &mut self.notify;
        self.monitor.take_first_passes(|monitor, event| {
            notify.report(monitor.config(), monitor.health(), event, now);
        });
        let events = self.monitor.take_events();
        events.iter().for_each(|event| self.report(event, now));
        if has_services || !events.is_empty() {
            self.update_systemd();
        }
    }

    fn report(&mut self, event: &Event, now: Time) {
        if self.table.is_some() {
            log::info!("{event}");
        }
        self.notify.report(self.monitor.config(), self.monitor.health(), event, now);
    }

    /// Sets the line that `systemctl status` shows.
    pub(super) fn update_systemd(&mut self) {
        let health = self.monitor.health();
        self.runtime.systemd.status(|| summary(health));
    }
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

fn summary(health: &Health) -> String {
    let servers = health.services.iter().flat_map(|s| &s.servers);
    let (all, up) = servers.fold((0, 0), |(all, up), s| (all + 1, up + usize::from(s.up)));
    let lost = health.services.iter().filter(|s| !s.quorum).count();
    let lost = if lost == 0 { String::new() } else { format!(", {lost} without quorum") };
    format!(
        "{up} of {} up, {}{lost}",
        pluralize(all, "real server"),
        pluralize(health.services.len(), "virtual server")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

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
