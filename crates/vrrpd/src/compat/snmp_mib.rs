//! Presents a [`Report`] as the objects of KEEPALIVED-MIB and VRRP-MIB that monitoring programs query.
//!
//! snmpd runs `vrrpd snmp` through `pass_persist` (see snmpd.conf(5)), and [`answer`] builds each response. The objects have the
//! same types as in keepalived's agent.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::Bound::{Excluded, Unbounded};

use lvs_protocol::vrrpd::{Address, Report, Router};

use super::dump_formats::{count, state_number};

/// An SNMP object identifier.
pub type Oid = Vec<u32>;
/// SNMP objects in OID order. Each value holds the type and value lines of the `pass_persist` protocol.
pub type Objects = BTreeMap<Oid, String>;

/// The root OID of KEEPALIVED-MIB.
const KEEPALIVED: [u32; 9] = [1, 3, 6, 1, 4, 1, 9586, 100, 5];
/// The OID of vrrpOperations in VRRP-MIB.
const VRRP: [u32; 8] = [1, 3, 6, 1, 2, 1, 68, 1];

/// Builds the SNMP objects of a report. `version` is keepalived's version string, and `index` looks up an interface index.
pub fn objects(report: &Report, version: &str, index: impl Fn(&str) -> Option<u32>) -> Objects {
    let mut table = Table(Objects::new());
    let text = |text: &str| format!("string\n{text}");
    table.add(&KEEPALIVED, &[1, 1, 0], text(version));
    for (n, group) in (1..).zip(&report.groups) {
        table.add(&KEEPALIVED, &[2, 1, 1, 2, n], text(&group.name));
        table.add(&KEEPALIVED, &[2, 1, 1, 3, n], integer(state_number(group.state)));
    }
    for (n, router) in (1..).zip(&report.instances) {
        table.add_router(n, router);
        for (m, address) in (1..).zip(&router.addresses) {
            table.add_address([n, m], address);
        }
        // VRRP-MIB covers only VRRPv2.
        if let Some(link) = index(&router.interface).filter(|_| router.protocol == 2) {
            table.add_standard([link, router.vrid.into()], router);
        }
    }
    table.0
}

/// Builds the objects of the virtual and real server tables from tcpcheck's lines: `OID TYPE VALUE`, with an OID below the
/// MIB's `check` subtree.
pub fn server_objects(lines: &str, version: &str) -> Objects {
    let mut table = Table(Objects::new());
    table.add(&KEEPALIVED, &[1, 1, 0], format!("string\n{version}"));
    for (oid, value) in lines.lines().filter_map(|line| line.split_once(' ')) {
        if let Ok(suffix) =
            ["3"].into_iter().chain(oid.split('.')).map(str::parse).collect::<Result<Oid, _>>()
        {
            table.add(&KEEPALIVED, &suffix, value.replacen(' ', "\n", 1));
        }
    }
    table.0
}

struct Table(Objects);

fn integer(value: impl Into<u64>) -> String {
    format!("integer\n{}", value.into())
}

fn gauge(value: f64) -> String {
    format!("gauge\n{}", value.round())
}

impl Table {
    fn add(&mut self, mib: &[u32], suffix: &[u32], value: String) {
        self.0.insert([mib, suffix].concat(), value);
    }

    fn add_router(&mut self, n: u32, r: &Router) {
        let state = state_number(r.state);
        let all_vips_set = r.addresses.iter().all(|a| a.set);
        // The interval is in seconds for VRRPv2 and in centiseconds for VRRPv3.
        let interval = if r.protocol == 2 { r.interval } else { r.interval * 100.0 };
        let columns = [
            (2, format!("string\n{}", r.name)),
            (3, gauge(r.vrid.into())),
            (4, integer(state)),
            (6, integer(state)),
            (7, integer(r.base_priority)),
            (8, integer(r.priority)),
            (9, integer(if all_vips_set { 1_u8 } else { 2 })),
            (10, format!("string\n{}", r.interface)),
            (12, gauge(interval)),
            (18, format!("string\n{}", r.group.as_deref().unwrap_or_default())),
            (19, gauge(r.garp_delay)),
            (30, integer(r.protocol)),
        ];
        columns.into_iter().for_each(|(column, value)| self.add(&KEEPALIVED, &[2, 3, 1, column, n], value));
    }

