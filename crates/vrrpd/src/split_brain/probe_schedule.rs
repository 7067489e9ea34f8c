//! Decides when a master probes for its addresses, and which replies amount to a conflict.

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Mac;
use lvs_core::time::Time;

/// Delay from a takeover to the first probe. The previous master may still be removing its addresses.
const FIRST_PROBE_DELAY: Duration = Duration::from_millis(1500);
/// Probe interval while another host has answered for a VIP, but the conflict is not confirmed yet.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(1);
/// Probe interval while all address conflicts are confirmed.
const CONFLICT_INTERVAL: Duration = Duration::from_secs(10);
/// Probe interval while no other host answers for a VIP. A new master usually reveals itself earlier, by gratuitous
/// ARP.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// The number of consecutive probe rounds with a reply that confirm an address conflict.
const CONFIRMATIONS: u8 = 2;
const MAX_PROBES_PER_ROUND: usize = 16;
const MAX_CLAIMS: usize = 64;

/// An ARP or neighbor discovery message that maps an address to a MAC address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The claimed address.
    pub vip: IpAddr,
    /// The MAC address that the message names.
    pub mac: Mac,
}

#[derive(Clone, Copy, Debug)]
struct Suspect {
    claim: Claim,
    /// Rises with each answered probe and falls with each unanswered one.
    score: u8,
    is_confirmed: bool,
    /// True if the host has answered for the address since the last probe round.
    seen: bool,
}

/// The probe timer of one master, and the other hosts that have answered for its VIPs.
#[derive(Clone, Debug, Default)]
pub(super) struct ProbeSchedule {
    /// ARP and neighbor discovery messages before this time are ignored.
    first: Time,
    next: Option<Time>,
    last_round: Time,
    /// Until this time, the disappearance of an unconfirmed suspect causes no announcement.
    quiet_until: Time,
    suspects: Vec<Suspect>,
    probed: Vec<IpAddr>,
    /// Number of rounds so far. It also selects the address for the routine probe.
    rounds: usize,
}

/// The result of one probe round.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Round {
    /// The addresses to probe now.
    pub targets: Vec<IpAddr>,
    /// The address conflicts that this probe round confirmed.
    pub confirmed: Vec<Claim>,
    /// Confirmed address conflicts whose other host has stopped replying.
    pub resolved: Vec<Claim>,
    /// True if the VIPs must be announced, because neighbors may have cached a host that no longer answers.
    pub announce: bool,
}

impl ProbeSchedule {
    /// Starts probing after a takeover.
    pub(super) fn start(&mut self, now: Time) {
        *self =
            Self { first: now + FIRST_PROBE_DELAY, next: Some(now + FIRST_PROBE_DELAY), ..Self::default() };
    }

