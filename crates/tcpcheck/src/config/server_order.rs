//! The order in which real servers are added to a service. Servers that are already in the table never move.

use std::collections::HashMap;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Config;
use lvs_core::desired::table_endpoint;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;

/// The positions of the servers of those services that are not ordered by address.
#[derive(Default)]
pub(crate) struct ServerOrder(HashMap<(ServiceKey, Endpoint), usize>);

impl ServerOrder {
    /// Returns the order of the configuration file, with the sorry server last.
    pub(crate) fn of_file(config: &Config, keys: &[Vec<ServiceKey>]) -> Self {
        let mut positions = HashMap::new();
        for (vs, keys) in config.virtual_servers.iter().zip(keys) {
            for key in keys {
                let real = vs.real_servers.iter().map(|s| table_endpoint(*s.endpoint, *s.forward, key));
                let all = real.chain(vs.sorry.iter().map(|s| table_endpoint(*s.endpoint, *s.forward, key)));
                if all.clone().is_sorted() {
                    continue;
                }
                for (position, endpoint) in all.enumerate() {
                    positions.entry((*key, endpoint)).or_insert(position);
                }
            }
        }
        Self(positions)
    }

    /// Returns a key for the stable sort of servers that are in address order.
    pub(crate) fn position(&self, key: ServiceKey, endpoint: Endpoint) -> Option<usize> {
        self.0.get(&(key, endpoint)).copied()
    }

    /// Puts the additions of each service's servers into this order.
    pub(crate) fn arrange(&self, ops: impl Iterator<Item = Op>) -> OpList {
        if self.0.is_empty() {
            return ops.collect();
        }
        let mut ops: Vec<_> = ops.collect();
        for of_service in ops.chunk_by_mut(|a, b| a.service() == b.service()) {
            // The service comes first, and no server leaves before its replacement is there.
            of_service.sort_by_key(|op| match op {
                Op::AddService(..) | Op::EditService(..) => (0, None),
                Op::AddServer(key, endpoint, _) => (1, self.position(*key, *endpoint)),
                _ => (2, None),
            });
        }
        ops.into_iter().collect()
    }
}
