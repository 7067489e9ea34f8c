//! Runs the [grace period](super::grace_period) of each failed server.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lvs_core::conf::model::{RealServer, VirtualServer};
use lvs_core::ipvs::table::Table;
use lvs_core::time::Time;

use super::grace_period::{Facts, GracePeriod, OnFailure};
use crate::config::build_checks::servers;
use crate::config::entry_endpoint;
use crate::config::options::Options;
use crate::config::service_names::name;
use crate::config::zero_weight::{Cause, StickyClients, ZeroWeight, has_fallback};
use crate::drain::drain_list::DrainList;
use crate::monitor::event::seconds;
use crate::monitor::{Monitor, MonitoredService};
use crate::sysctls::demand::{Entry, Removal, UnhealthyServers};

impl OnFailure {
    /// `quiesces` is true if the options give a failed server of this virtual server weight 0.
    fn of(server: &RealServer, is_sticky: bool, quiesces: bool, drains: &DrainList) -> Self {
        let endpoint = *server.endpoint;
        if !quiesces && !*server.inhibit_on_failure {
            return Self::Remove;
        }
        if drains.is_rolled(endpoint) {
            return Self::LetFinish;
        }

        // An evacuated server has no request left. A sticky one would need a sysctl for as long as it has templates.
        let needs_sysctl = is_sticky && !*server.inhibit_on_failure;
        if drains.contains(endpoint) && !drains.is_evacuated(endpoint) && !needs_sysctl {
            Self::LetFinish
        } else {
            Self::StartTimer
        }
    }
}

/// Returns true if a failed server stays listed because its own weight is 0.
///
/// The scheduler dh would refuse its clients, and a roll has [its own rule](crate::config::zero_weight).
fn may_park(vs: &VirtualServer, server: &RealServer, options: &Options, drains: &DrainList) -> bool {
    options.parks_idle_servers
        && *server.weight == 0
        && has_fallback(&vs.scheduler)
        && !drains.is_rolled(*server.endpoint)
}

/// Returns true if a parked server leaves after the time of a restart, and stays out until it is up.
///
/// Without `--reset-after`, only the master would remove it for its clients, and the directors would hash differently.
fn parks_briefly(vs: &VirtualServer, options: &Options) -> bool {
    !options.resets_connections() && matches!(vs.scheduler.as_str(), "sh" | "mh")
}

/// The grace periods that are running.
#[derive(Default)]
pub(in crate::monitor) struct ResetTimers {
    now: Time,
    /// When the first grace period of each virtual server ends.
    ends: BTreeMap<u32, Time>,
    /// No grace period ends before this time.
    deadline: Option<Time>,
    pub(super) notes: Vec<String>,
}

impl ResetTimers {
    /// Updates the grace periods of a virtual server, whose services are in `want`.
    pub(super) fn settle(
        &mut self,
        service: &mut MonitoredService,
        want: &Table,
        options: &Options,
        drains: &DrainList,
    ) {
        let policy = options.failure_policy(service.keys());
        let cause = Cause::Failure(policy.sticky_clients());
        let is_suitable = |key| {
            want.services
                .get(key)
                .is_some_and(|entry| ZeroWeight::in_table(key, &entry.service).suffices_for(cause))
        };
        let quiesces = policy.quiesces() && service.keys().iter().any(is_suitable);
        self.ends.remove(&service.index());

        for rs in 0..service.config().real_servers.len() as u32 {
            let (config, server) = (&service.config().real_servers[rs as usize], service.server(rs));
            let stays_out =
                server.grace_period() == GracePeriod::Over && parks_briefly(service.config(), options);
            let facts = Facts {
                health: *server.health(),
                on_failure: OnFailure::of(config, service.config().persistence.is_some(), quiesces, drains),
                may_park: !stays_out && may_park(service.config(), config, options, drains),
            };
            let period = server.grace_period().next(facts, policy.reset_after, self.now);

            match (server.grace_period(), period, policy.reset_after) {
                (_, GracePeriod::RunningSince(since), Some(limit)) => {
                    self.schedule(service.index(), since + limit);
                }
                (_, GracePeriod::Absent { until, .. }, _) => self.schedule(service.index(), until),
                (GracePeriod::RunningSince(since), GracePeriod::Over, Some(_)) => self.notes.push(format!(
                    "{}: resetting the connections of {}, which has had weight 0 for {}",
                    name(service.config()),
                    *config.endpoint,
                    seconds(self.now.since(since))
                )),
                _ => {}
            }
            service.server_mut(rs).set_grace_period(period);
        }
    }

