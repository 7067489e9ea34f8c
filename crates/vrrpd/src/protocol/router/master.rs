//! The Master state (Active in RFC 9568 6.4.3).

use lvs_core::time::Time;

use super::{MIN_RESPONSE_GAP, Router, VIP_LINGER_TIME};
use crate::protocol::event::{Action, State};
use crate::protocol::timers::Timers;
use crate::protocol::transition_reason::{Cause, Note};
use crate::protocol::validate::Advert;

impl Router {
    pub(super) fn become_master(&mut self, cause: Cause, now: Time, out: &mut Vec<Action>) {
        self.recovering_until = None;
        match self.predecessor() {
            // The advertisement moves the virtual MAC address here, so add the VIPs first. The old master still serves.
            Some(_) if self.params.use_vmac => {
                out.extend([Action::TakeVips, Action::AwaitVips]);
                self.advertise_now(now, out);
            }
            // The old master serves until gratuitous ARP has moved the clients.
            Some(_) => {
                self.advertise_now(now, out);
                out.extend([Action::TakeVips, Action::AwaitVips]);
            }
            // Advertise first: that stops other backups from taking over, and adding the VIPs takes time.
            None => {
                self.advertise_now(now, out);
                out.push(Action::TakeVips);
            }
        }
        let first_follow_up = self.send_takeover_garp(out);
        self.enter(State::Master, cause, now, out);
        self.timers.advert = Some(now + self.params.advert_interval);
        self.start_garp_timers(first_follow_up, now);
    }

    fn advertise_now(&mut self, now: Time, out: &mut Vec<Action>) {
        self.has_open_offer = false;
        let priority = self.advertised_priority(now);
        self.observe_own_advert(priority);
        out.push(Action::Advertise(priority));
    }

    pub(super) fn tick_as_master(&mut self, now: Time, out: &mut Vec<Action>) {
        if Timers::take(&mut self.timers.offer, now).is_some() {
            self.offer_takeover(now, out);
        }
        if let Some(due) = Timers::take(&mut self.timers.advert, now) {
            self.advertise(due, now, out);
        }
        self.run_garp_timers(now, out);
    }

    fn advertise(&mut self, due: Time, now: Time, out: &mut Vec<Action>) {
        self.advertise_now(now, out);
        if self.tracked.is_last_choice {
            self.advertise_now(now, out);
        }
        let interval = self.params.advert_interval;
        // Schedule from the due time, so that delays do not accumulate.
        self.timers.advert = Some(if now - due < interval { due + interval } else { now + interval });
        if now - due > self.master_down_interval() {
            // Another router may have been master during the stall and changed the neighbors' ARP caches.
            out.push(Action::Note(Note::Stalled { late: now - due }));
            self.send_garp_burst(out);
        }
    }

    /// Sends priority 0 once, then sends no advertisement for two intervals: one for a backup to take over, and one as
    /// a margin for load.
    pub(super) fn offer_takeover(&mut self, now: Time, out: &mut Vec<Action>) {
        out.push(Action::Advertise(0));
        self.has_open_offer = true;
        self.timers.advert = Some(now + self.params.advert_interval * 2);
    }

    pub(super) fn advert_as_master(&mut self, advert: Advert, now: Time, out: &mut Vec<Action>) {
        let ours = self.advertised_priority(now);
        let is_preempted = (advert.priority, Some(advert.src)) > (ours, self.source);
        // The peer's notify scripts may have moved a resource, which this master would not claim again if it stayed.
        let takes_offer = self.has_open_offer && advert.priority == ours;
        if advert.priority == 0 {
            // RFC 9568 6.4.3: another master has resigned. Advertise now, so that its backups do not take over.
            if may_respond(&mut self.last_priority_zero_response, now) {
                self.reassert_master(now, out);
            }
        } else if is_preempted || takes_offer {
            let cause = Cause::HigherPriority { master: advert.src, theirs: advert.priority, ours };
            self.step_down(advert, cause, now, out);
            // A last advertisement makes the winner send gratuitous ARP. It must go out now, or it could be mistaken for a
            // new master. It is skipped if our interval is shorter, because VRRPv3 backups would adopt that interval.
            if is_preempted && advert.interval <= self.params.advert_interval {
                self.advertise_now(now, out);
            }
        } else {
            self.respond_to_lower_master(advert, now, out);
        }
    }

    fn step_down(&mut self, winner: Advert, cause: Cause, now: Time, out: &mut Vec<Action>) {
        self.begin_as_backup(cause, now, out);
        self.accept(winner, now);
        // The winner advertises before it adds the VIPs, so keep serving until its gratuitous ARP has gone out.
        self.timers.drop_vips = Some(now + VIP_LINGER_TIME);
    }

    /// Becomes backup together with the sync group. The VIPs stay briefly, because the new master takes over the
    /// group's instances one by one.
    pub(super) fn follow_group(&mut self, now: Time, out: &mut Vec<Action>) {
        out.push(Action::Advertise(0));
        self.begin_as_backup(Cause::Group, now, out);
        self.timers.drop_vips = Some(now + VIP_LINGER_TIME);
    }

    fn respond_to_lower_master(&mut self, loser: Advert, now: Time, out: &mut Vec<Action>) {
        if !may_respond(&mut self.last_lower_prio_response, now) {
            return;
        }
        if !self.params.lower_prio_no_advert {
            self.advertise_at_once(now, out);
        }
        // A master that was just preempted sends one last advertisement. That is not split brain.
        if now - self.since > self.params.advert_interval {
            out.push(Action::Note(Note::LowerMaster { from: loser.src, theirs: loser.priority }));
        }
        self.send_lower_prio_garp(now, out);
    }

    /// Advertises immediately and schedules one gratuitous ARP. Another router may have announced the VIPs, so the ARP
    /// is delayed until that router has removed them.
    pub(super) fn reassert_master(&mut self, now: Time, out: &mut Vec<Action>) {
        self.advertise_at_once(now, out);
        self.schedule_final_garp(now);
    }

    pub(super) fn advertise_at_once(&mut self, now: Time, out: &mut Vec<Action>) {
        self.advertise_now(now, out);
        self.timers.advert = Some(now + self.params.advert_interval);
    }

    /// Handles `resume` during a handover by becoming master again. A sync group member leaves that to its
    /// group, because another router may already have taken over other members.
    pub(super) fn resume_while_leaving(&mut self, now: Time, out: &mut Vec<Action>) {
        if self.params.in_sync_group {
            self.rejoin = true;
        } else {
            self.become_master(Cause::Resumed, now, out);
        }
    }
}

/// Rate-limits responses: returns true and records `now` if [`MIN_RESPONSE_GAP`] has passed since `last`.
fn may_respond(last: &mut Option<Time>, now: Time) -> bool {
    let over = last.is_none_or(|t| now - t >= MIN_RESPONSE_GAP);
    if over {
        *last = Some(now);
    }
    over
}
