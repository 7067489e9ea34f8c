use std::net::Shutdown;
use std::os::unix::fs::PermissionsExt;
use std::thread::{self, JoinHandle};

use super::*;
use crate::sys::clock;
use crate::sys::poll::{Interest, Poll};

fn listen(path: &Path) -> io::Result<LineServer> {
    LineServer::listen(path, 0o600, 2)
}

fn spawn_client(path: &Path, request: &str) -> JoinHandle<io::Result<String>> {
    let (path, request) = (path.to_owned(), request.to_owned());
    thread::spawn(move || super::request(&path, &request, Duration::from_secs(10)))
}

/// Runs the server until it has received `count` requests.
#[track_caller]
fn requests(server: &mut LineServer, count: usize) -> Vec<Request> {
    let (mut poll, mut all) = (Poll::new().unwrap(), Vec::new());
    poll.add(&*server, 0, Interest::Read).unwrap();
    let end = clock::now() + Duration::from_secs(10);
    while all.len() < count {
        assert!(clock::now() < end, "expected {count} requests, received {all:?}");
        poll.wait(Some(end), &mut Vec::new()).unwrap();
        all.extend(server.requests());
    }
    all
}

/// Runs the server until all clients have disconnected.
#[track_caller]
fn finish(server: &mut LineServer) {
    let end = clock::now() + Duration::from_secs(10);
    while !server.is_idle() {
        assert!(clock::now() < end, "a client is still connected");
        assert_eq!(server.requests(), []);
        thread::yield_now();
    }
}

#[test]
fn non_socket_path_is_not_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("precious");
    fs::write(&file, "data").unwrap();
    let long = dir.path().join("x".repeat(120));
    for path in [&file, dir.path(), &long, &dir.path().join("none/sock")] {
        assert!(listen(path).is_err(), "{}", path.display());
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), "data");
}

#[test]
fn only_a_stale_socket_is_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("sock");
    let first = listen(&path).unwrap();
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(listen(&path).err().map(|e| e.kind()), Some(ErrorKind::AddrInUse));
    drop(first);
    assert!(!path.exists());
    drop(UnixListener::bind(&path).unwrap());
    listen(&path).unwrap();
}

#[test]
fn drop_removes_only_its_own_socket() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("sock");
    let server = listen(&path).unwrap();
    fs::rename(&path, dir.path().join("moved")).unwrap();
    let _other = UnixListener::bind(&path).unwrap();
    drop(server);
    assert!(path.exists());
}

#[test]
fn responses_can_be_large_late_and_out_of_order() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = listen(&dir.path().join("sock")).unwrap();
    let clients = ["first", "second"].map(|request| spawn_client(&dir.path().join("sock"), request));
    let requests = requests(&mut server, 2);
    // Both slots hold clients that wait for a response, so a third client is rejected.
    let third = spawn_client(&dir.path().join("sock"), "third");
    while !third.is_finished() {
        assert_eq!(server.requests(), []);
    }
    assert_eq!(third.join().unwrap().unwrap_or_default(), "");
    let long = "x".repeat(3_000_000);
    for request in requests.iter().rev() {
        assert!(request.trusted);
        server.respond(request.client, format!("{} {long}", request.line));
    }
    finish(&mut server);
    for (client, request) in clients.into_iter().zip(["first", "second"]) {
        assert_eq!(client.join().unwrap().unwrap(), format!("{request} {long}"));
    }
}

#[test]
fn partial_requests_are_dropped_and_idle_clients_evicted() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = listen(&dir.path().join("sock")).unwrap();
    let connect = |text: &str| {
        let mut client = UnixStream::connect(dir.path().join("sock")).unwrap();
        client.write_all(text.as_bytes()).unwrap();
        client
    };
    // A client may shut down its sending side (`nc -N`) and still wait for the response.
    let mut client = connect("status\n");
    client.shutdown(Shutdown::Write).unwrap();
    let request = requests(&mut server, 1).remove(0);
    assert_eq!(request.line, "status");
    server.respond(request.client, "well");
    let mut response = String::new();
    client.read_to_string(&mut response).unwrap();
    assert_eq!(response, "well");
    connect("stat").shutdown(Shutdown::Write).unwrap();
    let too_long = connect(&"x".repeat(MAX_REQUEST_BYTES + 1));
    while server.clients.count() < 3 {
        assert_eq!(server.requests(), []);
    }
    finish(&mut server);
    drop(too_long);
    let idle = [connect(""), connect("")];
    let _third = connect("status\n");
    assert_eq!(requests(&mut server, 1)[0].line, "status");
    assert_eq!((&idle[0]).read(&mut [0]).unwrap(), 0, "the oldest idle client is evicted");
}

#[test]
fn client_errors_are_distinguishable() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("sock");
    let error_kind = || request(&path, "status", Duration::from_millis(50)).unwrap_err().kind();
    assert_eq!(error_kind(), ErrorKind::NotFound);
    drop(UnixListener::bind(&path).unwrap());
    assert_eq!(error_kind(), ErrorKind::ConnectionRefused);
    let _server = listen(&path).unwrap();
    assert_eq!(error_kind(), ErrorKind::TimedOut);
}
