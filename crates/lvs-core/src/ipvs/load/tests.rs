//! Tests that an optimized load has the same result as a sequential one.

use std::net::Ipv4Addr;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::addr::{Endpoint, Family};
use crate::ipvs::fake::Fake;
use crate::ipvs::plan::{Scope, diff};
use crate::ipvs::table::{Forward, Server, ServiceEntry, Table};

fn key(port: u16) -> ServiceKey {
    ServiceKey::tcp(Ipv4Addr::new(10, 0, 0, 1), port)
}

fn end(last: u8) -> Endpoint {
    Endpoint::new(Ipv4Addr::new(10, 1, 0, last), 80)
}

fn scheduled(scheduler: &str) -> Service {
    Service::new(scheduler, Family::Inet)
}

/// Builds a table of `services` services with `servers` servers each.
fn table(scheduler: &str, services: u16, servers: u8) -> Table {
    let entry = || ServiceEntry {
        service: scheduled(scheduler),
        servers: (0..servers).map(|n| (end(n), Server::new(Forward::Route, 1))).collect(),
    };
    Table { services: (0..services).map(|port| (key(port), entry())).collect() }
}

fn op() -> impl Strategy<Value = Op> {
    let server = (0u32..2).prop_map(|weight| Server::new(Forward::Route, weight));
    (0u8..8, 0u16..4, 0u8..4, server, prop_oneof!["mh", "rr"]).prop_map(
        |(kind, port, last, server, sched)| match kind {
            0 | 1 => Op::AddService(key(port), scheduled(&sched)),
            2 => Op::EditService(key(port), scheduled(&sched)),
            3 => Op::DelService(key(port)),
            4 => Op::EditServer(key(port), end(last), server),
            5 => Op::DelServer(key(port), end(last)),
            _ => Op::AddServer(key(port), end(last), server),
        },
    )
}

/// A fake kernel that has its own listing order and supports only the given schedulers.
struct Kernel(Fake, &'static [&'static str]);

impl Ipvs for Kernel {
    fn read(&mut self) -> Result<Table, IpvsError> {
        self.0.read()
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        let one = |op: &Op| match op {
            Op::AddService(_, s) | Op::EditService(_, s) if !self.1.contains(&&*s.scheduler) => {
                Err(IpvsError::of(op, 2))
            }
            Op::EditService(key, _) => {
                let is_mh = |entry: &ServiceEntry| entry.service.scheduler == "mh";
                let before = self.0.table.services.get(key);
                assert!(!before.is_some_and(is_mh), "a service is edited away from mh");
                self.0.apply(std::slice::from_ref(op)).remove(0)
            }
            op => self.0.apply(std::slice::from_ref(op)).remove(0),
        };
        ops.iter().map(one).collect()
    }

    fn listed(&mut self) -> Vec<ServiceKey> {
        self.0.table.services.keys().copied().collect()
    }
}

/// Loads `ops` sequentially and optimized, asserts equal results, and returns the kernel of the optimized load.
fn load_both_ways(now: &Table, ops: &dyn Ops, schedulers: &'static [&'static str]) -> Kernel {
    let [mut slow, mut quick] = [0; 2].map(|_| Kernel(Fake::new(now.clone()), schedulers));
    let expected = in_order(&mut slow, ops, &mut || None);
    assert_eq!(fast(&mut quick, ops, &mut || None), expected);
    assert_eq!(quick.0.table, slow.0.table);
    quick
}

proptest! {
    #[test]
    fn fast_load_matches_sequential_load(now in vec(op(), 0..20), ops in vec(op(), 0..30)) {
        let ops: Vec<Op> = ops.into_iter().filter(|op| !matches!(op, Op::EditService(..))).collect();
        let mut fake = Fake::default();
        fake.apply(&now);
        load_both_ways(&fake.table, &ops, &["mh", "rr", "none"]);
    }
}

