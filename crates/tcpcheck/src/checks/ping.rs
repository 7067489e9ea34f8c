//! PING_CHECK: sends ICMP echo requests. Checks with the same address family and source settings share a socket.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::sys::poll::{Event, Interest, Poll};
use lvs_core::sys::socket::echo::{Echo, EchoSocket};
use lvs_core::sys::socket::tcp::{Dial, Source};
use nix::libc::EAGAIN;

use crate::checks::outcome::{Outcome, Reason};

const PERMISSION_HINT: &str = "not permitted to send pings: run tcpcheck as root, give its unit CAP_NET_RAW, or set net.ipv4.ping_group_range";

/// All pings in flight.
#[derive(Default)]
pub(crate) struct Pings {
    sockets: Vec<PingSocket>,
}

/// Identifies a ping in flight by its socket and sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ping {
    socket: usize,
    sequence: u16,
}

struct PingSocket {
    family: Family,
    source: Option<Box<Source>>,
    socket: EchoSocket,
    /// The check number and target host of each pending request, by sequence number.
    waiting: HashMap<u16, (u32, IpAddr)>,
    last: u16,
}

impl Pings {
    /// Sends an echo request. New sockets are registered with `token` plus their index. If sending fails, the error is
    /// the outcome of the attempt.
    pub(crate) fn start(
        &mut self,
        check: u32,
        dial: &Dial,
        poll: &Poll,
        token: u64,
    ) -> Result<Ping, Outcome> {
        let (host, source) = (dial.to.addr, &dial.source);
        let family = Family::of(host);
        let known = self.sockets.iter().position(|s| s.family == family && s.source == *source);
        let index = match known {
            Some(index) => index,
            None => {
                let socket = open(family, source.as_deref(), poll, token + self.sockets.len() as u64)?;
                let (source, waiting) = (source.clone(), HashMap::new());
                self.sockets.push(PingSocket { family, source, socket, waiting, last: 0 });
                self.sockets.len() - 1
            }
        };
        let socket = &mut self.sockets[index];
        // EAGAIN makes the attempt inconclusive when all sequence numbers are in use.
        let sequence = socket.free_sequence().ok_or_else(|| Outcome::from_errno(EAGAIN))?;
        if let Err(e) = socket.socket.send_request(host, sequence) {
            // A recreated interface has a new index, so a socket bound to the old one must be reopened.
            if source.as_ref().is_none_or(|s| s.device.is_none()) {
                return Err(Outcome::from_error(&e));
            }
            socket.socket = open(family, source.as_deref(), poll, token + index as u64)?;
            socket.socket.send_request(host, sequence).map_err(|e| Outcome::from_error(&e))?;
        }
        socket.waiting.insert(sequence, (check, host));
        Ok(Ping { socket: index, sequence })
    }

    /// Stops waiting for the reply to a ping.
    pub(crate) fn end(&mut self, ping: Ping) {
        self.sockets[ping.socket].waiting.remove(&ping.sequence);
    }

    /// Reads the replies and ICMP errors on a socket. Returns each finished check, with an outcome only if it did not pass.
    pub(crate) fn receive(&mut self, socket: u64, event: Event) -> Vec<(u32, Option<Outcome>)> {
        let known = usize::try_from(socket).ok().and_then(|n| self.sockets.get(n));
        let Some(socket) = known else { return Vec::new() };
        let mut echoes = Vec::new();
        if event.closed {
            echoes.extend(std::iter::from_fn(|| socket.socket.receive_error()));
        }
        echoes.extend(std::iter::from_fn(|| socket.socket.reply()));
        echoes.into_iter().filter_map(|echo| socket.answered(echo)).collect()
    }
}

fn open(family: Family, source: Option<&Source>, poll: &Poll, token: u64) -> Result<EchoSocket, Outcome> {
    // Choose an identifier that other programs on this host are unlikely to use.
    let identifier = std::process::id() as u16 ^ (token as u16) << 8;
    let socket = EchoSocket::open(family, source, identifier).map_err(|e| match e.kind() {
        io::ErrorKind::PermissionDenied => Outcome::Unknown(Reason::Answer(PERMISSION_HINT.to_owned())),
        _ => Outcome::from_error(&e),
    })?;
    poll.add(&socket, token, Interest::Read).map_err(|e| Outcome::from_error(&e))?;
    Ok(socket)
}

impl PingSocket {
    /// Returns a sequence number that no pending request uses.
    fn free_sequence(&mut self) -> Option<u16> {
        for _ in 0..=u16::MAX {
            self.last = self.last.wrapping_add(1);
            if !self.waiting.contains_key(&self.last) {
                return Some(self.last);
            }
        }
        None
    }

    /// Matches a reply to its check. The host is compared because a late reply may carry a reused sequence number.
    fn answered(&self, echo: Echo) -> Option<(u32, Option<Outcome>)> {
        let (check, host) = *self.waiting.get(&echo.sequence)?;
        match echo.from {
            Ok(from) => (from == host).then_some((check, None)),
            Err(errno) => Some((check, Some(Outcome::from_errno(errno)))),
        }
    }
}
