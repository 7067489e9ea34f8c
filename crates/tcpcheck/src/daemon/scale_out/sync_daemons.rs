//! Starts and stops the kernel's connection sync daemons for active-active directors.

use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::Op;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::{Change, Rtnl};

use crate::scale_out::sync_daemon_rules::{Binding, ops};

/// The sync daemons that this process has started.
#[derive(Default)]
pub(crate) struct SyncDaemons {
    binding: Option<Binding>,
    /// True if the sync daemons failed to start. The start is retried when their interface changes.
    has_failed: bool,
}

impl SyncDaemons {
    /// Starts, restarts or stops the daemons so that they run with these settings on the current interface.
    pub(crate) fn reconcile(&mut self, settings: Option<&SyncDaemon>) {
        if let Err(e) = self.try_reconcile(settings) {
            log::error!("lvs_sync_daemon: {e}");
        }
    }

    /// Returns the sync ID of the daemons, or `None` if this process runs none.
    pub(crate) fn sync_id(&self) -> Option<u32> {
        self.binding.as_ref().map(|binding| *binding.settings.id)
    }

    /// Restarts the daemons if their interface was recreated or its address has changed.
    pub(crate) fn handle_changes(&mut self, changes: &[Change]) {
        let Some(binding) = &self.binding else { return };
        if changes.iter().any(|change| binding.is_affected_by(change)) {
            self.reconcile(Some(&binding.settings.clone()));
        }
    }

    fn try_reconcile(&mut self, settings: Option<&SyncDaemon>) -> anyhow::Result<()> {
        let new = settings.map(current_binding).transpose()?;
        if self.binding == new && !self.has_failed {
            return Ok(());
        }
        let mut client = Client::open()?;
        let ops = ops(self.binding.as_ref().map(|old| &old.settings), settings);
        (self.binding, self.has_failed) = (new, false);
        for (op, result) in ops.iter().zip(client.apply(&ops)) {
            // Stopping a daemon that is not running fails harmlessly.
            if let (Op::StartDaemon(daemon), Err(e)) = (op, result) {
                log::error!("lvs_sync_daemon on {}: {e}", daemon.interface);
                self.has_failed = true;
            }
        }
        Ok(())
    }
}

/// Stops the sync daemons that a killed process has left. Daemons with another sync ID were started by someone else.
pub(super) fn stop_leftovers(sync_id: u32) {
    let stop = || -> anyhow::Result<()> {
        let mut client = Client::open()?;
        let left = client.daemons()?.into_iter().filter(|daemon| daemon.sync_id == sync_id);
        let ops: Vec<Op> = left.map(|daemon| Op::StopDaemon(daemon.role, sync_id)).collect();
        Ok(client.apply(&ops).into_iter().collect::<Result<(), _>>()?)
    };
    if let Err(e) = stop() {
        log::error!("cannot stop the sync daemons that an earlier run has left: {e}");
    }
}

fn current_binding(settings: &SyncDaemon) -> anyhow::Result<Binding> {
    let mut rtnl = Rtnl::open()?;
    let link = rtnl.link(&settings.interface)?.map(|link| link.index);
    Ok(Binding::new(settings, link, &rtnl.addresses()?))
}
