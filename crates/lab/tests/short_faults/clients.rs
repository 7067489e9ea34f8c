//! The clients of one service. All functions must run in the gateway's network namespace.
//!
//! The two counts that the table checks do not depend on timing. The open connections and the idle clients are placed
//! on the servers before the other traffic starts, and counted after it has ended. A broken connection is not replaced.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use lab::pause;
use lab::tools::keep_alive_clients::connect_from;
use lab::tools::traffic::nth;
use lvs_core::addr::Prefix;
use lvs_core::sys::clock;
use lvs_core::sys::poll::readable_within;
use lvs_core::time::Time;

use crate::fault::Fault;
use crate::network::{Network, SERVERS, Service};
use crate::table::Row;

const OPEN_PER_SERVER: usize = 5;
const IDLE_PER_SERVER: usize = 10;
const BUSY_PER_SERVER: usize = 5;

/// The time between two rounds of traffic. A new connection has failed if it has no response by the next round.
const ROUND: Duration = Duration::from_millis(200);
/// Each open connection and each busy client sends a request in one of this many rounds.
const ROUNDS_PER_REQUEST: usize = 5;
/// The proxy uses these ports in turn, one in each round.
const PROXY_PORTS: [u16; 10] = [20000, 20001, 20002, 20003, 20004, 20005, 20006, 20007, 20008, 20009];
/// How long a client waits before and after the traffic. It covers TCP's retransmission backoff after any fault.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Sends rounds of traffic until `end`. The open connections take part while `open_are_silent` is false.
pub(crate) fn run(services: &mut [Clients], end: Time, open_are_silent: &AtomicBool) {
    let mut round = 0;
    while clock::now() < end {
        for clients in &mut *services {
            clients.start_attempts(round);
            if !open_are_silent.load(Ordering::Relaxed) {
                clients.use_open_connections(round);
            }
        }
        pause(ROUND);
        for clients in &mut *services {
            clients.finish_attempts();
        }
        round += 1;
    }
}

/// A client, and the server that it reached first.
struct Session {
    address: IpAddr,
    server: String,
    has_moved: bool,
}

/// A connection that was opened before the fault.
struct OpenConnection {
    address: IpAddr,
    /// The socket, or `None` once the connection has broken.
    stream: Option<TcpStream>,
    awaits_response: bool,
}

impl OpenConnection {
    /// Sends a request, unless the last one still has no response.
    fn send(&mut self) {
        let Some(stream) = &mut self.stream else { return };
        if !self.awaits_response && stream.write_all(b"?").is_err() {
            self.stream = None;
        }
        self.awaits_response = true;
    }

    fn receive(&mut self, timeout: Duration) {
        let Some(stream) = self.stream.as_ref().filter(|_| self.awaits_response) else { return };
        match read_name(stream, timeout) {
            Ok(_) => self.awaits_response = false,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(_) => self.stream = None,
        }
    }

    /// Returns true if the server responds to a new request. A connection that hangs is as broken as one that was reset.
    fn still_works(&mut self) -> bool {
        self.receive(RESPONSE_TIMEOUT);
        self.send();
        self.receive(RESPONSE_TIMEOUT);
        self.stream.is_some() && !self.awaits_response
    }
}

/// Who has opened a short connection.
#[derive(Clone, Copy)]
enum Origin {
    NewClient,
    Proxy,
    /// The busy client with this index.
    Busy(usize),
}

struct Attempt {
    origin: Origin,
    started_at: Time,
    stream: TcpStream,
}

pub(crate) struct Clients {
    service: Service,
    destination: SocketAddr,
    addresses: Prefix,
    used_addresses: u32,
    open: Vec<OpenConnection>,
    /// The sticky clients that connect once before the fault and once after it, sorted by server.
    idle: Vec<Session>,
    /// The sticky clients that keep connecting.
    busy: Vec<Session>,
    proxy: IpAddr,
    attempts: Vec<Attempt>,
    last_new_failure: Option<Time>,
    last_proxy_failure: Option<Time>,
}

impl Clients {
    /// Gives each server its share of the open connections and sticky clients.
    pub(crate) fn new(network: Network, service: Service) -> Self {
        let addresses = network.clients(service);
        let mut clients = Self {
            service,
            destination: network.service_address(service),
            addresses,
            used_addresses: 0,
            open: Vec::new(),
            idle: Vec::new(),
            busy: Vec::new(),
            proxy: addresses.addr,
            attempts: Vec::new(),
            last_new_failure: None,
            last_proxy_failure: None,
        };

        for (Session { address, .. }, stream) in clients.place(OPEN_PER_SERVER) {
            let mut connection = OpenConnection { address, stream: Some(stream), awaits_response: false };
            // The kernel synchronizes a connection only after its third packet.
            assert!(connection.still_works(), "a connection from {address} broke before the fault");
            clients.open.push(connection);
        }

        if service == Service::Sticky {
            clients.idle = clients.place_sessions(IDLE_PER_SERVER);
            clients.busy = clients.place_sessions(BUSY_PER_SERVER);
        }
        // On the sticky service, the proxy must be a client of the server that fails.
        clients.proxy = clients.place_sessions(1)[0].address;
        clients
    }