    /// Adds a row to the table of virtual addresses.
    fn add_address(&mut self, [instance, row]: [u32; 2], vip: &Address) {
        const FAMILY: u32 = 2;
        const ADDRESS: u32 = 3;
        const PREFIX_LENGTH: u32 = 5;
        const INTERFACE: u32 = 8;
        const IS_SET: u32 = 10;
        const IS_ADVERTISED: u32 = 11;

        let Some((address, len)) = vip.address.split_once('/') else { return };
        let bytes = match address.parse() {
            Ok(IpAddr::V4(address)) => address.octets().to_vec(),
            Ok(IpAddr::V6(address)) => address.octets().to_vec(),
            Err(_) => return,
        };
        let hex: Vec<String> = bytes.iter().map(|byte| format!("{byte:02X}")).collect();

        let truth = |is_true| integer(if is_true { 1_u8 } else { 2 });
        let columns = [
            (FAMILY, integer(if bytes.len() == 4 { 1_u8 } else { 2 })),
            (ADDRESS, format!("octet\n{}", hex.join(" "))),
            (PREFIX_LENGTH, format!("gauge\n{len}")),
            (INTERFACE, format!("string\n{}", vip.interface)),
            (IS_SET, truth(vip.set)),
            (IS_ADVERTISED, truth(vip.advertised)),
        ];
        for (column, value) in columns {
            self.add(&KEEPALIVED, &[2, 6, 1, column, instance, row], value);
        }
    }

    fn add_standard(&mut self, index: [u32; 2], r: &Router) {
        let address = |a: Option<IpAddr>| format!("ipaddress\n{}", a.unwrap_or(IpAddr::from([0; 4])));
        let state: u8 = match state_number(r.state) {
            2 => 3,
            1 => 2,
            _ => 1,
        };
        let columns = [
            (3, integer(state)),
            (5, integer(r.priority)),
            (6, integer(r.addresses.iter().filter(|a| a.advertised).count() as u64)),
            (7, address(r.master)),
            (8, address(r.source)),
            (11, integer(r.interval as u64)),
        ];
        columns
            .into_iter()
            .for_each(|(column, value)| self.add(&VRRP, &[&[3, 1, column], &index[..]].concat(), value));

        let c = &r.counters;
        let rejected = |reasons| count(r, reasons);
        let counters = [
            c.became_master,
            c.received,
            rejected(&["interval"]),
            rejected(&["password", "forged", "repeated"]),
            rejected(&["ttl", "peer_ttl"]),
            c.received_zero,
            c.sent_zero,
            rejected(&["type"]),
            c.other_vips,
            0,
            rejected(&["auth_type"]),
            rejected(&["short", "long"]),
        ];

        let statistics = [1, 3, 6, 1, 2, 1, 68, 2];
        for (column, value) in (1..).zip(counters) {
            // An SNMP Counter32 wraps around.
            let value = format!("counter\n{}", value as u32);
            self.add(&statistics, &[&[4, 1, column], &index[..]].concat(), value);
        }
    }
}

/// Returns the response to `get` or `getnext`: the OID, type and value, if there is such an object.
pub fn answer(objects: &Objects, request: &str, oid_text: &str) -> Option<String> {
    let numbers: Result<Oid, _> =
        oid_text.trim().trim_start_matches('.').split('.').map(str::parse).collect();
    let found = numbers.ok().and_then(|oid| match request {
        "get" => objects.get_key_value(&oid),
        _ => objects.range((Excluded(oid), Unbounded)).next(),
    });
    found.map(|(oid, value)| {
        let oid: String = oid.iter().map(|number| format!(".{number}")).collect();
        format!("{oid}\n{value}\n")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::tests::{after_a_takeover, report};

    #[test]
    fn walk_and_get_return_the_same_objects() {
        let report = report(&after_a_takeover());
        let objects = objects(&report, "Keepalived v2.2.7", |name| (name == "ens192").then_some(3));
        let mut last = ".1.3.6.1.4.1.9586.100.5".to_owned();
        let mut walked = Vec::new();
        while let Some(next) = answer(&objects, "getnext", &last) {
            let (oid, _) = next.split_once('\n').unwrap();
            assert_eq!(answer(&objects, "get", oid).unwrap(), next);
            last = oid.to_owned();
            walked.push(next);
        }
        let has = |object: &str| walked.iter().any(|w| w == &format!(".1.3.6.1.4.1.9586.100.5{object}\n"));
        // Checkmk and Centreon query these objects.
        assert!(has(".1.1.0\nstring\nKeepalived v2.2.7"));
        assert!(
            has(".2.3.1.2.1\nstring\nVI_1") && has(".2.3.1.4.1\ninteger\n2") && has(".2.3.1.6.1\ninteger\n2")
        );
        assert!(has(".2.3.1.10.1\nstring\nens192") && has(".2.6.1.3.1.1\noctet\nC0 A8 0F 6F"), "{walked:?}");
        assert_eq!(
            answer(&objects, "get", ".1.3.6.1.2.1.68.1.3.1.3.3.51").unwrap(),
            ".1.3.6.1.2.1.68.1.3.1.3.3.51\ninteger\n3\n"
        );
        assert_eq!(answer(&objects, "get", ".1.x"), None);
    }
}
