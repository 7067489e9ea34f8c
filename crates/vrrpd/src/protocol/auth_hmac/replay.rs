//! Sequence numbers: chooses those that this router sends, and rejects replayed ones.
//!
//! A sequence number is a timestamp. If this host's clock is stepped, its peers may still be on the old time, and rejecting each
//! other would leave two masters. The time from before a step therefore keeps running on the monotonic clock. The router uses it
//! for as long as its peers do.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::AuthError;

/// One reading of the wall clock and the monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct Clocks {
    /// The time since 1970.
    pub wall: Duration,
    /// The monotonic clock.
    pub monotonic: Time,
}

impl Clocks {
    /// Reads the clocks.
    pub fn now() -> Self {
        Self { wall: clock::unix(), monotonic: clock::now() }
    }
}

/// Unix seconds (32 bits), a binary fraction of a second (16 bits) and a counter for ties (16 bits).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sequence(pub(super) u64);

/// Converts to the unit of sequence numbers, 2^-32 s. The seconds wrap in 2106.
fn ticks(time: Duration) -> u64 {
    time.as_secs() << 32 | ((u64::from(time.subsec_nanos()) << 16) / 1_000_000_000) << 16
}

impl Sequence {
    /// Returns the signed distance from `other` to `self`, in serial number arithmetic (RFC 1982).
    fn minus(self, other: Self) -> i64 {
        self.0.wrapping_sub(other.0) as i64
    }

    fn is_after(self, other: Self) -> bool {
        self.minus(other) > 0
    }

    fn is_within(self, window: Duration, other: Self) -> bool {
        self.minus(other).unsigned_abs() <= ticks(window)
    }

    fn seconds_after(self, other: Self) -> i64 {
        self.minus(other) / (1 << 32)
    }
}

/// A setting of the wall clock, stored as its offset from the monotonic clock so that it outlasts a clock step.
#[derive(Clone, Copy, Debug)]
struct Timebase(u64);

impl Timebase {
    fn of(clocks: Clocks) -> Self {
        Self(ticks(clocks.wall).wrapping_sub(ticks(clocks.monotonic.since(Time::ZERO))))
    }

    fn at(self, now: Time) -> Sequence {
        Sequence(self.0.wrapping_add(ticks(now.since(Time::ZERO))))
    }
}

/// The sequence numbers seen from one sender. Only validly signed packets count, which bounds the number of senders.
#[derive(Clone, Copy, Debug, Default)]
struct Sender {
    accepted: Option<Sequence>,
    /// The highest sequence number seen, including those of packets that were rejected as stale.
    highest: Option<Sequence>,
}

/// The proof that a packet has passed [`ReplayGuard::check`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Fresh {
    src: IpAddr,
    sequence: Sequence,
    current: Timebase,
    before_step: Option<Timebase>,
    /// The sender's clock offset, if it exceeds half the window.
    pub(super) skew_secs: Option<i64>,
}

/// The anti-replay state of one instance. A `window` of `None` means `anti_replay monotonic`.
#[derive(Debug, Default)]
pub(super) struct ReplayGuard {
    last_sent: Option<Sequence>,
    senders: BTreeMap<IpAddr, Sender>,
    current: Option<Timebase>,
    /// The wall clock's settings before the first and the latest clock step that no peer's packet has confirmed.
    /// A backup sends nothing, so its clock may still match either.
    before_steps: [Option<Timebase>; 2],
    /// The earlier wall clock setting that the last accepted packet matched. `None` if it matched the current one.
    peer_time: Option<Timebase>,
}

impl ReplayGuard {
    /// Returns the sequence number for the next advertisement.
    pub(super) fn next(&mut self, window: Option<Duration>, clocks: Clocks) -> Sequence {
        let wall = Sequence(ticks(clocks.wall));
        self.before_steps = self.times_before_steps(window, clocks);
        self.current = Some(Timebase::of(clocks));
        let now = self.peer_time.filter(|_| window.is_some()).map_or(wall, |old| old.at(clocks.monotonic));
        // A number that is more than the window ahead would be rejected, so the sequence restarts from the clock.
        let last = self.last_sent.filter(|last| !now.is_after(*last));
        let last = last.filter(|last| window.is_none_or(|window| last.is_within(window, now)));
        *self.last_sent.insert(last.map_or(now, |last| Sequence(last.0.wrapping_add(1))))
    }

