//! Runs the standby connection of a `--via vip` probe only while that probe fails or is ignored.
//!
//! Unlike a probe, a connection reaches the application. MariaDB, for example, blocks a host that aborts too many.

use lvs_core::time::Time;

use super::vip_probes::{Purpose, Role};
use crate::monitor::service::services::Services;
use crate::monitor::{CheckSet, EngineCommand, MonitoredServer};

/// Makes the unneeded standbys idle after a start or a reload, and returns the commands that stop them.
pub(in crate::monitor) fn stop_unneeded(
    checks: &mut CheckSet,
    services: &Services,
    now: Time,
) -> Vec<EngineCommand> {
    let mut commands = Vec::new();
    for number in 0..checks.end() as u32 {
        if idle_if_unneeded(checks, services, number, now) {
            commands.push(EngineCommand::Stop(number));
        }
    }
    commands
}

/// Makes a check idle if none of its servers needs it. Returns true if it is idle.
pub(in crate::monitor) fn idle_if_unneeded(
    checks: &mut CheckSet,
    services: &Services,
    number: u32,
    now: Time,
) -> bool {
    let Some(check) = checks.get(number) else { return false };
    // `--announce` may be waiting for a rising check.
    let is_idle = !check.state.is_rising(now)
        && !check.servers.iter().any(|id| needs(services.server(*id), number, checks));
    if let Some(check) = checks.get_mut(number) {
        check.is_idle = is_idle;
    }
    is_idle
}

fn needs(server: &MonitoredServer, number: u32, checks: &CheckSet) -> bool {
    let Some(probe) = server.probe_check().and_then(|probe| checks.get(probe)) else { return true };
    let is_standby = server.all_checks().any(|own| own == (number, Purpose::Standby));
    !is_standby || server.probe().role != Role::Counts || probe.state.failures() > 0
}

/// Adds the commands that start the idle standbys of a real server to `starts`, if `observed` is its probe and has
/// failed. `was_up` is the state of that check before the attempt.
pub(in crate::monitor) fn start(
    checks: &mut CheckSet,
    server: &MonitoredServer,
    observed: u32,
    was_up: bool,
    now: Time,
    starts: &mut Vec<EngineCommand>,
) {
    if server.probe_check() != Some(observed) {
        return;
    }
    let Some(since) = checks.get(observed).and_then(|probe| probe.state.failing_since()) else { return };
    for (number, _) in server.all_checks() {
        let Some(standby) = checks.get_mut(number).filter(|check| check.is_idle) else {
            continue;
        };
        standby.is_idle = false;
        standby.state.continue_after_failure(was_up, since, now);
        (standby.suspicion, standby.response_times) = (None, None);
        standby.attempts.continue_after_probe();
        starts.push(EngineCommand::Start(number, now));
    }
}
