//! The clients. They know from the ledger what was done to the site, and nothing about the daemons.

use std::cell::Cell;
use std::fs;
use std::io::{self, ErrorKind, Read};
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::time::Duration;

use nix::errno::Errno;
use socket2::{Domain, Socket, Type};

use super::site::Site;
use super::tasks::{Task, until};
use crate::storm::check::jobs::{ClientKind, Failure, Move, Seconds, State};
use crate::storm::plan::{Server, Service};

/// A request may take this long, which allows for two retransmissions.
const TIMEOUT: Seconds = 3.5;
/// The servers close the connection after answering this request, and keep it open after any other.
const LAST_REQUEST: &[u8] = b"GET / HTTP/1.0\r\n\r\n";
const POOL_REQUEST: &[u8] = b"more";
const POOL_PAUSE: Seconds = 2.0;
/// A pool replaces a working connection after this time. Otherwise no evacuation would end.
const POOL_LIFETIME: Seconds = 15.0;
/// The pauses of the sticky clients. Those with the last one come only when all are called.
const STICKY_PAUSES: [Seconds; 4] = [9.0, 50.0, 120.0, Seconds::INFINITY];
const FIRST_NUMBER: u16 = 1025;

pub(super) struct Clients<'a> {
    site: &'a Site,
    /// The source of new addresses and ports.
    next_number: Cell<u16>,
    has_capped_backoff: bool,
    /// The clients wait until this is set.
    pub(super) has_started: Cell<bool>,
    /// When all sticky clients were last called.
    called_at: Cell<Seconds>,
    /// The number of clients whose last request has failed, and that are not yet known to be stranded.
    pub(super) failing: Cell<usize>,
    pub(super) requests: Cell<u64>,
}

/// What a client remembers of its failed requests.
struct History {
    kind: ClientKind,
    service: Service,
    failing_since: Option<Seconds>,
    /// When a pool has opened its latest connection.
    opened: Option<Seconds>,
    is_counted: bool,
}

impl<'a> Clients<'a> {
    /// The calling thread must be in the client's network namespace.
    pub(super) fn new(site: &'a Site) -> Self {
        Self {
            site,
            next_number: Cell::new(FIRST_NUMBER),
            // Linux has this setting since 6.15.
            has_capped_backoff: fs::write("/proc/sys/net/ipv4/tcp_rto_max_ms", "5000").is_ok(),
            has_started: Cell::new(false),
            called_at: Cell::new(0.0),
            failing: Cell::new(0),
            requests: Cell::new(0),
        }
    }

    /// Returns all clients. With `rr`, each server gets one of every kind.
    pub(super) fn tasks(&self) -> Vec<Task<'_>> {
        let settings = &self.site.settings;
        let mut services = settings.services();
        services.retain(|service| *service != Service::Second || settings.has_two_masters());
        services.extend(settings.is_on("other-service").then_some(Service::Other));

