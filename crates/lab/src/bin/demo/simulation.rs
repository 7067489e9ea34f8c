//! A running simulation: the cluster, its clients, and waits that keep logging their output.

use std::net::IpAddr;
use std::time::Duration;

use lab::cluster::build::Cluster;
use lab::cluster::downtime_limits::{no_preempt_reason, vip_drop_reason};
use lab::cluster::{Backend, Holder, Plan, Service};
use lab::fixtures::example_cluster::Side;
use lab::tools::stall_monitor::StallMonitor;
use lab::tools::traffic::Traffic;
use lab::{Daemon, SECONDS, pause};
use lvs_core::sys::clock;
use lvs_core::time::Time;

use crate::connection_survival::Survival;
use crate::console::{Console, Paint, Verbosity};
use crate::faults::Row;
use crate::readme_cluster;
use crate::report::Span;
use crate::roll::Roll;

/// How the directors are set up.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setup {
    /// Our daemons, with the README's commands.
    Readme,
    /// Our daemons, with the plan's keepalived.conf.
    ConfigFile,
    /// keepalived, with the same file.
    Peer,
}

/// Client request rates and the polling interval.
#[derive(Clone, Copy)]
pub(crate) struct ClientRates {
    /// Requests per second of the steady clients, which run throughout the simulation: the total, and the maximum per
    /// service.
    pub(crate) steady: [u32; 2],
    /// New clients per second while a real server is down.
    pub(crate) new: u32,
    /// Connections per second of a proxy that reuses its ports while a real server crashes, if there is one.
    pub(crate) proxy: Option<u32>,
    /// The polling interval.
    pub(crate) poll_interval: Duration,
    /// The factor by which client timeouts and request intervals are stretched.
    pub(crate) slow: f64,
}

impl ClientRates {
    /// The rates for a single cluster on the lab's CPU.
    pub(crate) const SINGLE: Self =
        Self { steady: [60, 30], new: 10, proxy: None, poll_interval: Duration::from_millis(100), slow: 1.0 };
    /// The rates for the README's cluster, whose short outages could fall between two of fewer new clients.
    pub(crate) const README: Self = Self { new: 30, proxy: Some(20), ..Self::SINGLE };
    /// The rates for one of several concurrent clusters.
    pub(crate) const CONCURRENT: Self =
        Self { steady: [8, 8], new: 3, proxy: None, poll_interval: Duration::from_millis(300), slow: 4.0 };
}

/// The request timeout of a steady client on an idle machine.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(200);
/// The maximum factor by which timeouts and request intervals are stretched on a busy machine.
const MAX_SLOWDOWN: f64 = 6.0;
/// The time that a cluster may need to start serving, in addition to its configured timers.
pub(crate) const START_TIMEOUT: Duration = Duration::from_secs(20);

/// The cluster with its clients.
pub(crate) struct Simulation<'s> {
    pub(crate) cluster: Cluster,
    pub(crate) setup: Setup,
    pub(crate) console: &'s mut Console,
    pub(crate) clients: Vec<Clients>,
    pub(crate) pace: ClientRates,
    pub(crate) survivals: Vec<Survival>,
    pub(crate) roll: Option<Roll>,
    /// The paths and contents of the files that the first director keeps across a reboot with [`Setup::Readme`].
    pub(crate) boot_files: Vec<(&'static str, String)>,
    stalls: StallMonitor,
    begin: Time,
    /// The slowdown factor of this machine, measured during startup.
    slow: f64,
    next_count: Time,
    /// The counter that gives each group of new clients its own prefix.
    groups: u8,
}

/// The clients of a service.
pub(crate) struct Clients {
    daemon: Daemon,
    lines_read: usize,
    traffic: Traffic,
}

