//! With `--share-drains`: evacuates the sticky server that a failed or killed roll has left drained.
//!
//! Until then, `expire_quiescent_template` keeps its clients away, and those that stay idle until the resume keep their
//! server. An evacuation ends their sessions, so it waits until the sysctl must be off, or no client is left.

use anyhow::Result;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::Drained;

use crate::control::roll_state::roll_state;
use crate::daemon::Daemon;
use crate::drain::evacuation::{Visibility, is_mark, is_tcp};
use crate::scale_out::by_vip::LocalVips;
use crate::sysctls::roll;

/// The clients that a real server has in all of its services.
#[derive(Default)]
struct Clients {
    has_open_connections: bool,
    /// True if it has sticky clients, or may have UDP flows.
    has_sessions: bool,
}

impl Daemon {
    /// Makes the event loop call [`Self::watch_evacuation`] at once, if a roll may have left something behind.
    pub(super) fn schedule_roll_watch(&mut self, now: Time) {
        if self.evacuation_poll.is_some() || self.monitor.rolling_servers().next().is_some() {
            self.evacuation_poll = Some(now);
        }
    }

    /// Evacuates the servers of a roll that no longer runs, if that is due.
    ///
    /// A roll runs where the VIPs are. So any other director waits, and takes over with them if that one dies.
    pub(super) fn evacuate_after_roll(&mut self, now: Time) {
        let Some(sharing) = &self.sharing else { return };
        let cluster = sharing.cluster(now);
        let mut due: Vec<Drained> = self.monitor.rolling_sticky_servers().collect();
        if due.is_empty() || cluster.is_starting || roll::may_be_running() {
            return;
        }

        let must_end_loan =
            self.table.as_mut().is_some_and(|table| table.writer().sysctls.opposes_template())
                && IpvsSysctl::ExpireQuiescentTemplate.admin_value() == Some(0);
        due.retain(|server| self.is_due(*server, must_end_loan, &cluster));
        if !due.is_empty() {
            self.evacuate_rolled(&due, now);
        }
    }

    fn is_due(&self, server: Drained, must_end_loan: bool, cluster: &Confirmations) -> bool {
        // A firewall mark has no VIP, so only vrrpd knows whether its clients pass through this director.
        let has_mark = self.monitor.table_entries(server).any(|(key, _)| is_mark(&key));
        if has_mark && !cluster.is_master {
            return false;
        }

        // The next call repeats a failed read.
        let Ok(clients) = self.clients(server) else { return false };
        !clients.has_open_connections
            && (must_end_loan || !clients.has_sessions)
            && self.sees_all_clients(server, cluster)
    }

    /// Returns true if all clients of a server pass through this director, as they must for a roll.
    pub(super) fn sees_all_clients(&self, server: Drained, cluster: &Confirmations) -> bool {
        let (Ok(host), Ok(state)) = (LocalVips::read(), roll_state(&self.monitor, server)) else {
            return false;
        };
        let keys: Vec<_> = self.monitor.table_entries(server).map(|(key, _)| key).collect();
        Visibility::of(&keys, |vip| host.directs(vip, &state.real_servers), cluster) == Visibility::All
    }

    fn clients(&self, server: Drained) -> Result<Clients> {
        let (mut client, mut clients) = (Client::open()?, Clients::default());
        for (key, endpoint) in self.monitor.table_entries(server) {
            // A service that another program has deleted has no connections.
            _ = client.servers(&key, |found| {
                if found.endpoint == endpoint {
                    clients.has_open_connections |= found.active > 0;
                    clients.has_sessions |= found.persistent > 0 || (!is_tcp(&key) && found.inactive > 0);
                }
            });
        }
        Ok(clients)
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
