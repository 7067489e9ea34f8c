//! The clients of one director in one scenario, and the impact that they measure.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use lvs_core::addr::Prefix;
use nix::poll::PollFlags;
use socket2::{Domain, Socket, Type};

use super::faulty_server::wait_for;
use super::scenario::{Fault, Scenario, Timeline};
use crate::SECONDS;
use crate::tools::traffic::nth;

/// The number of client addresses, which are used in turn.
const ADDRESSES: u32 = 23;
/// A request without a response after this time has failed. It allows three SYN retransmissions.
const TIMEOUT: Duration = Duration::from_secs(8);
const MAX_WAIT: Duration = Duration::from_millis(100);

/// What the clients of one director experienced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Impact {
    /// The number of new connections that the clients attempted.
    pub requests: u32,
    /// New connections that were refused, timed out or got an error.
    pub failed: u32,
    /// Open connections that were reset, or whose second request failed.
    pub broken: u32,
    /// The number of clients that moved to another real server although theirs neither refused connections nor was
    /// drained. `None` for services without sessions.
    pub moved: Option<usize>,
    /// Connections that the health checker opened to the real servers, or tried to.
    pub probes: usize,
}

struct Client {
    socket: Socket,
    address: IpAddr,
    phase: Phase,
    /// When the current phase ends.
    deadline: Duration,
    was_served: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Connecting,
    Waiting,
    Holding,
    /// The client has had its last response, and has not closed yet.
    Idle,
}

/// The results so far.
#[derive(Default)]
struct Tally {
    impact: Impact,
    first_server: BTreeMap<IpAddr, u8>,
    moved: BTreeSet<IpAddr>,
}

/// Runs the clients of a scenario from `network`, in the network namespace of the calling thread.
pub(super) fn run(
    scenario: &Scenario,
    service: SocketAddr,
    network: Prefix,
    timeline: &Timeline,
) -> io::Result<Impact> {
    let (mut clients, mut tally, mut next) =
        (Vec::<Client>::new(), Tally::default(), Duration::from_nanos(1));
    let interval = SECONDS / scenario.rate;
    while !timeline.is_over() && (next < scenario.duration || !clients.is_empty()) {
        let now = timeline.elapsed();
        if next < scenario.duration && next <= now {
            // A late thread does not catch up, because the burst could overload a server.
            next = (next + interval).max(now + interval / 2);
            let address = nth(network, 1 + tally.impact.requests % ADDRESSES);
            tally.impact.requests += 1;
            let (socket, phase, deadline) = (connect(address, service)?, Phase::Connecting, now + TIMEOUT);
            clients.push(Client { socket, address, phase, deadline, was_served: false });
        }
        let until_next =
            Some(next.saturating_sub(now)).filter(|_| next < scenario.duration && !now.is_zero());
        let events =
            |c: &Client| if c.phase == Phase::Connecting { PollFlags::POLLOUT } else { PollFlags::POLLIN };
        let timeout = until_next.map_or(MAX_WAIT, |time| time.min(MAX_WAIT));
        let mut ready = wait_for(clients.iter().map(|c| (&c.socket, events(c))), timeout)?.into_iter();
        let now = timeline.elapsed();
        clients.retain_mut(|client| {
            let is_ready = ready.next() == Some(true);
            (!is_ready && now < client.deadline) || client.advance(is_ready, now, scenario, &mut tally)
        });
    }
    Ok(Impact { moved: scenario.has_sessions.then_some(tally.moved.len()), ..tally.impact })
}

fn connect(source: IpAddr, service: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None)?;
    socket.bind(&SocketAddr::new(source, 0).into())?;
    // The result shows when the request is sent.
    let _ = socket.connect(&service.into());
    Ok(socket)
}

impl Client {
    /// Handles readiness or the deadline. Returns false when the client is done.
    fn advance(&mut self, is_ready: bool, now: Duration, scenario: &Scenario, tally: &mut Tally) -> bool {
        match (self.phase, is_ready) {
            (Phase::Connecting, true) | (Phase::Holding, false) if self.socket.write_all(b"?\n").is_ok() => {
                if self.was_served {
                    self.deadline = now + TIMEOUT;
                }
                self.phase = Phase::Waiting;
                return true;
            }
            (Phase::Waiting, true) => {
                if let Some(server) = self.read_server() {
                    tally.served(self.address, server, scenario.fault);
                    (self.phase, self.deadline) = match (scenario.hold, scenario.keep_alive) {
                        (Some(hold), _) if !self.was_served => (Phase::Holding, now + hold),
                        (_, Some(idle)) => (Phase::Idle, now + idle),
                        _ => return false,
                    };
                    self.was_served = true;
                    return true;
                }
            }
            (Phase::Idle, false) => return false,
            _ => {}
        }
        if self.was_served {
            tally.impact.broken += 1;
        } else {
            tally.impact.failed += 1;
        }
        false
    }

    fn read_server(&mut self) -> Option<u8> {
        let mut buffer = [0; 16];
        let length = self.socket.read(&mut buffer).ok()?;
        std::str::from_utf8(&buffer[..length]).ok()?.trim().parse().ok()
    }
}

impl Tally {
    fn served(&mut self, client: IpAddr, server: u8, fault: Fault) {
        let first = *self.first_server.entry(client).or_insert(server);
        let had_to_move = first == 1 && matches!(fault, Fault::Refusal | Fault::Drain);
        if server != first && !had_to_move {
            self.moved.insert(client);
        }
    }
}
