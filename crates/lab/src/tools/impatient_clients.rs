//! Clients of [`super::limited_servers`] that arrive at random, however slow the servers are, and wait ten seconds for their page.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;
use socket2::{Domain, Socket, Type};

use super::limited_servers::PAGE_BYTES;
use crate::pause;
use crate::rng::Rng;

/// The network of the clients' addresses, which their host must treat as local.
pub const NETWORK: &str = "198.18.0.0/24";
const TIMEOUT: Duration = Duration::from_secs(10);
const TICK: Duration = Duration::from_millis(50);
/// Ports are used in turn, because a client that reuses one would meet its old IPVS entry.
const FIRST_PORT: u16 = 1024;

/// The clients of one service. Their methods must run in the network namespace of their host.
pub struct Clients {
    service: SocketAddr,
    retries: u32,
    rng: Rng,
    poll: Poll,
    /// The open connections by their port, which is also the order of their deadlines.
    connections: BTreeMap<u16, Connection>,
    next_port: u16,
    /// For each request so far: how long it took to get the whole page.
    waits: Vec<Option<Duration>>,
}

#[derive(Clone, Copy)]
struct Request {
    number: usize,
    source: Ipv4Addr,
    began: Time,
    retries_left: u32,
}

struct Connection {
    request: Request,
    socket: Socket,
    deadline: Time,
    is_sent: bool,
    received: usize,
}

impl Clients {
    /// Creates clients that repeat a failed request `retries` times. `seed` selects their arrivals and addresses.
    ///
    /// # Errors
    /// Fails if no epoll instance is available.
    pub fn new(service: SocketAddr, retries: u32, seed: u64) -> io::Result<Self> {
        let (rng, poll) = (Rng::new(seed), Poll::new()?);
        Ok(Self {
            service,
            retries,
            rng,
            poll,
            connections: BTreeMap::new(),
            next_port: FIRST_PORT,
            waits: Vec::new(),
        })
    }

    /// Returns the number of requests so far.
    pub fn count(&self) -> usize {
        self.waits.len()
    }

    /// Sends an average of `rate` requests per second. The last ones are still open when this returns.
    ///
    /// # Errors
    /// Fails if a socket cannot be opened.
    pub fn run(&mut self, rate: u32, duration: Duration) -> io::Result<()> {
        let mut now = clock::now();
        let end = now + duration;
        while now < end {
            for _ in 0..TICK.as_millis() {
                if self.rng.below(1000) < rate as usize {
                    let source = Ipv4Addr::new(198, 18, 0, self.rng.range(1, 254) as u8);
                    self.connect(
                        Request { number: self.count(), source, began: now, retries_left: self.retries },
                        now,
                    )?;
                    self.waits.push(None);
                }
            }
            now = now + TICK;
            pause(now.since(clock::now()));
            self.advance(now)?;
        }
        Ok(())
    }

    /// Waits for the open requests. Returns the waiting time of each request, or `None` if it got no complete page.
    ///
    /// # Errors
    /// Fails if a socket cannot be opened.
    pub fn finish(mut self) -> io::Result<Vec<Option<Duration>>> {
        while !self.connections.is_empty() {
            self.run(0, TICK)?;
        }
        Ok(self.waits)
    }

    fn connect(&mut self, request: Request, now: Time) -> io::Result<()> {
        let port = self.next_port;
        self.next_port = port.checked_add(1).ok_or(ErrorKind::AddrNotAvailable)?;
        let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None)?;
        socket.bind(&SocketAddr::from((request.source, port)).into())?;
        // A failure shows as an event of the socket.
        let _ = socket.connect(&self.service.into());
        let is_sent = send_request(&socket).is_ok();
        self.poll.add(&socket, port.into(), if is_sent { Interest::Read } else { Interest::Write })?;
        self.connections
            .insert(port, Connection { request, socket, deadline: now + TIMEOUT, is_sent, received: 0 });
        Ok(())
    }

    fn advance(&mut self, now: Time) -> io::Result<()> {
        let mut events = Vec::new();
        self.poll.ready(&mut events)?;
        for event in events {
            let port = event.token as u16;
            let Some(connection) = self.connections.get_mut(&port) else { continue };
            if connection.advance(&self.poll, event.token).is_err() || connection.received >= PAGE_BYTES {
                self.close(port, now)?;
            }
        }
        while let Some((&port, _)) =
            self.connections.first_key_value().filter(|(_, first)| first.deadline <= now)
        {
            self.close(port, now)?;
        }
        Ok(())
    }

    fn close(&mut self, port: u16, now: Time) -> io::Result<()> {
        let Some(Connection { request, received, .. }) = self.connections.remove(&port) else {
            return Ok(());
        };
        if received >= PAGE_BYTES {
            self.waits[request.number] = Some(now.since(request.began));
        } else if request.retries_left > 0 {
            self.connect(Request { retries_left: request.retries_left - 1, ..request }, now)?;
        }
        Ok(())
    }
}

impl Connection {
    /// Sends the request, or reads a part of the page. Fails if the connection has ended.
    fn advance(&mut self, poll: &Poll, token: u64) -> io::Result<()> {
        if !self.is_sent {
            send_request(&self.socket)?;
            self.is_sent = true;
            return poll.modify(&self.socket, token, Interest::Read);
        }
        // The extra space is for the headers that a proxy adds.
        match self.socket.read(&mut [0; PAGE_BYTES + 1024])? {
            0 => return Err(ErrorKind::UnexpectedEof.into()),
            length => self.received += length,
        }
        Ok(())
    }
}

fn send_request(mut socket: &Socket) -> io::Result<()> {
    socket.write_all(b"GET / HTTP/1.0\r\n\r\n")
}
