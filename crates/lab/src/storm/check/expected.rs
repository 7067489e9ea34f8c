//! The state that the cluster should converge to, derived from the actions so far.
//!
//! Some actions have more than one correct result, for example a request that a frozen daemon never answered. Such values
//! are kept as the set of all results that are allowed.

use std::collections::BTreeSet;

use super::Snapshot;
use crate::storm::plan::{
    Director, DrainMode, Instance, Layout, Node, SCRIPT_WEIGHT, Server, Setting, Settings, Software, Tracking,
};

/// The result of a request to a daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Accepted,
    /// The daemon refused the request or was not running, so nothing may change.
    Refused,
    /// The request may or may not take effect.
    Unknown,
}

/// The values that are allowed. The set is never empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Allowed<T>(pub(super) BTreeSet<T>);

impl<T: Default + Ord> Default for Allowed<T> {
    fn default() -> Self {
        Self([T::default()].into())
    }
}

impl<T: Ord> Allowed<T> {
    fn update(&mut self, value: T, outcome: Outcome) {
        match outcome {
            Outcome::Accepted => self.0 = [value].into(),
            Outcome::Unknown => drop(self.0.insert(value)),
            Outcome::Refused => {}
        }
    }
}

/// A manual change to a real server of the main service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ManualChange {
    #[default]
    None,
    Weight(u32),
    Deleted,
}

/// The expected state of one director. A reboot resets it, except for the drains of a rules file.
#[derive(Clone, Debug, Default)]
pub(super) struct Orders {
    pub(super) released: [Allowed<bool>; 3],
    /// True if single instances were released or resumed since the last request for the whole host.
    has_instance_orders: bool,
    pub(super) drained: [Allowed<Option<DrainMode>>; 3],
    /// By server: true if it may have been down when it was drained.
    pub(super) may_have_failed_before_drain: [bool; 3],
    manual: [Allowed<ManualChange>; 3],
    script_fails: bool,
    run_was_full: bool,
    /// True if vrrpd was killed after /run had filled up, so that its state file may lack something.
    may_have_lost_state: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Expected {
    pub(crate) settings: Settings,
    orders: [Orders; 3],
    service_is_down: [bool; 3],
    /// By director and server: true once something has happened that may end a manual change.
    manual_may_end: [[bool; 3]; 3],
    /// The same by director for [`Layout::Rules`], where no fault of a server, a daemon or the network ends one.
    running_table_may_revert: [bool; 3],
    /// By server: true from the start of an evacuation until a resume has reached every director.
    pub(super) may_be_evacuated: [bool; 3],
    was_grouped: bool,
    instances_changed: bool,
}

impl Expected {
    pub(crate) fn new(settings: Settings) -> Self {
        Self {
            was_grouped: settings.is_on("group"),
            settings,
            orders: Default::default(),
            service_is_down: [false; 3],
            manual_may_end: [[false; 3]; 3],
            running_table_may_revert: [false; 3],
            may_be_evacuated: [false; 3],
            instances_changed: false,
        }
    }

    pub(crate) fn set(&mut self, setting: Setting) {
        for &director in self.settings.directors() {
            if self.may_lose_edits_to_sorry_server(director) {
                self.manual_may_end[director as usize].fill(true);
            }
        }
        self.settings.set(setting);
        self.running_table_may_revert.fill(true);
        self.was_grouped |= self.settings.is_on("group");
        match setting.name().split_once('.').unwrap_or((setting.name(), "")) {
            ("group", _) | ("renamed" | "has", "A" | "B" | "C") => self.change_instances(),
            ("has" | "weight", server) => server.parse().into_iter().for_each(|s| self.disturb_server(s)),
            _ => {}
        }
    }

    /// Records that instances may be added, removed, renamed or regrouped. A release of the whole host must survive that.
    /// For releases of single instances, either result is allowed.
    pub(crate) fn change_instances(&mut self) {
        self.instances_changed = true;
        for orders in self.orders.iter_mut().filter(|orders| orders.has_instance_orders) {
            orders.released.fill(Allowed([false, true].into()));
        }
    }

