//! Chooses the roles of the kernel's sync daemons (`lvs_sync_daemon`), which copy connections from master to backup.
//!
//! A director runs either the sender or the receiver: one that has just lost the VIP must not send stale state.
//!
//! With `net.ipv4.vs.backup_only`, the kernel forwards nothing while its receiver runs. Two hosts that are both director
//! and real server need this, or new connections would loop between them. The receiver therefore stops when the VIPs
//! are added, starts when they are removed, and keeps running after vrrpd exits.

use std::time::Duration;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::plan::{Daemon, DaemonRole};
use lvs_core::time::Time;

use crate::config::Spec;
use crate::host::sync_daemons::is_backup_only;
use crate::instance::Instance;
use crate::peers::HandoverEvent;
use crate::peers::handover::send::FLUSH_TIME;
use crate::protocol::event::State;

/// How long the old master keeps forwarding after it has removed the VIPs. A busy successor sends gratuitous ARP late,
/// and connections that still arrive here would be reset once forwarding stops.
pub(in crate::peers) const ARP_SETTLE_TIME: Duration = Duration::from_millis(250);

/// Decides which of the kernel's sync daemons should run. The reconciler starts and stops them.
#[derive(Default)]
pub(in crate::peers) struct SyncDaemons {
    /// `lvs_sync_daemon` without an instance: sender and receiver run all the time.
    pub(in crate::peers) always: Option<SyncDaemon>,
    /// The current `lvs_sync_daemon` setting, if it names an instance.
    followed: Option<SyncDaemon>,
    /// The roles that `followed` runs in. `None` until its instance has started.
    roles: Option<&'static [DaemonRole]>,
    /// A new master keeps its receiver while the previous master is still sending its connections.
    keeps_receiver: bool,
    /// When a former master stops its sender, starts its receiver and so, with `backup_only`, stops forwarding.
    pub(in crate::peers) switch_at: Option<Time>,
    /// A reload has changed the setting during a takeover, which depends on the running receiver.
    is_deferred: bool,
}

impl SyncDaemons {
    /// Applies the `lvs_sync_daemon` setting of a new configuration. `is_receiving` is true during any takeover.
    pub(in crate::peers) fn configure(
        &mut self,
        always: Option<SyncDaemon>,
        instances: &[Instance],
        is_receiving: bool,
    ) {
        let instance = instances.iter().find(|instance| is_followed(instance));
        let followed = instance.and_then(|i| i.spec.sync_daemon.clone());
        if followed != self.followed {
            self.roles = instance.and_then(|i| roles(i.router.state(), is_backup_only()).or(self.roles));
        }
        self.is_deferred |= is_receiving && (&followed, &always) != (&self.followed, &self.always);
        (self.followed, self.always) = (followed, always);
    }

    /// Returns the `lvs_sync_daemon` setting.
    pub(in crate::peers) fn config(&self) -> Option<&SyncDaemon> {
        self.followed.as_ref().or(self.always.as_ref())
    }

    /// Returns the daemons that should run, or `None` while that is undecided.
    pub(in crate::peers) fn desired(&self) -> Option<Vec<Daemon>> {
        if self.is_deferred {
            return None;
        }
        let Some(config) = self.config() else { return Some(Vec::new()) };
        let runs_both = self.always.is_some() || self.keeps_receiver;
        let roles = if runs_both { &[DaemonRole::Master, DaemonRole::Backup] } else { self.roles? };
        Some(roles.iter().map(|role| config.in_role(*role)).collect())
    }

    /// Returns true if the setup allows both hosts to be director and real server: either `backup_only` is in effect,
    /// or both sync daemons always run.
    pub(in crate::peers) fn allows_dual_role(&self, spec: &Spec) -> bool {
        self.always.is_some() || spec.sync_daemon.is_some() && is_backup_only()
    }

    /// Switches roles once the VIPs have been added or removed. The handover of any instance can still need the kernel's
    /// sender (`is_sending`) or receiver (`is_receiving`).
    pub(in crate::peers) fn on_event(
        &mut self,
        event: HandoverEvent,
        instance: &Instance,
        is_sending: bool,
        is_receiving: bool,
        now: Time,
    ) {
        let Instance { router, work, .. } = instance;
        match event {
            _ if !is_followed(instance) => {}
            HandoverEvent::VipsAdded => self.switch(router.state(), is_receiving),
            _ if router.holds_vips() || work.is_dropping() => {}
            HandoverEvent::VipsRemoved if is_backup_only() => self.switch_at = Some(now + ARP_SETTLE_TIME),
            HandoverEvent::VipsRemoved if is_sending => self.switch_at = Some(now + FLUSH_TIME),
            HandoverEvent::VipsRemoved | HandoverEvent::Transition(..) => self.switch(router.state(), false),
            _ => {}
        }
    }

    fn switch(&mut self, state: State, keeps_receiver: bool) {
        if let Some(roles) = roles(state, is_backup_only()) {
            (self.roles, self.keeps_receiver, self.switch_at) = (Some(roles), keeps_receiver, None);
        }
    }

    pub(in crate::peers) fn tick(&mut self, instances: &[Instance], is_receiving: bool, now: Time) {
        self.keeps_receiver &= is_receiving;
        self.is_deferred &= is_receiving;
        if self.switch_at.take_if(|at| *at <= now).is_some() {
            if let Some(former) = instances.iter().find(|i| is_followed(i) && !i.router.holds_vips()) {
                self.switch(former.router.state(), false);
            }
        }
    }

    /// Ends all delays, and stops the daemons of a setting that names no instance.
    pub(in crate::peers) fn end(&mut self) {
        (self.always, self.keeps_receiver, self.is_deferred) = (None, false, false);
        self.switch_at = self.switch_at.and(Some(Time::ZERO));
    }
}

/// Returns true if `lvs_sync_daemon` names this instance.
fn is_followed(instance: &Instance) -> bool {
    !instance.retired && instance.spec.sync_daemon.is_some()
}

/// Returns the daemons that run in a state, or `None` for a transitional state.
fn roles(state: State, backup_only: bool) -> Option<&'static [DaemonRole]> {
    match state {
        State::Master => Some(&[DaemonRole::Master]),
        State::Stopped if !backup_only => Some(&[]),
        State::Backup | State::Fault | State::Released | State::Stopped => Some(&[DaemonRole::Backup]),
        State::Init | State::Leaving => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn there_is_never_a_sender_on_a_backup() {
        assert_eq!(roles(State::Master, false).unwrap(), [DaemonRole::Master]);
        for state in [State::Backup, State::Fault, State::Released] {
            assert_eq!(roles(state, false).unwrap(), [DaemonRole::Backup]);
        }
        assert_eq!(roles(State::Stopped, false).unwrap(), []);
        assert_eq!(roles(State::Leaving, true), None);
        // With `backup_only` the receiver outlives vrrpd, so that the host does not start forwarding.
        assert_eq!(roles(State::Stopped, true), roles(State::Backup, true));
    }
}
