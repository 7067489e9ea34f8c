//! Clients that measure the impact of a failover: busy long-lived connections, and new connections at a steady rate.
//! They share one thread because context switches are slow in user-mode Linux.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{JoinHandle, spawn};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;
use socket2::{Domain, Socket, Type};

use crate::Host;
use crate::tools::traffic::{Request, Traffic};

/// The time between two new connections.
const CONNECT_INTERVAL: Duration = Duration::from_millis(20);
/// The time from a response to the next request on a long-lived connection.
const THINK_TIME: Duration = Duration::from_millis(200);
/// The timeout of a new connection. It allows for one SYN retransmission, after 1 s.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(2500);
/// The response timeout of a long-lived connection. It covers a failover and the retransmissions after it.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum delay of a request that is due.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Running clients of a `lab echo` server.
pub struct ClientLoad {
    over: Arc<AtomicBool>,
    new: Arc<Mutex<Traffic>>,
    thread: JoinHandle<ClientImpact>,
    sources: Vec<SocketAddr>,
}

/// The results of all long-lived and new connections.
#[derive(Default)]
pub struct ClientImpact {
    /// The server name and the error of each long-lived connection that broke.
    pub broken: Vec<(String, String)>,
    /// The number of surviving long-lived connections per server.
    pub surviving: BTreeMap<String, usize>,
    /// The longest response time on a long-lived connection.
    pub longest: Duration,
    /// The results of the new connections.
    pub new: Traffic,
    /// The longest response time of a new connection.
    pub slowest: Duration,
}

impl ClientLoad {
    /// Opens `running` long-lived connections from `client`, then starts making new connections in the background.
    ///
    /// # Panics
    /// Panics if a long-lived connection gets no first response.
    #[track_caller]
    pub fn start(client: &Host, service: SocketAddr, running: u64) -> Self {
        let (over, new) = (Arc::new(AtomicBool::new(false)), Arc::new(Mutex::new(Traffic::default())));
        let (end, list) = (Arc::clone(&over), Arc::clone(&new));
        client.on_net(move || {
            let mut clients = Clients::begin(service, running).expect("connections before the fault");
            let sources =
                clients.all.values().map(|c| c.stream.local_addr().expect("a bound socket")).collect();
            let thread = spawn(move || clients.run(&end, &list).expect("the clients' loop"));
            Self { over, new, thread, sources }
        })
    }

    /// Returns the client's address and port of each long-lived connection.
    pub fn sources(&self) -> &[SocketAddr] {
        &self.sources
    }

    /// Returns the results of the new connections that have finished so far.
    pub fn completed_requests(&self) -> Traffic {
        self.new.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Stops the clients and returns their results.
    pub fn finish(self) -> ClientImpact {
        self.over.store(true, Ordering::Relaxed);
        let mut impact = self.thread.join().expect("the clients' thread");
        impact.new = self.new.lock().unwrap_or_else(PoisonError::into_inner).clone();
        impact.new.0.sort_by_key(|r| r.at);
        impact
    }
}

impl fmt::Display for ClientImpact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let surviving: usize = self.surviving.values().sum();
        write!(
            f,
            "running: {surviving} live, {} broken, longest wait {:.2?}",
            self.broken.len(),
            self.longest
        )?;
        write!(f, "; new: {}, longest wait {:.2?}", self.new, self.slowest)?;
        self.broken.iter().try_for_each(|(server, why)| write!(f, "\nrunning on {server}: {why}"))?;
        let begin = self.new.0.first().map(|r| r.at).unwrap_or_default();
        for request in &self.new.0 {
            if let Err(why) = &request.answer {
                write!(f, "\nnew after {:.3?}: {why}", request.at.since(begin))?;
            }
        }
        Ok(())
    }
}

/// A connection that sends lines and receives the server's name in response.
struct Client {
    stream: TcpStream,
    /// The start time of the pending request, if there is one.
    pending_since: Option<Time>,
    /// When the next line is due.
    due: Time,
    server: String,
    is_long_lived: bool,
}

struct Clients {
    service: SocketAddr,
    poll: Poll,
    all: BTreeMap<u64, Client>,
    impact: ClientImpact,
}

impl Clients {
    fn begin(service: SocketAddr, running: u64) -> io::Result<Self> {
        let (poll, all) = (Poll::new()?, BTreeMap::new());
        let mut clients = Self { service, poll, all, impact: ClientImpact::default() };
        for token in 0..running {
            let mut stream = TcpStream::connect_timeout(&service, CONNECT_TIMEOUT)?;
            stream.set_read_timeout(Some(CONNECT_TIMEOUT))?;
            stream.write_all(b"x\n")?;
            let server = answer(&mut stream)?;
            stream.set_nonblocking(true)?;
            clients.poll.add(&stream, token, Interest::Read)?;
            let client =
                Client { stream, pending_since: None, due: clock::now(), server, is_long_lived: true };
            clients.all.insert(token, client);
        }
        Ok(clients)
    }