    /// Records a release or resume. `reload_pending` is true if the daemon may still run an older configuration.
    pub(crate) fn set_released(
        &mut self,
        director: Director,
        target: Option<Instance>,
        released: bool,
        outcome: Outcome,
        reload_pending: bool,
    ) {
        if outcome == Outcome::Refused {
            return;
        }
        let orders = &mut self.orders[director as usize];
        let Some(instance) = target else {
            orders.released.iter_mut().for_each(|allowed| allowed.update(released, outcome));
            orders.has_instance_orders &= outcome != Outcome::Accepted;
            return;
        };
        orders.has_instance_orders = true;
        if self.was_grouped {
            // The group invariant checks that the members agree.
            orders.released.iter_mut().for_each(|allowed| allowed.update(released, Outcome::Unknown));
        }
        orders.released[instance as usize].update(released, outcome);
        if reload_pending && self.instances_changed {
            orders.released.fill(Allowed([false, true].into()));
        }
    }

    /// Records a drain, or its end if `mode` is `None`. Either one cancels a manual weight change or deletion of the
    /// server, except in a running table.
    pub(crate) fn set_drained(
        &mut self,
        director: Director,
        server: Server,
        mode: Option<DrainMode>,
        outcome: Outcome,
    ) {
        let orders = &mut self.orders[director as usize];
        orders.drained[server as usize].update(mode, outcome);
        // Every fault that can fail a check can also end a manual change. An unanswered request may take effect at any time.
        orders.may_have_failed_before_drain[server as usize] |=
            outcome == Outcome::Unknown || self.manual_may_end[director as usize][server as usize];
        if self.settings.layout() != Layout::Rules {
            orders.manual[server as usize].update(ManualChange::None, outcome);
        }
    }

    /// Like [`Self::set_drained`] with `--share-drains`. Until every director has confirmed, any of them may end with the new
    /// state or with an earlier one.
    pub(crate) fn share_drain(&mut self, server: Server, mode: Option<DrainMode>, is_confirmed: bool) {
        let outcome = if is_confirmed { Outcome::Accepted } else { Outcome::Unknown };
        for &director in self.settings.directors() {
            self.set_drained(director, server, mode, outcome);
        }
        self.may_be_evacuated[server as usize] &= mode.is_some() || !is_confirmed;
    }

    /// Records a shared evacuation. A server that has left the table stays out.
    pub(crate) fn evacuate(&mut self, server: Server, is_confirmed: bool) {
        let now = Some(DrainMode::Now);
        let may_be_out = self.orders.iter().any(|orders| orders.drained[server as usize].0.contains(&now));
        self.share_drain(server, Some(DrainMode::Graceful), is_confirmed);
        if may_be_out {
            self.share_drain(server, now, false);
        }
        self.may_be_evacuated[server as usize] = true;
    }

    /// Records a manual weight, or a manual deletion if `weight` is `None`.
    pub(crate) fn set_weight(
        &mut self,
        director: Director,
        server: Server,
        weight: Option<u32>,
        outcome: Outcome,
    ) {
        let change = weight.map_or(ManualChange::Deleted, ManualChange::Weight);
        let may_be_ignored = outcome == Outcome::Accepted
            && self.settings.layout() != Layout::Rules
            && self.may_be_drained(director, server);
        let outcome = if may_be_ignored { Outcome::Unknown } else { outcome };
        self.orders[director as usize].manual[server as usize].update(change, outcome);
    }

    pub(crate) fn set_script_fails(&mut self, director: Director, fails: bool) {
        self.orders[director as usize].script_fails = fails;
    }

    pub(crate) fn set_service_up(&mut self, server: Server, is_up: bool) {
        self.service_is_down[server as usize] = !is_up;
        self.disturb_server(server);
    }

    pub(crate) fn reboot(&mut self, director: Director) {
        let before = std::mem::take(&mut self.orders[director as usize]);
        if self.settings.layout() == Layout::Rules {
            let orders = &mut self.orders[director as usize];
            orders.drained = before.drained;
            // A drained server may be down at the boot.
            orders.may_have_failed_before_drain =
                orders.drained.each_ref().map(|modes| *modes != Allowed::default());
            // A boot forgets the drain of a server that the rules lack.
            let configured = self.settings.configured_servers();
            for &server in Server::ALL.iter().filter(|server| !configured.contains(server)) {
                orders.drained[server as usize].update(None, Outcome::Unknown);
            }
        }
        if !self.settings.shares_drains() {
            return;
        }

        // It may learn what another director has. The invariant `shared` says when it must.
        for &server in self.settings.servers() {
            let others = self.orders.iter().flat_map(|orders| orders.drained[server as usize].0.clone());
            for mode in others.flatten().collect::<Vec<_>>() {
                self.set_drained(director, server, Some(mode), Outcome::Unknown);
            }
        }
    }

