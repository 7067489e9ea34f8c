//! Lets a server finish its requests during a roll, although its listener is closed and its checks fail.

use lvs_core::ipvs::table::{Protocol, Server, ServiceKey, Table};
use lvs_core::sys::sysctl::{self, Key};

use super::keep_sh_slots::kernel_order;
use crate::monitor::Monitor;

/// The sysctl that reschedules the persistent clients of a server with weight 0.
pub(crate) const MOVE_PERSISTENT_CLIENTS: &str = "net/ipv4/vs/expire_quiescent_template";

/// Keeps the servers that a roll has drained in `want`, with weight 0, because a removal would cut their connections.
///
/// A failed server is still removed where only that moves its clients: with UDP, and with persistence unless the sysctl is on.
pub(crate) fn keep_connections(monitor: &Monitor, want: &mut Table) {
    let moves_persistent = || matches!(sysctl::read(&Key::path(MOVE_PERSISTENT_CLIENTS)), Ok(Some(1..)));
    for (key, endpoint) in
        monitor.drains().of_rolls().iter().flat_map(|server| monitor.table_entries(*server))
    {
        let Some(entry) = want.services.get_mut(&key) else { continue };
        let strands_clients = matches!(key, ServiceKey::Addr { protocol: Protocol::Udp, .. })
            || entry.service.persistence.is_some() && !moves_persistent();
        if strands_clients || entry.servers.contains_key(&endpoint) {
            continue;
        }
        // If the kernel's table cannot be read, the server is removed like any other.
        if let Some((_, server)) = kernel_order(&key).unwrap_or_default().iter().find(|(e, _)| *e == endpoint)
        {
            entry.servers.insert(endpoint, Server { weight: 0, ..*server });
        }
    }
}
