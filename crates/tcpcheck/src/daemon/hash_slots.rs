//! Applies [`crate::drain::keep_sh_slots`] to the desired table, using the kernel's order of the servers.

use lvs_core::addr::Endpoint;
use lvs_core::desired::table_endpoint;
use lvs_core::ipvs::scheduler::Hashing;
use lvs_core::ipvs::table::{Server, ServiceKey, Table};
use lvs_core::sys::netlink::ipvs::Client;

use crate::drain::keep_sh_slots::adjust;
use crate::monitor::Monitor;

/// Adjusts the `sh` services in `want` that have drained servers. The slots depend on the kernel's order of the servers, which is
/// read for these services only.
pub(crate) fn preserve(monitor: &Monitor, want: &mut Table) {
    let services = monitor.config().virtual_servers.iter().zip(&monitor.health().services);
    for (index, (vs, health)) in services.enumerate() {
        let servers = vs.real_servers.iter().zip(&health.servers);
        let drained: Vec<_> = servers.filter(|(_, h)| h.drained && !h.removed).collect();
        // A sorry server that has taken over has no slots to preserve.
        if drained.is_empty() || (vs.sorry.is_some() && !health.quorum) {
            continue;
        }
        for key in monitor.keys_of(index) {
            let entry = want.services.get_mut(key);
            let Some(entry) = entry.filter(|e| e.service.hashing() == Some(Hashing::Plain)) else { continue };
            let weights = drained
                .iter()
                .map(|(s, h)| (table_endpoint(*s.endpoint, *s.forward, key), h.weight.unwrap_or(*s.weight)));
            match list(key) {
                Ok(listed) => adjust(entry, &listed, &weights.collect()),
                Err(e) => log::error!(
                    "{key}: cannot read the order of its servers, so a drain may move clients: {e}"
                ),
            }
        }
    }
}

fn list(key: &ServiceKey) -> anyhow::Result<Vec<(Endpoint, Server)>> {
    let mut servers = Vec::new();
    Client::open()?.servers(key, |state| servers.push((state.endpoint, state.server)))?;
    Ok(servers)
}
