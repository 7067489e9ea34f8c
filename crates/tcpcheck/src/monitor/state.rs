//! The monitor's data: its checks and virtual servers, with their accessors.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lvs_core::conf::Config;
use lvs_core::conf::model::{BfdSession, TrackFile};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::text::pluralize;
use lvs_core::time::Time;
use smallvec::SmallVec;

use crate::checks::Task;
use crate::checks::attempt_history::AttemptHistory;
use crate::checks::latency_histogram::Histogram;
use crate::checks::outcome::{Reason, RequestedWeight};
use crate::checks::response_times::ResponseTimes;
use crate::checks::up_down_state::CheckState;
use crate::checks::via_vip::VipTrust;
use crate::config::build_checks::{CheckKey, ServerId};
use crate::config::options::{FailurePolicy, Options};
use crate::config::server_order::ServerOrder;
use crate::config::service_names::name;
use crate::config::zero_weight::StickyClients;
use crate::drain::drain_list::DrainList;
use crate::monitor::check::attempts::Attempts;
use crate::monitor::check::provisional_checks::SameCheck;
use crate::monitor::event::{Event, EventKind};
use crate::monitor::server::slow_start;
use crate::monitor::service::deferred_mh_services::DeferredServices;
use crate::monitor::service::services::Services;
use crate::monitor::{MonitoredServer, MonitoredService};

/// A health check with its current state and counters.
#[derive(Debug)]
pub(crate) struct MonitoredCheck {
    /// The check's type, parameters and schedule.
    pub key: CheckKey,
    /// The real servers that use this check.
    pub servers: SmallVec<[ServerId; 1]>,
    /// True for a standby that does not run, because its `--via vip` probe passes.
    pub is_idle: bool,
    /// For a `--via vip` probe that may be ignored: whether its server normally accepts it.
    pub(super) vip_trust: VipTrust,
    /// The up/down state machine.
    pub state: CheckState,
    /// What the past attempts have shown.
    pub attempts: Attempts,
    /// Why the latest attempt failed, if it was counted as passed.
    pub excused: Option<Box<Reason>>,
    /// The weight requested by the last passed attempt (`misc_dynamic`, FILE_CHECK).
    pub(super) weight: Option<RequestedWeight>,
    /// Why the last fast probe failed, until a probe or an attempt passes.
    pub(super) suspicion: Option<Box<Reason>>,
    /// True if another server responded while that probe failed, which shows that this director was not cut off.
    pub(super) has_witness: bool,
    /// Limits the fast probes that the attempts start.
    pub(super) history: AttemptHistory,
    /// Present only if a service of the check has `--suspect-after`.
    pub(super) response_times: Option<Box<ResponseTimes>>,
}

/// Tracks the health of all real servers.
#[derive(Default)]
pub(crate) struct Monitor {
    pub(super) config: Arc<Config>,
    pub(super) options: Options,
    pub(super) order: Arc<ServerOrder>,
    pub(super) services: Services,
    /// The checks, indexed by number. A removed check leaves `None`.
    pub(super) checks: Vec<Option<MonitoredCheck>>,
    /// When the latest attempt of any check has finished.
    pub(super) last_outcome_at: Time,
    pub(super) drains: DrainList,
    /// True if the admin is known to leave `expire_quiescent_template` off. It is read only while there are suspects.
    pub(super) keeps_bound_clients: bool,
    /// The virtual servers that had an overdue real server when they were last settled.
    pub(super) overdue_services: BTreeSet<u32>,
    /// True if the manual edits, kept servers or blocked probes of a virtual server have changed since the state file was written.
    pub(super) is_unsaved: bool,
    /// Services to remove with the next table update.
    pub(super) gone: BTreeSet<ServiceKey>,
    /// Owned services whose configuration blocks were skipped because of errors. They are left unchanged.
    pub(super) reserved: BTreeSet<ServiceKey>,
    /// The events that the next `settle` returns.
    pub(super) events: Vec<Event>,
    pub(super) slow_starts: slow_start::SlowStarts,
    pub(super) latencies: Histogram,
    /// The number of failed attempts since startup, including those of removed checks.
    pub(super) failures: u64,
    /// The provisional checks that have passed.
    pub(super) proven: BTreeSet<SameCheck>,
    /// Virtual servers whose checks are suspended.
    pub(super) suspended: BTreeSet<u32>,
    pub(super) deferred: DeferredServices,
}

impl Monitor {
    /// Returns the active configuration.
    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    pub(crate) fn options(&self) -> &Options {
        &self.options
    }

    /// Returns true if `--reset-after` moves the sticky clients of a failed server in any service.
    pub(crate) fn moves_sticky_clients(&self) -> bool {
        let mut sticky = self.services().iter().filter(|service| service.config().persistence.is_some());
        sticky.any(|service| self.failure_policy(service).sticky_clients() == StickyClients::Move)
    }

