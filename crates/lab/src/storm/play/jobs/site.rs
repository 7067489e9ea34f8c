//! The running site, and what all jobs need: the clock, the ledger, locks and commands.

use std::cell::{Cell, Ref, RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};

use lvs_core::addr::Family;
use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::director::DirectorHost;
use super::tasks::until;
use crate::fixtures::programs;
use crate::storm::check::jobs::{Command, Ledger, Seconds, SpanId, State};
use crate::storm::check::{Invariant, Violation};
use crate::storm::plan::topology::{MAIN_PORT, OTHER_PORT, SECOND_PORT};
use crate::storm::plan::{Director, Instance, JobSite, Layout, Node, Place, Server, Service};
use crate::storm::play::disk::Disk;
use crate::storm::play::journal::Journal;
use crate::storm::play::network::{Network, write_sysctls};
use crate::storm::play::responder::Responder;
use crate::{Daemon, Host, SECONDS};

/// The addresses of the clients.
const CLIENT_NETWORK: &str = "198.18.0.0/16";
/// The time after which a command counts as hung. It is longer than any wait that a job asks for.
const COMMAND_TIMEOUT: Seconds = 600.0;

pub(super) const DIRECTORS: [Director; 2] = [Director::D1, Director::D2];

/// What an admin would not use for two jobs at the same time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lock {
    Server(Server),
    /// The roles of the directors.
    Pair,
    /// The sysctls of a roll or an evacuation.
    Sysctls,
    /// The admin's table, for one edit on both directors. Its holder waits for no other lock.
    Table,
}

/// Releases its locks when it is dropped.
pub(super) struct Guard<'a>(&'a Site, Vec<Lock>);

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        self.0.locks.borrow_mut().retain(|lock| !self.1.contains(lock));
    }
}

pub(super) struct Site {
    pub(super) settings: JobSite,
    pub(super) journal: Journal,
    /// The directors that are up.
    pub(super) directors: RefCell<BTreeMap<Director, DirectorHost>>,
    /// The last holder of the first VIP.
    pub(super) master: Cell<Director>,
    ledger: RefCell<Ledger>,
    locks: RefCell<BTreeSet<Lock>>,
    reported: RefCell<Vec<Violation>>,
    applications: RefCell<BTreeMap<Server, Responder>>,
    unplugged: RefCell<BTreeSet<Server>>,
    /// The spans that end when the admin switches an evacuated server on.
    pub(super) switched_off: RefCell<BTreeMap<Server, Vec<SpanId>>>,
    /// The client and the real servers.
    pub(super) hosts: BTreeMap<Node, Host>,
    pub(super) network: RefCell<Network>,
    start: Time,
}

impl Site {
    pub(super) fn new(settings: JobSite, journal: &Journal) -> Self {
        let start = clock::now();
        journal.note("booting".to_owned());
        let mut network = Network::new(Layout::Direct);
        let client = network.boot(Node::Client);
        client.ok(&format!("ip route add local {CLIENT_NETWORK} dev lo"));
        // A pool never gives up, and a proxy can reuse its port at once.
        write_sysctls(&client, &[("ipv4/tcp_retries2", 255), ("ipv4/tcp_max_tw_buckets", 0)]);

        let mut hosts = BTreeMap::from([(Node::Client, client)]);
        for &server in settings.servers() {
            let host = network.boot(Node::Server(server));
            host.ok(&programs::resolve(&format!("rs-prep up {} {}", Instance::A.vip(), Instance::B.vip())));
            add_default_route(&host);
            hosts.insert(Node::Server(server), host);
        }

        let site = Self {
            ledger: RefCell::new(Ledger::new(settings.clone())),
            settings,
            journal: journal.clone(),
            directors: RefCell::default(),
            master: Cell::new(Director::D1),
            locks: RefCell::default(),
            reported: RefCell::default(),
            applications: RefCell::default(),
            unplugged: RefCell::default(),
            switched_off: RefCell::default(),
            hosts,
            network: RefCell::new(network),
            start,
        };
        site.tick();
        DIRECTORS.into_iter().for_each(|id| site.boot(id, &Disk::default()));
        site
    }

    pub(super) fn boot(&self, id: Director, disk: &Disk) {
        let director =
            DirectorHost::boot(id, disk, &mut self.network.borrow_mut(), &self.ledger(), &self.journal);
        add_default_route(&director.host);
        self.directors.borrow_mut().insert(id, director);
    }

    /// Advances the clock, and stops, pauses or starts the servers as the ledger says.
    pub(super) fn tick(&self) {
        let mut ledger = self.record();
        ledger.now = clock::now().since(self.start).as_secs_f64();
        ledger.derive(self.master.get());

        let (mut applications, mut unplugged) = (self.applications.borrow_mut(), self.unplugged.borrow_mut());
        for &server in self.settings.servers() {
            let is_off = ledger.holds(&[State::Off], Some(server));
            if if is_off { unplugged.insert(server) } else { unplugged.remove(&server) } {
                self.network.borrow_mut().set_cable(Node::Server(server), !is_off);
            }

            let is_down = ledger.is_stopped(server);
            if is_down == applications.contains_key(&server) {
                self.journal.note(format!("{server} {}", if is_down { "stops" } else { "starts" }));
            }
            if is_down {
                applications.remove(&server);
            } else {
                let (host, ports) =
                    (&self.hosts[&Node::Server(server)], [MAIN_PORT, SECOND_PORT, OTHER_PORT]);
                let start = || Responder::start(host, &ports, Some(Service::Udp.address()));
                let (application, is_hung) = (
                    applications.entry(server).or_insert_with(start),
                    ledger.holds(&[State::Hung], Some(server)),
                );
                if application.set_paused(is_hung) {
                    self.journal.note(format!("{server} {}", if is_hung { "hangs" } else { "continues" }));
                }
            }
        }
    }

