//! The split-brain state of one instance.

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Mac;
use lvs_core::time::Time;

use super::advert_evidence::Senders;
use super::diagnosis::{Certainty, Conflict, firewall_advice};
use super::gateway_check::GatewayCheck;
use super::probe_schedule::{Claim, ProbeSchedule};
use crate::config::Spec;

/// Minimum time for which an advertisement or announcement counts as evidence. It exceeds the probe interval during a conflict.
const EVIDENCE_LIFETIME: Duration = Duration::from_secs(15);
/// How long a master reports blocked advertisements after the last one. A backup sends none that could show a repair.
const BLOCKED_REPORT_TIME: Duration = Duration::from_secs(60);
/// Time for a second master to react to copies of the advertisements, in addition to three advertisement intervals.
const TRIAL_MARGIN: Duration = Duration::from_secs(1);
/// Limits the MAC addresses that get a copy of each advertisement. Every misconfigured real server that answers for a
/// VIP takes one slot.
const MAX_DIRECT_TARGETS: usize = 64;

/// What one instance knows about other hosts that answer for its addresses.
#[derive(Clone, Debug, Default)]
pub struct ConflictState {
    /// The time of the last takeover.
    pub(super) since: Time,
    pub(super) schedule: ProbeSchedule,
    pub(super) senders: Senders,
    conflicts: Vec<Conflict>,
    /// A peer whose advertisements the local firewall drops.
    pub(super) dropped_peer: Option<IpAddr>,
    /// The time of the last gratuitous ARP that another host sent from this router's virtual MAC address.
    pub(super) vmac_announced: Option<Time>,
    pub(super) gateway: GatewayCheck,
    /// True if this master has taken over from one that it used to hear.
    pub(super) has_lost_master: bool,
    direct_targets: Vec<Mac>,
}

impl ConflictState {
    /// The confirmed address conflicts.
    pub fn conflicts(&self) -> impl Iterator<Item = &Conflict> {
        self.conflicts.iter().filter(|conflict| !conflict.is_ambiguous())
    }

    /// Describes a local firewall that drops advertisements, or the isolation of this host.
    pub fn trouble(&self, spec: &Spec) -> Option<String> {
        match (self.dropped_peer, self.gateway) {
            (Some(peer), _) => {
                Some(format!("advertisements from {peer} are blocked: {}", firewall_advice(spec)))
            }
            (None, GatewayCheck::Isolated(gateway)) => Some(format!(
                "no response from the gateway {gateway} or any other router on {}: this host is probably cut off from the network",
                spec.interface
            )),
            _ => None,
        }
    }

    /// Returns true if the advertisements of `master` arrive only because this host is one of its
    /// [direct targets](Self::direct_targets).
    pub fn lacks_multicast_from(&self, master: IpAddr) -> bool {
        self.senders.has_only_copies(master)
    }

    /// Adds a confirmed address conflict. `is_on_link` is true if the other host answered on the network that carries
    /// the advertisements.
    pub(super) fn open(
        &mut self,
        claim: Claim,
        host: Option<IpAddr>,
        is_on_link: bool,
        spec: &Spec,
        now: Time,
    ) -> &Conflict {
        let mut conflict =
            Conflict { claim, host, is_on_link, evidence: None, certainty: Certainty::Certain };
        if !self.diagnose(&mut conflict, spec, now) {
            conflict.certainty = Certainty::Ambiguous { trial_until: None };
        }
        self.conflicts.push(conflict);
        &self.conflicts[self.conflicts.len() - 1]
    }

    /// Removes the conflicts that `is_over` selects and returns those that had been reported.
    pub(super) fn close(&mut self, is_over: impl Fn(Claim) -> bool) -> Vec<Claim> {
        let closed = self.conflicts().map(|c| c.claim).filter(|claim| is_over(*claim)).collect();
        self.conflicts.retain(|conflict| !is_over(conflict.claim));
        closed
    }

