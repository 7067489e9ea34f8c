//! Reports whether open connections would survive a crash of the master.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::prometheus::{Kind, Labels, Metrics};
use serde::{Deserialize, Serialize};

/// The state of `lvs_sync_daemon` in `vrrpd status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConnectionSync {
    /// True if the backup has confirmed that it holds the master's whole connection table.
    pub in_sync: bool,
    /// `in_sync`, `syncing`, `unconfirmed` or `down`.
    pub state: String,
    /// The interface of `lvs_sync_daemon`.
    pub interface: String,
    /// The other directors with which this one synchronizes the IPVS connection table.
    pub peers: Vec<IpAddr>,
    /// An explanation of the state.
    pub detail: String,
    /// The number of complete table transfers sent or received.
    pub transfers: u64,
    /// The most recent complete table transfer.
    pub last_transfer: Option<TransferSummary>,
}

/// One complete transfer of the connection table.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct TransferSummary {
    /// The number of connections and persistence templates.
    pub connections: u32,
    /// The duration of the transfer.
    pub seconds: f64,
}

impl TransferSummary {
    pub(crate) fn new(connections: u32, duration: Duration) -> Self {
        Self { connections, seconds: super::status_json::round(duration.as_secs_f64()) }
    }
}

/// Whether the backup has the master's whole IPVS connection table, and if not, why.
#[derive(Clone, Debug, Default)]
pub(crate) enum Condition {
    InSync,
    #[default]
    Syncing,
    NoBackup,
    NoMaster,
    Down(String),
}

/// The data from which a [`ConnectionSync`] is built.
#[derive(Debug, Default)]
pub(crate) struct SyncStatus {
    pub(crate) condition: Condition,
    pub(crate) peers: BTreeSet<IpAddr>,
    transfers: u64,
    last_transfer: Option<TransferSummary>,
}

const STATES: [&str; 4] = ["in_sync", "syncing", "unconfirmed", "down"];

impl SyncStatus {
    pub(crate) fn record_transfer(&mut self, summary: TransferSummary) {
        self.transfers += 1;
        self.last_transfer = Some(summary);
    }

    pub(crate) fn report(&self, interface: &str) -> ConnectionSync {
        let [in_sync, syncing, unconfirmed, down] = STATES;
        let (state, detail) = match &self.condition {
            Condition::InSync => (in_sync, "the backup has the master's connection table"),
            Condition::Syncing => (syncing, "the backup does not have the whole connection table yet"),
            Condition::NoBackup => (
                unconfirmed,
                "no backup responds (down, unreachable, keepalived or an older vrrpd); the table is sent periodically",
            ),
            Condition::NoMaster => (
                unconfirmed,
                "no master offers its table (down, unreachable, keepalived or an older vrrpd); idle connections may be missing",
            ),
            Condition::Down(error) => (down, error.as_str()),
        };
        ConnectionSync {
            in_sync: state == in_sync,
            state: state.to_owned(),
            interface: interface.to_owned(),
            peers: self.peers.iter().copied().collect(),
            detail: detail.to_owned(),
            transfers: self.transfers,
            last_transfer: self.last_transfer,
        }
    }
}

impl ConnectionSync {
    pub(super) fn write_metrics(&self, out: &mut Metrics) {
        let labels = Labels::default().with("interface", &self.interface);
        let name = "vrrpd_backup_in_sync";
        out.family(name, Kind::Gauge, "1 if the backup has confirmed that it has all connections.");
        out.sample(name, &labels, u8::from(self.in_sync));
        let name = "vrrpd_connection_sync_state";
        out.family(name, Kind::Gauge, "1 for the current state of connection sync, 0 for the others.");
        for state in STATES {
            out.sample(name, &labels.with("state", state), u8::from(self.state == state));
        }
        let name = "vrrpd_connection_sync_transfers_total";
        out.family(name, Kind::Counter, "Complete transfers of the connection table, sent or received.");
        out.sample(name, &labels, self.transfers);
    }
}

impl fmt::Display for ConnectionSync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "connection sync on {}: {}", self.interface, self.state.replace('_', " "))?;
        writeln!(f, "  {}", self.detail)?;
        for peer in &self.peers {
            writeln!(f, "  peer       {peer}")?;
        }
        if let Some(TransferSummary { connections, seconds }) = self.last_transfer {
            writeln!(
                f,
                "  transfers  {}, the last in {seconds:.2}s, entries: {connections}",
                self.transfers
            )?;
        }
        Ok(())
    }
}
