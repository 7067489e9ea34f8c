//! `--slow-start`: raises the weight of a recovered server gradually. Otherwise the least-connection schedulers would send
//! it every new connection.

use std::collections::BTreeMap;
use std::time::Duration;

use lvs_core::conf::model::{RealServer, VirtualServer};
use lvs_core::time::Time;

use crate::config::build_checks::{ServerId, servers};
use crate::monitor::Monitor;

/// The time between two weight increases.
const STEP_INTERVAL: Duration = Duration::from_millis(250);

/// The servers that are in slow start.
#[derive(Debug, Default)]
pub(in crate::monitor) struct SlowStarts {
    ramps: BTreeMap<ServerId, Ramp>,
    /// When the next weight increase is due.
    next: Option<Time>,
}

/// The weight ramp of one server.
#[derive(Clone, Copy, Debug)]
struct Ramp {
    since: Time,
    /// The part of the ramp that was already complete at `since`.
    before: Duration,
    /// The duration of the whole ramp.
    total: Duration,
}

impl Ramp {
    /// Returns the current share of the full weight, in thousandths.
    fn share(&self, now: Time) -> u16 {
        let share_of =
            (self.before + now.since(self.since)).as_millis() * 1000 / self.total.as_millis().max(1);
        u16::try_from(share_of.min(1000)).unwrap_or(1000)
    }
}

/// Returns `found` as a share of the full weight, in thousandths. Returns `None` if `found` is 0 or already the full weight.
pub(in crate::monitor) fn share_of(found: u32, full: u32) -> Option<u16> {
    // Rounded up: the weight must not fall below the one that was found.
    let share = (u64::from(found) * 1000).div_ceil(u64::from(full.max(1)));
    (0 < found && found < full).then_some(u16::try_from(share).unwrap_or(1000))
}

impl SlowStarts {
    /// Starts or cancels the ramp of a server that went up or down. Returns its share of the full weight in thousandths.
    pub(in crate::monitor) fn changed(&mut self, id: ServerId, up: bool, now: Time, total: Duration) -> u16 {
        if !up || total.is_zero() {
            self.ramps.remove(&id);
            return 1000;
        }
        self.add_ramp(id, Ramp { since: now, before: Duration::ZERO, total });
        1
    }

    /// Continues a server's weight ramp from `share`, in thousandths of the full weight.
    pub(in crate::monitor) fn resume(&mut self, id: ServerId, share: u16, now: Time, total: Duration) {
        self.add_ramp(id, Ramp { since: now, before: total * u32::from(share) / 1000, total });
    }

    fn add_ramp(&mut self, id: ServerId, ramp: Ramp) {
        self.ramps.insert(id, ramp);
        let first = ramp.since + STEP_INTERVAL;
        self.next = Some(self.next.map_or(first, |n| n.min(first)));
    }

    /// Returns each server's new weight in thousandths of its full weight if an increase is due, and ends the ramps
    /// that are complete.
    pub(in crate::monitor) fn tick(&mut self, now: Time) -> Vec<(ServerId, u16)> {
        if self.next.is_none_or(|n| n > now) {
            return Vec::new();
        }
        let shares: Vec<_> = self.ramps.iter().map(|(id, ramp)| (*id, ramp.share(now))).collect();
        self.ramps.retain(|_, g| g.share(now) < 1000);
        self.next = (!self.ramps.is_empty()).then(|| now + STEP_INTERVAL);
        shares
    }

    /// Returns when [`Self::tick`] should run next.
    pub(in crate::monitor) fn deadline(&self) -> Option<Time> {
        self.next
    }

    /// Updates the server IDs after a reload, given (new, old) pairs. Several new IDs may share an old one.
    pub(in crate::monitor) fn renumber(&mut self, servers: impl Iterator<Item = (ServerId, ServerId)>) {
        let old = std::mem::take(&mut self.ramps);
        self.ramps = servers.filter_map(|(id, was)| Some((id, *old.get(&was)?))).collect();
    }
}

impl Monitor {
    /// Advances the weights of servers in slow start.
    pub(crate) fn advance_slow_starts(&mut self, now: Time) {
        for (id, share) in self.slow_starts.tick(now) {
            self.services.edit_server(id).set_share(share);
        }
    }

    /// Continues the ramps of servers that have a partial weight in the kernel's existing table.
    pub(in crate::monitor) fn continue_slow_starts(&mut self, found: &[Option<Vec<Option<u32>>>], now: Time) {
        let Some(total) = self.options.slow_start.filter(|total| !total.is_zero()) else { return };
        let partial_share = |(id, _, server): (ServerId, &VirtualServer, &RealServer)| {
            let weight = found[id.vs as usize].as_ref()?[id.rs as usize]?;
            // A weight set by a `misc_dynamic` script or a FILE_CHECK does not indicate a ramp.
            let is_dynamic = self.checks_of(id).any(|c| c.key.task.sets_weights());
            Some((id, share_of(weight, *server.weight).filter(|_| !is_dynamic)?))
        };
        let parts: Vec<_> = servers(&self.config).filter_map(partial_share).collect();
        for (id, share) in parts {
            self.services.edit_server(id).set_share(share);
            self.slow_starts.resume(id, share, now, total);
        }
    }
}
