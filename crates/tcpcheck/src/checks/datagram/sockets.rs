//! Sends the datagrams of UDP_CHECK and DNS_CHECK and matches the responses to them.
//!
//! Checks with the same address family and source settings share a socket.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::poll::{Event, Interest, Poll};
use lvs_core::sys::socket::tcp::{Dial, Source};
use lvs_core::sys::socket::udp::DatagramSocket;

use crate::checks::datagram::dns::DnsCheck;
use crate::checks::datagram::udp::UdpCheck;
use crate::checks::outcome::{Outcome, Reason};

/// All UDP and DNS requests in flight.
#[derive(Default)]
pub(crate) struct DatagramRequests {
    /// The sockets by index. A closed socket leaves `None`, so that the other indexes stay valid.
    sockets: Vec<Option<RequestSocket>>,
}

/// Identifies a request in flight by its socket and destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DatagramRequest {
    socket: usize,
    to: Endpoint,
}

struct RequestSocket {
    family: Family,
    source: Option<Box<Source>>,
    socket: DatagramSocket,
    /// The check number and expected response of each pending request, by destination.
    waiting: HashMap<Endpoint, (u32, Expected)>,
    /// True after a failure. Later requests then use a new socket, because a firewall may have lost the state for this
    /// source port, and clients use new ports too.
    is_retired: bool,
}

/// The response that a request expects.
pub(crate) enum Expected {
    /// The reply that a UDP_CHECK requires.
    Datagram(Arc<UdpCheck>),
    /// The DNS response with this transaction ID.
    Dns(Arc<DnsCheck>, u16),
}

impl DatagramRequests {
    /// Sends a request. New sockets are registered with `token` plus their index. Fails on an immediate socket error.
    pub(crate) fn start(
        &mut self,
        check: u32,
        (dial, payload): (&Dial, &[u8]),
        expected: Expected,
        poll: &Poll,
        token: u64,
    ) -> io::Result<DatagramRequest> {
        let (to, family) = (dial.to, Family::of(dial.to.addr));
        let is_free = |s: &RequestSocket| {
            !s.is_retired && s.family == family && s.source == dial.source && !s.waiting.contains_key(&to)
        };
        let known = self
            .sockets
            .iter_mut()
            .enumerate()
            .find_map(|(n, s)| Some((n, s.as_mut().filter(|s| is_free(s))?)));
        if let Some((socket, known)) = known {
            if known.socket.send(to, payload).is_ok() {
                known.waiting.insert(to, (check, expected));
                return Ok(DatagramRequest { socket, to });
            }
            // A recreated interface has a new index, so a socket bound to the old one must be replaced.
            known.is_retired = true;
        }
        let slot = self.sockets.iter().position(Option::is_none).unwrap_or(self.sockets.len());
        let socket = DatagramSocket::open(to.addr, dial.source.as_deref())?;
        socket.send(to, payload)?;
        poll.add(&socket, token + slot as u64, Interest::Read)?;
        let waiting = [(to, (check, expected))].into();
        let new = RequestSocket { family, source: dial.source.clone(), socket, waiting, is_retired: false };
        if slot == self.sockets.len() {
            self.sockets.push(None);
        }
        self.sockets[slot] = Some(new);
        Ok(DatagramRequest { socket: slot, to })
    }

    /// Stops waiting for the response to a request.
    pub(crate) fn end(&mut self, request: DatagramRequest, failed: bool) {
        let slot = &mut self.sockets[request.socket];
        if let Some(socket) = slot {
            socket.waiting.remove(&request.to);
            socket.is_retired |= failed;
            if socket.is_retired && socket.waiting.is_empty() {
                *slot = None;
            }
        }
    }

    /// Reads the responses and ICMP errors on a socket. Returns each finished check, with an outcome only if it did not pass.
    pub(crate) fn receive(&mut self, socket: u64, event: Event) -> Vec<(u32, Option<Outcome>)> {
        let known = usize::try_from(socket).ok().and_then(|n| self.sockets.get(n)?.as_ref());
        let Some(RequestSocket { socket, waiting, .. }) = known else { return Vec::new() };
        let mut ended = Vec::new();
        if event.closed {
            let icmp_errors = std::iter::from_fn(|| socket.receive_error());
            ended.extend(
                icmp_errors.filter_map(|(to, errno)| Some((waiting.get(&to)?.0, Some(icmp_outcome(errno))))),
            );
        }
        let mut prefix = [0; 1024];
        while let Some((from, length)) = socket.receive(&mut prefix) {
            let Some((check, expected)) = waiting.get(&from) else { continue };
            if let Some(validated) = expected.validate(&prefix[..length.min(prefix.len())], length) {
                ended.push((
                    *check,
                    validated.err().map(|why| Outcome::Fail(Reason::Answer(why.to_string()))),
                ));
            }
        }
        ended
    }

    /// Returns the outcome of a request that timed out. A UDP_CHECK without `require_reply` passes.
    pub(crate) fn timeout_outcome(&self, request: DatagramRequest, elapsed: Duration) -> Outcome {
        let socket = self.sockets[request.socket].as_ref();
        match socket.and_then(|s| s.waiting.get(&request.to)) {
            Some((_, Expected::Datagram(udp))) if udp.reply.is_none() => Outcome::pass(elapsed),
            _ => Outcome::Fail(Reason::Silent(elapsed)),
        }
    }
}

impl Expected {
    /// Validates a response, given its first bytes and total length. Returns `None` if it belongs to another request.
    fn validate(&self, prefix: &[u8], length: usize) -> Option<anyhow::Result<()>> {
        match self {
            Self::Datagram(udp) => {
                Some(udp.reply.as_ref().map_or(Ok(()), |reply| Ok(reply.validate(prefix, length)?)))
            }
            Self::Dns(dns, number) => dns.validate(*number, prefix).map(|result| Ok(result?)),
        }
    }
}

/// Returns the outcome for an ICMP error.
fn icmp_outcome(errno: i32) -> Outcome {
    match Outcome::from_errno(errno) {
        Outcome::Fail(Reason::Refused) => Outcome::Fail(Reason::PortUnreachable),
        other => other,
    }
}
