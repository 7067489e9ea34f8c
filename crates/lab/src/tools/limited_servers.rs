//! Web servers with a fixed number of workers, so that requests and health checks wait in the listen queue.
//!
//! All servers share one thread that works in ticks, because context switches are slow in user-mode Linux.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;
use socket2::{Domain, Socket, Type};

use crate::{Host, pause};

/// The size of every response except the health page, with its header.
pub const PAGE_BYTES: usize = 30_000;
/// The requests per second that one worker finishes.
pub const RATE_PER_WORKER: u32 = 5;
const TIME_PER_REQUEST: Duration = Duration::from_millis(1000 / RATE_PER_WORKER as u64);
const SLOW_HEALTH_PAGE: Duration = Duration::from_millis(1500);
const MAX_ERRATIC_MILLIS: u64 = 12_000;
const TICK: Duration = Duration::from_millis(25);

static PAGE: [u8; PAGE_BYTES] = {
    let mut page = [b'.'; PAGE_BYTES];
    let mut index = 0;
    while index < OK.len() {
        page[index] = OK[index];
        index += 1;
    }
    page
};
const OK: &[u8] = b"HTTP/1.0 200 OK\r\n\r\n";
const UNAVAILABLE: &[u8] = b"HTTP/1.0 503 Service Unavailable\r\n\r\n";

/// The state of a server's application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It serves all requests in turn.
    Healthy,
    /// Only the health page responds with 503.
    HealthPageFails,
    /// Only the health page takes 1.5 s longer, without occupying a worker.
    HealthPageSlow,
    /// The same, but only for the director with this address.
    HealthPageSlowFor(Ipv4Addr),
    /// The same, but only for one in this many checks of each director.
    HealthPageSlowEvery(u32),
    /// Only the health page takes between 0 and 12 s longer, at random from this seed.
    HealthPageErratic(u64),
    /// Every request gets 503.
    Unavailable,
    /// The kernel accepts connections, but no worker takes them.
    Hung,
    /// The port is closed.
    Crashed,
}

/// The limits of one server.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The number of concurrent requests.
    pub workers: u32,
    /// The length of the listen queue.
    pub backlog: i32,
}

/// Running servers. Dropping this value stops them.
pub struct LimitedServers(Arc<Mutex<Vec<Server>>>);

impl LimitedServers {
    /// Starts one server on this port of each host.
    #[track_caller]
    pub fn start(hosts: &[Host], port: u16, limits: Limits) -> Self {
        let servers = hosts.iter().map(|host| Server::new(host, port, limits)).collect();
        let shared = Arc::new(Mutex::new(servers));
        let weak = Arc::downgrade(&shared);
        std::thread::spawn(move || {
            let mut now = clock::now();
            while let Some(shared) = weak.upgrade() {
                for server in lock(&shared).iter_mut() {
                    server.tick(now);
                }
                now = now + TICK;
                pause(now.since(clock::now()));
            }
        });
        Self(shared)
    }

    /// Changes the condition of the server with this index.
    #[track_caller]
    pub fn set(&self, index: usize, condition: Condition) {
        lock(&self.0)[index].set(condition).expect("the listening socket");
    }

    /// Returns the percentage of the client addresses that have reached more than one server. Health checkers do not count.
    pub fn percent_of_clients_moved(&self) -> f64 {
        let (mut all, mut moved) = (BTreeSet::new(), BTreeSet::new());
        for server in lock(&self.0).iter() {
            for &peer in &server.peers {
                if !server.checks.contains_key(&peer) && !all.insert(peer) {
                    moved.insert(peer);
                }
            }
        }
        100.0 * moved.len() as f64 / all.len().max(1) as f64
    }
}

fn lock(servers: &Mutex<Vec<Server>>) -> MutexGuard<'_, Vec<Server>> {
    servers.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Server {
    listener: Socket,
    limits: Limits,
    condition: Condition,
    jobs: Vec<Job>,
    checks: CheckCounts,
    /// The source addresses of all accepted connections.
    peers: BTreeSet<Ipv4Addr>,
}

