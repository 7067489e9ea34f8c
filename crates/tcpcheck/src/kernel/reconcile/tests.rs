//! Tests of the reconciler against an in-memory table.

use std::net::Ipv4Addr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::fake::Fake;
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceEntry, TunnelChecksum};

use super::*;

fn key(port: u16) -> ServiceKey {
    ServiceKey::tcp(Ipv4Addr::new(10, 0, 0, 100), port)
}

fn table(services: &[(u16, &[u8])]) -> Table {
    let entry = |servers: &[u8]| {
        let end = |n: &u8| Endpoint::new(Ipv4Addr::new(10, 0, 0, *n), 80);
        let servers = servers.iter().map(|n| (end(n), Server::new(Forward::Route, 1))).collect();
        ServiceEntry { service: Service::new("rr", Family::Inet), servers }
    };
    Table { services: services.iter().map(|(port, s)| (key(*port), entry(s))).collect() }
}

fn reconciler(found: &Table) -> Reconciler<Fake> {
    Reconciler::new(Fake::new(found.clone()), found.clone())
}

/// Writes the wanted services, and returns the rejected operations.
fn write(k: &mut Reconciler<impl Ipvs>, want: &Table) -> Vec<RejectedOp> {
    let wanted = WantedTable { services: want.clone(), ..WantedTable::default() };
    k.apply(wanted, Order::Appended(&ServerOrder::default()))
}

/// Reads the table and writes the wanted services. Returns the edits of other programs.
fn resync(k: &mut Reconciler<impl Ipvs>, want: &Table) -> Vec<Edit> {
    let found = k.ipvs.read().unwrap();
    let edits = k.edits_in(&found, |key| want.services.contains_key(key));
    k.replace(found);
    assert_eq!(write(k, want), []);
    edits
}

#[test]
fn sends_only_differences_and_keeps_foreign_services() {
    let mut k = reconciler(&table(&[(80, &[1, 2]), (81, &[3]), (82, &[4])]));
    let services = table(&[(80, &[2])]);
    let wanted = WantedTable { services: services.clone(), gone: [key(81)].into(), ..WantedTable::default() };
    assert_eq!(k.apply(wanted, Order::ByAddress), []);
    assert_eq!((k.ipvs.log.len(), &k.ipvs.table), (2, &table(&[(80, &[2]), (82, &[4])])));

    assert_eq!(write(&mut k, &services), []);
    assert_eq!(k.ipvs.log.len(), 2);
}

#[test]
fn weight_0_before_a_deletion_is_not_part_of_the_write() {
    let mut k = reconciler(&table(&[(80, &[1, 2, 3])]));
    k.zeroes_before_delete = true;
    assert_eq!(write(&mut k, &table(&[(80, &[2, 3])])), []);

    let wanted = WantedTable { services: table(&[(80, &[3])]), ..WantedTable::default() };
    let mut write = k.prepare(wanted, Order::ByAddress);
    k.send(&mut write.closing);
    let done = Vec::from_iter(write.done());
    assert!(matches!(done[..], [Op::DelServer(..)]), "{done:?}");
    assert_eq!(k.ipvs.table, table(&[(80, &[3])]));

    let sent = [
        "-e -t 10.0.0.100:80 -r 10.0.0.1:80 -g -w 0",
        "-d -t 10.0.0.100:80 -r 10.0.0.1:80",
        "-e -t 10.0.0.100:80 -r 10.0.0.2:80 -g -w 0",
        "-d -t 10.0.0.100:80 -r 10.0.0.2:80",
    ];
    assert_eq!(Vec::from_iter(k.ipvs.log.iter().map(Op::to_string)), sent);
}

#[test]
fn flush_and_restore_is_not_a_manual_edit() {
    let want = table(&[(80, &[1, 2])]);
    for (op, asked) in [(Op::Flush, 0), (Op::DelService(key(80)), 0), (Op::DelService(key(81)), 1)] {
        let mut k = reconciler(&want);
        k.record_cleared(&op);
        k.ipvs.table = table(&[(80, &[1])]);
        assert_eq!((resync(&mut k, &want).len(), &k.ipvs.table), (asked, &want), "{op}");
    }
}

#[test]
fn resync_reverts_changes_in_owned_services_only() {
    let want = table(&[(80, &[1, 2])]);
    let mut k = reconciler(&want);
    k.ipvs.table = table(&[(80, &[2, 9]), (99, &[7])]);
    write(&mut k, &want);
    assert_eq!(k.ipvs.log, [], "the change is unknown before the resync");

    assert_eq!((resync(&mut k, &want).len(), k.ipvs.log.len()), (2, 2));
    assert_eq!(k.ipvs.table, table(&[(80, &[1, 2]), (99, &[7])]));
}

#[test]
fn resync_repairs_rejected_operation() {
    let mut k = reconciler(&table(&[(80, &[1])]));
    // Another program removed the service, so adding a server fails.
    k.ipvs.table = Table::default();
    let want = table(&[(80, &[1, 2])]);
    assert_eq!((write(&mut k, &want).len(), k.ipvs.log.len()), (1, 1));
    resync(&mut k, &want);
    assert_eq!(k.ipvs.table, want);
}

#[test]
fn only_a_lost_weight_looks_like_a_handover() {
    let known = table(&[(80, &[1, 2])]);
    let mut found = known.clone();
    let servers = &mut found.services.get_mut(&key(80)).unwrap().servers;
    servers.first_entry().unwrap().get_mut().weight = 0;
    servers.pop_last();

    let edits = reconciler(&known).edits_in(&found, |_| true);
    assert_eq!(Vec::from_iter(edits.iter().map(Edit::closes_server)), [true, false]);
}

/// Simulates Linux before 5.3, which ignores the tunnel type.
struct Old(Fake);

impl Ipvs for Old {
    fn read(&mut self) -> Result<Table, IpvsError> {
        self.0.read().map(with_ipip)
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        self.0.apply(ops)
    }
}

#[test]
fn unsupported_tunnel_type_is_not_retried_forever() {
    let mut want = table(&[(80, &[1, 2])]);
    let gre = Forward::Tunnel(Tunnel::Gre { checksum: TunnelChecksum::None });
    want.services.values_mut().flat_map(|e| e.servers.values_mut()).for_each(|s| s.forward = gre);

    let mut old = Reconciler::new(Old(Fake::new(want.clone())), want.clone());
    for _ in 0..3 {
        assert_eq!(resync(&mut old, &want), [], "no outside change is reported");
    }
    assert_eq!(old.ipvs.0.log.len(), 2, "each server is edited only once");

    let mut new = reconciler(&want);
    new.ipvs.table = with_ipip(want.clone());
    resync(&mut new, &want);
    assert_eq!(new.ipvs.log.len(), 2, "an outside change is reverted");
    assert_eq!(new.ipvs.table, want);
}

#[test]
fn the_fallback_flag_is_set_whenever_a_server_has_weight_0() {
    let mut serving = table(&[(80, &[1, 2])]);
    serving.services.get_mut(&key(80)).unwrap().service = Service::new("sh", Family::Inet);
    let mut drained = serving.clone();
    let entry = drained.services.get_mut(&key(80)).unwrap();
    entry.service.enable_fallback();
    entry.servers.values_mut().next().unwrap().weight = 0;
    let ops = |from, to| {
        let mut k = reconciler(from);
        write(&mut k, to);
        k.ipvs.log
    };
    assert!(matches!(ops(&serving, &drained)[..], [Op::EditService(..), Op::EditServer(..)]));
    assert!(matches!(ops(&drained, &serving)[..], [Op::EditServer(..), Op::EditService(..)]));
}
