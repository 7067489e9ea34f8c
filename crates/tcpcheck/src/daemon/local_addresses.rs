//! Tracks this host's IP addresses for `ha_suspend`, `--announce` and `--by-vip`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::sys::clock;
use lvs_core::sys::poll::Interest;
use lvs_core::sys::rtnl::{Monitor as AddressMonitor, Rtnl};
use lvs_core::time::Time;

use super::{ADDRESSES, Daemon};
use crate::monitor::check::ha_suspend;
use crate::scale_out::by_vip::LocalVips;

impl Daemon {
    /// Subscribes to address changes if `ha_suspend`, `--announce` or `--by-vip` needs them.
    pub(super) fn watch_addresses(&mut self, now: Time) {
        if !ha_suspend::is_used(self.monitor.config()) && self.announcer.is_none() && !self.args.by_vip {
            return;
        }
        if self.addresses.is_none() {
            match AddressMonitor::open()
                .and_then(|m| self.engine.watch(&m, ADDRESSES, Interest::Read).map(|()| m))
            {
                Ok(monitor) => self.addresses = Some(monitor),
                Err(e) => log::error!("this host's addresses cannot be watched: {e}"),
            }
        }
        self.update_suspended(now);
        self.update_local_vips();
    }

    pub(super) fn addresses_changed(&mut self) {
        if let Some(monitor) = &mut self.addresses {
            match monitor.changes() {
                Ok(changes) => {
                    self.restore_vips(&changes);
                    self.sync.handle_changes(&changes);
                }
                Err(e) => log::error!("this host's addresses cannot be watched: {e}"),
            }
        }
        if self.update_local_vips() {
            self.rewrite_table(clock::now());
        }
        if ha_suspend::is_used(self.monitor.config()) {
            self.update_suspended(clock::now());
        }
    }

    /// Rereads the local VIPs for `--by-vip`. Returns true if the addresses changed.
    fn update_local_vips(&mut self) -> bool {
        if !self.args.by_vip {
            return false;
        }
        match (LocalVips::read(), &mut self.local_vips) {
            (Ok(new), Some(local_vips)) => return local_vips.update(new, clock::now()),
            (Ok(new), none) => *none = Some(new),
            (Err(e), _) => log::error!("--by-vip: this host's addresses cannot be read: {e}"),
        }
        false
    }

    fn update_suspended(&mut self, now: Time) {
        match local_addresses() {
            Ok(local) => {
                let suspended = ha_suspend::to_suspend(self.monitor.config(), &local);
                let commands = self.monitor.suspend(suspended, now);
                self.execute(commands);
            }
            Err(e) => log::error!("ha_suspend: this host's addresses cannot be read: {e}"),
        }
    }
}

fn local_addresses() -> anyhow::Result<BTreeSet<IpAddr>> {
    let addresses = Rtnl::open()?.addresses()?;
    Ok(addresses.iter().map(|a| a.prefix.addr).collect())
}
