//! Spreads the checks of a saved table's server evenly over their interval, so that one of them notices a failure sooner.
//!
//! One check leads and keeps its own schedule. The others follow it at fixed offsets, to which they return after each
//! passed attempt, because retries shift them. The checks of a keepalived.conf keep the timing that the file gives them.

use std::time::Duration;

use lvs_core::time::Time;
use smallvec::SmallVec;

use crate::checks::Task;
use crate::monitor::service::services::Services;
use crate::monitor::{CheckSet, MonitoredCheck};

/// Checks with a shorter interval would gain nothing from being spread.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// Moves the next attempt of a check towards its offset. The attempt that has just ended was due at `previous`.
pub(in crate::monitor) fn spread(
    checks: &mut CheckSet,
    services: &Services,
    number: u32,
    previous: Time,
    now: Time,
) {
    let Some(phase) = wanted_phase(checks, services, number) else { return };
    let Some(check) = checks.get_mut(number) else { return };
    let due = next_in_phase(previous, phase, check.key.schedule.interval);
    if due > now {
        check.state.set_due(due);
    }
}

/// Returns a time at which a check should run, give or take whole intervals. Returns `None` if it follows no other check.
fn wanted_phase(checks: &CheckSet, services: &Services, number: u32) -> Option<Time> {
    let check = checks.get(number)?;
    let id = *check.servers.first()?;
    // Only the servers of a keepalived.conf have a source location.
    if services[id.vs].config().real_servers[id.rs as usize].endpoint.is_written() {
        return None;
    }
    let is_passing = |check: &MonitoredCheck| check.state.is_up() && check.state.failures() == 0;
    if check.key.schedule.interval < MIN_INTERVAL || !checks.of(services.server(id)).all(is_passing) {
        return None;
    }
    // A check that moves runs early. `--via vip` probes therefore follow, since the application does not see them.
    let is_probe = |own: u32| checks.get(own).is_some_and(|own| matches!(*own.key.task, Task::Vip(_)));
    let mut order: SmallVec<[u32; 4]> = services.server(id).checks().collect();
    order.sort_unstable_by_key(|own| (is_probe(*own), *own));
    let position = order.iter().position(|own| *own == number).filter(|position| *position > 0)?;
    let offset = check.key.schedule.interval / order.len() as u32 * position as u32;
    Some(checks.get(order[0])?.state.due() + offset)
}

/// Returns the first time after `previous` that is a whole number of intervals from `phase`, but leaves a gap of at least
/// half an interval. A larger move takes two attempts.
fn next_in_phase(previous: Time, phase: Time, interval: Duration) -> Time {
    let distance = i128::from(previous.as_nanos()) - i128::from(phase.as_nanos());
    let lag = Duration::from_nanos(distance.rem_euclid(interval.as_nanos() as i128) as u64);
    previous + (interval - lag).max(interval / 2)
}
