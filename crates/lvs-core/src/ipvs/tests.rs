//! Tests of the errors that IPVS operations return.

use super::Ipvs;
use super::error_messages::explain;
use super::fake::Fake;
use super::plan::Op;
use super::table::{Forward, Server, Service, ServiceKey};
use crate::addr::{Endpoint, Family};

#[test]
fn errors_name_the_cause() {
    let key = ServiceKey::tcp([10, 0, 0, 1], 80);
    let server = |a: [u8; 4]| Op::AddServer(key, Endpoint::new(a, 80), Server::new(Forward::Route, 1));
    let with_engine = |scheduler, engine: &str| {
        Op::AddService(
            key,
            Service { engine: Some(engine.to_owned()), ..Service::new(scheduler, Family::Inet) },
        )
    };
    let cases = [
        (server([224, 0, 0, 1]), 22, "not a unicast address"),
        (server([10, 0, 0, 9]), 22, "is lo up?"),
        (Op::AddService(key, Service::new("bogus", Family::Inet)), 2, "modprobe ip_vs_bogus"),
        (
            with_engine("rr", "nosuch"),
            2,
            "persistence engine 'nosuch' is unknown or its module cannot be loaded",
        ),
        (with_engine("bogus", "sip"), 2, "scheduler 'bogus' is unknown or its module cannot be loaded"),
        (with_engine("bogus", "nosuch"), 2, "(modprobe ip_vs_bogus), or persistence engine 'nosuch'"),
        (Op::DelService(key), 3, "no such service"),
        (Op::DelServer(key, Endpoint::new([10, 0, 0, 9], 80)), 2, "no such real server"),
        (Op::Flush, 1, "CAP_NET_ADMIN"),
    ];
    for (op, errno, part) in cases {
        let text = explain(&op, errno);
        assert!(text.contains(part), "{op:?} {errno}: {text}");
    }
}

#[test]
fn fake_returns_kernel_errnos() {
    let key = ServiceKey::tcp([10, 0, 0, 1], 80);
    let endpoint = Endpoint::new([10, 0, 0, 9], 80);
    let server = Server::new(Forward::Route, 1);
    let add = Op::AddService(key, Service::new("rr", Family::Inet));
    let mut fake = Fake::default();
    let results = fake.apply(&[
        Op::AddServer(key, endpoint, server),
        add.clone(),
        add,
        Op::AddServer(key, endpoint, server),
        Op::AddServer(key, endpoint, server),
        Op::DelServer(key, Endpoint::new([10, 0, 0, 8], 80)),
    ]);
    let errnos: Vec<i32> = results.iter().map(|r| r.as_ref().map_or_else(|e| e.errno, |()| 0)).collect();
    assert_eq!(errnos, [3, 0, 17, 0, 17, 2]);
    assert_eq!(fake.read().map(|t| t.services.len()), Ok(1));
}
