//! The responses to the packets that lvs-doctor and rs-prep have sent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_protocol::rs_prep::{Holder, ProbeReport};

use super::Observed;
use crate::code::Code;
use crate::observe::requests::Answer;
use crate::problem::Subject;

pub(crate) type Finding = lvs_protocol::findings::Finding<Code, Subject>;
pub(crate) type Probe = ProbeReport<Finding>;

#[derive(Debug, Default)]
pub(crate) struct Probes {
    /// The result of `rs-prep probe` for each VIP. Those beyond the limit are skipped.
    pub vips: Vec<Observed<Probe>>,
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
    pub(crate) fn completed(&self) -> impl Iterator<Item = &Probe> {
        self.vips.iter().filter_map(Observed::get)
    }

    pub(crate) fn of(&self, vip: IpAddr) -> impl Iterator<Item = &Probe> {
        self.completed().filter(move |probe| probe.vip == vip)
    }

    pub(crate) fn has_finding(&self, vip: IpAddr, code: &Code) -> bool {
        self.of(vip).flat_map(|probe| &probe.findings).any(|finding| finding.code == *code)
    }
}
