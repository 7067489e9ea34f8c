//! Decides whether the clients of each floating IP are served.
//!
//! The configuration does not say which ports should be open. A closed port is therefore a note, unless a tracker fails too.

mod backup;
mod clients;
mod master;

use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::Instance;
use lvs_core::ipvs::table::{Protocol, ServiceKey};

use super::client_path;
use crate::config_summary::key_name;
use crate::evidence::Evidence;
use crate::floating;
use crate::observe::requests::Answer;
use crate::observe::sockets::{Listener, Sockets};
use crate::report::Problems;
use crate::verdict::Service;

pub(super) fn diagnose(evidence: &Evidence, found: &mut Problems) -> Vec<Service> {
    let (listeners, mut services) = (floating::services(evidence), Vec::new());
    for (vip, instance) in floating::vips(evidence) {
        let held_here = client_path::holds(evidence, vip);
        let verdicts = if let Some(cause) = client_path::vip_problem(evidence, vip, found) {
            vec![Service::failing(&vip, cause)]
        } else if let Some(sockets) = evidence.sockets.get() {
            let ip = FloatingIp { evidence, sockets, instance, vip, services: &listeners };
            if held_here { ip.on_master(found) } else { vec![ip.on_backup(found)] }
        } else {
            vec![Service::not_tested(&vip, "the sockets could not be read in time", "lvs-doctor")]
        };
        for verdict in verdicts {
            services.push(Service { held_here, is_floating: true, ..verdict });
        }
    }
    services
}

struct FloatingIp<'a> {
    evidence: &'a Evidence,
    sockets: &'a Sockets,
    instance: &'a Instance,
    vip: IpAddr,
    /// The listeners that may be its service, whichever address they are bound to.
    services: &'a [&'a Listener],
}

impl FloatingIp<'_> {
    fn at(&self, listener: &Listener) -> Endpoint {
        Endpoint::new(self.vip, listener.at.port)
    }

    fn name(&self, listener: &Listener) -> String {
        key_name(&ServiceKey::Addr { protocol: listener.protocol, vip: self.at(listener) })
    }

    /// Returns the answer of `addr` to a SYN for the port of `listener`, if one was sent.
    fn answer(&self, addr: IpAddr, listener: &Listener) -> Option<Answer> {
        if listener.protocol != Protocol::Tcp {
            return None;
        }
        self.evidence.probes.answers.get(&Endpoint::new(addr, listener.at.port)).copied()
    }
}
