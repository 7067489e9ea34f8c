//! The reasons for state transitions, and other events that a router logs, with their texts.
//!
//! These types are serialized into `--record` files, so their serialized names must never change.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The reason for a state transition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The daemon has started, or the instance is new.
    Started,
    /// The router is the address owner (priority 255) and becomes master immediately.
    Owner,
    /// No advertisement was received since the router became backup.
    Silence {
        /// The time since the router became backup.
        silent: Duration,
    },
    /// The master's advertisements have stopped.
    MasterLost {
        /// The address of the lost master.
        master: IpAddr,
        /// The time since the master's last advertisement.
        silent: Duration,
    },
    /// The master sent a priority-0 advertisement.
    MasterLeft {
        /// The address of the previous master.
        master: IpAddr,
    },
    /// This router preempted a master with a lower priority.
    Preempted {
        /// The address of the preempted master.
        master: IpAddr,
        /// The priority of the preempted master.
        theirs: u8,
    },
    /// Another master has a higher priority, or has the same and wins the tie.
    #[serde(rename = "outdone")]
    HigherPriority {
        /// The address of the other master.
        master: IpAddr,
        /// The priority of the other master.
        theirs: u8,
        /// The effective priority of this router.
        ours: u8,
    },
    /// A tracked object has failed.
    Failed {
        /// A bit mask with one bit per kind of fault.
        faults: u32,
    },
    /// All tracked objects are healthy again.
    Recovered,
    /// The router followed a transition of its sync group.
    Group,
    /// The administrator ran `vrrpd release`.
    Released,
    /// The administrator ran `vrrpd resume`.
    Resumed,
    /// The instance is shutting down.
    Stopping,
    /// The handover has ended, because a successor advertised or the wait timed out.
    HandedOver {
        /// The address of the successor, or `None` if no router took over.
        to: Option<IpAddr>,
    },
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Started => f.write_str("started"),
            Self::Owner => f.write_str("priority 255 owns the addresses"),
            Self::Silence { silent } => {
                write!(f, "no advertisement from anyone for {:.2} s", silent.as_secs_f64())
            }
            Self::MasterLost { master, silent } => {
                write!(f, "no advertisement from {master} for {:.2} s", silent.as_secs_f64())
            }
            Self::MasterLeft { master } => write!(f, "{master} stopped being master (priority 0)"),
            Self::Preempted { master, theirs } => {
                write!(f, "{master} is master with the lower priority {theirs}")
            }
            Self::HigherPriority { master, theirs, ours } if theirs == ours => {
                write!(f, "{master} is master with the same priority {theirs} and wins the tie")
            }
            Self::HigherPriority { master, theirs, ours } => {
                write!(f, "{master} is master with priority {theirs}, ours is {ours}")
            }
            Self::Failed { .. } => f.write_str("something tracked has failed"),
            Self::Recovered => f.write_str("all tracked objects are healthy again"),
            Self::Group => f.write_str("another instance of its sync group moved"),
            Self::Released => f.write_str("released by the administrator"),
            Self::Resumed => f.write_str("resumed by the administrator"),
            Self::Stopping => f.write_str("asked to stop"),
            Self::HandedOver { to: Some(to) } => write!(f, "{to} is master now"),
            Self::HandedOver { to: None } => f.write_str("nobody took over in time"),
        }
    }
}

/// An event that is logged but does not change the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Note {
    /// This router is master and received an advertisement from a second master that loses the election.
    LowerMaster {
        /// The address of the second master.
        from: IpAddr,
        /// The priority of the second master.
        theirs: u8,
    },
    /// The process was stalled for longer than the master down interval.
    #[serde(rename = "overslept")]
    Stalled {
        /// The delay of the advertisement that was due.
        late: Duration,
    },
    /// A lower-priority master is not preempted, because of `nopreempt` or a running `preempt_delay`.
    Tolerated {
        /// The address of the master.
        master: IpAddr,
        /// The priority of the master.
        theirs: u8,
        /// The remaining `preempt_delay`, or `None` with `nopreempt`.
        wait: Option<Duration>,
    },
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LowerMaster { from, theirs } => {
                write!(f, "{from} claims to be master with the lower priority {theirs}: answered")
            }
            Self::Stalled { late } => {
                write!(f, "this process was stalled: the advertisement is {:.2} s late", late.as_secs_f64())
            }
            Self::Tolerated { master, theirs, wait: None } => {
                write!(f, "{master} stays master with the lower priority {theirs}: nopreempt")
            }
            Self::Tolerated { master, theirs, wait: Some(wait) } => {
                write!(
                    f,
                    "{master} stays master with the lower priority {theirs} for {:.1} s: preempt_delay",
                    wait.as_secs_f64()
                )
            }
        }
    }
}
