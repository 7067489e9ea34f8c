//! Reads the order of the real servers of hashing services, which `ipvsctl list` hides by sorting them.

use std::collections::BTreeMap;

use lvs_core::sys::netlink::ipvs::Client;

use crate::config_summary::{is_hashing, key_name};

/// The real servers of each hashing service by its name, in the order in which they entered the kernel's table.
pub(crate) type HashOrder = BTreeMap<String, Vec<String>>;

/// Returns `None` if the table cannot be read.
pub(crate) fn read() -> Option<HashOrder> {
    let mut client = Client::open().ok()?;
    let mut services = Vec::new();
    client.services(|state| services.push(state)).ok()?;

    let mut order = HashOrder::new();
    for state in services.iter().filter(|state| is_hashing(&state.service.scheduler)) {
        let mut servers = Vec::new();
        client.servers(&state.key, |server| servers.push(server.endpoint.to_string())).ok()?;
        // The kernel lists the newest server first.
        servers.reverse();
        order.insert(key_name(&state.key), servers);
    }
    Some(order)
}
