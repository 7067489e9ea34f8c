use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::IpvsError;
use lvs_core::ipvs::fake::Fake;
use lvs_core::ipvs::table::{Forward, Server, Service, ServiceEntry, ServiceKey, Table};

use super::*;

/// Builds a table of TCP services on 10.0.0.1 from ports and the last octets of their servers.
fn table(services: &[(u16, &[u8])]) -> Table {
    let mut table = Table::default();
    for (port, servers) in services {
        let mut entry = ServiceEntry::new(Service::new("rr", Family::Inet));
        for n in *servers {
            entry.servers.insert(Endpoint::new([10, 0, 1, *n], *port), Server::new(Forward::Route, 1));
        }
        table.services.insert(ServiceKey::tcp([10, 0, 0, 1], *port), entry);
    }
    table
}

/// Commits without interruption and returns the applied rules.
fn applied(kernel: &mut impl Ipvs, want: &Table, scope: &Scope, rollback: bool) -> Result<String, Failure> {
    commit(kernel, want, scope, rollback, &mut || None).map(|ops| lines(ops.iter()))
}

#[test]
fn apply_is_idempotent_and_keeps_other_services() {
    let mut kernel = Fake::new(table(&[(80, &[1, 2]), (22, &[7])]));
    let want = table(&[(80, &[2, 3])]);
    let text = applied(&mut kernel, &want, &Scope::wanted(), false).unwrap();
    assert_eq!(text, "-a -t 10.0.0.1:80 -r 10.0.1.3:80 -g -w 1\n-d -t 10.0.0.1:80 -r 10.0.1.1:80\n");
    assert_eq!(kernel.table, table(&[(80, &[2, 3]), (22, &[7])]));
    assert_eq!(applied(&mut kernel, &want, &Scope::wanted(), false).unwrap(), "");
    applied(&mut kernel, &want, &Scope::Everything, false).unwrap();
    assert_eq!(kernel.table, want);
}

/// The smallest persistence timeout that overflows to 0 in a kernel with HZ=100.
const TOO_LONG: u32 = u32::MAX / 100 + 1;

/// A fake kernel that supports only the rr scheduler. With `forgets`, it always reports an empty table.
struct FaultyKernel {
    fake: Fake,
    forgets: bool,
}

impl Ipvs for FaultyKernel {
    fn read(&mut self) -> Result<Table, IpvsError> {
        let mut table = if self.forgets { Table::default() } else { self.fake.read()? };
        let persistences = table.services.values_mut().filter_map(|e| e.service.persistence.as_mut());
        persistences.for_each(|seconds| *seconds %= TOO_LONG);
        Ok(table)
    }

    fn apply(&mut self, ops: &[Op]) -> Vec<Result<(), IpvsError>> {
        ops.iter()
            .map(|op| match op {
                Op::AddService(_, s) | Op::EditService(_, s) if s.scheduler != "rr" => {
                    Err(IpvsError::of(op, 2))
                }
                op => self.fake.apply(std::slice::from_ref(op)).remove(0),
            })
            .collect()
    }
}

fn bogus() -> Table {
    let mut want = table(&[(80, &[9]), (81, &[1]), (82, &[])]);
    want.services.get_mut(&ServiceKey::tcp([10, 0, 0, 1], 82)).unwrap().service.scheduler = "bogus".into();
    want
}

#[test]
fn failure_lists_status_of_each_operation() {
    let mut kernel = FaultyKernel { fake: Fake::new(table(&[(80, &[1])])), forgets: false };
    let failure = applied(&mut kernel, &bogus(), &Scope::wanted(), false).unwrap_err();
    let text = failure.to_string();
    assert_eq!(failure.status(), 1);
    assert!(text.contains("1 of 5 operations failed"), "{text}");
    assert!(text.contains("done      -a -t 10.0.0.1:80 -r 10.0.1.9:80"), "{text}");
    assert!(text.contains("FAILED    -A -t 10.0.0.1:82 -s bogus: scheduler 'bogus' is unknown"), "{text}");
    assert!(text.contains("--no-rollback"), "{text}");
    assert_eq!(kernel.fake.table, table(&[(80, &[9]), (81, &[1])]));
}