        let mut tasks: Vec<Task<'_>> = Vec::new();
        for service in services {
            for pause in STICKY_PAUSES.into_iter().filter(|_| service.is_persistent()) {
                for _ in settings.servers() {
                    tasks.push(Box::pin(self.sticky_client(service, pause)));
                }
            }
            // Nobody checks the servers of that service, so its requests may fail.
            if service == Service::Other {
                continue;
            }
            for _ in settings.servers() {
                tasks.push(Box::pin(self.repeat(service, Some(self.number()), 3.0)));
            }
            for _ in settings.servers().iter().filter(|_| service != Service::Udp) {
                tasks.push(Box::pin(self.pool(service)));
            }
            tasks.push(Box::pin(self.repeat(
                service,
                None,
                if service == Service::Plain { 0.6 } else { 2.5 },
            )));
        }
        tasks
    }

    /// Makes each sticky client visit now.
    pub(super) async fn call_sticky_clients(&self) {
        self.called_at.set(self.site.now());
        self.site.sleep(TIMEOUT + 0.5).await;
    }

    fn number(&self) -> u16 {
        let number = self.next_number.get();
        self.next_number.set(number.checked_add(1).unwrap_or(2 * FIRST_NUMBER));
        number
    }

    /// A proxy has a fixed number for its address and port. Without one, each request is a new client.
    async fn repeat(&self, service: Service, number: Option<u16>, pause: Seconds) {
        let mut history =
            History::new(if number.is_some() { ClientKind::Proxy } else { ClientKind::New }, service);
        until(|| self.has_started.get()).await;
        loop {
            let (began, number) = (self.site.now(), number.unwrap_or_else(|| self.number()));
            let answer = self.request(service, number, number).await;
            self.judge(&mut history, began, answer, None);
            self.site.sleep(pause).await;
        }
    }

    async fn pool(&self, service: Service) {
        let (mut history, address) = (History::new(ClientKind::Pool, service), self.number());
        until(|| self.has_started.get()).await;
        loop {
            let socket = match connect(service, address, self.number()) {
                Ok(socket) => socket,
                Err(error) => {
                    self.judge(&mut history, self.site.now(), Err(error.kind()), None);
                    self.site.sleep(POOL_PAUSE).await;
                    continue;
                }
            };
            let (opened, mut server) = (self.site.now(), None);
            history.opened = Some(opened);
            loop {
                let began = self.site.now();
                let mut answer = self.exchange(&socket, service, Some(POOL_REQUEST)).await;
                while server.is_some() && answer == Err(ErrorKind::TimedOut) {
                    self.judge(&mut history, began, answer, server);
                    answer = self.exchange(&socket, service, None).await;
                }
                self.judge(&mut history, began, answer, server);
                server = answer.ok();
                if server.is_none() {
                    abort(&socket);
                }

                self.site.sleep(POOL_PAUSE).await;
                let is_open = socket
                    .peek(&mut [MaybeUninit::uninit()])
                    .is_err_and(|e| e.kind() == ErrorKind::WouldBlock);
                if server.is_none() || !is_open || self.site.now() > opened + POOL_LIFETIME {
                    break;
                }
            }
        }
    }

    async fn sticky_client(&self, service: Service, pause: Seconds) {
        let (site, address) = (self.site, self.number());
        let (mut home, mut visits, mut previous_move) = (None, Vec::new(), None);
        until(|| self.has_started.get()).await;
        loop {
            let began = site.now();
            visits.push(began);
            if let Ok(server) = self.request(service, address, self.number()).await {
                if let Some((from, last_seen)) = home.filter(|(from, _)| *from != server) {
                    site.journal.note(format!("{service} client {address} moves from {from} to {server}"));
                    site.report(
                        Move { service, from, last_seen, visits: &visits, previous_move }
                            .check(&site.ledger()),
                    );
                    previous_move = Some(site.now());
                }
                home = Some((server, began));
                visits.clear();
            }

            // The most frequent clients are busy while their application refuses connections, which may be for a moment.
            let is_busy = || {
                pause == STICKY_PAUSES[0]
                    && home.is_some_and(|(home, _)| {
                        site.ledger().held_since(&[State::Down], Some(home), site.now() - 1.0)
                            && !site.holds(&[State::Off], home)
                    })
            };
            until(|| {
                site.now() > began
                    && (site.now() > began + pause || self.called_at.get() > began || is_busy())
            })
            .await;
        }
    }

    async fn request(&self, service: Service, address: u16, port: u16) -> Result<Server, ErrorKind> {
        let socket = connect(service, address, port).map_err(|error| error.kind())?;
        let answer = self.exchange(&socket, service, Some(LAST_REQUEST)).await;
        if answer.is_err() {
            abort(&socket);
        }
        answer
    }

    /// Sends a request, and returns the server that answers. A datagram is repeated each second.
    async fn exchange(
        &self,
        mut socket: &Socket,
        service: Service,
        request: Option<&[u8]>,
    ) -> Result<Server, ErrorKind> {
        let began = self.site.now();
        let (mut send_at, mut result) = (began, None);
        self.requests.set(self.requests.get() + u64::from(request.is_some()));
        until(|| {
            let (now, mut buffer) = (self.site.now(), [0; 64]);
            let outcome = match request.filter(|_| now >= send_at) {
                Some(request) => socket.send(request).map(|_| None),
                None => socket.read(&mut buffer).map(Some),
            };
            match outcome {
                Ok(None) => send_at = if service == Service::Udp { now + 1.0 } else { Seconds::INFINITY },
                Ok(Some(length)) => {
                    result = Some(server_in(&buffer[..length]).ok_or(ErrorKind::UnexpectedEof));
                }
                Err(error) if error.kind() != ErrorKind::WouldBlock => result = Some(Err(error.kind())),
                Err(_) if now > began + TIMEOUT => result = Some(Err(ErrorKind::TimedOut)),
                Err(_) => {}
            }
            result.is_some()
        })
        .await;
        result.expect("the end of the wait")
    }

    fn judge(
        &self,
        history: &mut History,
        began: Seconds,
        answer: Result<Server, ErrorKind>,
        server: Option<Server>,
    ) {
        let History { kind, service, opened, .. } = *history;
        let mut is_counted = false;
        if let Err(error) = answer {
            let failure =
                Failure { kind, service, server, opened, since: history.failing_since.unwrap_or(began) };
            if history.failing_since.replace(failure.since).is_none() {
                self.site.journal.note(format!("{} begins to fail: {error}", failure.client()));
                self.site.report(failure.check_cause(&self.site.ledger()));
            }
            let stranded = failure.check_duration(&self.site.ledger(), self.has_capped_backoff);
            is_counted = stranded.is_none();
            self.site.report(stranded);
        } else {
            history.failing_since = None;
        }
        self.failing.set(self.failing.get() + usize::from(is_counted) - usize::from(history.is_counted));
        history.is_counted = is_counted;
    }
}

impl History {
    fn new(kind: ClientKind, service: Service) -> Self {
        Self { kind, service, failing_since: None, opened: None, is_counted: false }
    }
}

fn connect(service: Service, address: u16, port: u16) -> io::Result<Socket> {
    let kind = if service == Service::Udp { Type::DGRAM } else { Type::STREAM };
    let socket = Socket::new(Domain::IPV4, kind.nonblocking(), None)?;
    socket.set_reuse_address(true)?;
    let [high, low] = address.to_be_bytes();
    socket.bind(&SocketAddr::from(([198, 18, high, low], port)).into())?;
    match socket.connect(&service.address().into()) {
        Err(error) if error.raw_os_error() != Some(Errno::EINPROGRESS as i32) => Err(error),
        _ => Ok(socket),
    }
}

/// Makes the close of a socket free its port at once.
fn abort(socket: &Socket) {
    socket.set_linger(Some(Duration::ZERO)).expect("a socket option");
}

/// Each answer ends with the name of its server.
fn server_in(answer: &[u8]) -> Option<Server> {
    Server::ALL.iter().copied().find(|server| answer.ends_with(server.to_string().as_bytes()))
}
