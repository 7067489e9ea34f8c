//! Clients of `lab keep-alive` that open connections at a steady rate, and can keep them open.
//!
//! Like real clients, they wait through TCP's retransmissions, so a delayed connection is distinct from a lost one.
//! They share one thread, because context switches are slow in user-mode Linux.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{JoinHandle, spawn};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::{Time, earliest};
use socket2::{Domain, Socket, Type};

use crate::rng::Rng;
use crate::tools::app_server::NAME_REQUEST;
use crate::tools::traffic::{Request, Traffic};
use crate::{Host, SECONDS};

/// A first request that takes longer counts as failed, although its client keeps waiting.
pub const MAX_LATENCY: Duration = Duration::from_millis(300);
/// How long a client waits for a response.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The time from a response to the next request on the same connection.
const THINK_TIME: Duration = SECONDS;
/// Ports are used in turn, because a client that reuses one would meet its old IPVS entry.
const FIRST_PORT: usize = 1024;
const PORT_COUNT: usize = 60_000;
/// A proxy uses each of its ports again after this time.
pub const PORT_REUSE_INTERVAL: Duration = Duration::from_secs(2);
/// How long a proxy waits. That allows for a second SYN, and frees the port before its next turn.
const PROXY_TIMEOUT: Duration = Duration::from_millis(1500);

/// What a client does with its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    /// Sends one request, and closes at once.
    Closing,
    /// Sends one request, and closes five seconds after the response.
    KeepAlive,
    /// Sends five requests, one second apart.
    Busy,
    /// Like [`Usage::Closing`], but from a port that still has an IPVS entry, as a busy proxy does.
    Proxy,
}

impl Usage {
    fn timeout(self) -> Duration {
        if self == Self::Proxy { PROXY_TIMEOUT } else { TIMEOUT }
    }

    fn requests(self) -> u32 {
        if self == Self::Busy { 5 } else { 1 }
    }

    fn idle_time(self) -> Duration {
        if self == Self::KeepAlive { 5 * SECONDS } else { Duration::ZERO }
    }

    /// Returns how long a connection to a healthy server stays open.
    pub fn lifetime(self) -> Duration {
        THINK_TIME * (self.requests() - 1) + self.idle_time()
    }
}

/// The connections to open.
pub struct Load {
    /// The address to connect to.
    pub service: SocketAddr,
    /// The source addresses, which are used in turn.
    pub sources: Vec<IpAddr>,
    /// New connections per second.
    pub rate: u32,
    /// What each connection does.
    pub usage: Usage,
    /// Selects the first port and the jitter.
    pub seed: u64,
}

impl Load {
    fn port_count(&self) -> usize {
        match self.usage {
            Usage::Proxy => (PORT_REUSE_INTERVAL * self.rate).as_secs() as usize,
            _ => PORT_COUNT,
        }
    }
}

/// The numbers of connections that did not get all of their responses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Losses {
    /// Connections that were refused, reset or closed by the cluster.
    pub broken: usize,
    /// Connections that timed out before they were established.
    pub unconnected: usize,
    /// Established connections that timed out.
    pub unanswered: usize,
}

impl Losses {
    /// Returns the number of all lost connections.
    pub fn total(self) -> usize {
        self.broken + self.unconnected + self.unanswered
    }
}

/// Running clients. Dropping this value closes their connections.
pub struct Clients {
    shared: Arc<Mutex<Shared>>,
    thread: JoinHandle<Losses>,
}

#[derive(Default)]
struct Shared {
    /// The first request of each connection, by the connection's number. It counts as failed until its response arrives.
    requests: Vec<Request>,
    is_finishing: bool,
}

impl Clients {
    /// Starts opening connections from `host` in the background.
    #[track_caller]
    pub fn start(host: &Host, load: Load) -> Self {
        let shared = Arc::default();
        let event_loop = EventLoop::new(load, Arc::clone(&shared)).expect("an epoll instance");
        let thread = host.on_net(|| spawn(|| event_loop.run().expect("the clients' sockets")));
        Self { shared, thread }
    }

    /// Returns the first request of each connection that was opened between `start` and [`MAX_LATENCY`] ago.
    ///
    /// # Panics
    /// Panics if the clients have stopped, which would otherwise look like the end of an outage.
    #[track_caller]
    pub fn requests_since(&self, start: Time) -> Traffic {
        assert!(!self.thread.is_finished(), "the clients have stopped");
        let period = start..clock::now() - MAX_LATENCY;
        Traffic(lock(&self.shared).requests.iter().filter(|r| period.contains(&r.at)).cloned().collect())
    }

    /// Stops opening connections, and waits until the open ones have ended.
    pub fn finish(self) -> Losses {
        lock(&self.shared).is_finishing = true;
        self.thread.join().expect("the clients' thread")
    }
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Connecting,
    AwaitingResponse,
    BetweenRequests,
    Idle,
}

struct Connection {
    number: usize,
    socket: Socket,
    state: State,
    /// The time at which the state ends.
    deadline: Time,
    responses: u32,
}

/// Each handler takes a connection out of `connections`. The connection closes unless the handler passes it to `enter`.
struct EventLoop {
    load: Load,
    shared: Arc<Mutex<Shared>>,
    poll: Poll,
    connections: BTreeMap<usize, Connection>,
    deadlines: BTreeSet<(Time, usize)>,
    losses: Losses,
    now: Time,
}

