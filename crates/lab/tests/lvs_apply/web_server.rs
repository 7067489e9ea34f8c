//! A real server's application. It is a thread of the test, because starting a process is slow on the test kernel.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener};
use std::sync::{Arc, Mutex};
use std::thread;

use lab::{Host, SECONDS};
use socket2::SockRef;

/// How the health pages `/healthz` and `/ready` respond. Clients are always served.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Condition {
    Healthy,
    Unhealthy,
    /// Every third request for `/healthz` times out, and every one for `/ready`.
    Overloaded,
}

pub(crate) struct WebServer {
    pub host: Host,
    listener: TcpListener,
    condition: Arc<Mutex<Condition>>,
}

impl WebServer {
    pub(crate) fn start(host: Host) -> Self {
        let listener = host.on_net(|| TcpListener::bind("[::]:80")).expect("a free port");
        SockRef::from(&listener).listen(4096).expect("a backlog for all checks");
        let condition = Arc::new(Mutex::new(Condition::Healthy));
        let shared = (listener.try_clone().expect("a descriptor"), Arc::clone(&condition));
        thread::spawn(move || serve(&shared.0, &shared.1));
        Self { host, listener, condition }
    }

    pub(crate) fn set(&self, condition: Condition) {
        *self.condition.lock().expect("the condition") = condition;
    }
}

impl Drop for WebServer {
    fn drop(&mut self) {
        // This ends the thread. It cannot fail on a listener.
        let _ = SockRef::from(&self.listener).shutdown(Shutdown::Both);
    }
}

fn serve(listener: &TcpListener, condition: &Mutex<Condition>) {
    let (mut health_requests, mut stalled) = (0, Vec::new());
    while let Ok((mut stream, _)) = listener.accept() {
        stream.set_read_timeout(Some(SECONDS / 2)).expect("a timeout");
        let mut request = [0; 1024];
        let length = stream.read(&mut request).unwrap_or(0);
        let request = String::from_utf8_lossy(&request[..length]);
        let Some(path) = request.split(' ').nth(1) else { continue };
        health_requests += u32::from(path == "/healthz");
        let status = match (path, *condition.lock().expect("the condition")) {
            ("/", _) | ("/healthz" | "/ready", Condition::Healthy) => "200 OK",
            ("/healthz" | "/ready", Condition::Unhealthy) => "503 Unavailable",
            ("/healthz", Condition::Overloaded) if health_requests % 3 != 0 => "200 OK",
            (_, Condition::Overloaded) => {
                stalled.push(stream);
                continue;
            }
            _ => "404 Not Found",
        };
        // The client or the check reports a missing response.
        let _ = stream.write_all(format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n").as_bytes());
    }
}
