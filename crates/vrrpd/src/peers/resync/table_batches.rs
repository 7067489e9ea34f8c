//! Streams the kernel's connection table in small batches, so that memory use does not depend on its size.

use std::io;
use std::time::Duration;

use lvs_core::ipvs::connection;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::role::Scope;
use crate::peers::kernel::listing::Listing;
use crate::peers::services::{Services, Site};
use crate::peers::sync_message::{Packer, Refresh};

/// Table entries per batch. With IPv4 they fill 7 datagrams; the kernel's receive queue holds about 90 by default.
const BATCH_ENTRIES: usize = 256;

/// One pass over the connection table.
pub(super) struct Transfer {
    table: Listing,
    services: Services,
    refresh: Refresh,
    /// The number of connections and templates sent so far.
    pub(super) connections: u32,
}

impl Transfer {
    /// Starts a transfer of the connection table. `horizon` is the longest time until the next transfer.
    pub(super) fn open(scope: &Scope, site: Site, horizon: Duration) -> io::Result<Self> {
        let refresh = Refresh::new(horizon)
            .extend_established(scope.is_sole_sender)
            .templates_only(IpvsSysctl::SyncPersistMode.is_on());
        let services = Services::read_all(site)?;
        Ok(Self { table: Listing::open()?, services, refresh, connections: 0 })
    }

    /// Sends the next batch. Returns true at the end of the table.
    ///
    /// No record is kept for the next batch: it could then arrive after the kernel's message that the connection has closed.
    pub(super) fn send_batch(
        &mut self,
        scope: &Scope,
        mut packer: Packer,
        mut send: impl FnMut(&[u8]),
    ) -> io::Result<bool> {
        let mut is_done = false;
        for _ in 0..BATCH_ENTRIES {
            let Some(line) = self.table.next_line()? else {
                is_done = true;
                break;
            };
            let Some(entry) = connection::parse(&line) else { continue };
            let address = entry.virtual_service.addr;
            if !scope.includes(address, self.services.has_address(address)) {
                continue;
            }
            let records = self.services.records(&entry, |c, servers| self.refresh.records(c, servers));
            self.connections = self.connections.saturating_add((!records.is_empty()).into());
            for record in &records {
                let Some(datagram) = packer.push(record) else { continue };
                send(&datagram);
            }
        }
        if let Some(datagram) = packer.finish() {
            send(&datagram);
        }
        Ok(is_done)
    }
}
