//! A real server that simulates the fault of its scenario.
//!
//! It answers a client's line with its own number. Its capacity and rate limit apply to each director separately, so that
//! neither program affects the other's result.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::AsFd;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use socket2::{Domain, SockFilter, Socket, Type};

use super::scenario::{Fault, Scenario, Timeline};
use crate::pause;

const BACKLOG: i32 = 511;
const MAX_WAIT: Duration = Duration::from_millis(100);
const RATE_LIMIT_WINDOW: Duration = Duration::from_secs(30);
const RATE_LIMIT_CONNECTIONS: usize = 6;

pub(super) struct Backend {
    scenario: Scenario,
    number: u8,
    port: u16,
    listener: Option<Socket>,
    connections: Vec<Connection>,
    is_fault_active: bool,
    /// When each director connected.
    check_times: [Vec<Duration>; 2],
}

struct Connection {
    socket: Socket,
    /// The index of the director that opened or forwarded the connection.
    director: usize,
    is_check: bool,
    response: Option<Response>,
}

struct Response {
    due: Duration,
    text: String,
}

impl Backend {
    /// Starts to listen, in the network namespace of the calling thread.
    pub(super) fn new(scenario: Scenario, number: u8, port: u16) -> io::Result<Self> {
        let (connections, check_times) = Default::default();
        let mut backend =
            Self { scenario, number, port, listener: None, connections, is_fault_active: false, check_times };
        backend.listen()?;
        Ok(backend)
    }

    /// Serves until the run is over.
    pub(super) fn run(mut self, timeline: &Timeline) -> io::Result<()> {
        while !timeline.is_over() {
            let now = timeline.elapsed();
            self.update_fault(now)?;
            if matches!(self.fault(), Some(Fault::Pause(_))) {
                pause(MAX_WAIT);
                continue;
            }
            self.connections.retain_mut(|connection| connection.respond(now));
            let ready = self.wait(now)?;
            let now = timeline.elapsed();
            for index in (0..self.connections.len()).rev().filter(|index| ready[*index]) {
                if !self.receive(index, now) {
                    self.connections.swap_remove(index);
                }
            }
            if self.listener.is_some() && ready.last() == Some(&true) {
                self.accept(now)?;
            }
        }
        Ok(())
    }

    fn fault(&self) -> Option<Fault> {
        self.is_fault_active.then_some(self.scenario.fault)
    }