    fn schedule(&mut self, vs: u32, end: Time) {
        let first = self.ends.entry(vs).or_insert(end);
        *first = end.min(*first);
        self.deadline = Some(self.deadline.map_or(end, |deadline| deadline.min(end)));
    }

    pub(in crate::monitor) fn deadline(&self) -> Option<Time> {
        self.deadline
    }

    /// Prepares for a reload, which renumbers the virtual servers and then settles each of them.
    pub(in crate::monitor) fn clear(&mut self) {
        self.ends.clear();
    }
}

impl Monitor {
    /// Sets the time for [`Self::settle`], and marks the virtual servers in which a grace period has ended.
    pub(crate) fn advance_reset_timers(&mut self, now: Time) {
        let timers = &mut self.reset_timers;
        timers.now = now;
        if timers.deadline.take_if(|deadline| *deadline <= now).is_none() {
            return;
        }

        for (vs, end) in std::mem::take(&mut timers.ends) {
            if end <= now {
                self.services.edit(vs);
            } else {
                timers.schedule(vs, end);
            }
        }
    }

    /// Returns the servers on which the sysctls depend. With `shares_drains`, that includes those of a roll.
    ///
    /// A sticky server with `inhibit_on_failure` does not count as failed, because that keyword asks that its clients stay.
    pub(crate) fn unhealthy_servers(&self, shares_drains: bool) -> UnhealthyServers {
        let mut unhealthy = UnhealthyServers::default();
        if !self.resets_connections() && !self.parks_idle_servers() {
            return unhealthy;
        }

        for service in self.services() {
            let moves_clients = self.failure_policy(service).sticky_clients() == StickyClients::Move;
            let is_sticky = service.config().persistence.is_some();
            for (_, config, server) in service.servers() {
                let entries = service.keys().iter().map(|key| (*key, entry_endpoint(config, key)));
                if server.counts_as_up() {
                    if is_sticky && server.health().suspected {
                        unhealthy.suspected.extend(entries);
                    }
                } else if server.grace_period().is_parked() {
                    if parks_briefly(service.config(), &self.options) {
                        unhealthy.briefly_parked.extend(entries.clone());
                    }
                    unhealthy.parked.extend(entries);
                    unhealthy.has_sticky_outage |= is_sticky;
                } else if is_sticky
                    && moves_clients
                    && !server.grace_period().has_run_out()
                    && !*config.inhibit_on_failure
                {
                    unhealthy.failed.extend(entries);
                    unhealthy.has_sticky_outage = true;
                }
            }
        }

        for server in self.rolling_sticky_servers().filter(|_| shares_drains) {
            unhealthy.rolled.extend(self.table_entries(server));
            unhealthy.has_sticky_outage = true;
        }
        if unhealthy.has_sticky_outage {
            unhealthy.own_services = self.all_keys().collect();
        }
        unhealthy
    }

    /// Removes these failed servers without waiting any longer. Those whose own weight is 0 return to the table once
    /// their clients are gone. Returns a log line for each server that `--reset-after` resets.
    pub(crate) fn end_grace_periods(
        &mut self,
        entries: &BTreeSet<Entry>,
        removal: Removal,
        now: Time,
    ) -> Vec<String> {
        let mut notes = Vec::new();
        for (id, vs, config) in servers(&self.config) {
            let (keys, server) = (self.services[id.vs].keys(), self.services[id.vs].server(id.rs));
            let is_selected = keys.iter().any(|key| entries.contains(&(*key, entry_endpoint(config, key))));
            if !is_selected || server.counts_as_up() {
                continue;
            }

            let before = server.grace_period();
            if self.resets_connections() {
                let reason = if before.is_parked() {
                    "which is still down"
                } else {
                    "because nothing else can move only its sticky clients"
                };
                notes.push(format!(
                    "{}: resetting the connections of {}, {reason}",
                    name(vs),
                    *config.endpoint
                ));
            }

            let mut period = GracePeriod::Over;
            if may_park(vs, config, &self.options, &self.drains) && !parks_briefly(vs, &self.options) {
                let persistence =
                    Duration::from_secs(vs.persistence.map_or(0, |timeout| u64::from(*timeout)));
                period = before.after_removal(removal, persistence, now);
            }
            self.services.edit_server(id).set_grace_period(period);
        }
        notes
    }

    /// Gives a whole grace period to each server that the kernel's table has at the start, with any weight.
    pub(in crate::monitor) fn restart_grace_periods(&mut self, weights: &[Option<Vec<Option<u32>>>]) {
        for (id, ..) in servers(&self.config) {
            if weights[id.vs as usize].as_ref().is_some_and(|found| found[id.rs as usize].is_some()) {
                self.services.edit_server(id).set_grace_period(GracePeriod::Unused);
            }
        }
    }
}
