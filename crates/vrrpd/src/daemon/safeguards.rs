//! Applies the defaults of `--vip` as their conditions come and go.

use lvs_core::time::Time;
use lvs_protocol::safeguards::Safeguard;

use super::Daemon;
use crate::config::{Balanced, ConfigSource, Safeguards};
use crate::host::vip_subnets;
use crate::instance::Instance;
use crate::peers::ImpliedSync;
use crate::track::{Entry, Kind, TrackState};

impl<S: ConfigSource> Daemon<S> {
    pub(super) fn start_implied_sync(&mut self, chosen: Option<Safeguards>) {
        let (Some(chosen), Some(Instance { spec, .. })) = (chosen, self.instances.first_mut()) else {
            return;
        };
        let sync = ImpliedSync::start(
            chosen.sync_connections,
            spec,
            self.reconciler.owned_sync_daemons(),
            &self.network.host,
        );
        spec.sync_daemon = sync.daemon(spec);
        self.implied_sync = Some(sync);
    }

    pub(super) fn tick_safeguards(&mut self, now: Time) {
        let (Some(sync), Some(instance)) = (&mut self.implied_sync, self.instances.first_mut()) else {
            return;
        };
        if sync.deadline().is_some_and(|due| due <= now) {
            sync.tick(&instance.spec, self.reconciler.owned_sync_daemons(), &self.network.host, now);
            let daemon = sync.daemon(&instance.spec);
            if daemon != instance.spec.sync_daemon && !self.process.stopping {
                log::info!("{}", sync.safeguard());
                instance.spec.sync_daemon = daemon;
                self.handover.configure(None, Balanced::default(), &self.instances);
                self.update_sync_daemons();
            }
        }

        if self.is_cut_off(0) != self.instances[0].router.tracked().is_cut_off {
            self.update_tracked(0, now);
        }
    }

    /// Reloads if another interface has got the subnet of a `--vip` only now, as by DHCP, or if that interface is gone.
    pub(super) fn follow_vip_subnets(&mut self) {
        let (Some(_), Some(Instance { spec, .. })) = (&self.implied_sync, self.instances.first()) else {
            return;
        };
        let host = &self.network.host;
        let must_move = spec.vips.iter().any(|vip| {
            if vip.dev == spec.interface {
                vip_subnets::home(vip.prefix.addr, &spec.interface, host).is_some()
            } else {
                host.link(&vip.dev).is_none()
            }
        });
        if must_move {
            self.runtime.request_reload(None);
            self.handle_runtime_events();
        }
    }

    /// Returns true if a master must lose against any other. A keepalived.conf keeps VRRP's own election.
    pub(super) fn is_cut_off(&self, at: usize) -> bool {
        self.implied_sync.is_some() && self.split_brain.is_isolated(&self.instances[at])
    }

    /// Returns true while the interface of a `--vip` is down. Such a backup must refuse a release.
    pub(super) fn lacks_vip_link(&self, at: usize) -> bool {
        let is_down = |entry: &Entry| entry.kind == Kind::Interface && entry.state() == TrackState::Down;
        self.implied_sync.is_some() && self.instances[at].tracking.entries().iter().any(is_down)
    }

    pub(super) fn safeguards(&self) -> Vec<Safeguard> {
        let (Some(sync), Some(instance)) = (&self.implied_sync, self.instances.first()) else {
            return Vec::new();
        };
        vec![sync.safeguard(), self.watch.checks_safeguard(&instance.spec.name)]
    }
}