    /// The time of the next probe round, or `None` unless the router is master.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.next
    }

    /// The number of probe rounds since the takeover.
    pub(super) fn rounds(&self) -> usize {
        self.rounds
    }

    /// Returns true while a suspected address conflict awaits confirmation.
    pub(super) fn has_unconfirmed_claim(&self) -> bool {
        self.suspects.iter().any(|s| !s.is_confirmed)
    }

    /// Records that another host has announced or answered for an address of this router.
    pub(super) fn record_claim(&mut self, claim: Claim, now: Time) {
        if self.next.is_none() || now < self.first {
            return;
        }
        let has_room = self.suspects.len() < MAX_CLAIMS;
        match self.suspects.iter_mut().find(|s| s.claim == claim) {
            Some(suspect) => suspect.seen = true,
            None if has_room => {
                self.suspects.push(Suspect { claim, score: 0, is_confirmed: false, seen: true });
                self.next = self.next.min(Some(now + CONFIRM_INTERVAL));
            }
            None => {}
        }
    }

    /// Returns true if another host has announced or answered for `vip`.
    pub(super) fn is_claimed(&self, vip: IpAddr) -> bool {
        self.suspects.iter().any(|s| s.claim.vip == vip)
    }

    /// Moves the next round forward because there is a sign of another master.
    pub(super) fn expedite(&mut self, now: Time) {
        if now >= self.first && self.suspects.is_empty() {
            self.next = self.next.min(Some(now.max(self.last_round + CONFLICT_INTERVAL)));
        }
    }

    /// Delays the round that is due, because replies to the last one cannot have arrived yet.
    pub(super) fn postpone(&mut self, now: Time) {
        self.next = Some(now + CONFIRM_INTERVAL);
    }

    /// Scores the replies to the last round and selects the next probes.
    pub(super) fn run_round(&mut self, vips: &[IpAddr], now: Time) -> Round {
        let mut round = Round::default();
        self.last_round = now;
        for s in &mut self.suspects {
            if std::mem::take(&mut s.seen) {
                s.score = CONFIRMATIONS.min(s.score + 1);
            } else if self.probed.contains(&s.claim.vip) {
                s.score = s.score.saturating_sub(1);
            }
            if s.score == CONFIRMATIONS && !s.is_confirmed {
                s.is_confirmed = true;
                round.confirmed.push(s.claim);
            }
        }
        round
            .resolved
            .extend(self.suspects.iter().filter(|s| s.is_confirmed && s.score == 0).map(|s| s.claim));
        // A host that ignores probes may react to each announcement with its own. That must not repeat forever.
        let has_lost_suspect = self.suspects.iter().any(|s| s.score == 0) && now >= self.quiet_until;
        round.announce = has_lost_suspect || !round.resolved.is_empty();
        if round.announce {
            self.quiet_until = now + CONFLICT_INTERVAL;
        }
        self.suspects.retain(|s| s.score > 0 && vips.contains(&s.claim.vip));
        let is_certain =
            self.rounds > 0 && self.suspects.iter().all(|s| s.is_confirmed && s.score == CONFIRMATIONS);
        round.targets = self.select_targets(vips);
        self.probed.clone_from(&round.targets);
        self.next = Some(match (is_certain, self.suspects.is_empty()) {
            (true, true) => now + IDLE_INTERVAL,
            (true, false) => now + CONFLICT_INTERVAL,
            (false, _) => now + CONFIRM_INTERVAL,
        });
        round
    }

    /// Aligns the next round with the advertisement timer, which expires at `advert`, to save an idle master a wakeup.
    pub(super) fn align(&mut self, advert: Time, interval: Duration) {
        let Some(wait) = self.next.map(|next| next.since(advert)).filter(|wait| *wait > interval) else {
            return;
        };
        let between = u32::try_from(wait.as_nanos() / interval.as_nanos().max(1)).unwrap_or(0);
        self.next = Some(advert + interval * between);
    }

    /// Returns the VIPs to probe: in the first round all of them, later those that another host answers for and one
    /// more in rotation. `MAX_PROBES_PER_ROUND` limits all but the rotating one.
    fn select_targets(&mut self, vips: &[IpAddr]) -> Vec<IpAddr> {
        if self.rounds == 0 {
            self.rounds = 1;
            return vips.iter().take(MAX_PROBES_PER_ROUND).copied().collect();
        }
        let mut targets: Vec<IpAddr> =
            self.suspects.iter().map(|s| s.claim.vip).take(MAX_PROBES_PER_ROUND).collect();
        targets.extend(vips.get((self.rounds - 1) % vips.len().max(1)));
        self.rounds += 1;
        targets.sort_unstable();
        targets.dedup();
        targets
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn claim(vip: u8, mac: u8) -> Claim {
        Claim { vip: IpAddr::from([10, 0, 0, vip]), mac: Mac([2, 0, 0, 0, 0, mac]) }
    }

    /// Simulates a network. Returns (tenths of seconds since the takeover, claims confirmed, claims resolved).
    fn run(vips: u8, seconds: u64, answers: impl Fn(IpAddr, u64) -> Option<Mac>) -> Vec<(u64, usize, usize)> {
        let vips: Vec<IpAddr> = (1..=vips).map(|n| claim(n, 0).vip).collect();
        let (mut schedule, mut events) = (ProbeSchedule::default(), Vec::new());
        schedule.start(Time::ZERO);
        while let Some(now) = schedule.deadline().filter(|now| *now < Time::ZERO + seconds as u32 * SECOND) {
            let at = now.since(Time::ZERO).as_millis() as u64 / 100;
            let round = schedule.run_round(&vips, now);
            if !round.confirmed.is_empty() || !round.resolved.is_empty() {
                events.push((at, round.confirmed.len(), round.resolved.len()));
            }
            for vip in round.targets {
                answers(vip, at).into_iter().for_each(|mac| schedule.record_claim(Claim { vip, mac }, now));
            }
        }
        events
    }

    #[test]
    fn a_host_that_only_reacts_to_announcements_causes_one() {
        let (mut schedule, other, mut announcements) = (ProbeSchedule::default(), claim(1, 9), 0);
        schedule.start(Time::ZERO);
        for number in 0..50 {
            let now = schedule.deadline().unwrap();
            let round = schedule.run_round(&[other.vip], now);
            announcements += usize::from(round.announce);
            if number == 0 || round.announce {
                schedule.record_claim(other, now);
            }
        }
        assert_eq!(announcements, 1);
    }

    #[test]
    fn two_replies_confirm_a_claim_and_two_misses_resolve_it() {
        let mac = claim(1, 9).mac;
        assert_eq!(run(1, 60, |_, _| Some(mac)), [(35, 1, 0)], "a conflict is confirmed within four seconds");
        assert_eq!(
            run(1, 60, |_, at| (at < 20).then_some(mac)),
            [],
            "a single reply does not confirm a conflict"
        );
        let events = run(1, 60, |_, at| (at < 100).then_some(mac));
        assert_eq!((events.len(), events[0], events[1].2), (2, (35, 1, 0), 1), "{events:?}");
        assert_eq!(run(40, 60, |vip, _| (vip == claim(2, 0).vip).then_some(mac)), [(35, 1, 0)]);
    }

    #[test]
    fn unsolicited_claim_triggers_a_probe() {
        let (vips, now) = ([claim(1, 0).vip], Time::ZERO);
        let mut schedule = ProbeSchedule::default();
        schedule.record_claim(claim(1, 9), now);
        assert_eq!(schedule.deadline(), None, "only a master schedules probes");
        schedule.start(now);
        schedule.record_claim(claim(1, 9), now + SECOND);
        assert_eq!(
            schedule.run_round(&vips, now + 2 * SECOND).targets,
            vips,
            "claims right after a takeover are ignored"
        );
        schedule.run_round(&vips, now + 3 * SECOND);
        assert_eq!((schedule.deadline(), schedule.has_unconfirmed_claim()), (Some(now + 63 * SECOND), false));
        schedule.record_claim(claim(1, 9), now + 5 * SECOND);
        assert_eq!((schedule.deadline(), schedule.has_unconfirmed_claim()), (Some(now + 6 * SECOND), true));
        assert_eq!(schedule.run_round(&vips, now + 6 * SECOND).targets, vips);
        schedule.record_claim(claim(1, 9), now + 6 * SECOND);
        assert_eq!(schedule.run_round(&vips, now + 7 * SECOND).confirmed, [claim(1, 9)]);
        assert!(!schedule.has_unconfirmed_claim());
    }

    #[test]
    fn only_idle_rounds_are_aligned_with_advertisements() {
        let (vips, advert) = ([claim(1, 0).vip], Time::ZERO + 300 * Duration::from_millis(1));
        let mut schedule = ProbeSchedule::default();
        schedule.start(Time::ZERO);
        let mut next = |at: Time| {
            schedule.run_round(&vips, at);
            schedule.align(at + advert.since(Time::ZERO), SECOND);
            schedule.deadline().map(|next| next.since(at))
        };
        assert_eq!(next(Time::ZERO + SECOND), Some(SECOND));
        assert_eq!(next(Time::ZERO + 2 * SECOND), Some(Duration::from_millis(59_300)));
    }

    #[test]
    fn sign_of_another_master_expedites_an_idle_schedule() {
        let (vips, at) = ([claim(1, 0).vip], |second: u32| Time::ZERO + second * SECOND);
        let mut schedule = ProbeSchedule::default();
        schedule.start(at(0));
        schedule.run_round(&vips, at(2));
        schedule.run_round(&vips, at(3));
        schedule.expedite(at(20));
        assert_eq!(schedule.deadline(), Some(at(20)));
        schedule.run_round(&vips, at(20));
        schedule.expedite(at(21));
        assert_eq!(schedule.deadline(), Some(at(30)), "expedited probes are rate-limited");
    }

    #[test]
    fn idle_master_probes_one_address_a_minute() {
        let vips: Vec<IpAddr> = (1..=40).map(|n| claim(n, 0).vip).collect();
        let mut schedule = ProbeSchedule::default();
        schedule.start(Time::ZERO);
        let mut probed = Vec::new();
        while let Some(now) = schedule.deadline().filter(|now| *now < Time::ZERO + 360 * SECOND) {
            probed.push(schedule.run_round(&vips, now).targets.len());
        }
        assert_eq!(probed, [16, 1, 1, 1, 1, 1, 1]);
    }
}