    fn listen(&mut self) -> io::Result<()> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, self.port)).into())?;
        socket.listen(BACKLOG)?;
        self.listener = Some(socket);
        Ok(())
    }

    fn update_fault(&mut self, now: Duration) -> io::Result<()> {
        let is_affected = self.number == 1 || matches!(self.scenario.fault, Fault::Slow(_));
        let is_active = is_affected && self.scenario.is_fault_active(now);
        if std::mem::replace(&mut self.is_fault_active, is_active) == is_active {
            return Ok(());
        }
        match self.scenario.fault {
            Fault::Refusal if is_active => self.listener = None,
            Fault::Refusal => self.listen()?,
            Fault::Pause(queue) => {
                self.listener
                    .iter()
                    .try_for_each(|socket| socket.listen(if is_active { queue } else { BACKLOG }))?;
            }
            Fault::Loss(percent) => {
                let filter = loss_filter(if is_active { percent } else { 0 });
                let mut sockets = self.listener.iter().chain(self.connections.iter().map(|c| &c.socket));
                sockets.try_for_each(|socket| socket.attach_filter(&filter))?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Polls the sockets. Returns whether each connection is readable, then the same for the listener if it is open.
    fn wait(&self, now: Duration) -> io::Result<Vec<bool>> {
        let responses = self.connections.iter().filter_map(|c| c.response.as_ref());
        let timeout = responses.map(|r| r.due.saturating_sub(now)).fold(MAX_WAIT, Duration::min);
        let sockets = self.connections.iter().map(|c| &c.socket).chain(&self.listener);
        wait_for(sockets.map(|socket| (socket, PollFlags::POLLIN)), timeout)
    }

    fn accept(&mut self, now: Duration) -> io::Result<()> {
        let Some(Ok((socket, peer))) = self.listener.as_ref().map(Socket::accept) else { return Ok(()) };
        socket.set_nonblocking(true)?;
        let Some(IpAddr::V4(peer)) = peer.as_socket().map(|peer| peer.ip()) else { return Ok(()) };
        let (director, is_check) = match peer.octets() {
            [10, _, _, last] => (usize::from(last == 102), true),
            [_, _, third, _] => (usize::from(third >= 128), false),
        };
        if is_check {
            self.check_times[director].push(now);
        }
        self.connections.push(Connection { socket, director, is_check, response: None });
        Ok(())
    }

    /// Reads a request and schedules its response. Returns false if the connection has ended.
    fn receive(&mut self, index: usize, now: Duration) -> bool {
        let Connection { ref socket, director, is_check, .. } = self.connections[index];
        let mut buffer = [0; 1024];
        let request = match (&*socket).read(&mut buffer) {
            Ok(0) => return false,
            Ok(length) => &buffer[..length],
            Err(e) => return e.kind() == ErrorKind::WouldBlock,
        };
        let (delay, text) = if !is_check && self.is_full(director) {
            (Duration::ZERO, "busy\n".to_owned())
        } else if !is_check {
            (self.scenario.service_time + self.slowdown(), format!("{}\n", self.number))
        } else if request.starts_with(b"GET") {
            let status = if self.is_rate_limited(director, now) { 429 } else { 200 };
            (self.slowdown(), format!("HTTP/1.0 {status} Status\r\nContent-Length: 0\r\n\r\n"))
        } else {
            (
                Duration::ZERO,
                if request.starts_with(b"QUIT") { "221 bye\r\n" } else { "250 ok\r\n" }.to_owned(),
            )
        };
        self.connections[index].response = Some(Response { due: now + delay, text });
        true
    }

    fn slowdown(&self) -> Duration {
        if let Some(Fault::Slow(delay)) = self.fault() { delay } else { Duration::ZERO }
    }

    fn is_full(&self, director: usize) -> bool {
        let busy =
            self.connections.iter().filter(|c| !c.is_check && c.director == director && c.response.is_some());
        busy.count() >= self.scenario.capacity * self.scenario.weights[usize::from(self.number) - 1] as usize
    }

    fn is_rate_limited(&self, director: usize, now: Duration) -> bool {
        let recent = self.check_times[director].iter().filter(|time| **time + RATE_LIMIT_WINDOW > now);
        self.scenario.fault == Fault::RateLimit && recent.count() >= RATE_LIMIT_CONNECTIONS
    }
}

impl Connection {
    /// Sends the response if it is due. Returns false if the connection has ended.
    fn respond(&mut self, now: Duration) -> bool {
        let Some(Response { text, .. }) = self.response.take_if(|response| response.due <= now) else {
            return true;
        };
        self.socket.write_all(text.as_bytes()).is_ok() && !text.starts_with("HTTP")
    }
}

/// Waits until one of the sockets is ready or the timeout has passed. Returns which are ready.
pub(super) fn wait_for<'a>(
    sockets: impl Iterator<Item = (&'a Socket, PollFlags)>,
    timeout: Duration,
) -> io::Result<Vec<bool>> {
    let mut fds: Vec<_> = sockets.map(|(socket, events)| PollFd::new(socket.as_fd(), events)).collect();
    // Rounded up, because a timeout below one millisecond would spin.
    poll(&mut fds, PollTimeout::try_from(timeout + Duration::from_millis(1)).map_err(io::Error::other)?)?;
    Ok(fds.iter().map(|fd| fd.any() == Some(true)).collect())
}

/// A socket filter that drops a percentage of the packets at random.
fn loss_filter(percent: u32) -> [SockFilter; 5] {
    [
        SockFilter::new(0x20, 0, 0, 0xffff_f038), // ld rand
        SockFilter::new(0x94, 0, 0, 100),         // mod #100
        SockFilter::new(0x35, 0, 1, percent),     // jge #percent
        SockFilter::new(0x06, 0, 0, u32::MAX),    // ret accept
        SockFilter::new(0x06, 0, 0, 0),           // ret drop
    ]
}