    fn run(&mut self, over: &AtomicBool, new: &Mutex<Traffic>) -> io::Result<ClientImpact> {
        let (mut next, mut token) = (clock::now(), self.all.len() as u64);
        let mut events = Vec::new();
        loop {
            let (now, is_over) = (clock::now(), over.load(Ordering::Relaxed));
            while next <= now && !is_over {
                self.connect(token, now)?;
                (next, token) = (next + CONNECT_INTERVAL, token + 1);
            }
            if is_over && self.all.values().all(|c| c.pending_since.is_none()) {
                break;
            }
            for client in
                self.all.values_mut().filter(|c| c.pending_since.is_none() && c.due <= now && !is_over)
            {
                // Errors are detected by the next read.
                let _ = client.stream.write_all(b"x\n");
                client.pending_since = Some(now);
            }
            self.poll.wait(Some(now + POLL_INTERVAL), &mut events)?;
            for event in &events {
                self.handle_event(event.token, event.writable && !event.closed, new)?;
            }
            let late = |c: &Client| {
                c.pending_since.is_some_and(|at| {
                    clock::now() - at > if c.is_long_lived { RESPONSE_TIMEOUT } else { CONNECT_TIMEOUT }
                })
            };
            let late: Vec<u64> = self.all.iter().filter(|(_, c)| late(c)).map(|(t, _)| *t).collect();
            late.into_iter().for_each(|token| self.end(token, Err("no answer".to_owned()), new));
        }
        for client in self.all.values() {
            *self.impact.surviving.entry(client.server.clone()).or_default() += 1;
        }
        Ok(std::mem::take(&mut self.impact))
    }

    /// Starts a non-blocking connection attempt.
    fn connect(&mut self, token: u64, now: Time) -> io::Result<()> {
        let socket = Socket::new(Domain::for_address(self.service), Type::STREAM, None)?;
        socket.set_nonblocking(true)?;
        // The connection is in progress. Errors are detected by the next read.
        let _ = socket.connect(&self.service.into());
        self.poll.add(&socket, token, Interest::Write)?;
        let stream = TcpStream::from(socket);
        let client = Client {
            stream,
            pending_since: Some(now),
            due: now,
            server: String::new(),
            is_long_lived: false,
        };
        self.all.insert(token, client);
        Ok(())
    }

    /// Handles a poll event: the connection is established, has a response, or is broken.
    fn handle_event(&mut self, token: u64, is_connected: bool, new: &Mutex<Traffic>) -> io::Result<()> {
        let Some(client) = self.all.get_mut(&token) else { return Ok(()) };
        if is_connected {
            let _ = client.stream.write_all(b"x\n");
            return self.poll.modify(&client.stream, token, Interest::Read);
        }
        let mut answer = answer(&mut client.stream).map_err(|e| e.to_string());
        // Use the socket error only if the read failed, since TCP survives a transient "host unreachable".
        if let (Err(why), Some(error)) = (&mut answer, client.stream.take_error()?) {
            *why = error.to_string();
        }
        match client.pending_since.take().filter(|_| client.is_long_lived && answer.is_ok()) {
            Some(pending_since) => {
                let now = clock::now();
                client.due = now + THINK_TIME;
                self.impact.longest = self.impact.longest.max(now - pending_since);
            }
            None => self.end(token, answer, new),
        }
        Ok(())
    }

    /// Removes a connection and records its result.
    fn end(&mut self, token: u64, answer: Result<String, String>, new: &Mutex<Traffic>) {
        let Some(client) = self.all.remove(&token) else { return };
        if client.is_long_lived {
            self.impact.broken.push((client.server, answer.err().unwrap_or_default()));
            return;
        }
        // For a new connection, `due` is its start time.
        if answer.is_ok() {
            self.impact.slowest = self.impact.slowest.max(clock::now() - client.due);
        }
        new.lock().unwrap_or_else(PoisonError::into_inner).0.push(Request {
            at: client.due,
            took: clock::now().since(client.due),
            answer,
        });
    }
}

/// Reads a response, which fits in one packet, and returns the server name in it.
fn answer(stream: &mut TcpStream) -> io::Result<String> {
    let mut bytes = [0; 64];
    let length = stream.read(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes[..length]);
    text.strip_suffix(" x\n").map(str::to_owned).ok_or_else(|| io::Error::other("closed"))
}
