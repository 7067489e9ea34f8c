//! Tracks this host's IP addresses for `ha_suspend`, `--announce` and `--by-vip`.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::sys::poll::Interest;
use lvs_core::sys::rtnl::{Change, Monitor as Subscription, Rtnl};
use lvs_core::time::Time;

use super::ADDRESSES;
use super::args::WatchArgs;
use crate::engine::Engine;
use crate::monitor::check::ha_suspend;
use crate::monitor::{EngineCommand, Monitor};
use crate::scale_out::by_vip::LocalVips;

/// What the daemon knows about this host's addresses.
pub(super) struct LocalAddresses {
    is_announcing: bool,
    is_by_vip: bool,
    subscription: Option<Subscription>,
    local_vips: Option<LocalVips>,
}

impl LocalAddresses {
    pub(super) fn new(args: &WatchArgs) -> Self {
        Self {
            is_announcing: args.announce.is_some(),
            is_by_vip: args.by_vip,
            subscription: None,
            local_vips: None,
        }
    }

    /// Returns the VIPs that this host holds, with `--by-vip`.
    pub(super) fn local_vips(&self) -> Option<&LocalVips> {
        self.local_vips.as_ref()
    }

    /// Subscribes to address changes if the options or the configuration need them.
    pub(super) fn watch(&mut self, monitor: &Monitor, engine: &Engine) {
        let is_needed = self.is_announcing || self.is_by_vip || ha_suspend::is_used(monitor.config());
        if is_needed && self.subscription.is_none() {
            match Subscription::open()
                .and_then(|new| engine.watch(&new, ADDRESSES, Interest::Read).map(|()| new))
            {
                Ok(subscription) => self.subscription = Some(subscription),
                Err(e) => log::error!("this host's addresses cannot be watched: {e}"),
            }
        }
    }

    /// Returns the changes since the last call.
    pub(super) fn changes(&mut self) -> Vec<Change> {
        let Some(subscription) = &mut self.subscription else { return Vec::new() };
        let changes = subscription.changes();
        changes
            .inspect_err(|e| log::error!("this host's addresses cannot be watched: {e}"))
            .unwrap_or_default()
    }

    /// Reads the addresses again, and tells the monitor. Returns the commands that suspend and resume its checks.
    pub(super) fn update(&mut self, monitor: &mut Monitor, now: Time) -> Vec<EngineCommand> {
        match (self.is_by_vip.then(LocalVips::read), &mut self.local_vips) {
            (Some(Ok(new)), Some(local_vips)) => {
                if local_vips.update(new, now) {
                    monitor.services.mark_all();
                }
            }
            (Some(Ok(new)), none) => *none = Some(new),
            (Some(Err(e)), _) => log::error!("--by-vip: this host's addresses cannot be read: {e}"),
            (None, _) => {}
        }

        if !ha_suspend::is_used(monitor.config()) {
            return Vec::new();
        }
        match read() {
            Ok(local) => monitor.suspend(ha_suspend::to_suspend(monitor.config(), &local), now),
            Err(e) => {
                log::error!("ha_suspend: this host's addresses cannot be read: {e}");
                Vec::new()
            }
        }
    }

    /// Returns when [`Self::tick`] should run next.
    pub(super) fn deadline(&self) -> Option<Time> {
        self.local_vips.as_ref()?.deadline()
    }

    /// Ends the transition periods of the VIPs that have moved.
    pub(super) fn tick(&mut self, monitor: &mut Monitor, now: Time) {
        if self.local_vips.as_mut().is_some_and(|local_vips| local_vips.tick(now)) {
            monitor.services.mark_all();
        }
    }
}

fn read() -> anyhow::Result<BTreeSet<IpAddr>> {
    let addresses = Rtnl::open()?.addresses()?;
    Ok(addresses.iter().map(|a| a.prefix.addr).collect())
}