    /// Updates all conflicts from the current evidence. Returns those that are newly certain or have a new cause.
    pub(super) fn review(&mut self, spec: &Spec, now: Time) -> Vec<Conflict> {
        let lifetime = BLOCKED_REPORT_TIME.max(spec.params.advert_interval * 4);
        let is_recent = |peer: &IpAddr| self.senders.last_seen(*peer).is_some_and(|at| now - at < lifetime);
        self.dropped_peer = self.dropped_peer.filter(is_recent);
        let mut conflicts = std::mem::take(&mut self.conflicts);
        let mut changed = Vec::new();
        for conflict in &mut conflicts {
            let cause = |c: &Conflict| c.evidence.map(|(_, outcome)| std::mem::discriminant(&outcome));
            let (was_ambiguous, old_cause) = (conflict.is_ambiguous(), cause(conflict));
            conflict.certainty = match (conflict.certainty, self.diagnose(conflict, spec, now)) {
                (Certainty::Ambiguous { .. }, true) => Certainty::Corroborated,
                (Certainty::Corroborated, false) => Certainty::Ambiguous { trial_until: None },
                (unchanged, _) => unchanged,
            };
            let has_new_cause = cause(conflict).is_some_and(|new| Some(new) != old_cause);
            if !conflict.is_ambiguous() && (was_ambiguous || has_new_cause) {
                changed.push(conflict.clone());
            }
        }
        self.conflicts = conflicts;
        changed
    }

    /// Updates the evidence of a conflict. Returns true if the reply must come from another host, rather than from a
    /// switch that answers on this router's behalf.
    fn diagnose(&self, conflict: &mut Conflict, spec: &Spec, now: Time) -> bool {
        let interval = spec.params.advert_interval;
        // The previous master may send one more advertisement as it steps down.
        let since = (self.since + interval).max(now - EVIDENCE_LIFETIME.max(interval * 4));
        let mac = conflict.claim.mac;
        let is_vmac = spec.vmacs().any(|vmac| vmac.mac == mac);
        // Advertisements come from the claimed MAC address only on the same link and without VMACs.
        let sender_mac = (conflict.is_on_link && spec.vmacs().next().is_none()).then_some(mac);
        conflict.evidence = self.senders.latest(since, sender_mac);
        conflict.host = self.senders.address_of(mac).or(conflict.host);
        !is_vmac || conflict.evidence.is_some() || self.vmac_announced.is_some_and(|at| at >= since)
    }

    /// The number of conflicts with this MAC address, including ambiguous ones.
    pub(super) fn count_with(&self, mac: Mac) -> usize {
        self.conflicts.iter().filter(|conflict| conflict.claim.mac == mac).count()
    }

    /// Starts sending copies of the advertisements to the MAC address in `claim`, for a trial period only if the
    /// conflict is ambiguous. Returns true if that address got no copies before.
    pub(super) fn start_repair(&mut self, claim: Claim, spec: &Spec, now: Time) -> bool {
        let is_new = self.add_direct_target(claim.mac);
        let conflict = self.conflicts.iter_mut().find(|conflict| conflict.claim == claim);
        if let Some(Conflict { certainty: Certainty::Ambiguous { trial_until }, .. }) =
            conflict.filter(|_| is_new)
        {
            *trial_until = Some(now + TRIAL_MARGIN + spec.params.advert_interval * 3);
        }
        is_new
    }

    /// Stops sending copies of the advertisements to the MAC address in `claim` if the conflict has outlasted the trial
    /// period, which shows that they have no effect.
    pub(super) fn end_failed_trial(&mut self, claim: Claim, now: Time) {
        for conflict in self.conflicts.iter_mut().filter(|conflict| conflict.claim == claim) {
            if matches!(conflict.certainty, Certainty::Ambiguous { trial_until: Some(end) } if end <= now) {
                conflict.certainty = Certainty::Ambiguous { trial_until: None };
                self.direct_targets.retain(|mac| *mac != claim.mac);
            }
        }
    }

