//! Sends each sync record to the targets that should get it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use lvs_core::ipvs::wire::sync::Packer;

use crate::config::Spec;
use crate::handover::record::Record;
use crate::handover::services::Services;
use crate::handover::sync_target::{SyncSocket, SyncTarget};

/// Selects the connections to send to one target.
#[derive(Clone, Default)]
pub(in crate::handover) struct Selection {
    /// The VIPs whose connections are sent.
    pub(in crate::handover) vips: BTreeSet<IpAddr>,
    /// The subset of `vips` that this host has removed. A final notice for them follows the connections.
    pub(in crate::handover) given_up: BTreeSet<IpAddr>,
    /// The real servers that the successor knows, if it has said so. It may be unable to reach any other.
    pub(in crate::handover) servers: Option<BTreeSet<IpAddr>>,
}

impl Selection {
    /// An address outside all instances is included, because it reached a firewall mark service through a route to some
    /// VIP. The exception is a service's own address, which other directors may serve too.
    fn includes(&self, address: IpAddr, services: &Services) -> bool {
        self.vips.contains(&address)
            || !services.site.vips.contains(&address) && !services.has_address(address)
    }
}

/// The connections that are waiting to be sent, by target.
pub(in crate::handover) type PendingTransfers = BTreeMap<SyncTarget, Selection>;

/// Returns the VIPs of all given instances.
pub(in crate::handover) fn addresses<'a>(specs: impl IntoIterator<Item = &'a Spec>) -> BTreeSet<IpAddr> {
    specs.into_iter().flat_map(|spec| &spec.vips).map(|vip| vip.prefix.addr).collect()
}

/// What became of a record. A later variant takes precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fate {
    NotSelected,
    UnknownServer,
    Sent,
}

/// The open sockets and unfinished messages of a transfer.
pub(super) struct Outbox(Vec<(Selection, SyncSocket, Packer)>);

impl Outbox {
    pub(super) fn open(transfers: &PendingTransfers) -> io::Result<Self> {
        let open = |(target, selection): (&SyncTarget, &Selection)| {
            Ok((selection.clone(), target.sender()?, target.packer()))
        };
        transfers.iter().map(open).collect::<io::Result<_>>().map(Self)
    }

    pub(super) fn push(&mut self, bytes: &[u8], services: &Services) -> io::Result<Fate> {
        let mut fate = Fate::NotSelected;
        let Some(record) = Record::parse(bytes).filter(|record| services.can_move(*record)) else {
            return Ok(fate);
        };
        for (selection, socket, packer) in &mut self.0 {
            if !selection.includes(record.vip.addr, services) {
                continue;
            }
            if selection.servers.as_ref().is_some_and(|known| !known.contains(&record.server)) {
                fate = fate.max(Fate::UnknownServer);
            } else {
                packer.push(bytes).map_or(Ok(()), |full| socket.send(&full))?;
                fate = Fate::Sent;
            }
        }
        Ok(fate)
    }

    /// Sends the unfinished messages.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.0
            .iter_mut()
            .try_for_each(|(_, socket, packer)| packer.finish().map_or(Ok(()), |m| socket.send(&m)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selects_own_and_routed_addresses_only() {
        let [own, others, routed, shared] = [1, 2, 3, 4].map(|last| IpAddr::from([10, 0, 0, last]));
        let selection = Selection { vips: [own].into(), ..Selection::default() };
        let services = Services::with_addresses([own, others].into(), [shared].into());
        let sent = [own, others, routed, shared].map(|address| selection.includes(address, &services));
        assert_eq!(sent, [true, false, true, false]);
    }
}
