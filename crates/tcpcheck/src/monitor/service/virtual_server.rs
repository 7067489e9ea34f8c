//! The state of one virtual server: its IPVS services, quorum, real servers and manual edits.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::conf::Config;
use lvs_core::conf::model::{RealServer, VirtualServer};
use lvs_core::desired::ServiceHealth;
use lvs_core::ipvs::table::ServiceKey;

use super::capacity::{Decision, FailOpenEffect};
use super::manual_edits::edit::ManualEdits;
use crate::config::build_checks::ServerId;
use crate::config::options::Options;
use crate::config::service_names::name;
use crate::drain::drain_list::DrainList;
use crate::monitor::MonitoredServer;
use crate::monitor::event::{Event, EventKind};

/// A virtual server with everything that its table entries are derived from.
pub(crate) struct MonitoredService {
    config: Arc<Config>,
    /// The index of the virtual server in `config`.
    index: u32,
    keys: Vec<ServiceKey>,
    suspect_after: Option<Duration>,
    quorum: Quorum,
    servers: Vec<MonitoredServer>,
    /// The indexes of the failed servers that stay in the table.
    kept: BTreeSet<u32>,
    fail_open: FailOpenEffect,
    may_fail_open: bool,
    peak: Option<Peak>,
    edits: ManualEdits,
}

/// The quorum of a virtual server.
#[derive(Clone, Copy, Default)]
pub(crate) struct Quorum {
    pub is_reached: bool,
    /// True if another program has set up the virtual server, and no event has reported its quorum yet.
    pub is_unreported: bool,
}

/// A time in which `--fail-open` keeps slow servers.
#[derive(Clone, Copy)]
struct Peak {
    has_lost_quorum: bool,
}

impl MonitoredService {
    /// Creates the virtual server with this index. `server` returns the initial state of each real server.
    pub(in crate::monitor) fn new(
        config: &Arc<Config>,
        index: u32,
        keys: Vec<ServiceKey>,
        options: &Options,
        quorum: Quorum,
        server: impl Fn(ServerId) -> MonitoredServer,
    ) -> Self {
        let count = config.virtual_servers[index as usize].real_servers.len() as u32;
        let servers: Vec<_> = (0..count).map(|rs| server(ServerId { vs: index, rs })).collect();
        let kept: BTreeSet<_> = (0..count).filter(|rs| servers[*rs as usize].health().kept).collect();
        // The saved state does not say which rule has kept the servers. The first decision corrects this.
        let fail_open = if kept.is_empty() { FailOpenEffect::None } else { FailOpenEffect::Keeps(None) };
        Self {
            config: Arc::clone(config),
            index,
            suspect_after: options.suspect_after.get(&keys),
            keys,
            quorum,
            servers,
            kept,
            fail_open,
            may_fail_open: false,
            peak: None,
            edits: ManualEdits::default(),
        }
    }

    pub(crate) fn config(&self) -> &VirtualServer {
        &self.config.virtual_servers[self.index as usize]
    }

    pub(in crate::monitor) fn index(&self) -> u32 {
        self.index
    }

    /// Returns the IPVS services of the virtual server.
    pub(crate) fn keys(&self) -> &[ServiceKey] {
        &self.keys
    }

    /// Returns the virtual server's `--suspect-after`.
    pub(crate) fn suspect_after(&self) -> Option<Duration> {
        self.suspect_after
    }

    pub(crate) fn quorum(&self) -> Quorum {
        self.quorum
    }

    /// Returns true if the sorry server has replaced the real servers.
    pub(crate) fn is_sorry_active(&self) -> bool {
        self.config().sorry.is_some() && !self.quorum.is_reached
    }

    /// Returns a copy of the quorum and of every real server's health.
    pub(crate) fn health(&self) -> ServiceHealth {
        let servers = self.servers.iter().map(|server| *server.health()).collect();
        ServiceHealth { quorum: self.quorum.is_reached, servers }
    }

    /// Iterates over the real servers, each with its ID, configuration and state.
    pub(crate) fn servers(&self) -> impl Iterator<Item = (ServerId, &RealServer, &MonitoredServer)> {
        let each = (0..).zip(&self.config().real_servers).zip(&self.servers);
        each.map(|((rs, config), server)| (ServerId { vs: self.index, rs }, config, server))
    }

    pub(crate) fn server(&self, rs: u32) -> &MonitoredServer {
        &self.servers[rs as usize]
    }

    pub(super) fn server_mut(&mut self, rs: u32) -> &mut MonitoredServer {
        &mut self.servers[rs as usize]
    }

    pub(in crate::monitor) fn has_kept_server(&self) -> bool {
        !self.kept.is_empty()
    }

