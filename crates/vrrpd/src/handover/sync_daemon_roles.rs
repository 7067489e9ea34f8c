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
use crate::handover::sync_target::SyncTarget;
use crate::host::snapshot::HostSnapshot;
pub(super) use crate::host::sync_daemons::is_backup_only;
use crate::instance::Instance;
use crate::protocol::event::State;

/// How long the old master keeps forwarding after it has removed the VIPs. A busy successor sends gratuitous ARP late,
/// and connections that still arrive here would be reset once forwarding stops.
pub(super) const ARP_SETTLE_TIME: Duration = Duration::from_millis(250);

/// Decides which of the kernel's sync daemons should run. The reconciler starts and stops them.
#[derive(Default)]
pub(super) struct SyncDaemons {
    /// `lvs_sync_daemon` without an instance: sender and receiver run all the time.
    always: Option<SyncDaemon>,
    /// The current `lvs_sync_daemon` setting, if it names an instance.
    followed: Option<SyncDaemon>,
    /// The roles that `followed` runs in. `None` until its instance has started.
    roles: Option<&'static [DaemonRole]>,
    /// A new master keeps its receiver while the previous master is still sending its connections.
    keeps_receiver: bool,
    /// When a former master stops its sender, starts its receiver and so, with `backup_only`, stops forwarding.
    pub(super) stop_forwarding_at: Option<Time>,
}

impl SyncDaemons {
    /// Applies the `lvs_sync_daemon` setting of a new configuration. Returns true if it has changed.
    pub(super) fn configure(&mut self, always: Option<SyncDaemon>, instances: &[Instance]) -> bool {
        let instance = instances.iter().find(|i| !i.retired && i.spec.sync_daemon.is_some());
        let followed = instance.and_then(|i| i.spec.sync_daemon.clone());
        if followed != self.followed {
            self.roles = instance.and_then(|i| roles(i.router.state(), is_backup_only()).or(self.roles));
        }
        let has_changed = (&followed, &always) != (&self.followed, &self.always);
        (self.followed, self.always) = (followed, always);
        has_changed
    }

    /// Returns the daemons that should run, or `None` while that is undecided. `is_receiving` is true during a planned takeover.
    pub(super) fn desired(&self, is_receiving: bool) -> Option<Vec<Daemon>> {
        let (config, roles) = match (&self.always, &self.followed) {
            (None, None) => return Some(Vec::new()),
            (None, Some(config)) if !(self.keeps_receiver && is_receiving) => (config, self.roles?),
            (Some(config), _) | (None, Some(config)) => {
                (config, &[DaemonRole::Master, DaemonRole::Backup][..])
            }
        };
        Some(roles.iter().map(|role| config.in_role(*role)).collect())
    }

    /// Stops the sync daemons of an `lvs_sync_daemon` setting that names no instance.
    pub(super) fn stop_always(&mut self) {
        self.always = None;
    }

    /// Returns the `lvs_sync_daemon` setting if it names no instance.
    pub(super) fn always(&self) -> Option<&SyncDaemon> {
        self.always.as_ref()
    }

    /// Returns true if the configuration has `lvs_sync_daemon`.
    pub(super) fn is_configured(&self) -> bool {
        self.always.is_some() || self.followed.is_some()
    }

    /// Returns true if both sync daemons run regardless of the VRRP state.
    pub(super) fn runs_always(&self) -> bool {
        self.always.is_some()
    }

    /// Returns true if the setup allows both hosts to be director and real server: either `backup_only` is in effect,
    /// or both sync daemons always run.
    pub(super) fn allows_dual_role(&self, spec: &Spec) -> bool {
        self.always.is_some() || spec.sync_daemon.is_some() && is_backup_only()
    }

    /// Returns the destination to which the instance's connections are sent.
    pub(super) fn target(
        &self,
        instance: &Instance,
        instances: &[Instance],
        host: &HostSnapshot,
    ) -> SyncTarget {
        let config = instances.iter().find_map(|i| i.spec.sync_daemon.as_ref());
        SyncTarget::of(&instance.spec, config.or(self.always.as_ref()), host)
    }

    /// Selects the sync daemons for `state`. If `is_receiving` is true, the receiver stays for the old master's connections.
    pub(super) fn set_state(&mut self, state: State, is_receiving: bool) {
        if state == State::Master {
            self.stop_forwarding_at = None;
        }
        if let Some(roles) = roles(state, is_backup_only()) {
            (self.roles, self.keeps_receiver) = (Some(roles), is_receiving);
        }
    }

    /// With `backup_only`, schedules the end of forwarding for when clients have updated their ARP caches. Returns false
    /// without `backup_only`.
    pub(super) fn stop_forwarding_later(&mut self, now: Time) -> bool {
        let backup_only = is_backup_only();
        if backup_only {
            self.stop_forwarding_at = Some(now + ARP_SETTLE_TIME);
        }
        backup_only
    }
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
