//! The connections of all real servers, summed up from the lines of /proc/net/ip_vs.

use std::collections::HashMap;
use std::io::{BufRead, BufReader};

use lvs_core::conf::Config;
use lvs_core::ipvs::proc_ip_vs::{Line, Name, parse};
use lvs_core::ipvs::table::ServiceKey;
use lvs_protocol::tcpcheck::Connections;

use crate::config::entry_endpoint;
use crate::monitor::MonitoredService;

/// The connection counters of all real servers, from the part of the IPVS /proc listing that has been read so far.
pub(crate) struct Counts {
    /// The index of the virtual server that each service belongs to.
    services: HashMap<ServiceKey, usize>,
    /// The connections of each real server, indexed by virtual server and summed over that virtual server's services.
    pub seen: Vec<Vec<Connections>>,
    /// The service that the following server lines belong to.
    service: Option<Name>,
    /// The index of the previous real server. The search starts there, because the next one is usually adjacent.
    previous: usize,
}

impl Counts {
    /// Creates zeroed counters.
    pub(crate) fn new(all: &[MonitoredService]) -> Self {
        let keys = (0..all.len()).flat_map(|v| all[v].keys().iter().map(move |key| (*key, v)));
        let seen =
            all.iter().map(|vs| vec![Connections::default(); vs.config().real_servers.len()]).collect();
        Self { services: keys.collect(), seen, service: None, previous: 0 }
    }

    /// Reads the kernel's counters in one go. Returns `None` if IPVS is not loaded.
    pub(crate) fn read(config: &Config, services: &[MonitoredService]) -> Option<Self> {
        let listing = lvs_core::sys::file::open(lvs_core::ipvs::proc_ip_vs::PATH).ok()?;
        let mut counts = Self::new(services);
        for line in BufReader::new(listing).lines() {
            counts.take(&line.ok()?, config);
        }
        Some(counts)
    }

    /// Adds the connection counters from one line of the IPVS /proc listing.
    pub(crate) fn take(&mut self, line: &str, config: &Config) {
        let (server, active, inactive) = match parse(line) {
            Some(Line::Service(name)) => return self.service = Some(name),
            Some(Line::Server(server, active, inactive)) => (server, active, inactive),
            None => return,
        };
        let Some(key) = self.service.map(|name| name.key(&server)) else { return };
        let Some(v) = self.services.get(&key) else { return };
        let (all, seen) = (&config.virtual_servers[*v].real_servers, &mut self.seen[*v]);
        let (last, count) = (self.previous, all.len().max(1));
        let mut near = (0..=count / 2).flat_map(|n| [(last + n) % count, (last + count - n) % count]);
        let is_match = |r: &usize| all.get(*r).is_some_and(|s| entry_endpoint(s, &key) == server);
        if let Some(r) = near.find(is_match) {
            self.previous = r;
            seen[r].active += active;
            seen[r].inactive += inactive;
        }
    }
}