    /// Returns what the options do with a failed server of this virtual server.
    pub(crate) fn failure_policy(&self, service: &MonitoredService) -> FailurePolicy {
        self.options.failure_policy(service.keys())
    }

    /// Takes over the options that a reload can change. The reload that follows applies them to all services.
    pub(crate) fn set_options(&mut self, options: Options) {
        let Options { reset_after, has_default_reset, suspect_after, fail_open, .. } = options;
        self.options =
            Options { reset_after, has_default_reset, suspect_after, fail_open, ..self.options.clone() };
    }

    /// Returns when [`Self::advance_slow_starts`] should run next.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.slow_starts.deadline()
    }

    /// Returns the virtual servers, in configuration order.
    pub(crate) fn services(&self) -> &[MonitoredService] {
        self.services.all()
    }

    /// Returns the state of a real server.
    pub(crate) fn server(&self, id: ServerId) -> &MonitoredServer {
        self.services[id.vs].server(id.rs)
    }

    /// Returns the order in which real servers are added to the table.
    pub(crate) fn order(&self) -> &Arc<ServerOrder> {
        &self.order
    }

    /// Returns the latency histogram of passed attempts.
    pub(crate) fn latencies(&self) -> &Histogram {
        &self.latencies
    }

    /// Returns the number of failed attempts since startup.
    pub(crate) fn failures(&self) -> u64 {
        self.failures
    }

    /// Iterates over all configured IPVS services.
    pub(crate) fn all_keys(&self) -> impl Iterator<Item = ServiceKey> {
        self.services().iter().flat_map(MonitoredService::keys).copied()
    }

    /// Iterates over the services that the next table update removes.
    pub(crate) fn leaving(&self) -> impl Iterator<Item = ServiceKey> {
        self.gone.iter().copied()
    }

    /// Returns the check with this number, unless it has been removed.
    pub(crate) fn check(&self, check: u32) -> Option<&MonitoredCheck> {
        self.checks.get(check as usize)?.as_ref()
    }

    pub(crate) fn checks(&self) -> impl Iterator<Item = &MonitoredCheck> {
        self.checks.iter().flatten()
    }

    /// Iterates over all checks with their numbers.
    pub(crate) fn numbered_checks(&self) -> impl Iterator<Item = (u32, &MonitoredCheck)> {
        (0..).zip(&self.checks).filter_map(|(number, check)| Some((number, check.as_ref()?)))
    }

    /// Returns the distinct files that FILE_CHECKs track.
    pub(crate) fn files(&self) -> Vec<TrackFile> {
        let mut files = BTreeMap::new();
        for check in self.checks() {
            if let Task::File(check) = &*check.key.task {
                files.entry(check.file.name.as_str()).or_insert(&check.file);
            }
        }
        files.into_values().cloned().collect()
    }

    /// Returns the distinct sessions that BFD_CHECKs follow.
    pub(crate) fn bfd_sessions(&self) -> Vec<BfdSession> {
        let mut sessions = BTreeMap::new();
        for check in self.checks() {
            if let Task::Bfd(session) = &*check.key.task {
                sessions.entry(session.name.as_str()).or_insert(&**session);
            }
        }
        sessions.into_values().cloned().collect()
    }

    /// Returns the exclusive upper bound of the check numbers.
    pub(crate) fn check_count(&self) -> usize {
        self.checks.len()
    }

    /// Names the first real server of a check for the log, with the number of other servers that share the check.
    pub(crate) fn server_of(&self, check: &MonitoredCheck) -> String {
        let of = |u: &ServerId| {
            format!("{}: real server {}", name(self.services[u.vs].config()), self.endpoint(*u))
        };
        let first = check.servers.first().map(of).unwrap_or_default();
        match check.servers.iter().count() {
            0 | 1 => first,
            n => format!("{first} (and {})", pluralize(n - 1, "other")),
        }
    }

    /// Iterates over the checks that decide the state of a real server.
    pub(crate) fn checks_of(&self, id: ServerId) -> impl Iterator<Item = &MonitoredCheck> {
        self.server(id).checks().filter_map(|c| self.check(c))
    }

    /// Returns the numbers of a virtual server's checks that are down or have no outcome yet.
    pub(crate) fn unsettled_checks(&self, vs: usize) -> impl Iterator<Item = u32> {
        let all = self.services()[vs].servers().flat_map(|(.., server)| server.checks());
        all.filter(|c| self.check(*c).is_some_and(|c| c.attempts.last().is_none() || !c.state.is_up()))
    }

    pub(super) fn add_event(&mut self, vs: u32, kind: EventKind) {
        self.events.push(self.services[vs].event(kind));
    }
}