/// The number of requests for the health page from each address.
type CheckCounts = BTreeMap<Ipv4Addr, u32>;

struct Job {
    client: Socket,
    /// `None` until the request has arrived.
    response: Option<&'static [u8]>,
    /// When to respond, or to stop waiting for the request.
    due: Time,
}

impl Server {
    #[track_caller]
    fn new(host: &Host, port: u16, limits: Limits) -> Self {
        let listener = host.on_net(|| listen(port, limits.backlog)).expect("a free port");
        Self {
            listener,
            limits,
            condition: Condition::Healthy,
            jobs: Vec::new(),
            checks: CheckCounts::new(),
            peers: BTreeSet::new(),
        }
    }

    fn set(&mut self, condition: Condition) -> io::Result<()> {
        self.condition = condition;
        if condition != Condition::Crashed {
            return self.listener.listen(self.limits.backlog);
        }
        self.jobs.clear();
        self.listener.shutdown(std::net::Shutdown::Read)
    }

    fn tick(&mut self, now: Time) {
        if matches!(self.condition, Condition::Hung | Condition::Crashed) {
            return;
        }
        self.jobs.retain_mut(|job| job.advance(self.condition, &mut self.checks, now));
        while self.jobs.iter().filter(|job| job.response != Some(OK)).count() < self.limits.workers as usize {
            let Ok((client, peer)) =
                self.listener.accept4(nix::libc::SOCK_NONBLOCK | nix::libc::SOCK_CLOEXEC)
            else {
                return;
            };
            self.peers.extend(peer.as_socket_ipv4().map(|peer| *peer.ip()));
            let mut job = Job { client, response: None, due: now + TIME_PER_REQUEST };
            if job.advance(self.condition, &mut self.checks, now) {
                self.jobs.push(job);
            }
        }
    }
}

impl Job {
    /// Counts this request for the health page, and returns how long its response takes.
    fn health_page_delay(&self, condition: Condition, checks: &mut CheckCounts) -> Duration {
        let peer = self.client.peer_addr().ok().and_then(|peer| peer.as_socket_ipv4());
        let source = peer.map_or(Ipv4Addr::UNSPECIFIED, |peer| *peer.ip());
        let count = checks.entry(source).or_default();
        *count += 1;
        match condition {
            Condition::HealthPageSlow => SLOW_HEALTH_PAGE,
            Condition::HealthPageSlowFor(director) if director == source => SLOW_HEALTH_PAGE,
            Condition::HealthPageSlowEvery(period) if *count % period == 0 => SLOW_HEALTH_PAGE,
            Condition::HealthPageErratic(seed) => {
                let random = BuildHasherDefault::<DefaultHasher>::default().hash_one((seed, source, *count));
                Duration::from_millis(random % MAX_ERRATIC_MILLIS)
            }
            _ => Duration::ZERO,
        }
    }

    /// Reads the request, and responds when that is due. Returns false once the job is over.
    fn advance(&mut self, condition: Condition, checks: &mut CheckCounts, now: Time) -> bool {
        if self.response.is_none() {
            let mut request = [0; 512];
            match self.client.read(&mut request) {
                Err(e) if e.kind() == ErrorKind::WouldBlock => return now < self.due,
                Ok(0) | Err(_) => return false,
                Ok(_) => {}
            }
            (self.response, self.due) = match (request.starts_with(b"GET /healthz"), condition) {
                (_, Condition::Unavailable) | (true, Condition::HealthPageFails) => (Some(UNAVAILABLE), now),
                (true, _) => (Some(OK), now + self.health_page_delay(condition, checks)),
                (false, _) => (Some(&PAGE[..]), self.due),
            };
        }
        let Some(response) = self.response.filter(|_| self.due <= now) else { return true };
        // The client may have given up, which a real server also notices only now.
        let _ = self.client.write_all(response);
        false
    }
}

fn listen(port: u16, backlog: i32) -> io::Result<Socket> {
    let listener = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None)?;
    listener.set_reuse_address(true)?;
    listener.set_send_buffer_size(4 * PAGE_BYTES)?;
    listener.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).into())?;
    listener.listen(backlog)?;
    Ok(listener)
}