    /// MAC addresses that get a copy of each multicast advertisement, because multicast may not reach them.
    pub fn direct_targets(&self) -> &[Mac] {
        &self.direct_targets
    }

    /// Adds a MAC address that gets a copy of each advertisement, replacing the oldest one if the list is full. Returns
    /// true if it is new.
    fn add_direct_target(&mut self, mac: Mac) -> bool {
        if self.direct_targets.contains(&mac) {
            return false;
        }
        if self.direct_targets.len() == MAX_DIRECT_TARGETS {
            self.direct_targets.remove(0);
        }
        self.direct_targets.push(mac);
        true
    }

    /// Clears everything that is valid for only one term as master.
    pub(super) fn reset(&mut self) {
        let Self { senders, direct_targets, dropped_peer, .. } = std::mem::take(self);
        *self = Self { senders, direct_targets, dropped_peer, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Vmac;
    use crate::config::tests::plain;

    const VMAC: Mac = Mac([0, 0, 0x5e, 0, 1, 51]);

    fn at(second: u64) -> Time {
        Time::ZERO + Duration::from_secs(second)
    }

    /// A master whose probe is answered with its own virtual MAC address.
    fn answered_with_own_vmac() -> (ConflictState, Spec, Claim) {
        let vmac = Vmac { name: "vrrp.51".to_owned(), mac: VMAC, base: "ens192".to_owned(), group: None };
        let spec = Spec { vmac: Some(vmac), ..plain("ens192", 51, Vec::new()) };
        let claim = Claim { vip: [10, 0, 0, 1].into(), mac: VMAC };
        let mut state = ConflictState::default();
        assert!(state.open(claim, None, true, &spec, at(4)).is_ambiguous());
        (state, spec, claim)
    }

    #[test]
    fn own_vmac_is_a_conflict_only_while_there_is_other_evidence() {
        let (mut state, spec, _) = answered_with_own_vmac();
        assert_eq!(state.conflicts().count(), 0);
        state.senders.delivered([10, 0, 0, 7].into(), Ok(()), at(5));
        assert_eq!(state.review(&spec, at(5)).len(), 1);
        assert_eq!(state.review(&spec, at(6)).len(), 0, "reported once");
        assert_eq!(state.conflicts().count(), 1);
        state.review(&spec, at(60));
        assert_eq!(state.conflicts().count(), 0);
    }

    #[test]
    fn blocked_advertisements_are_reported_for_a_minute_after_the_last() {
        let (mut state, spec, _) = answered_with_own_vmac();
        let peer = [10, 0, 0, 7].into();
        state.senders.captured(peer, VMAC, at(5));
        state.dropped_peer = Some(peer);
        for (second, is_reported) in [(60, true), (70, false)] {
            state.review(&spec, at(second));
            assert_eq!(state.trouble(&spec).is_some(), is_reported);
        }
    }

    #[test]
    fn copies_stop_if_an_ambiguous_reply_outlasts_the_trial() {
        let (mut state, spec, claim) = answered_with_own_vmac();
        assert!(state.start_repair(claim, &spec, at(4)));
        state.end_failed_trial(claim, at(5));
        assert_eq!(state.direct_targets(), [VMAC]);
        state.end_failed_trial(claim, at(14));
        assert_eq!(state.direct_targets(), []);
    }

    #[test]
    fn newest_direct_target_replaces_the_oldest() {
        let mut state = ConflictState::default();
        let macs: Vec<Mac> = (0..=MAX_DIRECT_TARGETS as u8).map(|n| Mac([2, 0, 0, 0, 0, n])).collect();
        assert!(macs.iter().all(|mac| state.add_direct_target(*mac)));
        assert!(!state.add_direct_target(macs[MAX_DIRECT_TARGETS]), "already a target");
        assert_eq!(state.direct_targets(), &macs[1..]);
    }
}
