//! The result of a diagnosis or comparison.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use super::{Problem, Service};
use crate::checksums::{Checksum, ComparedState};
use crate::vrrpd::State;

/// The overall result, which the worst finding decides.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// Every check has run, and none has found a problem.
    Healthy,
    /// Redundancy or capacity is reduced, or clients will fail later.
    Warning,
    /// Clients fail now.
    Critical,
    /// No problem was found, but a check could not run.
    #[default]
    Unknown,
}

/// The whole document. `C` is the summary of the configuration, which only lvs-doctor itself reads.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report<C = IgnoredAny> {
    /// The overall result.
    pub status: Status,
    /// The name of the host, or of all compared hosts.
    pub host: String,
    /// The roles of the host in its cluster.
    pub roles: Vec<String>,
    /// The critical problems and the warnings, worst first.
    pub problems: Vec<Problem>,
    /// The checks that could not run.
    pub unknown: Vec<Problem>,
    /// The findings that do not affect the status.
    pub notes: Vec<Problem>,
    /// The verdict on each service.
    #[serde(default)]
    pub services: Vec<Service>,
    /// What a crash of this director would do to open connections.
    pub crash: Option<Survival>,
    /// What a planned failover would do to open connections.
    #[serde(default)]
    pub planned_failover: Option<Survival>,
    /// `None` unless the host is a director.
    pub director: Option<Director<C>>,
}

/// Whether open connections would survive a crash of this director, or a planned failover.
#[derive(Debug, Serialize, Deserialize)]
pub struct Survival {
    /// `None` if that is unknown.
    pub connections_survive: Option<bool>,
    /// The evidence, or why there is none.
    pub reason: String,
}

/// What `compare` needs to know about a director.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Director<C> {
    /// The addresses of the host.
    pub addresses: BTreeSet<IpAddr>,
    /// The VRRP state by instance name.
    pub states: BTreeMap<String, State>,
    /// The drained real servers; `None` unless tcpcheck answers.
    pub drained: Option<BTreeSet<String>>,
    /// The settings on which the directors must agree.
    pub config: Option<C>,
    /// The real servers of each hashing service, in the kernel's order.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hash_order: BTreeMap<String, Vec<String>>,
    /// The file of `tcpcheck watch --rules`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules_file: Option<String>,
    /// The checksum of the table in that file; `None` if it is unusable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub saved_table: Option<Checksum>,
    /// True if it has a rules file, and `lvs-apply --edit` works there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub edits_copies: bool,
    /// `None` unless a tcpcheck with `--rules` reports it.
    #[serde(flatten)]
    pub compared: Option<ComparedState>,
}
