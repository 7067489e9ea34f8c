//! The monitor's data: its checks and virtual servers, with their accessors.

use std::collections::BTreeSet;
use std::sync::Arc;

use lvs_core::conf::Config;
use lvs_core::text::pluralize;
use lvs_core::time::Time;

use crate::config::build_checks::ServerId;
use crate::config::options::{FailurePolicy, Options};
use crate::config::server_order::ServerOrder;
use crate::config::service_names::name;
use crate::config::zero_weight::StickyClients;
use crate::drain::drain_list::DrainList;
use crate::monitor::event::{Event, EventKind};
use crate::monitor::server::slow_start;
use crate::monitor::service::deferred_mh_services::DeferredServices;
use crate::monitor::service::services::Services;
use crate::monitor::{CheckSet, MonitoredCheck};
use crate::monitor::{MonitoredServer, MonitoredService};

/// Tracks the health of all real servers.
#[derive(Default)]
pub(crate) struct Monitor {
    pub(super) config: Arc<Config>,
    pub(super) options: Options,
    pub(super) order: Arc<ServerOrder>,
    pub services: Services,
    pub checks: CheckSet,
    /// When the latest attempt of any check has finished.
    pub(super) last_outcome_at: Time,
    pub(super) drains: DrainList,
    /// True if the admin is known to leave `expire_quiescent_template` off. It is read only while there are suspects.
    pub(super) keeps_bound_clients: bool,
    /// The virtual servers that had an overdue real server when they were last settled.
    pub(super) overdue_services: BTreeSet<u32>,
    /// The events that the next `settle` returns.
    pub(super) events: Vec<Event>,
    pub(super) slow_starts: slow_start::SlowStarts,
    pub deferred: DeferredServices,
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
        let Options { reset_after, has_default_reset, suspect_after, fail_open, timings, .. } = options;
        self.options = Options {
            reset_after,
            has_default_reset,
            suspect_after,
            fail_open,
            timings,
            ..self.options.clone()
        };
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
        self.services.server(id)
    }

    /// Returns the order in which real servers are added to the table.
    pub(crate) fn order(&self) -> &Arc<ServerOrder> {
        &self.order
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
        self.checks.of(self.server(id))
    }

    /// Returns the numbers of a virtual server's checks that are down or have no outcome yet.
    pub(crate) fn unsettled_checks(&self, vs: usize) -> impl Iterator<Item = u32> {
        let all = self.services()[vs].servers().flat_map(|(.., server)| server.checks());
        all.filter(|c| self.checks.get(*c).is_some_and(|c| c.attempts.last().is_none() || !c.state.is_up()))
    }

    pub(super) fn add_event(&mut self, vs: u32, kind: EventKind) {
        self.events.push(self.services[vs].event(kind));
    }
}
