//! Sends TCP connection requests and pings. No application receives either.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::thread;
use std::time::Duration;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::sys::poll::readable_within;
use lvs_core::sys::socket::echo::EchoSocket;
use lvs_core::sys::socket::tcp::{self, Source};

const TIMEOUT: Duration = Duration::from_millis(500);
const PING_ID: u16 = 0x6c64;
/// Each request has its own thread.
const MAX_REQUESTS: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Accepted,
    Refused,
    /// There was no response, or the request could not be sent.
    Silent,
}

/// Runs `request` for each target in a thread of its own, and returns the results that are not `None`.
pub(crate) fn for_each<K: Copy + Ord + Send, T: Send>(
    targets: impl IntoIterator<Item = K>,
    request: impl Fn(K) -> Option<T> + Sync,
) -> BTreeMap<K, T> {
    thread::scope(|scope| {
        let request = &request;
        let start = |to| thread::Builder::new().spawn_scoped(scope, move || Some((to, request(to)?))).ok();
        let running: Vec<_> = targets.into_iter().take(MAX_REQUESTS).filter_map(start).collect();
        running.into_iter().filter_map(|thread| thread.join().ok()?).collect()
    })
}

/// Sends a connection request that the server's application does not see.
pub(crate) fn connect(to: Endpoint) -> Answer {
    // One lost packet must not look like an outage.
    for _ in 0..2 {
        match tcp::probe(to, TIMEOUT) {
            Ok(()) => return Answer::Accepted,
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => return Answer::Refused,
            Err(_) => {}
        }
    }
    Answer::Silent
}

/// Returns whether `gateway` replies to pings from the address `own`, but not to those from `vip`. Such a reply takes
/// the last hop of the clients' path.
pub(crate) fn misses_vip(gateway: IpAddr, own: IpAddr, vip: IpAddr) -> Option<bool> {
    // The last ping rules out a rate limit.
    Some(ping(own, gateway)? && !ping(vip, gateway)? && !ping(vip, gateway)? && ping(own, gateway)?)
}

/// Returns whether a reply arrives, or `None` if the request cannot be sent.
fn ping(from: IpAddr, to: IpAddr) -> Option<bool> {
    let source = Source { addr: Some(from), ..Source::default() };
    let socket = EchoSocket::open(Family::of(to), Some(&source), PING_ID).ok()?;
    socket.send_request(to, 0).ok()?;
    Some(readable_within(&socket, TIMEOUT) && socket.reply().is_some())
}
