//! With `--share-drains`: evacuates the sticky server that a failed or killed roll has left drained.
//!
//! Until then, its clients avoid it only while no other drained server needs `expire_quiescent_template` to be off.

use anyhow::Result;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::Drained;

use crate::control::roll_state::roll_state;
use crate::daemon::Daemon;
use crate::drain::evacuation::Visibility;
use crate::scale_out::by_vip::LocalVips;
use crate::sysctls::roll;

impl Daemon {
    /// Makes the event loop call [`Self::watch_rolls`], if that has something to watch.
    pub(super) fn schedule_roll_watch(&mut self, now: Time) {
        if self.sharing.is_some() && self.monitor.is_rolling_sticky_server() {
            self.evacuation_poll = Some(now);
        }
    }

    /// Evacuates the servers of a roll that no longer runs, once their connections have ended. Returns true if any are left.
    ///
    /// A roll runs where the VIPs are. So any other director waits, and takes over with them if that one dies.
    pub(super) fn watch_rolls(&mut self, now: Time) -> bool {
        let Some(sharing) = &self.sharing else { return false };
        let servers: Vec<Drained> = self.monitor.rolling_sticky_servers().collect();
        // After a handover, the new master evacuates the server, and the sysctls of a killed roll are still here.
        let drains = self.monitor.drains();
        if servers.is_empty() && drains.of_rolls().is_disjoint(drains.evacuated()) {
            return false;
        }
        let cluster = sharing.cluster(now);
        if cluster.is_starting || (roll::is_running() && !roll::has_evacuation()) {
            return true;
        }

        // The next call repeats a failed read.
        let mut due = servers.clone();
        due.retain(|server| {
            self.sees_all_clients(*server, &cluster)
                && self.open_connections(*server).is_ok_and(|open| open == 0)
        });

        if !due.is_empty() {
            self.evacuate_rolled(&due, now);
        }
        if due.len() < servers.len() {
            return true;
        }

        restore_sysctls();
        false
    }

    /// Returns true if all clients of a server pass through this director, as they must for a roll.
    pub(super) fn sees_all_clients(&self, server: Drained, cluster: &Confirmations) -> bool {
        let (Ok(host), Ok(state)) = (LocalVips::read(), roll_state(&self.monitor, server)) else {
            return false;
        };
        let keys: Vec<_> = self.monitor.table_entries(server).map(|(key, _)| key).collect();
        Visibility::of(&keys, |vip| host.directs(vip, &state.real_servers), cluster) == Visibility::All
    }

    fn open_connections(&self, server: Drained) -> Result<u64> {
        let (mut client, mut open) = (Client::open()?, 0);
        for (key, endpoint) in self.monitor.table_entries(server) {
            // A service that another program has deleted has no connections.
            _ = client.servers(&key, |found| {
                if found.endpoint == endpoint {
                    open += u64::from(found.active);
                }
            });
        }
        Ok(open)
    }

    /// The stamps stay. The entries then win over the roll's drain, but not over its resume, which may be on its way.
    fn evacuate_rolled(&mut self, servers: &[Drained], now: Time) {
        let mut drains = self.monitor.drains().clone();
        for server in servers {
            log::info!("no roll runs here for {server}, so it is evacuated until it is resumed");
            drains.finish_evacuation(*server);
        }

        self.apply_drains(drains, servers, now);
        self.save_state(now);
        self.send_drains();
    }
}

/// Restores the sysctls of a killed roll, if there is one.
pub(super) fn restore_sysctls() {
    if let Err(e) = roll::restore_killed_roll() {
        log::warn!("cannot restore the sysctls of a killed roll: {e:#}; repeat it");
    }
}