    /// Checks that a validly signed packet is neither a replay nor outside the time window.
    pub(super) fn check(
        &self,
        src: IpAddr,
        sequence: Sequence,
        window: Option<Duration>,
        clocks: Clocks,
    ) -> Result<Fresh, AuthError> {
        let wall = Sequence(ticks(clocks.wall));
        let sender = self.senders.get(&src).copied().unwrap_or_default();
        let matches = |n: Sequence, now| window.is_none_or(|window| n.is_within(window, now));
        let offset_secs = sequence.seconds_after(wall);
        let before_step = if matches(sequence, wall) {
            // A number outside the window no longer counts, or a sender whose clock was corrected would stay locked out.
            if sender.accepted.is_some_and(|last| matches(last, wall) && !sequence.is_after(last)) {
                return Err(AuthError::Replayed);
            }
            None
        } else {
            let is_unseen = sender.highest.is_none_or(|highest| sequence.is_after(highest));
            let mut old = self.times_before_steps(window, clocks).into_iter().flatten();
            let old = old.find(|old| is_unseen && matches(sequence, old.at(clocks.monotonic)));
            Some(old.ok_or(AuthError::Stale { offset_secs, sequence })?)
        };
        let is_skewed = window.is_some_and(|window| !sequence.is_within(window / 2, wall));
        let skew_secs = is_skewed.then_some(offset_secs);
        Ok(Fresh { src, sequence, current: Timebase::of(clocks), before_step, skew_secs })
    }

    pub(super) fn accept(&mut self, fresh: Fresh) {
        self.record_seen(fresh.src, fresh.sequence);
        self.senders.entry(fresh.src).or_default().accepted = Some(fresh.sequence);
        (self.current, self.peer_time) = (Some(fresh.current), fresh.before_step);
        self.before_steps = [fresh.before_step, None];
    }

    pub(super) fn record_seen(&mut self, src: IpAddr, sequence: Sequence) {
        let highest = &mut self.senders.entry(src).or_default().highest;
        *highest = highest.filter(|highest| highest.is_after(sequence)).or(Some(sequence));
    }

    fn times_before_steps(&self, window: Option<Duration>, clocks: Clocks) -> [Option<Timebase>; 2] {
        let wall = Sequence(ticks(clocks.wall));
        let has_stepped = |last: &Timebase| {
            window.is_some_and(|window| !last.at(clocks.monotonic).is_within(window / 2, wall))
        };
        let (stepped, [first, latest]) = (self.current.filter(has_stepped), self.before_steps);
        [first.or(stepped), stepped.or(latest)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOW: Option<Duration> = Some(Duration::from_secs(5));
    const PEER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 1));
    const START: i64 = 1_800_000_000;

    impl ReplayGuard {
        fn receive(
            &mut self,
            src: IpAddr,
            sequence: Sequence,
            window: Option<Duration>,
            clocks: Clocks,
        ) -> Result<Option<i64>, AuthError> {
            let result = self.check(src, sequence, window, clocks);
            self.record_seen(src, sequence);
            result.inspect(|fresh| self.accept(*fresh)).map(|fresh| fresh.skew_secs)
        }
    }

    /// The clocks after `second` seconds on a host whose wall clock is wrong by `offset` seconds.
    fn clocks(second: i64, offset: i64) -> Clocks {
        let duration = |seconds: i64| Duration::from_secs(seconds.try_into().unwrap());
        Clocks { wall: duration(START + second + offset), monotonic: Time::ZERO + duration(second) }
    }

    fn stamp(second: i64, offset: i64) -> Sequence {
        Sequence(ticks(clocks(second, offset).wall))
    }

