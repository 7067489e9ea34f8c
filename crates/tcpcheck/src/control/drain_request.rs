//! The `drain` and `resume` requests of the control socket.

use std::collections::BTreeSet;

use lvs_core::conf::model::VirtualServer;
use lvs_core::text::pluralize;
use lvs_protocol::tcpcheck::{DrainMode, Drained, Guard, Request, RequestError, WARNING_PREFIX};

use crate::config::build_checks::servers;
use crate::config::service_names::name;
use crate::config::zero_weight::has_fallback;
use crate::control::spare_capacity::{can_spare_kept_servers, takes_needed_capacity};
use crate::drain::drain_list::DrainList;
use crate::monitor::Monitor;

/// What a request does to the shared entries of its servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SharedEffect {
    Replace,
    /// It replaces an entry, unless it only repeats that drain.
    Repeat,
    Keep,
}

/// A valid request to drain or resume servers.
pub(crate) struct DrainRequest {
    pub servers: Vec<Drained>,
    /// The drain list after the request.
    pub drains: DrainList,
    pub shared_effect: SharedEffect,
    /// `None` resumes the servers.
    mode: Option<DrainMode>,
    /// The servers whose resume changes nothing.
    not_drained: Vec<Drained>,
}

impl DrainRequest {
    /// Validates any of the requests that change the drain list.
    pub(crate) fn of(monitor: &Monitor, request: Request) -> Result<Self, RequestError> {
        use SharedEffect::{Keep, Replace};

        let (finish, leave) = (DrainList::finish_evacuation, DrainList::leave_marks);
        match request {
            Request::Drain { servers, mode, guard } => Self::guarded(monitor, servers, mode, guard),
            Request::Resume(servers) => Self::new(monitor, servers, None),
            Request::RollDrain(server) => Self::for_roll(monitor, server),
            Request::JoinRoll { servers, guard } => {
                Self::guarded(monitor, servers, DrainMode::Graceful, guard).map(Self::owned_by_roll)
            }
            Request::BeginEvacuation(servers) => Self::begin_evacuation(monitor, servers),
            Request::FinishEvacuation(servers) => Self::finish_evacuation(monitor, servers, finish, Replace),
            Request::FinishOwnEvacuation(servers) => Self::finish_evacuation(monitor, servers, finish, Keep),
            Request::LeaveMarks(servers) => Self::finish_evacuation(monitor, servers, leave, Replace),
            Request::LeaveOwnMarks(servers) => Self::finish_evacuation(monitor, servers, leave, Keep),
            other => Err(RequestError::UnknownCommand(other.to_string())),
        }
    }

    /// Validates a request to drain `servers`, or to resume them if `mode` is `None`.
    fn new(monitor: &Monitor, servers: Vec<Drained>, mode: Option<DrainMode>) -> Result<Self, RequestError> {
        let (mut drains, mut not_drained) = (monitor.drains().clone(), Vec::new());
        for &server in &servers {
            // A drain outlasts the deletion of its server, and must still be able to end.
            let ends_drain = mode.is_none() && drains.without(server) != drains;
            if !ends_drain && monitor.services.with_server(server).next().is_none() {
                return Err(RequestError::UnknownServer(server));
            }
            if mode.is_none() && !ends_drain {
                not_drained.push(server);
            }
            drains = match mode {
                Some(mode) => drains.with(server, mode),
                None => drains.without(server),
            };
            if mode.is_none() && drains.still_drains(server) {
                return Err(RequestError::HostIsDrained(server));
            }
        }
        let shared_effect = if mode.is_some() { SharedEffect::Repeat } else { SharedEffect::Replace };
        Ok(Self { servers, drains, shared_effect, mode, not_drained })
    }

    /// Validates a drain. By default, a server that `--fail-open` keeps may leave while others have its clients.
    fn guarded(
        monitor: &Monitor,
        servers: Vec<Drained>,
        mode: DrainMode,
        guard: Guard,
    ) -> Result<Self, RequestError> {
        let request = Self::new(monitor, servers, Some(mode))?;
        let is_exempt = |index: usize| match guard {
            Guard::Redundant => {
                monitor.config().virtual_servers[index].real_servers.len() == 1
                    || can_spare_kept_servers(monitor, index, &request.drains)
            }
            Guard::All => false,
            Guard::Off => true,
        };
        request.require_quorum(monitor, is_exempt).map_err(RequestError::Guarded)?;
        Ok(request)
    }

    /// Validates the drain of a roll. It requires the quorum, except for a server that `--fail-open` keeps beside others.
    fn for_roll(monitor: &Monitor, server: Drained) -> Result<Self, RequestError> {
        let request = Self::new(monitor, vec![server], Some(DrainMode::Graceful))?;
        let is_exempt = |index| can_spare_kept_servers(monitor, index, &request.drains);
        request.require_quorum(monitor, is_exempt).map_err(RequestError::NoQuorum)?;
        Ok(request.owned_by_roll())
    }

    /// Fails with the name of a service that needs the servers, unless it is exempt.
    fn require_quorum(&self, monitor: &Monitor, is_exempt: impl Fn(usize) -> bool) -> Result<(), String> {
        let services: BTreeSet<_> =
            self.servers.iter().flat_map(|server| monitor.services.with_server(*server)).collect();
        let needs_them = |index: &usize| takes_needed_capacity(monitor, *index, &self.drains);
        match services.into_iter().filter(|index| !is_exempt(*index)).find(needs_them) {
            Some(index) => Err(name(&monitor.config().virtual_servers[index])),
            None => Ok(()),
        }
    }

