//! Tests of the engine with real sockets on 127.0.0.0/8.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener};

use lvs_core::addr::Endpoint;
use lvs_core::sys::socket::tcp::{Dial, Source};

use super::*;
use crate::checks::outcome::RequestedWeight;

mod tls;

fn to(port: u16) -> Arc<Task> {
    Arc::new(Task::Tcp(Dial::to(Endpoint::new(Ipv4Addr::LOCALHOST, port))))
}

/// Runs the engine until `count` attempts have finished. Panics after ten seconds.
fn until(engine: &mut Engine, count: usize) -> BTreeMap<u32, Outcome> {
    let (mut done, mut foreign) = (Vec::new(), Vec::new());
    let end = clock::now() + Duration::from_secs(10);
    while done.len() < count {
        engine.run_once(Some(end), &mut done, &mut foreign).unwrap();
        assert!(clock::now() < end, "only {} of {count} attempts finished", done.len());
    }
    done.into_iter().map(|f| (f.check, f.outcome)).collect()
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

/// Starts a server that sends these responses, one per connection, and returns its port.
fn pages(answers: Vec<&'static str>) -> u16 {
    slow_pages(None, answers)
}

/// Starts a server like [`pages`] that waits for `pause` before each response.
fn slow_pages(pause: Option<Duration>, answers: Vec<&'static str>) -> u16 {
    use std::io::{Read, Write};
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for answer in answers {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = [0; 1024];
            let n = stream.read(&mut request).unwrap();
            assert!(request[..n].ends_with(b"\r\n\r\n"));
            // The client sends nothing while it waits for the response.
            if pause.is_some() {
                stream.set_read_timeout(pause).unwrap();
                assert_eq!(stream.read(&mut request).unwrap_err().kind(), io::ErrorKind::WouldBlock);
            }
            // Send the response in two pieces.
            let (a, b) = answer.split_at(answer.len() / 2);
            stream.write_all(a.as_bytes()).unwrap();
            stream.flush().unwrap();
            stream.write_all(b.as_bytes()).unwrap();
        }
    });
    port
}

/// Runs one attempt of the check block `check` and returns its outcome.
fn run_check(check: &str) -> Outcome {
    let text = format!(
        "virtual_server 10.0.0.1 80 {{\nprotocol TCP\ndelay_loop 5\nreal_server 127.0.0.1 80 {{\n{check}\n}}\n}}\n"
    );
    let env = lvs_core::conf::Env::default();
    let (mut config, findings) =
        lvs_core::conf::parse("test", text.as_bytes(), &mut lvs_core::conf::NoFiles, &env);
    let (programs, _) = Programs::prepare(&mut config);
    let mut wanted =
        crate::config::build_checks::configured_checks(&config, &crate::config::options::Options::default());
    assert_eq!(wanted.len(), 1, "{findings:?} {:?}", crate::config::build_checks::unsupported(&config));
    let key = wanted.remove(0).key;
    let mut engine = Engine::new(1).unwrap();
    engine.set_programs(Arc::new(programs));
    engine.set_task(0, key.task, key.schedule.timeout);
    engine.schedule(0, clock::now());
    until(&mut engine, 1).remove(&0).unwrap()
}

#[test]
fn all_pages_must_pass_in_order() {
    let get = |port: u16| {
        let urls = "url {\npath /a\n}\nurl {\npath /b\nstatus_code 404\n}";
        run_check(&format!("HTTP_GET {{\nconnect_port {port}\nconnect_timeout 5\n{urls}\n}}"))
    };
    let (ok, missing) =
        ("HTTP/1.0 200 OK\r\n\r\nfine", "HTTP/1.0 404 Not Found\r\nContent-Length: 0\r\n\r\n");
    assert!(matches!(get(pages(vec![ok, missing])), Outcome::Pass { .. }));
    assert_eq!(get(pages(vec![ok, ok])), Outcome::Fail(Reason::Answer("/b: HTTP status 200".to_owned())));
    assert_eq!(get(pages(vec![missing])), Outcome::Fail(Reason::Answer("/a: HTTP status 404".to_owned())));
    let closed = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    assert_eq!(get(closed), Outcome::Fail(Reason::Refused));
}