/// A table that needs more than two batches.
fn big() -> Table {
    let ports: Vec<(u16, &[u8])> = (1..=600).map(|port| (port, &[][..])).collect();
    table(&ports)
}

#[test]
fn a_large_table_is_written_whole() {
    let ports: Vec<(u16, &[u8])> = (1..=300).map(|port| (port, &[1, 2][..])).collect();
    let (want, mut kernel) = (table(&ports), Fake::new(table(&[(80, &[2, 3]), (9000, &[])])));
    let text = applied(&mut kernel, &want, &Scope::Everything, false).unwrap();
    assert_eq!((text.lines().count(), kernel.table), (299 * 3 + 3, want));
}

#[test]
fn signal_stops_after_current_batch() {
    let mut kernel = Fake::new(table(&[(22, &[])]));
    let mut batches = 0;
    let mut stop = || {
        batches += 1;
        (batches == 3).then(|| "ended by SIGINT".to_owned())
    };
    let failure = commit(&mut kernel, &big(), &Scope::wanted(), false, &mut stop).unwrap_err();
    let text = failure.to_string();
    assert_eq!(failure.status(), 1);
    assert!(text.starts_with("ended by SIGINT: 512 of 599 operations were done"), "{text}");
    assert_eq!((text.matches("\n  done ").count(), text.matches("\n  not done ").count()), (512, 87));
    assert!(text.contains("--no-rollback"), "{text}");
    assert_eq!(kernel.table.services.len(), 513);
}

#[test]
fn signal_triggers_requested_rollback() {
    let before = table(&[(22, &[7]), (5, &[1])]);
    let mut kernel = Fake::new(before.clone());
    let mut asked = 0;
    let mut stop = || {
        asked += 1;
        (asked > 2).then(|| "ended by SIGTERM".to_owned())
    };
    let text = commit(&mut kernel, &big(), &Scope::wanted(), true, &mut stop).unwrap_err().to_string();
    assert!(text.ends_with("rolled back: the table is as it was"), "{text}");
    assert_eq!(kernel.table, before);
}

#[test]
fn rollback_puts_the_table_back() {
    let before = table(&[(80, &[1]), (22, &[])]);
    let mut kernel = FaultyKernel { fake: Fake::new(before.clone()), forgets: false };
    let text = applied(&mut kernel, &bogus(), &Scope::wanted(), true).unwrap_err().to_string();
    assert!(text.ends_with("rolled back: the table is as it was"), "{text}");
    assert_eq!(kernel.fake.table, before);
}

#[test]
fn failed_verification_triggers_rollback() {
    let before = table(&[(80, &[1])]);
    let mut want = table(&[(80, &[2]), (81, &[1])]);
    want.services.values_mut().for_each(|e| e.service.persistence = Some(TOO_LONG));
    for (rollback, end) in [(true, "rolled back: the table is as it was"), (false, "-p 42949673")] {
        let mut kernel = FaultyKernel { fake: Fake::new(before.clone()), forgets: false };
        let text = applied(&mut kernel, &want, &Scope::wanted(), rollback).unwrap_err().to_string();
        assert!(text.contains("its table differs from the file") && text.ends_with(end), "{text}");
        assert_eq!(kernel.fake.table == before, rollback);
    }
}

#[test]
fn failed_verification_lists_missing_rules() {
    let mut kernel = FaultyKernel { fake: Fake::default(), forgets: true };
    let text = applied(&mut kernel, &table(&[(80, &[])]), &Scope::wanted(), false).unwrap_err().to_string();
    assert!(text.ends_with("still missing:\n-A -t 10.0.0.1:80 -s rr"), "{text}");
}
