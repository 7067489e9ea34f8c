//! What tcpcheck knows about the drains of the other directors.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::server_selection::Drained;

/// The drains of another director, in the JSON of `vrrpd status`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainPeer {
    /// The lowest source address of its instances.
    pub address: IpAddr,
    /// False if its vrrpd responds, but sends no drains.
    pub shares_drains: bool,
    /// The first servers that only this director has drained, as `ADDRESS[:PORT]`.
    pub drained_only_here: Vec<String>,
    /// The first servers that only that director has drained.
    pub drained_only_there: Vec<String>,
}

impl DrainPeer {
    /// Returns a sentence for each known difference.
    pub fn describe_differences(&self) -> Vec<String> {
        let (address, mut sentences) = (self.address, Vec::new());
        if !self.shares_drains {
            sentences
                .push(format!("{address} shares no drains: its tcpcheck is stopped, or has that turned off"));
        }
        for server in &self.drained_only_here {
            sentences.push(format!("{server} is drained here, but not on {address}"));
        }
        for server in &self.drained_only_there {
            sentences.push(format!("{server} is drained only on {address}"));
        }
        sentences
    }
}

/// Which of this director's entries the others have repeated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confirmations {
    /// True if a vrrpd on this host relays the entries.
    pub is_relayed: bool,
    /// True if the daemons have started so recently that a live director may still be unknown.
    pub is_starting: bool,
    /// True if this host is not the master of every VRRP instance.
    pub is_backup: bool,
    /// True if it is the master of any instance.
    pub is_master: bool,
    /// The source addresses of the other masters' advertisements, or `None` without a vrrpd.
    pub masters: Option<BTreeSet<IpAddr>>,
    /// The live directors.
    pub directors: Vec<Confirmation>,
    /// The servers that this director has evacuated without sharing that, because it sees only some of their clients.
    pub evacuated_only_here: BTreeSet<Drained>,
    /// The servers that another director has evacuated, and whose drain this one has declined.
    pub evacuated_only_there: BTreeSet<Drained>,
}

/// What one live director has confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confirmation {
    /// The lowest source address of its instances.
    pub address: IpAddr,
    /// The servers for which it lacks this director's entry, or `None` if it shares no drains.
    pub missing: Option<Vec<Drained>>,
    /// True if its latest repetition has not arrived, so that it may have stopped.
    pub is_overdue: bool,
}