impl EventLoop {
    fn new(load: Load, shared: Arc<Mutex<Shared>>) -> io::Result<Self> {
        Ok(Self {
            load,
            shared,
            poll: Poll::new()?,
            connections: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            losses: Losses::default(),
            now: clock::now(),
        })
    }

    fn run(mut self) -> io::Result<Losses> {
        let mut rng = Rng::new(self.load.seed);
        let port_offset = rng.below(PORT_COUNT);
        let (start, interval) = (self.now, SECONDS / self.load.rate);
        let (mut opened, mut next_open) = (0, start);
        let mut events = Vec::new();
        // The other reference belongs to `Clients`.
        while Arc::strong_count(&self.shared) > 1 {
            let is_opening = !lock(&self.shared).is_finishing;
            let next_deadline = self.deadlines.first().map(|(deadline, _)| *deadline);
            let Some(wakeup) = earliest([is_opening.then_some(next_open), next_deadline]) else { break };
            self.poll.wait(Some(wakeup), &mut events)?;
            self.now = clock::now();
            for event in &events {
                self.handle_event(event.token as usize)?;
            }
            while let Some(&(_, number)) = self.deadlines.first().filter(|(time, _)| *time <= self.now) {
                self.handle_deadline(number);
            }
            if is_opening && next_open <= self.now {
                self.open(opened, (FIRST_PORT + (port_offset + opened) % self.load.port_count()) as u16)?;
                opened += 1;
                // Without jitter, round robin could send each of two interleaved loads to one server.
                next_open = start + interval * opened as u32 + interval * rng.below(100) as u32 / 100;
            }
        }
        Ok(self.losses)
    }

    fn open(&mut self, number: usize, port: u16) -> io::Result<()> {
        let Load { service, sources, .. } = &self.load;
        let socket = connect_from(SocketAddr::new(sources[number % sources.len()], port), *service)?;
        self.poll.add(&socket, number as u64, Interest::Write)?;
        let request = Request { at: self.now, took: MAX_LATENCY, answer: Err("no response".to_owned()) };
        lock(&self.shared).requests.push(request);
        let connection =
            Connection { number, socket, state: State::Connecting, deadline: self.now, responses: 0 };
        self.enter(connection, State::Connecting, self.load.usage.timeout());
        Ok(())
    }

    fn handle_event(&mut self, number: usize) -> io::Result<()> {
        // A closed socket can still have events while a starting child process holds a copy of it.
        let Some(mut connection) = self.take(number) else { return Ok(()) };
        if connection.state == State::Connecting {
            self.poll.modify(&connection.socket, number as u64, Interest::Read)?;
            self.send_request(connection);
            return Ok(());
        }
        let Ok(server) = read_response(&connection.socket) else {
            self.losses.broken += 1;
            return Ok(());
        };
        connection.responses += 1;
        if connection.responses == 1 {
            self.record_first_response(number, server);
        }
        let usage = self.load.usage;
        if connection.responses < usage.requests() {
            self.enter(connection, State::BetweenRequests, THINK_TIME);
        } else {
            self.poll.remove(&connection.socket)?;
            self.enter(connection, State::Idle, usage.idle_time());
        }
        Ok(())
    }

    fn handle_deadline(&mut self, number: usize) {
        let Some(connection) = self.take(number) else { return };
        match connection.state {
            State::Connecting => self.losses.unconnected += 1,
            State::AwaitingResponse => self.losses.unanswered += 1,
            State::BetweenRequests => self.send_request(connection),
            State::Idle => {}
        }
    }

    fn send_request(&mut self, mut connection: Connection) {
        match connection.socket.write_all(NAME_REQUEST) {
            Ok(()) => self.enter(connection, State::AwaitingResponse, self.load.usage.timeout()),
            Err(_) => self.losses.broken += 1,
        }
    }

    fn record_first_response(&self, number: usize, server: String) {
        let request = &mut lock(&self.shared).requests[number];
        request.took = self.now.since(request.at);
        if request.took <= MAX_LATENCY {
            request.answer = Ok(server);
        }
    }

    fn enter(&mut self, connection: Connection, state: State, duration: Duration) {
        let deadline = self.now + duration;
        self.deadlines.insert((deadline, connection.number));
        self.connections.insert(connection.number, Connection { state, deadline, ..connection });
    }

    fn take(&mut self, number: usize) -> Option<Connection> {
        let connection = self.connections.remove(&number)?;
        self.deadlines.remove(&(connection.deadline, number));
        Some(connection)
    }
}

/// Starts a nonblocking connection, whose first read or write reports any failure. The port may have been used
/// before. If its last connection is still closing, the kernel chooses another one.
///
/// # Errors
/// Fails if the host lacks the source address, or has no free descriptor.
pub fn connect_from(source: SocketAddr, service: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(service), Type::STREAM.nonblocking(), None)?;
    socket.set_reuse_address(true)?;
    socket.bind(&source.into())?;

    match socket.connect(&service.into()) {
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable && source.port() != 0 => {
            connect_from(SocketAddr::new(source.ip(), 0), service)
        }
        _ => Ok(socket),
    }
}

/// Reads the server's name, which fits into one packet.
fn read_response(mut socket: &Socket) -> io::Result<String> {
    let mut name = [0; 64];
    match socket.read(&mut name)? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        length => Ok(String::from_utf8_lossy(&name[..length]).into_owned()),
    }
}
