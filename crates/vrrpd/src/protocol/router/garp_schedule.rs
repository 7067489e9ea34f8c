//! Decides when a master sends gratuitous ARP or unsolicited neighbor advertisements, and how many.

use std::time::Duration;

use lvs_core::time::Time;

use super::Router;
use crate::protocol::event::{Action, State};
use crate::protocol::params::Garp;
use crate::protocol::timers::Timers;

/// The delay of the final gratuitous ARP after a takeover or a response to a second master. The other router may answer
/// ARP for the VIPs until it receives this router's advertisement, and keeps them a little longer.
const FINAL_GARP_DELAY: Duration = Duration::from_millis(100);
/// The delay of the first follow-up gratuitous ARP after a takeover. Each further delay is four times as long.
///
/// While a keepalived host still has the VIPs, its kernel replies to the first burst from the same virtual MAC address,
/// and the switch learns the wrong port. That host removes the VIPs a moment later.
const FOLLOW_UP_GARP_DELAY: Duration = Duration::from_micros(6250);
/// The delay of the follow-up if `garp_master_repeat` is 1. Sites choose that for switches that limit ARP packets per second.
const LATE_GARP_DELAY: Duration = Duration::from_millis(1500);

impl Router {
    /// Sends a new master's first gratuitous ARP burst. Returns the delay of the first follow-up packet, if any.
    pub(super) fn send_takeover_garp(&self, out: &mut Vec<Action>) -> Option<Duration> {
        let garp = self.params.garp;
        let (burst, first_follow_up) = match (self.predecessor(), garp.master_repeat) {
            (None, all) => (all, None),
            // The last follow-up is always sent, because the old master answers ARP for a moment after the burst.
            (Some(_), 1) => (1, Some(LATE_GARP_DELAY)),
            (Some(_), all @ (0 | 2)) => (all.min(1), Some(FINAL_GARP_DELAY)),
            (Some(_), 3) => (1, Some(FOLLOW_UP_GARP_DELAY * 4)),
            (Some(_), all) => (all - 3, Some(FOLLOW_UP_GARP_DELAY)),
        };
        out.push(Action::Garp(burst));
        first_follow_up
    }

    /// Starts the timers of a new master. Call this after entering the Master state, which clears all timers.
    pub(super) fn start_garp_timers(&mut self, first_follow_up: Option<Duration>, now: Time) {
        let garp = self.params.garp;
        let delay = garp.master_delay + self.time_for_objection();
        self.timers.garp_delay = (!garp.master_delay.is_zero()).then(|| now + delay);
        self.timers.garp_refresh = (!garp.refresh.is_zero()).then(|| now + garp.refresh);
        self.timers.extra_garp = (!garp.extra_if.is_zero()).then(|| now + garp.extra_if);
        // The follow-ups also answer the old master's last advertisement.
        self.lower_garp_until = first_follow_up.map(|_| now + FINAL_GARP_DELAY);
        self.timers.final_garp = first_follow_up.map(|delay| now + delay);
    }

    /// Sends the gratuitous ARP packets whose timers have expired.
    pub(super) fn run_garp_timers(&mut self, now: Time, out: &mut Vec<Action>) {
        if Timers::take(&mut self.timers.garp_delay, now).is_some() {
            self.send_garp_burst(out);
        }
        if Timers::take(&mut self.timers.final_garp, now).is_some() {
            out.push(Action::Garp(1));
            let passed = now - self.since;
            self.timers.final_garp =
                (passed < FINAL_GARP_DELAY).then(|| self.since + FINAL_GARP_DELAY.min(passed * 4));
        }
        if Timers::take(&mut self.timers.garp_refresh, now).is_some() {
            let garp = self.params.garp;
            out.push(Action::Garp(garp.refresh_repeat));
            self.timers.garp_refresh = (!garp.refresh.is_zero()).then(|| now + garp.refresh);
        }
        if Timers::take(&mut self.timers.extra_garp, now).is_some() {
            out.push(Action::ExtraGarp);
            let extra = self.params.garp.extra_if;
            self.timers.extra_garp = (!extra.is_zero()).then(|| now + extra);
        }
    }

    /// Sends `garp_master_repeat` packets for each VIP.
    pub(super) fn send_garp_burst(&self, out: &mut Vec<Action>) {
        out.push(Action::Garp(self.params.garp.master_repeat));
    }

    /// Corrects the neighbors' ARP caches after an advertisement from a second master with a lower priority.
    pub(super) fn send_lower_prio_garp(&mut self, now: Time, out: &mut Vec<Action>) {
        let garp = self.params.garp;
        self.schedule_final_garp(now);
        if self.lower_garp_until.is_some_and(|end| now < end) {
            // The running burst's second half and the final gratuitous ARP also cover this advertisement.
            return;
        }
        self.lower_garp_until = Some(now + garp.lower_prio_delay.max(FINAL_GARP_DELAY));
        out.push(Action::Garp(garp.lower_prio_repeat));
        self.timers.garp_delay = (!garp.lower_prio_delay.is_zero()).then(|| now + garp.lower_prio_delay);
    }

    /// Schedules one gratuitous ARP for when the other router will have removed the VIPs, unless one is pending.
    pub(super) fn schedule_final_garp(&mut self, now: Time) {
        self.timers.final_garp.get_or_insert(now + FINAL_GARP_DELAY);
    }

    /// Restarts the periodic timers whose interval a reload has changed.
    pub(super) fn reload_garp_timers(&mut self, before: Garp, now: Time) {
        let refresh = self.params.garp.refresh;
        if self.state == State::Master && before.refresh != refresh {
            self.timers.garp_refresh = (!refresh.is_zero()).then(|| now + refresh);
        }
        let extra = self.params.garp.extra_if;
        if self.state == State::Master && before.extra_if != extra {
            self.timers.extra_garp = (!extra.is_zero()).then(|| now + extra);
        }
    }
}
