//! A client that sends requests at a steady rate, and the analysis of its results.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::addr::{Family, Prefix};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use socket2::{Domain, Socket, Type};

use crate::machine::daemon::Line;
use crate::machine::wait::pause;
use crate::tools::app_server;
use crate::tools::source_ports::SourcePorts;

/// The maximum number of concurrent requests. It exceeds the requests per timeout at the usual rate, so a request that
/// times out delays no other.
const WORKERS: usize = 16;

/// The jitter of successive new clients, in eighths of the request interval.
const JITTER: [u32; 13] = [0, 5, 2, 7, 4, 1, 6, 3, 0, 6, 1, 5, 3];

/// An outage is over when no request has failed for this long.
const RECOVERY_WINDOW: Duration = Duration::from_secs(3);

/// Parses a comma-separated address list, or expands a prefix such as `198.18.0.0/16` to at most 65,536 addresses.
///
/// # Errors
/// Fails if an address is invalid.
pub fn addresses(text: &str) -> Result<Vec<IpAddr>> {
    let Some(prefix) = text.parse().ok().filter(|p: &Prefix| !p.is_host()) else {
        return Ok(text.split(',').map(str::parse).collect::<Result<_, _>>()?);
    };
    let bits = u32::from(Family::of(prefix.addr).host_prefix() - prefix.len).min(16);
    Ok((0..1 << bits).map(|n| nth(prefix, n)).collect())
}

/// Returns the address at offset `number` in a network. Offset 0 is the network address.
pub fn nth(network: Prefix, number: u32) -> IpAddr {
    match network.addr {
        IpAddr::V4(a) => {
            let mask = u32::MAX.checked_shl(32 - u32::from(network.len)).unwrap_or(0);
            Ipv4Addr::from((u32::from(a) & mask) + number).into()
        }
        IpAddr::V6(a) => {
            let mask = u128::MAX.checked_shl(128 - u32::from(network.len)).unwrap_or(0);
            Ipv6Addr::from((u128::from(a) & mask) + u128::from(number)).into()
        }
    }
}

/// The protocol that a test client uses to get the server's name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClientProtocol {
    /// TCP to `lab server`, which sends its name without a request.
    #[default]
    Banner,
    /// A TCP request to `lab app`.
    Tcp,
    /// A UDP request to `lab app`.
    Udp,
}

impl ClientProtocol {
    /// Returns the protocol's name on the `lab` command line.
    pub fn word(self) -> &'static str {
        match self {
            Self::Banner => "banner",
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }

    /// Parses a protocol name from the `lab` command line.
    pub fn named(word: &str) -> Option<Self> {
        [Self::Banner, Self::Tcp, Self::Udp].into_iter().find(|s| s.word() == word)
    }
}

/// Sends `rate` requests per second to `service` until the process is killed, rotating through the addresses `from`.
/// Requests from those addresses avoid the ports of earlier ones.
///
/// Prints one line per request: `ok START DURATION NAME` or `failed START DURATION REASON`. `START` is the monotonic
/// clock in nanoseconds, and `DURATION` is in milliseconds. A request fails if it gets no response within `timeout`.
///
/// # Errors
/// Fails if stdout is closed.
pub fn run(
    service: SocketAddr,
    from: &[IpAddr],
    rate: u32,
    timeout: Duration,
    client_protocol: ClientProtocol,
) -> Result<()> {
    let step = Duration::from_secs(1) / rate.max(1);
    let start = clock::now();
    let counter = AtomicU32::new(0);
    let ports = SourcePorts::default();
    let work = || -> Result<()> {
        loop {
            let index = counter.fetch_add(1, Ordering::Relaxed);
            // Add jitter for one-time clients. Interleaved with another steady client, round robin would otherwise
            // send them all to the same server.
            let jitter = if from.len() > JITTER.len() {
                step * JITTER[index as usize % JITTER.len()] / 8
            } else {
                Duration::ZERO
            };
            pause((start + step * index + jitter).since(clock::now()));
            let source = (!from.is_empty()).then(|| from[index as usize % from.len()]);
            let begin = clock::now();
            let answer = request_with(&ports, service, source, timeout, client_protocol);
            let took = clock::now().since(begin).as_millis();
            let (word, text) = match answer {
                Ok(name) => ("ok", name),
                Err(reason) => ("failed", format!("{reason:#}")),
            };
            writeln!(std::io::stdout().lock(), "{word} {} {took} {text}", begin.as_nanos())?;
        }
    };
    std::thread::scope(|s| {
        let workers: Vec<_> = (0..WORKERS).map(|_| s.spawn(work)).collect();
        workers.into_iter().try_for_each(|w| w.join().unwrap_or(Ok(())))
    })
}

/// Sends one request and returns the name of the server that responded.
///
/// # Errors
/// Fails if there is no response within `timeout`.
pub fn request(
    service: SocketAddr,
    source: Option<IpAddr>,
    timeout: Duration,
    client_protocol: ClientProtocol,
) -> Result<String> {
    request_with(&SourcePorts::default(), service, source, timeout, client_protocol)
}

