//! The expected texts and numbers were recorded from keepalived 2.2.7 with the same configuration.

use lvs_core::ipvs::Stats;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::time::Time;

use super::snmp_tables::Counters;
use super::*;
use crate::checks::outcome::{Outcome, Reason};
use crate::config::options::Options;
use crate::monitor::event::Event;
use crate::monitor::tests::config;
use crate::monitor::{Monitor, SavedState};

const CONFIG: &str = "virtual_server 10.0.0.100 80 {\nlb_algo wrr\nlb_kind DR\nprotocol TCP\nquorum 2\n\
    sorry_server 10.0.0.9 80\nreal_server 10.0.0.2 80 {\nweight 3\nTCP_CHECK {\nretry 0\n}\n}\n\
    real_server 10.0.0.3 80 {\n}\n}\nvirtual_server fwmark 7 {\nlb_algo sh\nreal_server 10.0.0.2 0 {\n}\n}\n";

/// Returns a monitor whose only check has failed, and the events of that failure.
fn after_a_failure() -> (Monitor, Vec<Event>) {
    let (saved, table) = (SavedState::default(), Table::default());
    let (mut monitor, _) = Monitor::start(config(CONFIG), Options::default(), saved, &table, 1, Time::ZERO);
    monitor.settle();
    monitor.observe(0, Outcome::Fail(Reason::Refused), Time::ZERO);
    let events = monitor.settle().reports.events;
    (monitor, events)
}

#[test]
fn log_lines_match() {
    let (monitor, events) = after_a_failure();
    let lines: Vec<_> = events.iter().flat_map(|e| log_lines::of_event(&monitor, e)).collect();
    let expected = [
        "TCP_CHECK on service [10.0.0.2]:tcp:80 failed.",
        "Removing service [10.0.0.2]:tcp:80 from VS [10.0.0.100]:tcp:80",
        "Lost quorum 2-0=2 > 1 for VS [10.0.0.100]:tcp:80",
        "Adding sorry server [10.0.0.9]:tcp:80 to VS [10.0.0.100]:tcp:80",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn snmp_rows_match() {
    let key = ServiceKey::tcp([10, 0, 0, 100], 80);
    let stats = Stats {
        connections: 1,
        packets_in: (1 << 32) + 2,
        bytes_in: 60,
        bytes_in_per_second: 6,
        ..Stats::default()
    };
    let counters = Counters { services: [(key, stats)].into(), ..Counters::default() };
    let objects = snmp_tables::objects(&after_a_failure().0, &counters);
    let expected = "3.1.2.1 integer 2,3.1.6.1 octet 0A 00 00 64,3.1.7.1 gauge 80,3.1.9.1 integer 2,3.1.10.1 integer 2,\
        3.1.21.1 gauge 1,3.1.23.1 integer 2,3.1.27.1 gauge 1,3.1.28.1 counter 2,3.1.30.1 counter64 60,3.1.35.1 gauge 6,\
        3.1.39.1 counter64 4294967298,3.1.2.2 integer 1,3.1.4.2 gauge 7,3.1.9.2 integer 8,4.1.2.1.1 integer 2,\
        4.1.4.1.2 octet 0A 00 00 02,4.1.6.1.2 integer 2,4.1.7.1.2 integer 3,4.1.13.1.2 gauge 1,4.1.6.1.3 integer 1";
    for line in expected.split(',') {
        assert!(objects.lines().any(|object| object == line), "{line}:\n{objects}");
    }
}
