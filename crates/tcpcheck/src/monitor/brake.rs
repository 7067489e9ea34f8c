//! `--brake`: limits how many real servers of a virtual server are removed at once.

use lvs_core::desired::ServerHealth;
use lvs_core::time::Time;

use super::Monitor;

impl Monitor {
    /// Returns how many real servers of a virtual server `--brake` allows to be out at once. The minimum is one.
    pub(super) fn max_removed(&self, vs: usize) -> usize {
        let all = self.servers[vs].len();
        self.options.brake_percent.map_or(all, |percent| (all * usize::from(percent) / 100).max(1))
    }
}

/// Applies `--brake`. When many servers fail at once, the cause is more likely on the director.
///
/// At most `max_removed` servers are removed: first those without clients, then the others in the order in which they failed.
/// The rest stay in the table. Returns the number of failed servers that stay, if that number changed.
pub(super) fn brake(
    servers: &mut [ServerHealth],
    max_removed: usize,
    serves: impl Fn(usize) -> bool,
    died: impl Fn(usize) -> Time,
) -> Option<usize> {
    let before = servers.iter().filter(|h| h.kept).count();
    let mut down: Vec<_> = (0..servers.len()).filter(|r| !servers[*r].up).collect();
    down.sort_by_key(|r| (serves(*r), died(*r), *r));
    servers.iter_mut().for_each(|h| h.kept = false);
    // Keep only servers that have clients, so that the brake never adds a failed server to the table.
    for r in down.iter().skip(max_removed).filter(|r| serves(**r)) {
        servers[*r].kept = true;
    }
    let kept = servers.iter().filter(|h| h.kept).count();
    (kept != before).then_some(kept)
}
