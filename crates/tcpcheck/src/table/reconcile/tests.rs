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

#[test]
fn sends_only_differences_and_keeps_foreign_services() {
    let mut k = reconciler(&table(&[(80, &[1, 2]), (81, &[3]), (82, &[4])]));
    let (sent, refused) = k.apply(table(&[(80, &[2])]), &BTreeSet::from([key(81)]));
    assert_eq!((sent, refused.len()), (2, 0));
    assert_eq!(k.ipvs.table, table(&[(80, &[2]), (82, &[4])]));
    assert_eq!(k.apply(table(&[(80, &[2])]), &BTreeSet::new()), Default::default());
}

#[test]
fn weight_0_before_a_deletion_is_neither_counted_nor_returned() {
    let mut k = reconciler(&table(&[(80, &[1, 2, 3])]));
    k.zeroes_before_delete = true;
    assert_eq!(k.apply(table(&[(80, &[2, 3])]), &BTreeSet::new()), (1, Vec::new()));

    let (done, refused) = k.resync(&table(&[(80, &[3])]), &BTreeSet::new(), &mut |_| None).unwrap();
    assert!(matches!((&done[..], &refused[..]), ([Op::DelServer(..)], [])), "{done:?}");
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
        let mut changes = 0;
        let mut keep = |ops: &[Op]| {
            changes += ops.len();
            None
        };
        k.resync(&want, &BTreeSet::new(), &mut keep).unwrap();
        assert_eq!((changes, &k.ipvs.table), (asked, &want), "{op}");
    }
}

#[test]
fn clear_removes_foreign_services_too() {
    let mut k = reconciler(&table(&[(80, &[1, 2])]));
    k.ipvs.table = table(&[(80, &[1, 2]), (81, &[3])]);
    let (done, refused) = k.clear(&BTreeSet::new()).unwrap();
    assert_eq!((done, refused.len()), (vec![Op::DelService(key(80)), Op::DelService(key(81))], 0));
    assert_eq!(k.ipvs.table, Table::default());
}

#[test]
fn resync_reverts_changes_in_owned_services_only() {
    let want = table(&[(80, &[1, 2])]);
    let mut k = reconciler(&want);
    k.ipvs.table = table(&[(80, &[2, 9]), (99, &[7])]);
    assert_eq!(k.apply(want.clone(), &BTreeSet::new()).0, 0, "the change is unknown before the resync");
    let (done, _) = k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap();
    assert_eq!(done.len(), 2);
    assert_eq!(k.ipvs.table, table(&[(80, &[1, 2]), (99, &[7])]));
}

#[test]
fn resync_repairs_rejected_operation() {
    let mut k = reconciler(&table(&[(80, &[1])]));
    // Another program removed the service, so adding a server fails.
    k.ipvs.table = Table::default();
    let want = table(&[(80, &[1, 2])]);
    let (sent, refused) = k.apply(want.clone(), &BTreeSet::new());
    assert_eq!((sent, refused.len()), (1, 1));
    k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap();
    assert_eq!(k.ipvs.table, want);
}

#[test]
fn weight_0_is_tolerated_for_one_resync() {
    let want = table(&[(80, &[1, 2])]);
    let mut k = reconciler(&want);
    let mut taken = want.clone();
    let servers = &mut taken.services.get_mut(&key(80)).unwrap().servers;
    servers.first_entry().unwrap().get_mut().weight = 0;
    for _ in 0..2 {
        k.ipvs.table = taken.clone();
        assert_eq!(k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap(), Default::default());
        assert_eq!(k.apply(want.clone(), &BTreeSet::new()), Default::default());
        assert!(k.is_decision_deferred());
        assert_eq!(
            k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap().0.len(),
            1,
            "the second resync reverts the weight"
        );
        assert_eq!(k.ipvs.table, want);
    }
    // Combined with other changes, it cannot be a handover.
    k.ipvs.table = taken;
    k.ipvs.table.services.get_mut(&key(80)).unwrap().servers.pop_last();
    assert_eq!(k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap().0.len(), 2);
}

/// Simulates Linux before 5.3, which ignores the tunnel type.
struct Old(Fake);

impl Ipvs for Old {
    fn read(&mut self) -> Result<Table, IpvsError> {
        self.0.read().map(|table| with_ipip(&table))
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
        assert_eq!(
            old.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap(),
            Default::default(),
            "no outside change is reported"
        );
    }
    assert_eq!(old.ipvs.0.log.len(), 2, "each server is edited only once");

    let mut new = reconciler(&want);
    new.ipvs.table = with_ipip(&want);
    assert_eq!(
        new.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap().0.len(),
        2,
        "an outside change is reverted"
    );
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
    let ops = |from, to| reconciler(from).resync(to, &BTreeSet::new(), &mut |_| None).unwrap().0;
    assert!(matches!(ops(&serving, &drained)[..], [Op::EditService(..), Op::EditServer(..)]));
    assert!(matches!(ops(&drained, &serving)[..], [Op::EditServer(..), Op::EditService(..)]));
}
