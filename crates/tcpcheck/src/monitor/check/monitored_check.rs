//! The state of one health check.

use std::sync::Arc;

use lvs_core::addr::Endpoint;
use lvs_core::time::Time;
use smallvec::SmallVec;

use super::attempts::Attempts;
use crate::checks::Task;
use crate::checks::attempt_history::AttemptHistory;
use crate::checks::outcome::{Reason, RequestedWeight};
use crate::checks::response_times::ResponseTimes;
use crate::checks::up_down_state::{CheckState, InitialState};
use crate::checks::via_vip::VipTrust;
use crate::config::build_checks::{CheckKey, ConfiguredCheck, ServerId};

/// Returns whether a real server was up before the current configuration, or `None` if the server is new.
pub(in crate::monitor) type WasUp<'a> = &'a dyn Fn(ServerId) -> Option<bool>;

/// A health check with its current state and counters.
#[derive(Debug)]
pub(crate) struct MonitoredCheck {
    /// The check's type, parameters and schedule.
    pub key: CheckKey,
    /// The real servers that use this check.
    pub servers: SmallVec<[ServerId; 1]>,
    /// True for a standby that does not run, because its `--via vip` probe passes.
    pub is_idle: bool,
    /// For a probe or a check of a host that may be ignored: whether its server normally answers it.
    pub(in crate::monitor) vip_trust: VipTrust,
    /// The up/down state machine.
    pub state: CheckState,
    /// What the past attempts have shown.
    pub attempts: Attempts,
    /// Why the latest attempt failed, if it was counted as passed.
    pub excused: Option<Box<Reason>>,
    /// The weight requested by the last passed attempt (`misc_dynamic`, FILE_CHECK).
    pub(in crate::monitor) weight: Option<RequestedWeight>,
    /// Why the last fast probe failed, until a probe or an attempt passes.
    pub(in crate::monitor) suspicion: Option<Box<Reason>>,
    /// True if another server responded while that probe failed, which shows that this director was not cut off.
    pub(in crate::monitor) has_witness: bool,
    /// Limits the fast probes that the attempts start.
    pub(in crate::monitor) history: AttemptHistory,
    /// Present only if a service of the check has `--suspect-after`.
    pub(in crate::monitor) response_times: Option<Box<ResponseTimes>>,
}

impl MonitoredCheck {
    /// Creates the state of a check that has no predecessor.
    pub(in crate::monitor) fn new(wanted: ConfiguredCheck, known: WasUp<'_>, seed: u64, now: Time) -> Self {
        let ConfiguredCheck { key, servers } = wanted;
        let initial_state = match initial_state(key.alpha, servers.iter().map(|id| known(*id))) {
            // Without BIRD the check would never pass. With BIRD, a session that is down is reported immediately.
            InitialState::Dead if matches!(*key.task, Task::Bfd(_)) && !key.alpha => InitialState::Assumed,
            other => other,
        };
        // Vary the seed, so that adjacent servers are not checked at the same time.
        let first = servers.first().map_or(0, |id| u64::from(id.vs) << 32 | u64::from(id.rs));
        let seed = seed ^ first.wrapping_mul(0x2545_f491_4f6c_dd1d);
        let state = CheckState::new(Arc::clone(&key.schedule), initial_state, seed, now);
        Self {
            key,
            servers,
            is_idle: false,
            vip_trust: VipTrust::Unknown,
            state,
            attempts: Attempts::default(),
            excused: None,
            weight: None,
            suspicion: None,
            has_witness: false,
            history: AttemptHistory::default(),
            response_times: None,
        }
    }

    /// Returns true if this check asks another port than the server's own, such as a replica's health agent.
    pub(crate) fn is_agent_of(&self, server: Endpoint) -> bool {
        server.port != 0 && self.key.task.dial().is_some_and(|dial| dial.to.port != server.port)
    }
}

/// Returns the initial state of a check, given whether its servers were up before.
fn initial_state(alpha: bool, servers: impl Iterator<Item = Option<bool>>) -> InitialState {
    let known: Vec<_> = servers.flatten().collect();
    match (known.contains(&true), known.is_empty() && !alpha) {
        (true, _) => InitialState::Alive,
        (false, true) => InitialState::Assumed,
        (false, false) if known.is_empty() => InitialState::Unproven,
        (false, false) => InitialState::Dead,
    }
}
