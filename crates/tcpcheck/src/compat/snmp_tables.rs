//! The columns of KEEPALIVED-MIB's virtual and real server tables that monitors poll. `vrrpd snmp` serves them.

use std::collections::HashMap;
use std::fmt::{Display, Write};
use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::conf::model::{Target, VirtualServer};
use lvs_core::desired::{ServiceHealth, table_endpoint};
use lvs_core::ipvs::table::{Forward, Protocol, ServiceKey};
use lvs_core::ipvs::{IpvsError, ServerState, Stats};
use lvs_core::sys::netlink::ipvs::Client;

use crate::config::build_checks::ServerId;
use crate::config::entry_endpoint;
use crate::monitor::Monitor;

/// The schedulers in the order of their numbers in the MIB, from 1.
const SCHEDULERS: [&str; 14] =
    ["rr", "wrr", "lc", "wlc", "lblc", "lblcr", "dh", "sh", "sed", "nq", "fo", "ovf", "mh", "twos"];
const UNKNOWN_SCHEDULER: usize = 99;

/// The kernel's counters of services and their real servers.
#[derive(Default)]
pub(crate) struct Counters {
    pub services: HashMap<ServiceKey, Stats>,
    pub servers: HashMap<(ServiceKey, Endpoint), ServerState>,
}

impl Counters {
    /// Reads the counters of the configured services that are in the table.
    pub(crate) fn read(client: &mut Client, monitor: &Monitor) -> Result<Self, IpvsError> {
        let mut counters = Self::default();
        client.services(|state| _ = counters.services.insert(state.key, state.stats))?;
        for key in monitor.services.all_keys().filter(|key| counters.services.contains_key(key)) {
            client.servers(&key, |state| _ = counters.servers.insert((key, state.endpoint), state))?;
        }
        Ok(counters)
    }
}

/// Returns one line per object: its OID below the MIB's `check` subtree, its `pass_persist` type and its value.
pub(crate) fn objects(monitor: &Monitor, counters: &Counters) -> String {
    let mut out = String::new();
    for (index, service) in monitor.services().iter().enumerate() {
        let (vs, health, keys) = (service.config(), &service.health(), service.keys());
        let mut row = Row { out: &mut out, table: 3, index: (index + 1).to_string() };
        row.service(vs, health);
        row.traffic([27, 28, 32, 38], keys.iter().filter_map(|key| counters.services.get(key)));
        let states = |entry: &dyn Fn(&ServiceKey) -> Endpoint| -> Vec<&ServerState> {
            keys.iter().filter_map(|key| counters.servers.get(&(*key, entry(key)))).collect()
        };
        // The sorry server is the first row.
        if let Some(sorry) = &vs.sorry {
            let mut row = Row { out: &mut out, table: 4, index: format!("{}.1", index + 1) };
            row.server(
                false,
                *sorry.endpoint,
                &states(&|key| table_endpoint(*sorry.endpoint, *sorry.forward, key)),
            );
        }
        for (rs, (server, health)) in (0..).zip(vs.real_servers.iter().zip(&health.servers)) {
            let number = rs + 1 + u32::from(vs.sorry.is_some());
            let mut row = Row { out: &mut out, table: 4, index: format!("{}.{number}", index + 1) };
            row.server(true, *server.endpoint, &states(&|key| entry_endpoint(server, key)));
            row.truth(6, health.up);
            row.add(7, "integer", health.effective(server));
            row.truth(10, !*server.inhibit_on_failure);
            let checks = monitor.checks_of(ServerId { vs: index as u32, rs });
            row.add(13, "gauge", checks.filter(|check| !check.state.is_up()).count());
        }
    }
    out
}

/// One row of a table.
struct Row<'a> {
    out: &'a mut String,
    table: u8,
    index: String,
}

