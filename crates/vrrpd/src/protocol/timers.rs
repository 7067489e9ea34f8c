//! The intervals of RFC 9568 6.1 and the timers of a router.

use std::time::Duration;

use lvs_core::time::{Time, earliest};

use crate::protocol::packet::Version;
use crate::protocol::params::Params;

/// The skew time is a multiple of 1/256 of the advertisement interval (VRRPv3) or of a second (VRRPv2).
const SKEW_STEPS: u64 = 256;

/// Returns `Skew_Time`, the extra wait that lets the backup with the highest priority take over first.
pub fn skew(version: Version, priority: u8, master_interval: Duration) -> Duration {
    let whole = match version {
        Version::V2 => Duration::from_secs(1),
        Version::V3 => master_interval,
    };
    let nanos = u64::try_from(whole.as_nanos()).unwrap_or(u64::MAX);
    Duration::from_nanos(nanos.saturating_mul(SKEW_STEPS - u64::from(priority)) / SKEW_STEPS)
}

/// Returns `Active_Down_Interval`: the time without advertisements after which a backup takes over.
pub fn master_down(params: &Params, priority: u8, master_interval: Duration) -> Duration {
    master_interval * params.down_timer_adverts + skew(params.version, priority, master_interval)
}

/// Returns how long a master waits for a successor after sending priority 0: the skew time of the lowest priority plus
/// one advertisement interval.
pub fn handover(params: &Params) -> Duration {
    skew(params.version, 1, params.advert_interval) + params.advert_interval
}

/// The expiry times of a router's timers. `None` means that a timer is not running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timers {
    /// When the next advertisement is due (`Adver_Timer`).
    pub advert: Option<Time>,
    /// When the master is considered down (`Active_Down_Timer`).
    pub master_down: Option<Time>,
    /// When `preempt_delay` ends and a lower-priority master may be preempted.
    pub preempt_delay: Option<Time>,
    /// When a master that has lost its real servers offers its VIPs.
    pub offer: Option<Time>,
    /// When the second burst of gratuitous ARP is due.
    pub garp_delay: Option<Time>,
    /// When the next periodic gratuitous ARP is due.
    pub garp_refresh: Option<Time>,
    /// When the next gratuitous ARP for `garp_extra_if` is due.
    pub extra_garp: Option<Time>,
    /// When the unicast peers are solicited again, if none has advertised.
    pub seek_peers: Option<Time>,
    /// When a router that has sent priority 0 removes its VIPs and ends the handover.
    pub handover_end: Option<Time>,
    /// When a master that has stepped down removes its VIPs.
    pub drop_vips: Option<Time>,
    /// When the next follow-up gratuitous ARP is due, after a takeover or a response to a second master.
    pub final_garp: Option<Time>,
}

impl Timers {
    /// Returns the earliest expiry that needs a tick.
    pub fn next(&self) -> Option<Time> {
        // `preempt_delay` needs no tick: it is checked when an advertisement arrives.
        earliest([
            self.advert,
            self.master_down,
            self.offer,
            self.garp_delay,
            self.garp_refresh,
            self.extra_garp,
            self.seek_peers,
            self.handover_end,
            self.drop_vips,
            self.final_garp,
        ])
    }

    /// Stops `timer` and returns its expiry time if it has expired.
    pub fn take(timer: &mut Option<Time>, now: Time) -> Option<Time> {
        timer.take_if(|t| *t <= now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skew_scales_with_a_second_in_v2_and_the_interval_in_v3() {
        let tenth = Duration::from_millis(100);
        assert_eq!(skew(Version::V2, 100, tenth), Duration::from_micros(609_375));
        assert_eq!(skew(Version::V3, 100, tenth), Duration::from_nanos(60_937_500));
        assert_eq!(skew(Version::V3, 255, Duration::from_secs(1)), Duration::from_nanos(3_906_250));
    }

    #[test]
    fn master_down_interval_shrinks_with_priority() {
        let params = Params::default();
        let waits: Vec<Duration> =
            (1..=254).map(|p| master_down(&params, p, params.advert_interval)).collect();
        assert!(waits.windows(2).all(|w| w[0] > w[1]));
        assert_eq!(waits[99], Duration::from_nanos(3_609_375_000));
        assert!(waits.iter().all(|w| *w > Duration::from_secs(3) && *w < Duration::from_secs(4)));
    }

    #[test]
    fn expired_timer_fires_once() {
        let mut timer = Some(Time::from_nanos(5));
        assert_eq!(Timers::take(&mut timer, Time::from_nanos(4)), None);
        assert_eq!(Timers::take(&mut timer, Time::from_nanos(5)), Some(Time::from_nanos(5)));
        assert_eq!(timer, None);
    }
}
