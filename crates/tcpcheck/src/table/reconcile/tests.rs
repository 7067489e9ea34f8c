//! Keeping a table in memory.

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
fn only_what_changed_is_sent_and_strangers_stay() {
    let mut k = reconciler(&table(&[(80, &[1, 2]), (81, &[3]), (82, &[4])]));
    let (sent, refused) = k.apply(table(&[(80, &[2])]), &BTreeSet::from([key(81)]));
    assert_eq!((sent, refused.len()), (2, 0));
    assert_eq!(k.ipvs.table, table(&[(80, &[2]), (82, &[4])]));
    assert_eq!(k.apply(table(&[(80, &[2])]), &BTreeSet::new()), Default::default());
}

#[test]
fn what_is_cleared_and_restored_is_no_change_by_hand() {
    let want = table(&[(80, &[1, 2])]);
    for (op, asked) in [(Op::Flush, 0), (Op::DelService(key(80)), 0), (Op::DelService(key(81)), 1)] {
        let mut k = reconciler(&want);
        k.note_cleared(&op);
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
fn an_empty_table_is_that_of_others_too() {
    let mut k = reconciler(&table(&[(80, &[1, 2])]));
    k.ipvs.table = table(&[(80, &[1, 2]), (81, &[3])]);
    let (done, refused) = k.clear(&BTreeSet::new()).unwrap();
    assert_eq!((done, refused.len()), (vec![Op::DelService(key(80)), Op::DelService(key(81))], 0));
    assert_eq!(k.ipvs.table, Table::default());
}

#[test]
fn what_others_did_is_found_at_the_next_look_and_mended_there_only() {
    let want = table(&[(80, &[1, 2])]);
    let mut k = reconciler(&want);
    k.ipvs.table = table(&[(80, &[2, 9]), (99, &[7])]);
    assert_eq!(k.apply(want.clone(), &BTreeSet::new()).0, 0, "it cannot know yet");
    let (done, _) = k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap();
    assert_eq!(done.len(), 2);
    assert_eq!(k.ipvs.table, table(&[(80, &[1, 2]), (99, &[7])]));
}

#[test]
fn a_refusal_is_told_and_the_next_look_sets_it_right() {
    let mut k = reconciler(&table(&[(80, &[1])]));
    // Somebody removed the whole service: adding to it is refused.
    k.ipvs.table = Table::default();
    let want = table(&[(80, &[1, 2])]);
    let (sent, refused) = k.apply(want.clone(), &BTreeSet::new());
    assert_eq!((sent, refused.len()), (1, 1));
    k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap();
    assert_eq!(k.ipvs.table, want);
}

#[test]
fn a_weight_of_0_may_pass_by_itself() {
    let want = table(&[(80, &[1, 2])]);
    let mut k = reconciler(&want);
    let mut taken = want.clone();
    let servers = &mut taken.services.get_mut(&key(80)).unwrap().servers;
    servers.first_entry().unwrap().get_mut().weight = 0;
    for _ in 0..2 {
        k.ipvs.table = taken.clone();
        assert_eq!(k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap(), Default::default());
        assert_eq!(k.apply(want.clone(), &BTreeSet::new()), Default::default());
        assert!(k.has_waited());
        assert_eq!(k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap().0.len(), 1, "it stayed");
        assert_eq!(k.ipvs.table, want);
    }
    // With anything else it was somebody else.
    k.ipvs.table = taken;
    k.ipvs.table.services.get_mut(&key(80)).unwrap().servers.pop_last();
    assert_eq!(k.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap().0.len(), 2);
}

/// Linux before 5.3, which ignores what it is told of a tunnel's kind.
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
fn a_tunnel_that_the_kernel_does_not_have_is_not_restored_for_ever() {
    let mut want = table(&[(80, &[1, 2])]);
    let gre = Forward::Tunnel(Tunnel::Gre { checksum: TunnelChecksum::None });
    want.services.values_mut().flat_map(|e| e.servers.values_mut()).for_each(|s| s.forward = gre);

    let mut old = Reconciler::new(Old(Fake::new(want.clone())), want.clone());
    for _ in 0..3 {
        assert_eq!(
            old.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap(),
            Default::default(),
            "nobody changed it"
        );
    }
    assert_eq!(old.ipvs.0.log.len(), 2, "tried once");

    let mut new = reconciler(&want);
    new.ipvs.table = with_ipip(&want);
    assert_eq!(new.resync(&want, &BTreeSet::new(), &mut |_| None).unwrap().0.len(), 2, "by somebody else");
    assert_eq!(new.ipvs.table, want);
}
