//! Reads the parts of the [`HostState`] that come from the kernel.

use std::collections::BTreeSet;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::host_state::HostState;
use super::keep_sh_slots::drained_sh_services;
use super::presence::missing_roll_servers;
use crate::config::zero_weight::StickyClients;
use crate::monitor::Monitor;

impl HostState<'_> {
    /// Reads what the drained servers of the `desired` services need. Without such servers, it makes no system call.
    pub(crate) fn read_kernel(&mut self, monitor: &Monitor, desired: &Table) {
        for key in services_to_list(monitor, desired) {
            match list_servers(&key) {
                Ok(servers) => drop(self.server_lists.insert(key, servers)),
                Err(e) => log::error!(
                    "{key}: cannot read its servers, so a drain may move clients or cut their connections: {e}"
                ),
            }
        }

        let has_roll = !self.server_lists.is_empty() && !monitor.drains().of_rolls().is_empty();
        if has_roll && IpvsSysctl::ExpireQuiescentTemplate.is_on() {
            self.sticky_clients = StickyClients::Move;
        }
    }
}

/// Returns the `desired` services whose entries depend on the servers that the kernel has now.
pub(super) fn services_to_list(monitor: &Monitor, desired: &Table) -> BTreeSet<ServiceKey> {
    let of_rolls = missing_roll_servers(monitor, desired).into_iter().map(|(key, _)| key);
    of_rolls.chain(drained_sh_services(monitor, desired).into_keys()).collect()
}

fn list_servers(key: &ServiceKey) -> anyhow::Result<Vec<(Endpoint, Server)>> {
    let mut servers = Vec::new();
    Client::open()?.servers(key, |state| servers.push((state.endpoint, state.server)))?;
    Ok(servers)
}