    pub(super) fn now(&self) -> Seconds {
        self.ledger().now
    }

    pub(super) async fn sleep(&self, time: Seconds) {
        let end = self.now() + time;
        until(|| self.now() >= end).await;
    }

    pub(super) fn ledger(&self) -> Ref<'_, Ledger> {
        self.ledger.borrow()
    }

    pub(super) fn record(&self) -> RefMut<'_, Ledger> {
        self.ledger.borrow_mut()
    }

    pub(super) fn holds(&self, states: &[State], server: Server) -> bool {
        self.ledger().holds(states, Some(server))
    }

    pub(super) fn set(&self, states: &[State], server: Server, holds: bool) {
        for state in states {
            self.record().set(*state, Some(server), holds);
        }
    }

    /// Begins spans that [`Site::end`] ends, without affecting others of the same state.
    pub(super) fn begin(&self, states: &[State], server: Option<Server>) -> Vec<SpanId> {
        states.iter().map(|state| self.record().begin(*state, server)).collect()
    }

    pub(super) fn end(&self, spans: &[SpanId]) {
        spans.iter().for_each(|span| self.record().end(*span));
    }

    pub(super) async fn lock(&self, locks: Vec<Lock>) -> Guard<'_> {
        until(|| !locks.iter().any(|lock| self.locks.borrow().contains(lock))).await;
        self.locks.borrow_mut().extend(&locks);
        Guard(self, locks)
    }

    /// Records the first violation of each kind.
    pub(super) fn report(&self, violations: impl IntoIterator<Item = Violation>) {
        let mut reported = self.reported.borrow_mut();
        for violation in violations {
            if !reported.iter().any(|earlier| earlier.is_like(&violation)) {
                reported.push(violation.clone());
                self.journal.report([violation]);
            }
        }
    }

    pub(super) fn skip(&self, reason: &str) {
        self.journal.note(format!("skipped, because {reason}"));
    }

    /// Returns the directors that are up, beginning with the master.
    pub(super) fn pair(&self) -> Vec<Director> {
        let mut pair: Vec<_> = self.directors.borrow().keys().copied().collect();
        pair.sort_by_key(|director| *director != self.master.get());
        pair
    }

    /// Returns the directors of a place. While only one is up, it stands for every place.
    pub(super) fn at(&self, place: Place) -> Vec<Director> {
        let pair = self.pair();
        match place {
            Place::Master => pair[..1].to_vec(),
            Place::Backup => pair[pair.len() - 1..].to_vec(),
            Place::Both => pair,
        }
    }

    pub(super) fn host(&self, director: Director) -> Option<Host> {
        Some(self.directors.borrow().get(&director)?.host.clone())
    }

    /// Starts a command, unless the director is down. All programs but the system's are those under test.
    pub(super) fn spawn(&self, director: Director, line: &str) -> Option<Daemon> {
        self.journal.note(format!("{director}# {line}"));
        let line = if line.starts_with("ipvsadm") { line.to_owned() } else { programs::resolve(line) };
        Some(self.host(director)?.spawn(&line))
    }

    /// Waits for a command. Returns its output, as an error unless it has succeeded.
    pub(super) async fn finish(&self, director: Director, command: &Daemon) -> Result<String, String> {
        let deadline = self.now() + COMMAND_TIMEOUT;
        until(|| !command.running() || self.now() > deadline).await;
        if command.running() {
            self.report([Invariant::Supported.violated(format!("a command hangs: {}", command.log()))]);
            command.kill();
        }

        let status = command.wait_for_exit(SECONDS);
        for line in command.lines() {
            self.journal.note_at(line.at, format!("  {director}| {}", line.text));
        }
        if status == 0 {
            return Ok(command.log());
        }
        self.journal.note(format!("  {director}| exit status {status}"));
        Err(command.log())
    }

    /// Runs a command that may fail.
    pub(super) async fn attempt(&self, director: Director, line: &str) -> Result<String, String> {
        if line.starts_with("tcpcheck") {
            self.wait_for_daemons().await;
        }
        let command = self.spawn(director, line).ok_or_else(|| format!("{director} is down"))?;
        self.finish(director, &command).await
    }

    /// Runs a command that may fail only for a reason in the manual, and returns true if it has succeeded.
    pub(super) async fn run(&self, director: Director, kind: Command, line: &str) -> bool {
        let began = self.now();
        let Err(output) = self.attempt(director, line).await else { return true };
        self.report(kind.check_failure(
            &self.ledger(),
            began,
            &format!("on {director}, '{line}' failed: {output}"),
        ));
        false
    }

    /// Waits until each director that is up runs both daemons.
    pub(super) async fn wait_for_daemons(&self) {
        let is_complete = || self.directors.borrow().values().all(|director| director.processes.len() == 2);
        until(|| is_complete() || !self.ledger().holds(&[State::Restart], None)).await;
    }
}

fn add_default_route(host: &Host) {
    host.ok(&format!("ip route add default via {}", Node::Client.address(Family::Inet)));
}