/// The results of a simulation.
pub(crate) struct Outcome {
    /// Whether each service was served before the first fault.
    pub(crate) alive: Vec<bool>,
    /// The impact of each fault on each service.
    pub(crate) rows: Vec<Row>,
    /// The open connections that survived the loss of the master.
    pub(crate) survivals: Vec<Survival>,
    /// The rolling deployment, if there was one.
    pub(crate) roll: Option<Roll>,
    /// The duration of the whole simulation.
    pub(crate) all: Span,
}

/// Builds the cluster, waits until it serves clients, and runs `faults`.
pub(crate) fn play(
    plan: Plan,
    setup: Setup,
    console: &mut Console,
    pace: ClientRates,
    stalls: &StallMonitor,
    faults: fn(&mut Simulation<'_>, &[bool]) -> Vec<Row>,
) -> Outcome {
    let mut sim = Simulation {
        cluster: Cluster::new(plan, if setup == Setup::Peer { Side::Peer } else { Side::Ours }),
        setup,
        console,
        clients: Vec::new(),
        pace,
        survivals: Vec::new(),
        roll: None,
        boot_files: Vec::new(),
        stalls: stalls.clone(),
        begin: clock::now(),
        slow: 1.0,
        next_count: Time::ZERO,
        groups: 0,
    };
    if setup == Setup::Readme {
        readme_cluster::build(&mut sim);
    } else {
        sim.prepare();
        sim.start();
    }
    let alive = sim.serve();
    let rows = if alive.contains(&true) { faults(&mut sim, &alive) } else { Vec::new() };
    let all = sim.span(sim.begin, clock::now());
    Outcome { alive, rows, survivals: sim.survivals, roll: sim.roll, all }
}

impl Clients {
    pub(crate) fn new(daemon: Daemon) -> Self {
        Self { daemon, lines_read: 0, traffic: Traffic::default() }
    }

    fn update(&mut self) -> &Traffic {
        let lines = self.daemon.lines_after(self.lines_read);
        self.lines_read += lines.len();
        self.traffic.0.extend(Traffic::read(&lines).0);
        self.traffic.0.sort_by_key(|r| r.at);
        &self.traffic
    }

    /// Returns the time up to which all results are known. A timeout is reported up to a second after the request.
    pub(crate) fn known(&mut self) -> Time {
        self.update().0.last().map_or(Time::ZERO, |last| last.at - SECONDS)
    }

    /// Returns the requests that started in this period.
    pub(crate) fn between(&mut self, from: Time, to: Time) -> Traffic {
        self.update().between(from, to)
    }
}

impl Simulation<'_> {
    /// Configures the VIPs on every real server, as an admin would. Prints the commands for the first server.
    fn prepare(&mut self) {
        let all: Vec<usize> = (0..self.cluster.servers.len()).collect();
        let shown = all.iter().find(|n| !self.cluster.vip_setup_commands(**n).is_empty()).copied();
        if shown.is_some() {
            self.console.step("The VIPs are configured on the real servers");
        }
        for number in all {
            for line in self.cluster.vip_setup_commands(number) {
                let host = &self.cluster.servers[number].0;
                if Some(number) == shown {
                    self.console.command(Verbosity::Steps, host, &line);
                } else if host.run(&line).status != 0 {
                    self.console.status(Paint::Bad, &format!("{}: failed: {line}", host.name()));
                }
            }
        }
    }

    fn start(&mut self) {
        self.console.step("The directors start");
        // Without preemption the first director must hold the VIP before the next one starts.
        let plan = &self.cluster.plan;
        let non_preempting =
            plan.services.iter().filter(|service| no_preempt_reason(plan, service).is_some());
        let non_preempting: Vec<IpAddr> = non_preempting.map(|service| service.address.ip()).collect();
        for number in 0..self.cluster.directors.len() {
            self.cluster.start(number);
            let director = &self.cluster.directors[number];
            for (name, line) in director.commands() {
                if director.daemons().any(|(started, _)| started == name) {
                    self.console.prompt(Verbosity::Steps, &director.host, &line);
                }
            }
            self.watch(START_TIMEOUT, |sim| non_preempting.iter().all(|vip| sim.cluster.holds(0, *vip)));
        }
    }

    /// Waits until each VIP has a master.
    ///
    /// The SYNs of earlier clients would wait for ARP, and arrive after those clients have given up. tcpcheck could then spend its one
    /// fast probe per minute on their half-open connections, just before the first fault.
    fn wait_for_election(&mut self, services: &[Service]) {
        let instances = &self.cluster.plan.directors[0].config.instances;
        let election = instances.iter().map(|i| *i.advert_interval * 4).max().unwrap_or_default();
        self.watch(START_TIMEOUT + election, |sim| {
            services.iter().enumerate().all(|(number, service)| match service.holder {
                Holder::First => true,
                Holder::Instance(_) => sim.cluster.holds(sim.holder(number), service.address.ip()),
            })
        });
    }

    /// Starts the steady clients and returns whether each service responds.
    fn serve(&mut self) -> Vec<bool> {
        let services = self.cluster.plan.services.clone();
        let [all, max_time] = self.pace.steady;
        let startup = self.span(self.begin, clock::now());
        self.slow = (self.pace.slow / (1.0 - startup.share())).clamp(1.0, MAX_SLOWDOWN);
        let rate = (all / services.len().max(1) as u32).min(max_time);
        let rate = (f64::from(rate) / self.slow).ceil() as u32;
        let timeout = self.timeout().as_millis() as u32;
        self.wait_for_election(&services);
        for service in &services {
            let from = if service.address.is_ipv4() { "198.18.0." } else { "2001:2::" };
            let from: Vec<String> = (1..=8).map(|n| format!("{from}{n}")).collect();
            self.clients.push(Clients::new(self.cluster.start_client(
                service,
                &from.join(","),
                rate,
                timeout,
            )));
        }
        self.next_count = clock::now() + 2 * SECONDS;
        // Allow time for one round of health checks.
        let config = &self.cluster.plan.directors[0].config;
        let first = config
            .virtual_servers
            .iter()
            .map(|s| (*s.delay_loop).min(START_TIMEOUT))
            .max()
            .unwrap_or_default();
        self.watch(START_TIMEOUT + first, |s| (0..services.len()).all(|n| s.is_served(n)));
        // The lab's kernel may lack the nftables support that enforces `no_accept`.
        let drops_traffic = |sim: &Self, n: usize| vip_drop_reason(&sim.cluster.plan, &services[n]).is_some();
        let alive: Vec<bool> =
            (0..services.len()).map(|n| self.is_served(n) && !drops_traffic(self, n)).collect();
        for (service, _) in services.iter().zip(&alive).filter(|(_, alive)| !**alive) {
            self.console.status(Paint::Bad, &format!("{} does not respond", service.name));
        }
        self.console.detail(
            Paint::Plain,
            &format!("sending {rate} requests per second to each service, from eight addresses"),
        );
        self.show_table(if self.setup == Setup::Readme { Verbosity::Details } else { Verbosity::Steps });
        alive
    }

    fn timeout(&self) -> Duration {
        REQUEST_TIMEOUT.mul_f64(self.slow)
    }

    /// Shows the first director's table, if the file has services.
    pub(crate) fn show_table(&mut self, level: Verbosity) {
        let program = if self.setup == Setup::Peer { "ipvsadm -Ln" } else { "ipvsctl -Ln" };
        let master = self.cluster.directors.iter().find(|d| d.host.is_on());
        let has_services = !self.cluster.plan.directors[0].config.virtual_servers.is_empty();
        if let Some(director) = master.filter(|_| has_services) {
            self.console.command(level, &director.host, program);
        }
    }

    /// Shows what `lvs-doctor` reports on the first director.
    pub(crate) fn show_diagnosis(&mut self) {
        let level = match self.setup {
            Setup::Readme => Verbosity::Steps,
            Setup::ConfigFile => Verbosity::Details,
            Setup::Peer => return,
        };
        if let Some(director) = self.cluster.directors.iter().find(|director| director.host.is_on()) {
            self.console.command(level, &director.host, "lvs-doctor");
        }
    }

    /// Returns true if a service's requests have all succeeded for the last second, or longer on a busy machine.
    pub(crate) fn is_served(&mut self, service: usize) -> bool {
        let now = clock::now();
        let last = self.clients[service].between(now - SECONDS.mul_f64(self.slow), now);
        last.failed() == 0 && last.ok() > 2
    }

    /// Returns the index of the director that holds a service's VIP.
    pub(crate) fn holder(&self, service: usize) -> usize {
        let service = &self.cluster.plan.services[service];
        match service.holder {
            Holder::First => 0,
            Holder::Instance(_) => {
                let all = 0..self.cluster.directors.len();
                all.into_iter().find(|n| self.cluster.holds(*n, service.address.ip())).unwrap_or(0)
            }
        }
    }

    /// Returns true if the service is a virtual server with real servers.
    pub(crate) fn has_servers(&self, service: usize) -> bool {
        matches!(self.cluster.plan.services[service].backend, Backend::Servers(..))
    }

    /// Starts clients that each use a new source address, so that persistence does not apply to them.
    pub(crate) fn start_new_clients(&mut self, service: usize, rate: u32) -> Clients {
        self.groups = self.groups % 15 + 1;
        let service = &self.cluster.plan.services[service];
        let from = if service.address.is_ipv4() {
            format!("198.19.{}.0/20", self.groups * 16)
        } else {
            format!("2001:2:0:{}::/64", self.groups)
        };
        Clients::new(self.cluster.start_client(service, &from, rate, 900))
    }

    /// Returns a measured period with the stall time that may have inflated it, including the last request's timeout.
    pub(crate) fn span(&self, from: Time, to: Time) -> Span {
        Span { length: to.since(from), late: self.stalls.late(from, to + self.timeout()) }
    }

    /// Logs daemon output and client statistics until `done` returns true. Returns `None` on timeout. Stalls of this
    /// machine do not count towards the timeout.
    pub(crate) fn watch(
        &mut self,
        deadline: Duration,
        mut done: impl FnMut(&mut Self) -> bool,
    ) -> Option<Time> {
        let begin = clock::now();
        loop {
            self.log_activity();
            if done(self) {
                let now = clock::now();
                self.log_activity();
                return Some(now);
            }
            let now = clock::now();
            if now >= begin + deadline + self.stalls.late(begin, now) {
                return None;
            }
            pause(self.pace.poll_interval);
        }
    }

    /// Waits for `time` while logging daemon output and client statistics.
    pub(crate) fn pass(&mut self, time: Duration) {
        self.watch(time, |_| false);
    }

    fn log_activity(&mut self) {
        for director in &self.cluster.directors {
            for (tool, daemon) in director.daemons() {
                self.console.daemon_log(director.host.name(), tool, daemon);
            }
        }
        let now = clock::now();
        if self.clients.is_empty() || now < self.next_count {
            return;
        }
        let since = now - 2 * SECONDS;
        let summarize_requests: Vec<String> =
            (0..self.clients.len()).map(|n| self.summarize_requests(n, since, now)).collect();
        self.console.detail(Paint::Plain, &format!("clients  {}", summarize_requests.join("    ")));
        self.next_count = now + 2 * SECONDS;
    }

    /// Summarizes a service's requests, as in `:443 60 ok (r109 31, r110 29)`.
    fn summarize_requests(&mut self, service: usize, from: Time, to: Time) -> String {
        let traffic = self.clients[service].between(from, to);
        let by: Vec<String> = traffic.by_server().iter().map(|(name, n)| format!("{name} {n}")).collect();
        let failed = match traffic.failed() {
            0 => String::new(),
            n => self.console.paint(Paint::Bad, format_args!(", {n} FAILED")),
        };
        let port = self.cluster.plan.services[service].address.port();
        format!(":{port} {} ok{failed} ({})", traffic.ok(), by.join(", "))
    }
}
