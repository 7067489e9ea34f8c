//! Derives the [`VipTrust`] of servers that may be directors from attempts that try both of their addresses.

use std::collections::HashMap;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::time::Time;

use super::VipTrust;

/// A real server and one of its VIPs.
type Target = (IpAddr, Endpoint);

/// Which of the two SYNs of an attempt the server has accepted. A later variant overrides an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Accepted {
    /// The server has accepted neither, or the attempt has tried only one address.
    Undecided,
    OwnAddress,
    Vip,
}

/// The past responses of all such servers.
#[derive(Default)]
pub(super) struct VipHistory {
    trust: HashMap<Target, VipTrust>,
    /// The source port of each last attempt that ended without the VIP's response, which may only have been overtaken.
    unanswered: HashMap<Target, u16>,
}

impl VipHistory {
    /// Stops waiting for a response to the previous attempt, and returns the resulting state.
    pub(super) fn begin_attempt(&mut self, target: Target) -> VipTrust {
        let trust = self.trust.entry(target).or_default();
        if self.unanswered.remove(&target).is_some() {
            trust.record_lone_failure();
        }
        *trust
    }

    /// Records the result of the attempt with this source port. Ignores a target that has not begun one.
    pub(super) fn end_attempt(&mut self, target: Target, port: u16, accepted: Accepted, started: Time) {
        let Some(trust) = self.trust.get_mut(&target) else { return };
        match accepted {
            Accepted::Undecided => trust.record_gap(),
            Accepted::OwnAddress => _ = self.unanswered.insert(target, port),
            Accepted::Vip => trust.record_pass(started),
        }
    }

    /// Records a SYN-ACK for an attempt that has ended. If it comes from the VIP, that attempt is no failure.
    pub(super) fn record_late_response(&mut self, from: Endpoint, port: u16) {
        self.unanswered.retain(|(_, vip), awaited| (*vip, *awaited) != (from, port));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Plays an attempt every 10 s. The VIP responds (`v`), is late (`l`) or is blocked (`b`), or the host is down (`-`).
    fn is_trusted_after(attempts: &str) -> bool {
        let vip = Endpoint::new([10, 0, 0, 100], 80);
        let (mut history, target) = (VipHistory::default(), (IpAddr::from([10, 0, 0, 1]), vip));
        for (port, attempt) in (0..).zip(attempts.chars()) {
            let accepted = match attempt {
                'v' => Accepted::Vip,
                '-' => Accepted::Undecided,
                _ => Accepted::OwnAddress,
            };
            history.begin_attempt(target);
            history.end_attempt(
                target,
                port,
                accepted,
                Time::ZERO + Duration::from_secs(10 * u64::from(port)),
            );
            if attempt == 'l' {
                history.record_late_response(vip, port);
            }
        }
        history.begin_attempt(target) == VipTrust::Trusted
    }

    #[test]
    fn probes_must_pass_for_30_seconds_only_if_the_first_were_blocked() {
        for attempts in ["v", "--v", "lv", "vb-", "bvvvv", "bvllv", "bvvvvb"] {
            assert!(is_trusted_after(attempts), "{attempts}");
        }
        for attempts in ["", "l", "bvvv", "-bv", "b-v", "bvvbvv", "bvv-vv"] {
            assert!(!is_trusted_after(attempts), "{attempts}");
        }
    }
}
