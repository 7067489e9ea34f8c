//! Connection sync and the connection handover in the JSON of `vrrpd status`.

use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::text::pluralize;
use serde::{Deserialize, Serialize};

string_enum! {
    /// Whether open connections would survive a crash of the master.
    SyncState {
        /// The backup has the master's connection table.
        InSync = "in_sync",
        /// The table is being transferred.
        Syncing = "syncing",
        /// The other director does not respond.
        Unconfirmed = "unconfirmed",
        /// This host cannot synchronize.
        Down = "down",
    }
}

string_enum! {
    /// Whether open connections would survive a planned failover.
    HandoverState {
        /// The connections would be handed over.
        Ready = "ready",
        /// No other director has confirmed that it would take part.
        Unconfirmed = "unconfirmed",
        /// A known cause prevents the handover.
        Blocked = "blocked",
        /// The handover is disabled.
        Off = "off",
    }
}

/// The state of `lvs_sync_daemon` in `vrrpd status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConnectionSync {
    /// True if the backup has confirmed that it holds the master's whole connection table.
    pub in_sync: bool,
    /// How far the synchronization has got.
    pub state: SyncState,
    /// The interface of `lvs_sync_daemon`.
    pub interface: String,
    /// The other directors with which this one synchronizes the IPVS connection table.
    pub peers: Vec<IpAddr>,
    /// True if another director has taken part since the start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_had_peer: bool,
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
    /// Describes a transfer that took `duration`.
    pub fn new(connections: u32, duration: Duration) -> Self {
        Self { connections, seconds: round(duration.as_secs_f64()) }
    }
}

/// The state of the connection handover in `vrrpd status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HandoverStatus {
    /// Whether a planned failover would keep the connections.
    pub state: HandoverState,
    /// A code for what prevents it.
    pub cause: Option<String>,
    /// An explanation of the state.
    pub detail: String,
    /// The interface on which the connections are sent.
    pub interface: String,
    /// The multicast group to which they are sent.
    pub group: IpAddr,
    /// The UDP port to which they are sent.
    pub port: u16,
    /// The other directors that would take part.
    pub peers: BTreeSet<IpAddr>,
    /// True while this host is handing connections over.
    pub in_progress: bool,
    /// The copy of the connection table, while the VIPs wait for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyProgress>,
    /// The result of the last handover from this host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<LastHandover>,
}

/// How far the copy of the connection table has got.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct CopyProgress {
    /// The part of the table that has been read.
    pub percent: u8,
    /// Seconds since the copy began.
    pub seconds: f64,
}

/// The result of a handover.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LastHandover {
    /// The number of open connections that were listed and sent.
    pub sent: u32,
    /// The most open connections that may have been lost.
    pub lost: u32,
    /// Why connections were lost.
    pub reason: Option<String>,
    /// Seconds since the handover ended.
    pub age: f64,
}

impl CopyProgress {
    /// Describes a copy that has run for `duration`.
    pub fn new(percent: u8, duration: Duration) -> Self {
        Self { percent, seconds: round(duration.as_secs_f64()) }
    }
}

impl LastHandover {
    /// Describes a handover that ended `age` ago.
    pub fn new(sent: u32, lost: u32, reasons: &[String], age: Duration) -> Self {
        let reason = (!reasons.is_empty()).then(|| reasons.join("; "));
        Self { sent, lost, reason, age: round(age.as_secs_f64()) }
    }
}

impl fmt::Display for CopyProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}% after {:.0} s", self.percent, self.seconds)
    }
}

impl fmt::Display for LastHandover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} sent to the successor", pluralize(self.sent as usize, "open connection"))?;
        self.reason.iter().try_for_each(|reason| write!(f, "; up to {} not handed over: {reason}", self.lost))
    }
}

/// Rounds a time to microseconds, which keeps the JSON short.
pub fn round(seconds: f64) -> f64 {
    (seconds * 1e6).round() / 1e6
}
