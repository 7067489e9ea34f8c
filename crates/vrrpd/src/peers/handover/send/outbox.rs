//! Sends each sync record to the targets that should get it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use crate::config::Spec;
use crate::peers::kernel::record::Record;
use crate::peers::services::Services;
use crate::peers::sync_message::Packer;
use crate::peers::sync_target::{SyncSocket, SyncTarget};

/// Selects the connections to send.
#[derive(Clone, Default)]
pub(in crate::peers) struct Selection {
    /// The VIPs whose connections are sent to each target.
    pub(in crate::peers) vips: BTreeMap<SyncTarget, BTreeSet<IpAddr>>,
    /// The real servers that the successor knows, or none if that is uncertain. It may be unable to reach any other.
    pub(in crate::peers) servers: BTreeSet<IpAddr>,
}

impl Selection {
    pub(in crate::peers) fn add(&mut self, target: &SyncTarget, vips: &BTreeSet<IpAddr>) {
        self.vips.entry(target.clone()).or_default().extend(vips);
    }

    /// Opens the sockets to all targets.
    pub(in crate::peers) fn open(&self, services: Arc<Services>) -> io::Result<Outbox> {
        let mut targets = Vec::new();
        for (target, vips) in &self.vips {
            targets.push((vips.clone(), target.sender()?, target.packer()));
        }
        Ok(Outbox { targets, servers: self.servers.clone(), services })
    }
}

/// An address outside all instances is included, because it reached a firewall mark service through a route to some
/// VIP. The exception is a service's own address, which other directors may serve too.
fn includes(vips: &BTreeSet<IpAddr>, address: IpAddr, services: &Services) -> bool {
    vips.contains(&address) || !services.site.vips.contains(&address) && !services.has_address(address)
}

/// Returns the VIPs of all given instances.
pub(in crate::peers) fn addresses<'a>(specs: impl IntoIterator<Item = &'a Spec>) -> BTreeSet<IpAddr> {
    specs.into_iter().flat_map(|spec| &spec.vips).map(|vip| vip.prefix.addr).collect()
}

/// What became of a record.
pub(super) enum Fate {
    NotSelected,
    UnknownServer,
    Sent,
}

/// The open sockets and unfinished messages of a transfer.
pub(in crate::peers) struct Outbox {
    targets: Vec<(BTreeSet<IpAddr>, SyncSocket, Packer)>,
    servers: BTreeSet<IpAddr>,
    pub(super) services: Arc<Services>,
}

impl Outbox {
    pub(super) fn push(&mut self, bytes: &[u8]) -> io::Result<Fate> {
        let mut fate = Fate::NotSelected;
        let Some(record) = Record::parse(bytes) else { return Ok(fate) };
        for (vips, socket, packer) in &mut self.targets {
            if !includes(vips, record.vip.addr, &self.services) || !self.services.can_move(record) {
                continue;
            }
            if !self.servers.is_empty() && !self.servers.contains(&record.server) {
                return Ok(Fate::UnknownServer);
            }
            fate = Fate::Sent;
            let Some(full) = packer.push(bytes) else { continue };
            socket.send(&full)?;
        }
        Ok(fate)
    }

    /// Sends the unfinished messages.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        for (_, socket, packer) in &mut self.targets {
            let Some(message) = packer.finish() else { continue };
            socket.send(&message)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selects_own_and_routed_addresses_only() {
        let [own, others, routed, shared] = [1, 2, 3, 4].map(|last| IpAddr::from([10, 0, 0, last]));
        let services = Services::with_addresses([own, others].into(), [shared].into());
        let sent = [own, others, routed, shared].map(|address| includes(&[own].into(), address, &services));
        assert_eq!(sent, [true, false, true, false]);
    }
}
