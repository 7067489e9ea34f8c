//! Reports whether open connections would survive a crash of the master.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_protocol::vrrpd::{ConnectionSync, SyncState, TransferSummary};

/// Whether the backup has the master's whole IPVS connection table, and if not, why.
#[derive(Clone, Debug, Default)]
pub(crate) enum Condition {
    InSync,
    #[default]
    Syncing,
    /// The table has arrived, but persistence templates are stale or have not been compared yet.
    Correcting,
    NoBackup,
    NoMaster,
    Down(String),
}

/// The data from which a [`ConnectionSync`] is built.
#[derive(Debug, Default)]
pub(crate) struct SyncStatus {
    pub(crate) condition: Condition,
    pub(crate) peers: BTreeSet<IpAddr>,
    pub(crate) has_had_peer: bool,
    transfers: u64,
    last_transfer: Option<TransferSummary>,
}

impl SyncStatus {
    pub(crate) fn record_transfer(&mut self, summary: TransferSummary) {
        self.transfers += 1;
        self.last_transfer = Some(summary);
    }

    /// `is_displaced` is true if another program's sync daemon stays in the place of vrrpd's.
    pub(crate) fn report(&self, interface: &str, is_displaced: bool) -> ConnectionSync {
        let (state, detail) = match &self.condition {
            _ if is_displaced => {
                (SyncState::Down, "another program keeps restoring a sync daemon with other settings")
            }
            Condition::InSync => (SyncState::InSync, "the backup has the master's connection table"),
            Condition::Syncing => {
                (SyncState::Syncing, "the backup does not have the whole connection table yet")
            }
            Condition::Correcting => {
                (SyncState::Syncing, "the backup is still updating the real servers of sticky clients")
            }
            Condition::NoBackup => (
                SyncState::Unconfirmed,
                "no backup responds (down, unreachable, keepalived or an older vrrpd); the table is sent periodically",
            ),
            Condition::NoMaster => (
                SyncState::Unconfirmed,
                "no master offers its table (down, unreachable, keepalived or an older vrrpd); idle connections may be missing",
            ),
            Condition::Down(error) => (SyncState::Down, error.as_str()),
        };
        ConnectionSync {
            in_sync: state == SyncState::InSync,
            state,
            interface: interface.to_owned(),
            peers: self.peers.iter().copied().collect(),
            has_had_peer: self.has_had_peer,
            detail: detail.to_owned(),
            transfers: self.transfers,
            last_transfer: self.last_transfer,
        }
    }
}
