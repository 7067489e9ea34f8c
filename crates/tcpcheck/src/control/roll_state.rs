//! Describes a real server to `tcpcheck roll`.

use lvs_core::ipvs::table::ServiceKey;
use lvs_protocol::tcpcheck::{CheckHistory, DrainMode, DrainOwner, Drained, RequestError, RollState};

use crate::config::build_checks::servers;
use crate::config::service_names::name;
use crate::control::spare_capacity::{can_spare_kept_servers, has_quorum_with};
use crate::monitor::Monitor;

/// Responds to `Request::RollState`.
pub(crate) fn roll_state(monitor: &Monitor, selected: Drained) -> Result<RollState, RequestError> {
    let drains = monitor.drains().with(selected, DrainMode::Graceful);
    let owner =
        if monitor.drains().of_rolls().contains(&selected) { DrainOwner::Roll } else { DrainOwner::Other };
    let history = check_history(monitor, selected);
    let mut state = RollState { is_passing: true, history, ..RollState::default() };
    for (id, vs, server) in servers(monitor.config()).filter(|(_, _, s)| selected.selects(*s.endpoint)) {
        let (service, health) = (&monitor.services()[id.vs as usize], monitor.server(id).health());
        if health.drained {
            state.drained_by = Some(owner);
        }
        if health.weight.unwrap_or(*server.weight) == 0 || service.is_manually_idle(id.rs) {
            state.idle_in = Some(name(vs));
        }
        // A busy server recovers as soon as it is drained, which must not stop its update.
        let has_recovered =
            health.drained && monitor.server(id).changed() > monitor.server(id).drain_changed();
        let is_spare = has_quorum_with(monitor, id.vs as usize, &drains)
            || ((health.kept || has_recovered) && can_spare_kept_servers(monitor, id.vs as usize, &drains));
        if monitor.server(id).counts_as_up() && !is_spare {
            state.needed_by = Some(name(vs));
        }
        if monitor.checks_of(id).all(|check| check.key.task.only_connects() || check.key.task.needs_proof()) {
            let checks = if monitor.checks_of(id).next().is_some() { "only a TCP check" } else { "no check" };
            state.weak_checks = Some(format!("{} has {checks}", *server.endpoint));
        }
        state.is_passing &= monitor.is_passing(id);
        state.real_servers.extend(vs.real_servers.iter().map(|other| other.endpoint.addr));
        for key in service.keys() {
            if let ServiceKey::Addr { vip, .. } = key {
                state.vips.insert(vip.addr);
            }
        }
    }
    if state.real_servers.is_empty() { Err(RequestError::UnknownServer(selected)) } else { Ok(state) }
}

fn check_history(monitor: &Monitor, selected: Drained) -> CheckHistory {
    let mut history = CheckHistory::default();
    let mut not_passing = Vec::new();
    for (id, ..) in servers(monitor.config()).filter(|(_, _, s)| selected.selects(*s.endpoint)) {
        let server = monitor.server(id);
        history.is_down |= !server.health().up;
        history.is_up |= server.health().up;
        history.went_down = history.went_down.max(server.died().map(|(time, _)| time.as_nanos()));
        for check in monitor.checks_of(id) {
            let times = check.attempts.failure_times();
            history.latest.merge(times);
            if !check.is_agent_of(monitor.endpoint(id)) {
                history.own_503 = history.own_503.max(times.first_503);
            }
        }
        if !monitor.is_passing(id) {
            not_passing.push(id);
        }
    }
    history.is_only_slow = !not_passing.is_empty() && not_passing.iter().all(|id| monitor.is_only_slow(*id));
    history
}
