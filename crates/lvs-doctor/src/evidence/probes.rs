//! The responses to the packets that lvs-doctor and rs-prep have sent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Mac};
use serde::Deserialize;

use super::Observed;
use crate::code::Code;
use crate::observe::requests::Answer;
use crate::problem::Subject;

#[derive(Debug, Default)]
pub(crate) struct Probes {
    /// The result of `rs-prep probe` for each VIP. Those beyond the limit are skipped.
    pub vips: Vec<Observed<Findings>>,
    /// The interfaces of the master on this network, if it may have several.
    pub master_interfaces: Vec<Holder>,
    /// The answer to each SYN for a floating IP, its master, or a real server that is down.
    pub answers: BTreeMap<Endpoint, Answer>,
    /// The source address of the packets to each real server that is down.
    pub sources: BTreeMap<IpAddr, IpAddr>,
    /// The VIPs on this host whose pings the default gateway does not answer.
    pub undelivered: BTreeSet<IpAddr>,
    /// The VIPs that are also on a host that runs no VRRP.
    pub held_without_vrrp: BTreeSet<IpAddr>,
}

impl Probes {
    pub(crate) fn completed(&self) -> impl Iterator<Item = &Findings> {
        self.vips.iter().filter_map(Observed::get)
    }

    pub(crate) fn of(&self, vip: IpAddr) -> impl Iterator<Item = &Findings> {
        self.completed().filter(move |probe| probe.vip == Some(vip))
    }

    pub(crate) fn has_finding(&self, vip: IpAddr, code: &Code) -> bool {
        self.of(vip).flat_map(|probe| &probe.findings).any(|finding| finding.code == *code)
    }
}

/// The JSON output of `rs-prep check` or `rs-prep probe`.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Findings {
    pub vips: Vec<String>,
    pub findings: Vec<Finding>,
    pub not_checked: Vec<String>,
    pub vip: Option<IpAddr>,
    pub answers: Vec<Holder>,
    pub servers: Vec<DirectServer>,
    pub routed: Vec<RoutedServer>,
}

/// An interface that answers for a VIP.
#[derive(Debug, Deserialize)]
pub(crate) struct Holder {
    pub mac: String,
    pub address: Option<IpAddr>,
}

impl Holder {
    pub(crate) fn mac(&self) -> Option<Mac> {
        let bytes: Option<Vec<_>> =
            self.mac.split(':').map(|byte| u8::from_str_radix(byte, 16).ok()).collect();
        bytes?.try_into().ok().map(Mac)
    }
}

#[derive(Debug, Deserialize)]
pub(crate) struct DirectServer {
    pub rip: IpAddr,
    pub ports: Vec<ProbedPort>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct ProbedPort {
    pub port: u16,
    pub vip: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct RoutedServer {
    pub server: Subject,
    pub rip: Option<String>,
    pub client: Option<String>,
    pub replies_return: Option<bool>,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Finding {
    pub code: Code,
    pub severity: String,
    pub subject: Subject,
    pub sentence: String,
    pub commands: Vec<String>,
    pub advice: Vec<String>,
}
