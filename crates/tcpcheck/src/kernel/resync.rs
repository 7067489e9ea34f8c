//! Decides when the whole table is read, to find the changes of other programs.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufRead, BufReader};
use std::time::Duration;

use lvs_core::ipvs::proc_ip_vs;
use lvs_core::sys::file;
use lvs_core::time::Time;

/// A shorter `--resync` would be a busy loop.
const MIN_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum time between full reads over netlink. In between, the /proc listing is compared. That is ten times faster,
/// but omits thresholds and the flags of schedulers and tunnels.
const FULL_READ_INTERVAL: Duration = Duration::from_secs(60);

/// The schedule of the resyncs.
pub(crate) struct Resync {
    interval: Duration,
    due: Time,
    /// The time of the last full read, and the hash of the /proc listing at that time. `None` after a write.
    last_read: Option<(Time, u64)>,
}

impl Resync {
    pub(super) fn new(interval: Duration, now: Time) -> Self {
        let interval = interval.max(MIN_INTERVAL);
        Self { interval, due: now + interval, last_read: None }
    }

    /// Returns the time between two resyncs.
    pub(crate) fn interval(&self) -> Duration {
        self.interval
    }

    pub(crate) fn deadline(&self) -> Time {
        self.due
    }

    pub(crate) fn postpone_if_due(&mut self, until: Time, now: Time) {
        if self.due <= now {
            self.due = until;
        }
    }

    /// Makes the next resync read the whole table, but only after a full interval.
    pub(super) fn restart(&mut self, now: Time) {
        (self.due, self.last_read) = (now + self.interval, None);
    }

    /// Makes sure that the whole table is read by this time.
    pub(crate) fn require_by(&mut self, time: Time) {
        (self.due, self.last_read) = (self.due.min(time), None);
    }

    pub(super) fn record_write(&mut self) {
        self.last_read = None;
    }

    /// Schedules the next resync. Returns false if the /proc listing shows that this one needs no full read.
    pub(crate) fn begin(&mut self, now: Time) -> bool {
        self.due = now + self.interval;
        // Hashing before the read lets the next resync detect a concurrent change.
        let listing = hash_of_listing();
        if self.last_read.is_some_and(|(time, hash)| now < time + FULL_READ_INTERVAL && listing == Some(hash))
        {
            return false;
        }
        self.last_read = listing.map(|hash| (now, hash));
        true
    }
}

/// Returns a hash of the table's /proc listing, ignoring connection counts.
fn hash_of_listing() -> Option<u64> {
    let mut hasher = DefaultHasher::new();
    for line in BufReader::new(file::open(proc_ip_vs::PATH).ok()?).lines() {
        proc_ip_vs::stable_fields(&line.ok()?).for_each(|word| word.hash(&mut hasher));
    }
    Some(hasher.finish())
}
