use std::fs;
use std::sync::mpsc::channel;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::*;
use crate::runtime::daemon::control_socket;
use crate::sys::clock;

/// A daemon runtime with its control socket in a temporary directory.
struct Fixture {
    runtime: DaemonRuntime<u32>,
    dir: tempfile::TempDir,
}

impl Fixture {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let control = listen(Compatibility::Native, &dir.path().join("sock")).unwrap();
        let format_reload = |result: &Result<String, String>| format!("{result:?}").into_bytes();
        Self { runtime: DaemonRuntime::new(control, format_reload, clock::now()).unwrap(), dir }
    }

    fn ask(&self, request: &'static str) -> JoinHandle<String> {
        let path = self.dir.path().join("sock");
        thread::spawn(move || control_socket::request(&path, request, Duration::from_secs(20)).unwrap())
    }

    /// Waits for the next event.
    #[track_caller]
    fn next(&mut self) -> DaemonEvent<u32> {
        let (mut poll, end) = (Poll::new().unwrap(), clock::now() + Duration::from_secs(20));
        poll.add(&self.runtime, 0, Interest::Read).unwrap();
        loop {
            if let Some(event) = self.runtime.next(clock::now()) {
                return event;
            }
            assert!(clock::now() < end, "no event arrived");
            poll.wait(Some(end), &mut Vec::new()).unwrap();
        }
    }

    /// Treats the next request as a reload request.
    #[track_caller]
    fn accept_reload_request(&mut self) {
        let DaemonEvent::Request(request) = self.next() else { panic!("expected a request event") };
        self.runtime.request_reload(Some(request.client));
    }
}

#[test]
fn request_during_reload_waits_for_the_next_reload() {
    let mut fixture = Fixture::new();
    let first = fixture.ask("reload");
    fixture.accept_reload_request();
    assert!(matches!(fixture.next(), DaemonEvent::Read));
    let (go, wait) = channel();
    fixture.runtime.load_config(clock::now(), move || Ok(wait.recv().unwrap_or_default()));
    let second = fixture.ask("reload");
    fixture.accept_reload_request();
    go.send(7).unwrap();
    assert!(matches!(fixture.next(), DaemonEvent::Config(Ok(7))));
    fixture.runtime.reloaded(&Ok("seven".to_owned()));
    assert_eq!(first.join().unwrap(), "Ok(\"seven\")");
    assert!(matches!(fixture.next(), DaemonEvent::Read));
    fixture.runtime.load_config(clock::now(), || Err("wrong".to_owned()));
    assert!(matches!(fixture.next(), DaemonEvent::Config(Err(error)) if error == "wrong"));
    fixture.runtime.begin_shutdown("it ends");
    assert_eq!(second.join().unwrap(), "Err(\"it ends\")");
}

#[test]
fn hanging_load_times_out() {
    let mut fixture = Fixture::new();
    fixture.runtime.request_reload(None);
    assert!(matches!(fixture.next(), DaemonEvent::Read));
    let (_never, wait) = channel();
    let now = clock::now();
    fixture.runtime.load_config(now, move || wait.recv().map_err(|e| e.to_string()));
    let due = fixture.runtime.deadline().unwrap();
    assert!(fixture.runtime.next(now).is_none() && due > now);
    assert!(
        matches!(fixture.runtime.next(due), Some(DaemonEvent::Config(Err(error))) if error.contains("is blocked"))
    );
}

#[test]
fn deleted_socket_and_directory_are_recreated() {
    let mut fixture = Fixture::new();
    fs::remove_dir_all(&fixture.dir).unwrap();
    let socket = fixture.dir.path().join("sock");
    while !socket.exists() {
        assert!(matches!(fixture.next(), DaemonEvent::Deleted));
    }
    let client = fixture.ask("status");
    loop {
        // The deletion of the directory may arrive as a second event.
        if let DaemonEvent::Request(request) = fixture.next() {
            fixture.runtime.respond(request.client, "well");
            break;
        }
    }
    assert_eq!(client.join().unwrap(), "well");
}
