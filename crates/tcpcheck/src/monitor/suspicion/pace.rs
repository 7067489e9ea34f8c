//! When to look at the connections: often, but for a small share of the time, and not at all without traffic.

use std::time::Duration;

use lvs_core::time::Time;

/// The shortest time from the begin of one look to that of the next. A death shows in the first whole one after it.
const INTERVAL: Duration = Duration::from_millis(125);
/// The same without traffic, when only the sums are read.
const IDLE_INTERVAL: Duration = Duration::from_millis(250);
/// The looks take one part in so many of the time; for thousands of services they come less often. To wake up for each part costs
/// something too: all in all it is a hundredth.
const SHARE: u32 = 150;
/// The longest pause after a part of a look, which may have taken long only because this host had other things to do. Cheap
/// looks save up as much, so that one slow part does not put off the next look.
const LONGEST_PAUSE: Duration = Duration::from_millis(500);
/// Without traffic the sums stand still for so long, and there is nothing to look at. The kernel brings them up to date every 2 s.
const QUIET: Duration = Duration::from_secs(5);

/// What the next moment depends on.
#[derive(Debug, Default)]
pub(crate) struct Pace {
    /// When the last look began.
    begun: Time,
    /// When the looks so far have taken no more than their share.
    paid: Time,
    /// The sums of all that IPVS counts, and when they changed last.
    sums: Vec<u8>,
    traffic: Time,
}

impl Pace {
    /// Whether to look now, given the sums; none where they cannot be read.
    pub(crate) fn begin(&mut self, sums: Vec<u8>, now: Time) -> bool {
        self.begun = now;
        if sums.is_empty() || std::mem::replace(&mut self.sums, sums) != self.sums {
            self.traffic = now;
        }
        self.has_traffic()
    }

    fn has_traffic(&self) -> bool {
        self.begun <= self.traffic + QUIET
    }

    /// When to go on after a part of a look, or to look again if it was the last one.
    pub(crate) fn next(&mut self, began: Time, ended: Time, was_last: bool) -> Time {
        self.paid = self.paid.max(ended - LONGEST_PAUSE) + (ended.since(began) * SHARE).min(LONGEST_PAUSE);
        let next = self.paid.max(ended);
        let interval = if self.has_traffic() { INTERVAL } else { IDLE_INTERVAL };
        if was_last { next.max(self.begun + interval) } else { next }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    /// How many looks begin in a minute, and how long they take in all: each has so many parts, and `sums` tells the sums at a second.
    fn minute(parts: u32, part: Duration, sums: impl Fn(u64) -> u64) -> (u32, Duration) {
        let (mut pace, mut now, mut looks, mut work) = (Pace::default(), Time::ZERO, 0, Duration::ZERO);
        while now < Time::ZERO + MINUTE {
            if !pace.begin(sums(now.as_nanos() / 1_000_000_000).to_string().into_bytes(), now) {
                now = pace.next(now, now, true);
                continue;
            }
            looks += 1;
            for n in 1..=parts {
                work += part;
                now = pace.next(now, now + part, n == parts);
            }
        }
        (looks, work)
    }

    #[test]
    fn looks_take_a_hundredth_of_the_time_at_most() {
        let micros = Duration::from_micros;
        let small = minute(1, micros(50), |second| second);
        assert_eq!(small, (480, micros(50) * 480), "eight a second");
        for parts in [10, 100] {
            let (looks, work) = minute(parts, micros(1000), |second| second);
            assert!(looks > 0 && work <= (MINUTE + MINUTE / 10) / SHARE, "{parts}: {looks} looks, {work:?}");
        }
    }

    #[test]
    fn a_look_that_was_held_up_does_not_put_off_the_next_and_many_do() {
        let (mut pace, mut now) = (Pace::default(), Time::ZERO + MINUTE);
        let pauses = [500, 500, 4000, 500, 4000, 4000, 4000].map(|micros| {
            pace.begin(Vec::new(), now);
            let next = pace.next(now, now + Duration::from_micros(micros), true);
            next.since(std::mem::replace(&mut now, next)).as_millis()
        });
        assert_eq!(pauses, [125, 125, 125, 125, 329, 500, 500]);
    }

    #[test]
    fn nothing_is_looked_at_where_there_is_no_traffic() {
        assert_eq!(minute(1, Duration::ZERO, |_| 0).0, 41, "until five seconds are over");
        assert_eq!(minute(1, Duration::ZERO, |second| u64::from(second >= 50)).0, 82, "it begins again");
    }
}