    /// Records a fault that may end manual changes to a server on every director.
    pub(crate) fn disturb_server(&mut self, server: Server) {
        self.manual_may_end.iter_mut().for_each(|servers| servers[server as usize] = true);
    }

    /// Records a fault that may end all manual changes on a director.
    pub(crate) fn disturb_director(&mut self, director: Director) {
        self.manual_may_end[director as usize].fill(true);
        for server in self.settings.servers() {
            if self.settings.host_of(*server) == Node::Director(director) {
                self.disturb_server(*server);
            }
        }
    }

    /// Records that the rules file has changed, or that the running table cannot be saved.
    pub(crate) fn disturb_running_table(&mut self, director: Director) {
        self.running_table_may_revert[director as usize] = true;
    }

    pub(crate) fn fill_run(&mut self, director: Director) {
        self.orders[director as usize].run_was_full = true;
        self.disturb_running_table(director);
    }

    pub(crate) fn kill_vrrpd(&mut self, director: Director) {
        let orders = &mut self.orders[director as usize];
        orders.may_have_lost_state |= orders.run_was_full;
    }

    /// Returns true if only the default asks for a sync daemon, and vrrpd has crashed without a record of it. The next vrrpd
    /// then takes it for another program's.
    pub(super) fn may_disown_sync(&self, director: Director) -> bool {
        self.settings.syncs_by_default() && self.orders(director).may_have_lost_state
    }

    pub(crate) fn may_be_released(&self, director: Director) -> bool {
        self.orders(director).released.iter().any(|allowed| allowed.0.contains(&true))
    }

    pub(crate) fn may_be_drained(&self, director: Director, server: Server) -> bool {
        self.orders(director).drained[server as usize] != Allowed::default()
    }

    pub(super) fn may_be_edited(&self, director: Director) -> bool {
        self.settings.configured_servers().into_iter().any(|server| {
            self.manual_changes(director, server).iter().any(|change| *change != ManualChange::None)
        })
    }

    pub(crate) fn script_fails(&self, director: Director) -> bool {
        self.orders(director).script_fails
    }

    pub(crate) fn is_up(&self, server: Server) -> bool {
        !self.service_is_down[server as usize]
    }

    pub(super) fn orders(&self, director: Director) -> &Orders {
        &self.orders[director as usize]
    }

    pub(super) fn manual_changes(&self, director: Director, server: Server) -> BTreeSet<ManualChange> {
        // Active-active directors revert every manual change, because their tables must be the same.
        if self.settings.layout() == Layout::Announce {
            return [ManualChange::None].into();
        }
        let mut changes = self.orders(director).manual[server as usize].0.clone();
        let may_end = match self.settings.layout() {
            Layout::Rules => self.running_table_may_revert[director as usize],
            _ => self.manual_may_end[director as usize][server as usize],
        };
        changes.extend(may_end.then_some(ManualChange::None));
        changes.extend(self.may_lose_edits_to_sorry_server(director).then_some(ManualChange::None));
        changes
    }

    fn may_lose_edits_to_sorry_server(&self, director: Director) -> bool {
        self.settings.software(director) == Software::DropIn && self.settings.has_sorry_server()
    }

    pub(super) fn is_in_fault(&self, director: Director) -> bool {
        self.script_fails(director) && self.settings.tracking() == Tracking::Fault
    }

    pub(super) fn effective_priority(&self, snapshot: &Snapshot, instance: Instance) -> u8 {
        // `--follow-checks`. The table invariant verifies the quorums.
        let vip = format!("{}:", instance.vip());
        let services = snapshot.services.iter().flatten().filter(|service| service.name.starts_with(&vip));
        let is_served = services.clone().any(|service| service.quorum);
        // The default keeps the priority while all servers are drained.
        let servers: Vec<_> = services.flat_map(|service| &service.servers).collect();
        let is_drained = !servers.is_empty() && servers.iter().all(|server| server.drained);
        if self.settings.layout() == Layout::Rules
            && !is_served
            && !(is_drained && self.settings.is_on("twins"))
        {
            return 1;
        }
        let director = snapshot.director;
        let is_lowered = self.script_fails(director) && self.settings.tracking() == Tracking::Weight;
        self.settings.priority(director, instance) - if is_lowered { SCRIPT_WEIGHT } else { 0 }
    }
}