    pub(crate) fn fail_open(&self) -> FailOpenEffect {
        self.fail_open
    }

    /// Returns true if a failed server qualifies for `--fail-open`, during a peak or while no server is steady.
    pub(in crate::monitor) fn may_fail_open(&self) -> bool {
        self.may_fail_open
    }

    pub(in crate::monitor) fn is_in_peak(&self) -> bool {
        self.peak.is_some()
    }

    /// Returns true if the virtual server has lost its quorum in a peak that is not over yet.
    ///
    /// It then counts as not served even if it regains the quorum. Checks pass by luck, on each director at other times, and the VIP would
    /// follow them back and forth.
    pub(crate) fn is_overloaded(&self) -> bool {
        self.peak.is_some_and(|peak| peak.has_lost_quorum)
    }

    /// Begins, continues or ends a peak.
    ///
    /// A roll makes the director forget a lost quorum. The other director sees the drained servers recover first, and must not
    /// take the VIP before the roll has finished.
    pub(super) fn settle_peak(&mut self, is_in_peak: bool, drains: &DrainList) {
        if !is_in_peak {
            self.peak = None;
            return;
        }
        let is_rolled =
            |config: &RealServer| drains.of_rolls().iter().any(|server| server.selects(*config.endpoint));
        let has_roll = self.config().real_servers.iter().any(is_rolled);
        self.peak =
            Some(Peak { has_lost_quorum: !has_roll && (self.is_overloaded() || !self.quorum.is_reached) });
    }

    /// Takes over a peak from before a reload, and what has been reported, so that no event repeats it.
    pub(in crate::monitor) fn continue_fail_open(&mut self, old: &Self) {
        (self.fail_open, self.peak) = (old.fail_open, old.peak);
    }

    pub(in crate::monitor) fn edits(&self) -> &ManualEdits {
        &self.edits
    }

    pub(super) fn edits_mut(&mut self) -> &mut ManualEdits {
        &mut self.edits
    }

    pub(crate) fn event(&self, kind: EventKind) -> Event {
        Event { vs: self.index, service: name(self.config()), kind }
    }

    /// Updates the quorum, and adds an event if there is a change to report.
    pub(super) fn settle_quorum(&mut self, options: &Options, events: &mut Vec<Event>) {
        let has_sorry = self.config().sorry.is_some();
        let mut counted = self.health();
        if options.compatibility.manual_edits_affect_quorum() {
            for (rs, health) in (0..).zip(&mut counted.servers) {
                health.drained |= self.is_manually_idle(rs);
            }
        }
        let mut change = counted.update_quorum(self.config());
        self.quorum.is_reached = counted.quorum;
        if has_sorry && change.is_some() && !options.compatibility.manual_edits_outlast_table() {
            self.edits.forget(|_| true);
        }
        // An unreported quorum counts as gained once the servers that were reported as up reach it.
        if self.quorum.is_unreported && change.is_none() {
            counted.quorum = false;
            for (health, server) in counted.servers.iter_mut().zip(&self.servers) {
                health.up &= !server.is_unreported();
            }
            change = counted.update_quorum(self.config());
        }
        let Some(gained) = change else { return };
        self.quorum.is_unreported = false;
        events.push(self.event(if gained {
            EventKind::QuorumGained
        } else {
            EventKind::QuorumLost(has_sorry)
        }));
    }

    /// Keeps the failed servers of a decision in the table, and adds an event if there is a change to report. Returns true if
    /// they are not the same as before.
    pub(super) fn keep(&mut self, decision: &Decision, events: &mut Vec<Event>) -> bool {
        for rs in 0..self.servers.len() as u32 {
            let may_serve = !self.is_sorry_active() && !self.is_manually_idle(rs);
            self.server_mut(rs).settle(decision.kept.contains(&rs), may_serve);
        }
        for &rs in &decision.qualified {
            self.server_mut(rs).qualify();
        }
        self.may_fail_open = !decision.qualified.is_empty();
        let reported = self.fail_open.symptom();
        self.fail_open = match decision.fail_open {
            FailOpenEffect::Keeps(None) => FailOpenEffect::Keeps(reported),
            effect => effect,
        };
        match (self.fail_open.symptom(), decision.kept.len()) {
            (Some(symptom), _) if reported == Some(symptom) => {}
            (Some(symptom), _) => events.push(self.event(EventKind::FailedOpen(symptom))),
            (None, count) if count == self.kept.len() && reported.is_none() => {}
            (None, 0) => events.push(self.event(EventKind::Released)),
            (None, count) => events.push(self.event(EventKind::Braked(count))),
        }
        std::mem::replace(&mut self.kept, decision.kept.clone()) != self.kept
    }
}
