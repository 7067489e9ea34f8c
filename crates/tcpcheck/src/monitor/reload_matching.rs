//! Matches the virtual and real servers of one configuration to those of another, for a reload.

use std::cell::LazyCell;
use std::collections::HashMap;

use lvs_core::conf::Config;
use lvs_core::conf::model::{RealServer, VirtualServer};
use lvs_core::ipvs::table::ServiceKey;

use crate::config::build_checks::ServerId;

/// A configuration, and the services of each of its virtual servers.
pub(super) type Keyed<'c> = (&'c Config, &'c [Vec<ServiceKey>]);

/// For each virtual server, its index in the other configuration and the indexes of its real servers there, if present.
pub(super) struct Counterparts(Vec<Option<(u32, Vec<Option<u32>>)>>);

impl Counterparts {
    /// Matches each virtual server by its identity, or else by a shared service. Several may match the same counterpart.
    pub(super) fn new((config, keys): Keyed<'_>, (other, other_keys): Keyed<'_>) -> Self {
        let by_id: HashMap<_, u32> = other.virtual_servers.iter().map(VirtualServer::id).zip(0..).collect();
        let by_service = crate::monitor::manual_edits::edit::owners(other_keys.iter().map(Vec::as_slice));
        let find = |(vs, keys): (&VirtualServer, &Vec<ServiceKey>)| {
            let index = *by_id.get(&vs.id()).or_else(|| keys.iter().find_map(|key| by_service.get(key)))?;
            Some((index, indexes(&vs.real_servers, &other.virtual_servers[index as usize].real_servers)))
        };
        Self(config.virtual_servers.iter().zip(keys).map(find).collect())
    }

    pub(super) fn virtual_server(&self, vs: u32) -> Option<u32> {
        self.0[vs as usize].as_ref().map(|(index, _)| *index)
    }

    pub(super) fn real_server(&self, id: ServerId) -> Option<ServerId> {
        let (vs, servers) = self.0[id.vs as usize].as_ref()?;
        Some(ServerId { vs: *vs, rs: servers[id.rs as usize]? })
    }

    /// Iterates over the real servers that are in both configurations, as (ID in this one, ID in the other) pairs.
    pub(super) fn real_servers(&self) -> impl Iterator<Item = (ServerId, ServerId)> {
        let counts = self.0.iter().map(|found| found.as_ref().map_or(0, |(_, servers)| servers.len() as u32));
        let ids = (0..).zip(counts).flat_map(|(vs, count)| (0..count).map(move |rs| ServerId { vs, rs }));
        ids.filter_map(|id| Some((id, self.real_server(id)?)))
    }
}

/// Returns the index of each server in `others`. The same index is tried first, because most servers do not move.
fn indexes(servers: &[RealServer], others: &[RealServer]) -> Vec<Option<u32>> {
    let all =
        LazyCell::new(|| others.iter().map(|other| *other.endpoint).zip(0..).collect::<HashMap<_, u32>>());
    let find = |(server, index): (&RealServer, u32)| match others.get(index as usize) {
        Some(other) if other.endpoint == server.endpoint => Some(index),
        _ => all.get(&*server.endpoint).copied(),
    };
    servers.iter().zip(0..).map(find).collect()
}