fn request_with(
    ports: &SourcePorts,
    service: SocketAddr,
    source: Option<IpAddr>,
    timeout: Duration,
    client_protocol: ClientProtocol,
) -> Result<String> {
    let mut name = String::new();
    match client_protocol {
        ClientProtocol::Banner => {
            connect_with(ports, service, source, timeout)?.read_to_string(&mut name).context("answer")?;
        }
        ClientProtocol::Tcp => {
            let mut stream = connect_with(ports, service, source, timeout)?;
            stream.write_all(app_server::NAME_REQUEST).context("request")?;
            stream.read_to_string(&mut name).context("answer")?;
        }
        ClientProtocol::Udp => {
            let any =
                if service.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
            let socket = UdpSocket::from(ports.bind(source.unwrap_or(any), Type::DGRAM).context("source")?);
            socket.set_read_timeout(Some(timeout))?;
            socket.connect(service)?;
            socket.send(app_server::NAME_REQUEST).context("request")?;
            let mut answer = [0; 64];
            let length = socket.recv(&mut answer).context("answer")?;
            name = String::from_utf8_lossy(&answer[..length]).into_owned();
        }
    }
    app_server::name(&name)
}

/// Connects to `service`, optionally from `source`. `timeout` applies to the connection attempt and to later reads.
///
/// # Errors
/// Fails if the connection cannot be established in time.
pub fn connect(service: SocketAddr, source: Option<IpAddr>, timeout: Duration) -> Result<TcpStream> {
    connect_with(&SourcePorts::default(), service, source, timeout)
}

fn connect_with(
    ports: &SourcePorts,
    service: SocketAddr,
    source: Option<IpAddr>,
    timeout: Duration,
) -> Result<TcpStream> {
    let socket = match source {
        Some(source) => ports.bind(source, Type::STREAM).context("source")?,
        None => Socket::new(Domain::for_address(service), Type::STREAM, None)?,
    };
    socket.connect_timeout(&service.into(), timeout).context("connect")?;
    let stream = TcpStream::from(socket);
    stream.set_read_timeout(Some(timeout))?;
    Ok(stream)
}

/// One request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// The start time of the request.
    pub at: Time,
    /// The time until the request succeeded or failed, rounded down to milliseconds.
    pub took: Duration,
    /// The server's name, or the error text that the client printed.
    pub answer: Result<String, String>,
}

/// The requests of one client, sorted by start time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Traffic(pub Vec<Request>);

impl Traffic {
    /// Parses the output of `lab client`, skipping other lines.
    pub fn read(lines: &[Line]) -> Self {
        let mut requests: Vec<_> = lines.iter().filter_map(|l| parse(&l.text)).collect();
        requests.sort_by_key(|r| r.at);
        Self(requests)
    }

    /// Returns the requests that started at or after `from` and before `to`.
    pub fn between(&self, from: Time, to: Time) -> Self {
        Self(self.0.iter().filter(|r| r.at >= from && r.at < to).cloned().collect())
    }

    /// Returns the number of successful requests.
    pub fn ok(&self) -> usize {
        self.0.iter().filter(|r| r.answer.is_ok()).count()
    }

    /// Returns the number of failed requests.
    pub fn failed(&self) -> usize {
        self.0.len() - self.ok()
    }

    /// Returns the number of failed requests per error message.
    pub fn reasons(&self) -> BTreeMap<&str, usize> {
        let mut all = BTreeMap::new();
        for why in self.0.iter().filter_map(|r| r.answer.as_ref().err()) {
            *all.entry(why.as_str()).or_default() += 1;
        }
        all
    }

    /// Returns the number of successful requests per server name.
    pub fn by_server(&self) -> BTreeMap<String, usize> {
        let mut all = BTreeMap::new();
        for name in self.0.iter().filter_map(|r| r.answer.as_ref().ok()) {
            *all.entry(name.clone()).or_default() += 1;
        }
        all
    }

    /// Returns the time from `failed_at` to the last failure that is followed by three seconds without one. Later failures
    /// have other causes. Returns `None` if the outage may still continue at `end`, the end of the recorded requests.
    pub fn failed_for(&self, failed_at: Time, end: Time) -> Option<Duration> {
        let failures = self.0.iter().filter(|r| r.answer.is_err() && r.at > failed_at).map(|r| r.at);
        let mut last = failed_at;
        for at in failures.chain([end]) {
            if at > last + RECOVERY_WINDOW {
                return Some(last.since(failed_at));
            }
            last = at;
        }
        None
    }

    /// Returns the start and end of the longest outage, or `None` if no request failed. An outage lasts from one
    /// successful request to the next, or to the last request if none succeeds.
    pub fn worst(&self) -> Option<(Time, Time)> {
        let mut answered = self.0.first().map_or(Time::ZERO, |r| r.at);
        let (mut failing, mut worst) = (false, None::<(Time, Time)>);
        for request in &self.0 {
            failing |= request.answer.is_err();
            if failing && worst.is_none_or(|(from, to)| to.since(from) < request.at.since(answered)) {
                worst = Some((answered, request.at));
            }
            if request.answer.is_ok() {
                (answered, failing) = (request.at, false);
            }
        }
        worst
    }

    /// Returns the duration of the longest outage, or zero if no request failed.
    pub fn longest_outage(&self) -> Duration {
        self.worst().map_or(Duration::ZERO, |(from, to)| to.since(from))
    }
}

impl fmt::Display for Traffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ok, {} failed", self.ok(), self.failed())?;
        for (name, count) in self.by_server() {
            write!(f, ", {name} {count}")?;
        }
        Ok(())
    }
}

fn parse(line: &str) -> Option<Request> {
    let mut words = line.splitn(4, ' ');
    let word = words.next()?;
    let at = Time::from_nanos(words.next()?.parse().ok()?);
    let took = Duration::from_millis(words.next()?.parse().ok()?);
    let text = words.next()?.to_owned();
    match word {
        "ok" => Some(Request { at, took, answer: Ok(text) }),
        "failed" => Some(Request { at, took, answer: Err(text) }),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
