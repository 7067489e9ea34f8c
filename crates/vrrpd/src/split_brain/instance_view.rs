//! Pairs each instance with its split-brain state.

use std::collections::BTreeMap;
use std::net::IpAddr;

use super::ConflictState;
use crate::config::Spec;
use crate::instance::{Instance, OwnerId};
use crate::protocol::router::Router;

/// The parts of an [`Instance`] that detection reads, with the state that it modifies.
pub(super) struct Monitored<'a> {
    pub(super) spec: &'a Spec,
    pub(super) router: &'a Router,
    pub(super) link: Option<u32>,
    pub(super) rx_link: Option<u32>,
    pub(super) source: Option<IpAddr>,
    pub(super) split_brain: &'a mut ConflictState,
}

impl<'a> Monitored<'a> {
    fn new(instance: &'a Instance, split_brain: &'a mut ConflictState) -> Self {
        let Instance { spec, router, link, rx_link, source, .. } = instance;
        Self { spec, router, link: *link, rx_link: *rx_link, source: *source, split_brain }
    }
}

/// The split-brain state of all instances.
#[derive(Default)]
pub(super) struct States(BTreeMap<OwnerId, ConflictState>);

impl States {
    pub(super) fn get(&self, instance: &Instance) -> Option<&ConflictState> {
        self.0.get(&instance.id)
    }

    pub(super) fn pair<'a>(&'a mut self, instance: &'a Instance) -> Monitored<'a> {
        Monitored::new(instance, self.0.entry(instance.id).or_default())
    }

    /// Pairs each instance with its split-brain state, and drops the state of instances that no longer exist.
    /// `instances` must be sorted by ID.
    pub(super) fn pair_all<'a>(&'a mut self, instances: &'a [Instance]) -> Vec<Monitored<'a>> {
        debug_assert!(instances.is_sorted_by_key(|instance| instance.id));
        if !self.0.keys().eq(instances.iter().map(|instance| &instance.id)) {
            self.0 = instances.iter().map(|i| (i.id, self.0.remove(&i.id).unwrap_or_default())).collect();
        }
        instances.iter().zip(self.0.values_mut()).map(|(i, state)| Monitored::new(i, state)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::plain;

    #[test]
    fn state_follows_its_instance_across_a_reload() {
        let [old, kept, new] = [51, 52, 53].map(|vrid| Instance::new(plain("eth0", vrid, Vec::new())));
        let (mut states, peer) = (States::default(), Some([192, 0, 2, 1].into()));
        states.pair(&old);
        states.pair(&kept).split_brain.dropped_peer = peer;
        let instances = [kept, new];
        let peers: Vec<_> = states.pair_all(&instances).iter().map(|m| m.split_brain.dropped_peer).collect();
        assert_eq!(peers, [peer, None]);
        assert!(states.get(&old).is_none());
    }
}
