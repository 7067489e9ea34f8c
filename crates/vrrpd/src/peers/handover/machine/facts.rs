//! The state of the host that the state machines read.

use std::sync::Arc;

use lvs_core::conf::model::SyncDaemon;
use lvs_core::time::Time;

use crate::config::{Balanced, Spec};
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;
use crate::peers::control::{Kind, Message};
use crate::peers::handover::send::{Tally, addresses};
use crate::peers::services::{Load, Services};
use crate::peers::sync_target::SyncTarget;
use crate::protocol::event::State;

/// The results of earlier actions.
#[derive(Clone, Default)]
pub(in crate::peers) struct DriverState {
    /// The progress of the latest pass over the table.
    pub(in crate::peers) tally: Tally,
    /// The kernel reports the connections that have traffic, so the table need not be listed again.
    pub(in crate::peers) has_feed: bool,
    /// The kernel's receiver was requested, but does not run.
    pub(in crate::peers) has_receiver_failed: bool,
}

/// The state of the host at one step.
pub(in crate::peers) struct Facts<'a> {
    pub(in crate::peers) instances: &'a [Instance],
    pub(in crate::peers) host: &'a HostSnapshot,
    pub(in crate::peers) balanced: Arc<Balanced>,
    pub(in crate::peers) services: Arc<Services>,
    pub(in crate::peers) sync_daemon: Option<SyncDaemon>,
    /// `lvs_sync_daemon` names no instance, so both sync daemons always run.
    pub(in crate::peers) syncs_always: bool,
    pub(in crate::peers) driver: DriverState,
    pub(in crate::peers) now: Time,
}

impl Facts<'_> {
    /// Returns the instances that a message is about, with their indices.
    pub(in crate::peers) fn named(&self, message: &Message) -> impl Iterator<Item = (usize, &Instance)> {
        let is_named = |spec: &Spec| spec.vips.iter().any(|vip| message.vips.contains(&vip.prefix.addr));
        self.instances.iter().enumerate().filter(move |(_, instance)| is_named(&instance.spec))
    }

    pub(super) fn masters(&self) -> impl Iterator<Item = &Instance> {
        self.instances.iter().filter(|instance| instance.router.state() == State::Master)
    }

    pub(super) fn target(&self, spec: &Spec) -> SyncTarget {
        SyncTarget::of(spec, spec.sync_daemon.as_ref().or(self.sync_daemon.as_ref()), self.host)
    }

    pub(super) fn load(&self, spec: &Spec) -> Load {
        self.services.load(&addresses([spec]))
    }

    pub(super) fn may_serve(&self, spec: &Spec) -> bool {
        self.services.may_serve(&addresses([spec]))
    }

    /// Returns true if the configuration has a virtual server that may use one of the instance's VIPs.
    pub(super) fn is_configured(&self, spec: &Spec) -> bool {
        !self.balanced.marks.is_empty() || !self.balanced.addresses.is_disjoint(&addresses([spec]))
    }

    /// Returns true if a master hands the instance over, even if it has no connections at the moment.
    pub(super) fn hands_over(&self, spec: &Spec) -> bool {
        let load = self.load(spec);
        !load.servers.is_empty() || self.is_configured(spec) && !load.has_local_server
    }

    /// Returns the answer that says why this host cannot take an instance's connections, if it cannot.
    pub(in crate::peers) fn obstacle(&self, spec: &Spec) -> Option<Kind> {
        if !self.may_serve(spec) {
            return Some(Kind::NoServices);
        }
        match &self.services.other_receiver {
            _ if self.sync_daemon.is_some() => None,
            Some(receiver) if !self.target(spec).reaches(receiver) => Some(Kind::OtherReceiver),
            _ if self.services.is_backup_only => Some(Kind::BackupOnly),
            _ => None,
        }
    }

    /// Returns true if an instance that may be the gateway of NAT servers has left this host. Replies would then bypass
    /// this host, so no client is served until the other VIPs follow.
    pub(super) fn has_lost_gateway(&self, is_failback: bool) -> bool {
        for instance in self.instances {
            let has_left = match instance.router.state() {
                State::Init | State::Master | State::Stopped => false,
                // In a pair with two active directors, each is normally the backup of the other's gateway.
                State::Backup => is_failback || instance.is_degraded(),
                State::Fault | State::Leaving | State::Released => true,
            };
            if has_left && !self.services.has_clients(&addresses([&instance.spec])) {
                return true;
            }
        }
        false
    }
}