    /// Returns the addresses whose connections or sessions must outlast a failover.
    pub(crate) fn lasting_addresses(&self) -> Vec<IpAddr> {
        let open = self.open.iter().map(|connection| connection.address);
        open.chain(self.idle.iter().map(|session| session.address)).collect()
    }

    /// Counts the harm of a fault that began at `start`.
    pub(crate) fn into_row(mut self, fault: Fault, start: Time) -> Row {
        let mut broken = 0;
        for connection in &mut self.open {
            broken += usize::from(!connection.still_works());
        }

        // The clients of one server return in a row, so round robin moves exactly half of those that lost their session.
        let mut idle_moved = 0;
        for session in &self.idle {
            let server = read_name(&self.connect(session.address, 0), RESPONSE_TIMEOUT);
            idle_moved += usize::from(!server.is_ok_and(|server| server == session.server));
        }

        Row {
            fault,
            service: self.service,
            broken,
            idle_moved,
            busy_moved: self.busy.iter().filter(|session| session.has_moved).count(),
            last_new_failure: self.last_new_failure.map(|at| at.since(start)),
            last_proxy_failure: self.last_proxy_failure.map(|at| at.since(start)),
        }
    }

    /// Connects `count` new clients to each server, and returns them sorted by server.
    fn place(&mut self, count: usize) -> Vec<(Session, TcpStream)> {
        let mut placed = Vec::new();
        for _ in 0..count * SERVERS.len() {
            let address = self.new_address();
            let stream = self.connect(address, 0);
            let server = read_name(&stream, RESPONSE_TIMEOUT).expect("a response before the fault");
            placed.push((Session { address, server, has_moved: false }, stream));
        }
        placed.sort_by_key(|(session, _)| session.server.clone());

        let on_first_server = placed.iter().filter(|(session, _)| session.server == SERVERS[0].name).count();
        assert_eq!(on_first_server, count, "round robin is uneven before the fault");
        placed
    }

    /// Like [`Self::place`], but closes the connections.
    fn place_sessions(&mut self, count: usize) -> Vec<Session> {
        self.place(count).into_iter().map(|(session, _)| session).collect()
    }

    fn start_attempts(&mut self, round: usize) {
        let mut sources = vec![
            (Origin::NewClient, self.new_address(), 0),
            (Origin::Proxy, self.proxy, PROXY_PORTS[round % PROXY_PORTS.len()]),
        ];
        // In a fixed order, round robin would send all new clients to one server, and the proxy to the other.
        sources.rotate_left(round % 2);

        let first = round % ROUNDS_PER_REQUEST;
        for (index, session) in self.busy.iter().enumerate().skip(first).step_by(ROUNDS_PER_REQUEST) {
            sources.push((Origin::Busy(index), session.address, 0));
        }
        for (origin, address, port) in sources {
            self.attempts.push(Attempt {
                origin,
                started_at: clock::now(),
                stream: self.connect(address, port),
            });
        }
    }

    fn use_open_connections(&mut self, round: usize) {
        for connection in self.open.iter_mut().skip(round % ROUNDS_PER_REQUEST).step_by(ROUNDS_PER_REQUEST) {
            connection.receive(Duration::ZERO);
            connection.send();
        }
    }

    fn finish_attempts(&mut self) {
        for Attempt { origin, started_at, stream } in self.attempts.drain(..) {
            match (origin, read_name(&stream, Duration::ZERO)) {
                (Origin::NewClient, Err(_)) => self.last_new_failure = Some(started_at),
                (Origin::Proxy, Err(_)) => self.last_proxy_failure = Some(started_at),
                (Origin::Busy(index), Ok(server)) => {
                    self.busy[index].has_moved |= server != self.busy[index].server;
                }
                _ => {}
            }
        }
    }

    fn new_address(&mut self) -> IpAddr {
        self.used_addresses += 1;
        nth(self.addresses, self.used_addresses)
    }

    /// Starts a nonblocking connection. With port 0, the kernel chooses one.
    fn connect(&self, address: IpAddr, port: u16) -> TcpStream {
        connect_from(SocketAddr::new(address, port), self.destination).expect("a client's socket").into()
    }
}

/// Reads a server's name. Fails with `WouldBlock` if nothing arrives in time.
fn read_name(mut stream: &TcpStream, timeout: Duration) -> io::Result<String> {
    if !timeout.is_zero() && !readable_within(stream, timeout) {
        return Err(ErrorKind::WouldBlock.into());
    }

    let mut name = [0; 16];
    match stream.read(&mut name)? {
        0 => Err(ErrorKind::UnexpectedEof.into()),
        length => Ok(String::from_utf8_lossy(&name[..length]).into_owned()),
    }
}