impl Row<'_> {
    fn add(&mut self, column: u8, kind: &str, value: impl Display) {
        // Writing to a string does not fail.
        let _ = writeln!(self.out, "{}.1.{column}.{} {kind} {value}", self.table, self.index);
    }

    /// Adds a column whose values are 1 for yes and 2 for no.
    fn truth(&mut self, column: u8, yes: bool) {
        self.add(column, "integer", if yes { 1 } else { 2 });
    }

    /// Adds the address at `column`, and the port after it.
    fn endpoint(&mut self, column: u8, endpoint: Endpoint) {
        let bytes = match endpoint.addr {
            IpAddr::V4(address) => address.octets().to_vec(),
            IpAddr::V6(address) => address.octets().to_vec(),
        };
        let hex: Vec<String> = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
        self.add(column, "octet", hex.join(" "));
        self.add(column + 1, "gauge", endpoint.port);
    }

    fn service(&mut self, vs: &VirtualServer, health: &ServiceHealth) {
        match &*vs.target {
            Target::Mark(mark) => {
                self.add(2, "integer", 1);
                self.add(4, "gauge", mark);
            }
            Target::Addr(vip) => {
                self.add(2, "integer", 2);
                self.endpoint(6, *vip);
            }
            Target::Group(name) => {
                self.add(2, "integer", 3);
                self.add(3, "string", name);
            }
        }
        self.truth(5, vs.family == Family::Inet);
        match vs.id().1 {
            Some(Protocol::Tcp) => self.add(8, "integer", 1),
            Some(Protocol::Udp) => self.add(8, "integer", 2),
            Some(Protocol::Sctp) => self.add(8, "integer", 3),
            None => {}
        }
        let scheduler = SCHEDULERS.iter().position(|name| *name == *vs.scheduler);
        self.add(9, "integer", scheduler.map_or(UNKNOWN_SCHEDULER, |at| at + 1));
        match *vs.forward {
            Forward::Route => self.add(10, "integer", 2),
            Forward::Tunnel(_) => self.add(10, "integer", 3),
            _ => self.add(10, "integer", 1),
        }
        // keepalived reports a virtual server as alive even without its quorum.
        self.truth(11, true);
        self.truth(13, vs.persistence.is_some());
        self.add(20, "gauge", health.servers.len());
        self.add(21, "gauge", health.servers.iter().filter(|server| server.up).count());
        self.add(22, "gauge", *vs.quorum);
        self.truth(23, health.quorum);
        self.add(26, "gauge", *vs.hysteresis);
    }

    /// Adds the columns that real and sorry servers share. `states` are the server's entries in each service of a group.
    fn server(&mut self, is_regular: bool, endpoint: Endpoint, states: &[&ServerState]) {
        self.truth(2, is_regular);
        self.truth(3, endpoint.addr.is_ipv4());
        self.endpoint(4, endpoint);
        let sum =
            |count: fn(&ServerState) -> u32| states.iter().map(|s| count(s)).fold(0, u32::saturating_add);
        self.add(15, "gauge", sum(|state| state.active));
        self.add(16, "gauge", sum(|state| state.inactive));
        self.add(17, "gauge", sum(|state| state.persistent));
        self.traffic([14, 18, 22, 27], states.iter().map(|state| &state.stats));
    }

    /// Adds the sums of the counters. The array gives the first column of each kind. The 32-bit columns wrap around.
    fn traffic<'s>(
        &mut self,
        [connections, packets, rates, wide]: [u8; 4],
        all: impl Iterator<Item = &'s Stats>,
    ) {
        let mut sums = [0_u64; 10];
        for stats in all {
            let values = stats.totals().into_iter().chain(stats.rates());
            sums.iter_mut().zip(values).for_each(|(sum, value)| *sum = sum.wrapping_add(value));
        }
        self.add(connections, "gauge", sums[0] as u32);
        (packets..).zip(&sums[1..3]).for_each(|(column, sum)| self.add(column, "counter", *sum as u32));
        (packets + 2..).zip(&sums[3..5]).for_each(|(column, sum)| self.add(column, "counter64", sum));
        (rates..).zip(&sums[5..]).for_each(|(column, sum)| self.add(column, "gauge", *sum as u32));
        (wide..).zip(&sums[..3]).for_each(|(column, sum)| self.add(column, "counter64", sum));
    }
}
