//! Records the packets that this director's own firewall may be dropping. A director that works records none.

use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::capture::{self, Record};
use lvs_core::time::Time;
use lvs_protocol::vrrpd::SyncState;

use crate::evidence::{Evidence, VrrpStatus};

/// A new client repeats a lost packet within this time. It exceeds 2 s, because the age of a connection is rounded up.
const CLIENT_TIME: Duration = Duration::from_millis(2100);

/// Records until `next_sample`, or longer for the sake of stalled clients, but never beyond `limit`.
pub(super) fn run(evidence: &Evidence, next_sample: Time, limit: Time) -> Record {
    let (start, stalled) = (clock::now(), evidence.ipvs.stalled_destinations());
    let end = if stalled.is_empty() { next_sample } else { next_sample.max(start + CLIENT_TIME) }.min(limit);

    let mut destinations = Vec::new();
    if evidence.daemons.vrrp_before.as_ref().is_some_and(is_sync_unconfirmed) {
        let group = evidence.config.sync_destination();
        destinations.push(group);
        let sources = evidence.daemons.instances().iter().filter_map(|instance| instance.source);
        destinations.extend(sources.map(|own| Endpoint::new(own, group.port)));
    }
    destinations.extend(stalled);
    if destinations.is_empty() {
        return Record::default();
    }

    // Without a record, the diagnosis rests on the rules and the connection table.
    capture::record(&destinations, end).unwrap_or_default()
}

pub(super) fn is_sync_unconfirmed(status: &VrrpStatus) -> bool {
    status.connection_sync.as_ref().is_some_and(|sync| sync.state == SyncState::Unconfirmed)
}