/// Percona's clustercheck under xinetd behaves like this. Data that the client sends after the close causes a reset.
#[test]
fn response_before_request_is_accepted() {
    let page = "HTTP/1.1 200 OK\r\nContent-Length: 8\r\n\r\nsynced.\n";
    for (check, answer) in [
        ("HTTP_GET {\nurl {\npath /\nregex synced\n}", page),
        ("SMTP_CHECK {", "220 mail\r\n250 hello\r\n221 bye\r\n"),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                io::Write::write_all(&mut stream.unwrap(), answer.as_bytes()).unwrap();
            }
        });
        let check = format!("{check}\nconnect_port {port}\nconnect_timeout 5\n}}");
        for _ in 0..200 {
            let outcome = run_check(&check);
            assert!(matches!(outcome, Outcome::Pass { .. }), "{check}: {outcome:?}");
        }
    }
}

#[test]
fn timeout_applies_per_page() {
    let ok = "HTTP/1.0 200 OK\r\n\r\nfine";
    let port = slow_pages(Some(Duration::from_millis(1200)), vec![ok, ok]);
    let urls = "url {\npath /a\n}\nurl {\npath /b\n}";
    let outcome = run_check(&format!("HTTP_GET {{\nconnect_port {port}\nconnect_timeout 2\n{urls}\n}}"));
    assert!(matches!(outcome, Outcome::Pass { .. }), "{outcome:?}");
}

#[test]
fn missing_response_times_out() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = silent.local_addr().unwrap().port();
    let check = format!("HTTP_GET {{\nconnect_port {port}\nconnect_timeout 0.2\nurl {{\npath /\n}}\n}}");
    assert_eq!(run_check(&check), Outcome::Fail(Reason::TimedOut));
}

#[test]
fn exit_status_decides_misc_check() {
    let user = nix::unistd::User::from_uid(nix::unistd::Uid::effective()).unwrap().unwrap().name;
    let run = |command: &str, more: &str| {
        run_check(&format!("MISC_CHECK {{\nmisc_path \"{command}\"\nuser {user}\nmisc_timeout 5\n{more}\n}}"))
    };
    assert!(matches!(run("/bin/true", ""), Outcome::Pass { weight: None, .. }));
    let Outcome::Fail(Reason::Answer(why)) = run("/bin/false", "") else { panic!("it passed") };
    assert!(why.contains("exit status 1"), "{why}");
    assert!(matches!(
        run("/bin/sh -c 'exit 42'", "misc_dynamic"),
        Outcome::Pass { weight: Some(RequestedWeight::Is(40)), .. }
    ));
    assert!(matches!(run("/bin/sh -c 'exit 42'", ""), Outcome::Fail(_)));
    assert!(matches!(run("/bin/sh -c 'exit 1'", "misc_dynamic"), Outcome::Fail(_)));
}

#[test]
fn hung_command_is_killed_with_its_children() {
    let user = nix::unistd::User::from_uid(nix::unistd::Uid::effective()).unwrap().unwrap().name;
    let mark = format!("tcpcheck-test-{}", std::process::id());
    let path = std::env::temp_dir().join(&mark);
    let script = format!("sleep 100 & echo $! >{}; wait", path.display());
    let check =
        format!("MISC_CHECK {{\nmisc_path \"/bin/sh -c '{script}'\"\nuser {user}\nmisc_timeout 0.5\n}}");
    assert_eq!(run_check(&check), Outcome::Fail(Reason::TimedOut));
    let pid: i32 = std::fs::read_to_string(&path).unwrap().trim().parse().unwrap();
    std::fs::remove_file(&path).unwrap();
    let gone = || {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.is_empty() || stat.contains(") Z ")
    };
    let end = clock::now() + Duration::from_secs(5);
    let (mut poll, mut none) = (Poll::new().unwrap(), Vec::new());
    while !gone() {
        assert!(clock::now() < end, "the child of the killed command is still running");
        poll.wait(Some(clock::now() + Duration::from_millis(5)), &mut none).unwrap();
    }
}

#[test]
fn slow_regex_fails_only_its_own_check() {
    let page = format!("HTTP/1.0 200 OK\r\n\r\n{}", r#"{"id":1,"name":"abc"},"#.repeat(14_000));
    let port = pages(vec![page.leak()]);
    let outcome = run_check(&format!(
        "HTTP_GET {{\nconnect_port {port}\nconnect_timeout 1\nurl {{\npath /a\nregex \"(?=.*UP)(?!.*DOWN)\"\n}}\n}}"
    ));
    // The engine returned on time although the search needs minutes.
    assert!(
        matches!(&outcome, Outcome::Fail(Reason::Answer(why)) if why.contains("regex takes longer")),
        "{outcome:?}"
    );
}
