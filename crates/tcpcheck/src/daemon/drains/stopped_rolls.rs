//! With `--share-drains`: evacuates the sticky server that a failed or killed roll has left drained.
//!
//! Until then, every director keeps `expire_quiescent_template` on, which would also move the clients of any later drain.

use std::time::Duration;

use anyhow::Result;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::Drained;

use crate::control::roll_state::roll_state;
use crate::daemon::Daemon;
use crate::drain::evacuation::Visibility;
use crate::scale_out::by_vip::LocalVips;
use crate::sysctls::roll::{self, Sysctls};

/// How long the server's connections may stay open, as with the default `--grace` of a roll.
const GRACE: Duration = Duration::from_secs(60);

/// What is known about the roll whose servers are not evacuated.
#[derive(Default)]
pub(super) struct RollWatch {
    /// True if it has run on this host.
    is_own: bool,
    /// Since when it has not run here, although this director is responsible for one of its servers.
    stopped: Option<Time>,
}

impl Daemon {
    /// Makes the event loop call [`Self::watch_rolls`], if that has something to watch.
    pub(super) fn schedule_roll_watch(&mut self, now: Time) {
        if self.sharing.is_some() && self.monitor.is_rolling_sticky_server() {
            self.evacuation_poll = Some(now);
        }
    }

    /// Evacuates the servers of a roll that no longer runs. Returns true if any are left.
    ///
    /// A roll runs where the VIPs are. So any other director waits, and takes over with them if that one dies.
    pub(super) fn watch_rolls(&mut self, now: Time) -> bool {
        let Some(sharing) = &mut self.sharing else { return false };
        let servers: Vec<Drained> = self.monitor.rolling_sticky_servers().collect();
        if servers.is_empty() {
            sharing.roll = RollWatch::default();
            return false;
        }
        if roll::is_running() && !roll::has_evacuation() {
            sharing.roll = RollWatch { is_own: true, stopped: None };
            return true;
        }
        let cluster = sharing.cluster(now);
        if cluster.is_starting {
            return true;
        }

        let (is_own, stopped) = (sharing.roll.is_own, sharing.roll.stopped.unwrap_or(now));
        // A roll that still runs may give the connections more time.
        let is_overdue = now.since(stopped) >= GRACE && !roll::may_be_running();
        let (mut due, mut is_responsible) = (Vec::new(), false);
        for &server in &servers {
            // The next call repeats a failed read.
            let Ok((visibility, open)) = self.observe_clients(server, &cluster) else { return true };
            if is_own || visibility != Visibility::None {
                is_responsible = true;
                if (visibility == Visibility::All && open == 0) || is_overdue {
                    due.push(server);
                }
            }
        }
        if let Some(sharing) = &mut self.sharing {
            sharing.roll.stopped = is_responsible.then_some(stopped);
        }

        if !due.is_empty() {
            self.evacuate_rolled(&due, now);
        }
        if due.len() < servers.len() {
            return true;
        }

        if !roll::may_be_running() {
            if let Err(e) = Sysctls::lock().and_then(|sysctls| sysctls.restore()) {
                log::warn!("cannot restore the sysctls of a killed roll: {e:#}; repeat it");
            }
        }
        false
    }

    /// Returns which of a server's clients this director sees, and the number of its open connections.
    fn observe_clients(&self, server: Drained, cluster: &Confirmations) -> Result<(Visibility, u64)> {
        let (host, real_servers) = (LocalVips::read()?, roll_state(&self.monitor, server)?.real_servers);
        let keys: Vec<_> = self.monitor.table_entries(server).map(|(key, _)| key).collect();
        let visibility = Visibility::of(&keys, |vip| host.directs(vip, &real_servers), cluster);

        let (mut client, mut open) = (Client::open()?, 0);
        for (key, endpoint) in self.monitor.table_entries(server) {
            // A service that another program has deleted has no connections.
            _ = client.servers(&key, |found| {
                if found.endpoint == endpoint {
                    open += u64::from(found.active);
                }
            });
        }
        Ok((visibility, open))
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
