//! Remembers what the other directors have recently said about each instance.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::time::Time;

use crate::instance::OwnerId;
use crate::peers::control::{Envelope, Kind};
use crate::peers::sync_target::SyncTarget;

/// A message that is not repeated within this time is no longer true.
pub(super) const PEER_TIMEOUT: Duration = Duration::from_secs(5);
/// Limits the memory that forged source addresses can use.
const MAX_ENTRIES: usize = 32;

/// The latest message of one kind from one director.
pub(super) struct PeerMessage {
    pub(super) from: IpAddr,
    pub(super) channel: SyncTarget,
    kind: Kind,
    /// When the director began to repeat it.
    pub(super) first: Time,
    pub(super) last: Time,
    pub(super) endpoints: Vec<Endpoint>,
}

impl PeerMessage {
    /// Returns false if the backup that sent this answer evidently lacks one of these real servers.
    pub(super) fn knows(&self, servers: &BTreeSet<IpAddr>) -> bool {
        self.endpoints.is_empty() || servers.is_subset(&self.endpoints.iter().map(|e| e.addr).collect())
    }
}

/// The recent messages about each instance.
#[derive(Default)]
pub(super) struct Peers(BTreeMap<OwnerId, Vec<PeerMessage>>);

impl Peers {
    pub(super) fn note(&mut self, id: OwnerId, envelope: &Envelope, now: Time) {
        let (all, from, kind) = (self.0.entry(id).or_default(), envelope.from, envelope.message.kind);
        all.retain(|old| now - old.last < PEER_TIMEOUT && (old.from != from || !supersedes(kind, old.kind)));
        let first = match all.iter().position(|old| (old.from, old.kind) == (from, kind)) {
            Some(at) => all.remove(at).first,
            None if all.len() < MAX_ENTRIES => now,
            None => return,
        };
        let (channel, endpoints) = (envelope.channel.clone(), envelope.message.endpoints.clone());
        all.push(PeerMessage { from, channel, kind, first, last: now, endpoints });
    }

    /// Returns the messages of these kinds about an instance that are still true.
    pub(super) fn recent(
        &self,
        id: OwnerId,
        kinds: &[Kind],
        now: Time,
    ) -> impl Iterator<Item = &PeerMessage> {
        let all = self.0.get(&id).into_iter().flatten();
        all.filter(move |message| kinds.contains(&message.kind) && now - message.last < PEER_TIMEOUT)
    }

    pub(super) fn has_recent(&self, id: OwnerId, kinds: &[Kind], now: Time) -> bool {
        self.recent(id, kinds, now).next().is_some()
    }

    pub(super) fn expire(&mut self, now: Time) {
        self.0.retain(|_, all| all.iter().any(|message| now - message.last < PEER_TIMEOUT));
    }
}

/// Returns true if a director that sends `new` no longer means `old`.
fn supersedes(new: Kind, old: Kind) -> bool {
    match new {
        Kind::Copied | Kind::CopyingUrgently => old == Kind::Copying,
        Kind::GivenUp => matches!(old, Kind::Offer | Kind::Copying),
        Kind::NoServices | Kind::BackupOnly | Kind::OtherReceiver => {
            matches!(old, Kind::Accept | Kind::Receiving)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::plain;
    use crate::host::snapshot::HostSnapshot;
    use crate::peers::control::Message;

    #[test]
    fn a_message_is_true_until_it_is_superseded_or_not_repeated() {
        let [vip, from] = [10, 2].map(|last| IpAddr::from([10, 0, 0, last]));
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let (id, channel) =
            (OwnerId::STATIC, SyncTarget::of(&plain("eth0", 51, Vec::new()), None, &HostSnapshot::default()));
        let message =
            |kind| Envelope { channel: channel.clone(), from, message: Message::new(kind, &[vip].into()) };
        let mut peers = Peers::default();
        let since = |peers: &Peers, now| peers.recent(id, &[Kind::Copying], at(now)).map(|h| h.first).min();
        [1, 4].into_iter().for_each(|now| peers.note(id, &message(Kind::Copying), at(now)));
        assert_eq!((since(&peers, 8), since(&peers, 9)), (Some(at(1)), None));
        peers.note(id, &message(Kind::Copied), at(5));
        assert_eq!(since(&peers, 5), None);
    }
}