#[test]
fn mh_table_is_built_once() {
    for services in [1, 100] {
        let want = table("mh", services, 3);
        let kernel = load_both_ways(
            &Table::default(),
            &diff(&Table::default(), &want, &Scope::wanted()),
            &["mh", "none"],
        );
        assert_eq!(kernel.0.table, want);
        let log = &kernel.0.log;
        let full = |op: &&Op| matches!(op, Op::AddService(_, s) if s.scheduler == "mh");
        assert_eq!(
            (log.iter().filter(full).count(), log.len()),
            (1, usize::from(services) * 5 + 2),
            "the first service probes for the scheduler"
        );
    }
}

#[test]
fn existing_service_keeps_scheduler() {
    let (now, want) = (table("mh", 1, 1), table("mh", 2, 3));
    let mut ops = diff(&Table::default(), &want, &Scope::wanted());
    let kernel = load_both_ways(&now, &ops, &["mh", "none"]);
    assert_eq!(kernel.0.table, want);
    ops.retain(|op| !matches!(op, Op::AddService(..)));
    load_both_ways(&now, &ops, &["mh", "none"]);
}

#[test]
fn unknown_scheduler_leaves_no_service() {
    let ops = diff(&Table::default(), &table("mh", 100, 3), &Scope::wanted());
    let kernel = load_both_ways(&Table::default(), &ops, &["rr", "none"]);
    assert_eq!(kernel.0.table, Table::default());
    assert!(kernel.0.log.iter().all(|op| matches!(op, Op::AddServer(..))), "no service is created");
}

#[test]
fn servers_are_added_in_reverse_listing_order() {
    let ops = diff(&Table::default(), &table("rr", 100, 3), &Scope::wanted());
    let log = load_both_ways(&Table::default(), &ops, &["rr"]).0.log;
    let servers = log.iter().filter(|op| matches!(op, Op::AddServer(..)));
    let ports: Vec<u16> = servers.map(|op| op.service().unwrap().port()).collect();
    assert!(ports.len() == 300 && ports.is_sorted_by(|a, b| a >= b), "{ports:?}");
}

#[test]
fn stopped_load_leaves_no_service_without_scheduler() {
    let want = table("mh", 200, 3);
    let ops = diff(&Table::default(), &want, &Scope::wanted());
    for writes in 0..5 {
        let mut kernel = Kernel(Fake::default(), &["mh", "none"]);
        let mut left = writes;
        let mut stop = || {
            left -= 1;
            (left < 0).then(|| "enough".to_owned())
        };
        let (left, why) = fast(&mut kernel, &ops, &mut stop).stopped.unwrap();
        assert_eq!(why, "enough");
        assert!(kernel.0.table.services.values().all(|entry| entry.service.scheduler == "mh"));
        // Applying the skipped operations completes the table.
        assert!(!left.is_empty());
        let rest: Vec<Op> = left.into_iter().map(|i| ops[i].clone()).collect();
        assert_eq!(in_order(&mut kernel, &rest, &mut || None), Loaded::default());
        assert_eq!(kernel.0.table, want);
    }
}

#[test]
fn out_of_memory_service_is_removed_and_reported() {
    /// A fake kernel that fails with `ENOMEM` when the scheduler of the service on port 1 is set.
    struct OutOfMemory(Fake);

    impl Ipvs for OutOfMemory {
        fn read(&mut self) -> Result<Table, IpvsError> {
            self.0.read()
        }

        fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
            let one = |op: &Op| match op {
                Op::EditService(key, _) if key.port() == 1 => Err(IpvsError::of(op, ENOMEM)),
                op => self.0.apply(std::slice::from_ref(op)).remove(0),
            };
            ops.iter().map(one).collect()
        }
    }

    const ENOMEM: i32 = 12;
    let (mut want, mut kernel) = (table("mh", 3, 2), OutOfMemory(Fake::default()));
    let loaded = fast(&mut kernel, &diff(&Table::default(), &want, &Scope::wanted()), &mut || None);
    let refused: Vec<_> = loaded.refused.iter().map(|(i, e)| (*i, e.errno)).collect();
    assert_eq!(refused, [(3, ENOMEM), (4, ESRCH), (5, ESRCH)]);
    want.services.remove(&key(1));
    assert_eq!(kernel.0.table, want);
}