    #[test]
    fn numbers_must_grow_and_lie_within_the_window() {
        let mut guard = ReplayGuard::default();
        let mut check = |sequence| guard.receive(PEER, sequence, WINDOW, clocks(100, 0));
        assert_eq!(
            check(stamp(100, -6)),
            Err(AuthError::Stale { offset_secs: -6, sequence: stamp(100, -6) })
        );
        assert_eq!(check(stamp(100, 6)), Err(AuthError::Stale { offset_secs: 6, sequence: stamp(100, 6) }));
        assert_eq!(check(stamp(100, -4)), Ok(Some(-4)));
        assert_eq!(check(stamp(100, 0)), Ok(None));
        assert_eq!([check(stamp(100, 0)), check(stamp(99, 0))], [Err(AuthError::Replayed); 2]);
    }

    #[test]
    fn monotonic_mode_ignores_clocks_and_their_steps() {
        let (mut sender, mut receiver) = (ReplayGuard::default(), ReplayGuard::default());
        let first = sender.next(None, clocks(0, 9999));
        let second = sender.next(None, clocks(1, -9999));
        let results = [first, second, first].map(|n| receiver.receive(PEER, n, None, clocks(2, 0)));
        assert_eq!(results, [Ok(None), Ok(None), Err(AuthError::Replayed)]);
    }

    #[test]
    fn numbers_survive_the_wrap_of_the_seconds() {
        let (mut sender, mut receiver) = (ReplayGuard::default(), ReplayGuard::default());
        for second in 0..4 {
            let now = clocks(second, (1 << 32) - START - 2);
            assert_eq!(receiver.receive(PEER, sender.next(WINDOW, now), WINDOW, now), Ok(None));
        }
    }

    /// Simulates a pair for a minute and returns the number of seconds with two masters.
    /// `offsets` gives the clock errors of the master and the backup at each second.
    fn seconds_with_two_masters(offsets: impl Fn(i64) -> (i64, i64)) -> usize {
        let (mut master, mut backup, mut last_accepted) = (ReplayGuard::default(), ReplayGuard::default(), 0);
        let has_two_masters = |second: &i64| {
            let (on_master, on_backup) = offsets(*second);
            let (on_master, on_backup) = (clocks(*second, on_master), clocks(*second, on_backup));
            if backup.receive(PEER, master.next(WINDOW, on_master), WINDOW, on_backup).is_ok() {
                last_accepted = *second;
            }
            let has_taken_over = second - last_accepted > 3;
            if has_taken_over {
                let _ = master.receive(PEER, backup.next(WINDOW, on_backup), WINDOW, on_master);
            }
            has_taken_over
        };
        (0..60).filter(has_two_masters).count()
    }

    #[test]
    fn no_clock_step_leaves_two_masters_for_longer_than_the_window() {
        let periods = [0..0, 10..12, 10..30, 10..60, 20..60];
        for step in [-86_400, -6, -4, 4, 6, 86_400] {
            for (master, backup) in periods.iter().flat_map(|a| periods.iter().map(move |b| (a, b))) {
                let offset =
                    |period: &std::ops::Range<i64>, second| step * i64::from(period.contains(&second));
                let seconds = seconds_with_two_masters(|s| (offset(master, s), offset(backup, s)));
                assert!(seconds <= 5, "{seconds} s after a step of {step} during {master:?} and {backup:?}");
            }
        }
    }

    #[test]
    fn a_clock_step_does_not_revive_packets_that_were_seen_before() {
        let mut guard = ReplayGuard::default();
        let recorded = stamp(0, 0);
        guard.next(WINDOW, clocks(0, -100));
        assert!(guard.receive(PEER, recorded, WINDOW, clocks(0, -100)).is_err());
        // The clock is corrected. 100 s later, the time from before the step reaches the recorded packet.
        assert!(guard.receive(PEER, recorded, WINDOW, clocks(100, 0)).is_err());
    }
}
