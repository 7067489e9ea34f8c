//! Finds the real servers that tcpcheck has removed from the IPVS table, which a probe of that table misses.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::{Protocol, ServiceKey, Table};
use lvs_protocol::tcpcheck::{Client, ServiceName};

use super::targets::ANY_PORT;
use crate::firewall::MarkRule;

const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// Returns the servers of `vip`, or of its TCP `port`, that a running tcpcheck knows and `table` lacks.
pub(crate) fn find(table: &Table, vip: IpAddr, port: Option<u16>, rules: &[MarkRule]) -> BTreeSet<IpAddr> {
    let mut removed = BTreeSet::new();
    let statuses = Client::all(STATUS_TIMEOUT).filter_map(|daemon| daemon.status().ok());
    for service in statuses.flat_map(|status| status.services) {
        let Some(key) = ServiceName::parse_key(&service.name) else { continue };
        if !is_selected(key, vip, port, rules) {
            continue;
        }
        let present = table.services.get(&key).into_iter().flat_map(|entry| entry.servers.keys());
        let present: BTreeSet<_> = present.map(|server| server.addr).collect();
        let known = service.servers.iter().filter_map(|server| server.address.parse::<Endpoint>().ok());
        removed.extend(known.map(|server| server.addr).filter(|rip| !present.contains(rip)));
    }
    removed
}

fn is_selected(key: ServiceKey, vip: IpAddr, port: Option<u16>, rules: &[MarkRule]) -> bool {
    match key {
        ServiceKey::Addr { protocol, vip: at } => {
            at.addr == vip
                && port.is_none_or(|port| protocol == Protocol::Tcp && [port, ANY_PORT].contains(&at.port))
        }
        ServiceKey::Mark { mark, family } => {
            family == Family::of(vip)
                && rules.iter().any(|rule| rule.mark == mark && rule.service_at(vip).is_some())
        }
    }
}