    /// Makes this drain a roll's, so that it moves sticky clients, also after the roll has failed.
    fn owned_by_roll(mut self) -> Self {
        for server in &self.servers {
            self.drains.add_for_roll(*server);
        }
        Self { shared_effect: SharedEffect::Replace, ..self }
    }

    /// Validates the drain with which an evacuation begins. It requires the quorum.
    pub(crate) fn begin_evacuation(monitor: &Monitor, servers: Vec<Drained>) -> Result<Self, RequestError> {
        let mut drains = monitor.drains().clone();
        for &server in &servers {
            drains.begin_evacuation(server);
        }
        let request = Self::new(monitor, servers, Some(DrainMode::Graceful))?;
        request.require_quorum(monitor, |_| false).map_err(RequestError::Guarded)?;
        Ok(Self { drains, ..request })
    }

    /// Validates one of the last steps of an evacuation. The servers must still be drained.
    pub(crate) fn finish_evacuation(
        monitor: &Monitor,
        servers: Vec<Drained>,
        step: fn(&mut DrainList, Drained) -> bool,
        shared_effect: SharedEffect,
    ) -> Result<Self, RequestError> {
        let mut drains = monitor.drains().clone();
        for &server in &servers {
            let is_drained = match shared_effect {
                SharedEffect::Keep => drains.without_sharing(server, step),
                _ => step(&mut drains, server),
            };
            if !is_drained {
                return Err(RequestError::Resumed(server));
            }
        }
        Ok(Self { servers, drains, shared_effect, mode: Some(DrainMode::Graceful), not_drained: Vec::new() })
    }

    /// Returns the response, with a warning for each effect on other clients. The monitor must have applied the request.
    pub(crate) fn response(&self, monitor: &Monitor) -> String {
        self.servers.iter().map(|server| self.describe(*server, monitor)).collect()
    }

    fn describe(&self, server: Drained, monitor: &Monitor) -> String {
        if self.not_drained.contains(&server) {
            return format!("{server} was not drained\n");
        }

        let services = pluralize(monitor.services.with_server(server).count(), "service");
        let Some(mode) = self.mode else {
            return format!("{server} resumed in {services}\n{}", down_warning(monitor, server));
        };
        let mut text = match mode {
            DrainMode::Graceful => format!("{server} drained in {services}; its connections go on\n"),
            DrainMode::Now => format!(
                "{server} out of {services}; its connections end; back to service: tcpcheck resume {server}\n"
            ),
        };
        if self.shared_effect == SharedEffect::Repeat && monitor.drains().of_rolls().contains(&server) {
            text += &format!(
                "{WARNING_PREFIX}{server} still belongs to a roll, which resumes it after its update; \
                 to prevent that, drain it on the master\n"
            );
        }
        for index in monitor.services.with_server(server) {
            let vs = &monitor.config().virtual_servers[index];
            let warnings = [quorum_warning(monitor, index), scheduler_warning(vs, mode)];
            text.extend(
                warnings.iter().flatten().map(|why| format!("{WARNING_PREFIX}{}: {why}\n", name(vs))),
            );
        }
        text
    }
}

/// Returns a line if a resumed server gets no clients yet, and otherwise an empty string.
fn down_warning(monitor: &Monitor, selected: Drained) -> String {
    let mut own = servers(monitor.config()).filter(|(.., server)| selected.selects(*server.endpoint));
    match own.find(|(id, ..)| !monitor.server(*id).counts_as_up() && !monitor.checks.is_suspended(id.vs)) {
        Some((.., server)) => {
            format!("{WARNING_PREFIX}{} is down, and gets clients once its checks pass\n", *server.endpoint)
        }
        None => String::new(),
    }
}

fn quorum_warning(monitor: &Monitor, index: usize) -> Option<&'static str> {
    let (vs, health) = (&monitor.config().virtual_servers[index], monitor.services()[index].health());
    let mut servers = health.servers.iter().zip(&vs.real_servers);
    let uses_kept_server = servers.any(|(server, config)| server.kept && server.effective(config) > 0);
    match (health.quorum, vs.sorry.is_some(), health.live_weight(vs)) {
        (true, ..) => None,
        (false, true, _) => Some("the quorum is lost, so new clients go to the sorry server"),
        (false, false, 0) if uses_kept_server => {
            Some("no healthy real server is left, so new clients go to one that fails its check")
        }
        (false, false, 0) => Some("no real server is left, so new clients are refused"),
        (false, false, _) => Some("the quorum is lost"),
    }
}

fn scheduler_warning(vs: &VirtualServer, mode: DrainMode) -> Option<&'static str> {
    match (vs.scheduler.as_str(), mode) {
        (scheduler, DrainMode::Graceful) if !has_fallback(scheduler) => Some(
            "scheduler dh has no fallback and refuses the clients that it hashes to a drained server; \
             --now sends them to other servers",
        ),
        ("sh" | "dh" | "mh", DrainMode::Now) => {
            Some("removing a server rebuilds the hash table, which also moves clients of other servers")
        }
        _ => None,
    }
}
