//! A proxy that reuses its ports, so that its new connections meet the IPVS entries of its old ones.

use std::net::IpAddr;
use std::time::Duration;

use lab::tools::keep_alive_clients::{Clients, Load, MAX_LATENCY, Usage};
use lab::tools::traffic::Traffic;
use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::simulation::Simulation;

/// An address in the network of the steady clients, which none of them uses.
const ADDRESS: [u8; 4] = [198, 18, 0, 200];

pub(crate) struct Proxy(Clients);

impl Proxy {
    /// Starts connecting to a service, if the simulation has a proxy.
    pub(crate) fn start(sim: &Simulation<'_>, service: usize) -> Option<Self> {
        let load = Load {
            service: sim.cluster.plan.services[service].address,
            sources: vec![IpAddr::from(ADDRESS)],
            rate: sim.pace.proxy?,
            usage: Usage::Proxy,
            seed: 0,
        };
        Some(Self(Clients::start(&sim.cluster.client_host, load)))
    }

    /// Returns the requests since `failed_at` and the duration of the outage, which is `None` while it continues.
    pub(crate) fn outage_since(&self, failed_at: Time) -> (Traffic, Option<Duration>) {
        let traffic = self.0.requests_since(failed_at);
        let time = traffic.failed_for(failed_at, clock::now() - MAX_LATENCY);
        (traffic, time)
    }
}
