//! Tests of TCP_CHECK and of the scheduling of attempts.

use super::*;

fn to(port: u16) -> Arc<Task> {
    Arc::new(Task::Tcp(Dial::to(Endpoint::new(Ipv4Addr::LOCALHOST, port))))
}

/// A port that never responds, because a listener with a full accept queue drops every SYN.
struct Silent {
    _listener: socket2::Socket,
    _queue: Vec<std::net::TcpStream>,
    port: u16,
}

fn silent() -> Silent {
    let listener = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
    listener.bind(&"127.0.0.1:0".parse::<std::net::SocketAddr>().unwrap().into()).unwrap();
    listener.listen(0).unwrap();
    let addr = listener.local_addr().unwrap().as_socket().unwrap();
    let wait = Duration::from_millis(100);
    let queue = std::iter::from_fn(|| std::net::TcpStream::connect_timeout(&addr, wait).ok()).collect();
    Silent { _listener: listener, _queue: queue, port: addr.port() }
}

#[test]
fn open_closed_and_silent_ports() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let silent = silent();
    let mut engine = Engine::new(3).unwrap();
    let timeout = Duration::from_millis(200);
    let now = clock::now();
    for (check, port) in (0..).zip([listener.local_addr().unwrap().port(), closed, silent.port]) {
        engine.set_task(check, to(port), timeout);
        engine.schedule(check, now);
    }
    let done = until(&mut engine, 3);
    assert!(matches!(done[&0], Outcome::Pass { .. }));
    assert_eq!(done[&1], Outcome::Fail(Reason::Refused));
    assert_eq!(done[&2], Outcome::Fail(Reason::TimedOut));
    assert!(clock::now().since(now) >= timeout);
    assert_eq!(engine.in_flight(), 0);
}

#[test]
fn immediate_connection_skips_epoll() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent();
    let mut engine = Engine::new(2).unwrap();
    let now = clock::now();
    for (check, port) in (0..).zip([silent.port, listener.local_addr().unwrap().port()]) {
        engine.set_task(check, to(port), Duration::from_secs(5));
        engine.schedule(check, now);
    }
    let (mut done, mut foreign) = (Vec::new(), Vec::new());
    engine.run_once(Some(now), &mut done, &mut foreign).unwrap();
    assert!(matches!(done[..], [Finished { check: 1, outcome: Outcome::Pass { .. }, .. }]), "{done:?}");
    assert_eq!(engine.in_flight(), 1);
    assert!(engine.timers.next().is_some(), "the pending attempt has a deadline");
}

#[test]
fn checks_queue_when_descriptors_run_out() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut engine = Engine::new(1).unwrap();
    engine.budget.set_limit(3);
    let now = clock::now();
    for check in 0..50 {
        engine.set_task(check, to(listener.local_addr().unwrap().port()), Duration::from_secs(5));
        engine.schedule(check, now);
    }
    let done = until(&mut engine, 50);
    assert!(done.values().all(|o| matches!(o, Outcome::Pass { .. })));
    assert!(engine.take_shortage() && !engine.take_shortage());
}

#[test]
fn stopped_check_reports_nothing_and_slot_is_reusable() {
    let silent = silent();
    let mut engine = Engine::new(2).unwrap();
    let now = clock::now();
    engine.set_task(0, to(silent.port), Duration::from_millis(50));
    engine.schedule(0, now);
    let (mut done, mut foreign) = (Vec::new(), Vec::new());
    while engine.in_flight() == 0 {
        engine.run_once(Some(now), &mut done, &mut foreign).unwrap();
    }
    engine.stop(0);
    assert_eq!(engine.in_flight(), 0);
    engine.set_task(0, to(silent.port), Duration::from_millis(50));
    engine.schedule(0, now);
    assert_eq!(until(&mut engine, 1)[&0], Outcome::Fail(Reason::TimedOut));
    assert_eq!(done, []);
}

#[test]
fn bad_source_address_fails_immediately() {
    let source = Source { addr: Some(Ipv4Addr::new(192, 0, 2, 1).into()), ..Source::default() };
    let dial = Dial::to(Endpoint::new(Ipv4Addr::LOCALHOST, 9)).from(source);
    let mut engine = Engine::new(1).unwrap();
    engine.set_task(0, Arc::new(Task::Tcp(dial)), Duration::from_secs(5));
    engine.schedule(0, clock::now());
    assert_eq!(until(&mut engine, 1)[&0], Outcome::Fail(Reason::Source));
}
