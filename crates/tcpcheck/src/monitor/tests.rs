//! The fixture for the monitor's tests, which inject outcomes and use a simulated clock.

mod brake;
mod capacity;
mod deferred_mh_services;
mod divert_suspects;
mod drain;
mod dynamic_weight;
mod fail_open;
mod last_server;
mod marking;
mod metrics;
pub(crate) mod random_steps;
mod reload;
mod restart;
mod slow_start;
mod spread_checks;
mod status;
mod up_down;
mod vip_probes;

use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::conf::{Config, Env, NoFiles, Severity, parse};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::ipvs::table::{Server as Entry, ServiceFlags, Table};
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::Connections;

use super::*;
use crate::checks::Task;
use crate::checks::hold_down::HoldDown;
use crate::checks::outcome::{Outcome, Reason, RequestedWeight};
use crate::commands::status::plain::render;
use crate::config::build_checks::{ServerId, configured_checks};
use crate::config::options::Options;
use crate::config::service_names::name;
use crate::control::entries::format_entries;
use crate::control::status_json::snapshot;
use crate::drain::drain_list::DrainList;
use crate::passive::connection_counts::Counts;
use crate::plan::tests::fixture::{Cycle, FakeKernel};

pub(crate) fn config(text: &str) -> Config {
    let (config, findings) = parse("test.conf", text.as_bytes(), &mut NoFiles, &Env::default());
    let errors: Vec<_> = findings.iter().filter(|d| d.severity == Severity::Error).collect();
    assert!(errors.is_empty(), "{errors:?}");
    config
}

/// Returns a settled monitor that has started with an empty table.
pub(crate) fn started(config: Config) -> Monitor {
    let (options, saved_state) = Default::default();
    let (mut monitor, _) = Monitor::start(config, options, saved_state, &Table::default(), 1, Time::ZERO);
    monitor.settle();
    monitor
}

fn server(addr: &str, more: &str) -> String {
    let check = "TCP_CHECK { \n connect_timeout 5 \n retry 1 \n delay_before_retry 1 \n }";
    format!("real_server {addr} {{ \n weight 1 \n {more} \n {check} \n }}")
}

fn service(vip: &str, more: &str, servers: &[String]) -> String {
    let head = "delay_loop 6 \n lb_algo rr \n lb_kind DR \n protocol TCP";
    format!("virtual_server {vip} {{ \n {head} \n {more} \n {} \n }}\n", servers.join("\n"))
}

fn pair(more: &str) -> String {
    service("10.0.0.100 80", more, &[server("10.0.0.1 80", ""), server("10.0.0.2 80", "")])
}

/// A monitor with a simulated IPVS table and a log of its events.
struct Fixture {
    monitor: Monitor,
    cycle: Cycle,
    now: Time,
    log: Vec<String>,
    probe_warnings: Vec<String>,
    /// True once the monitor has requested a write of the state file.
    is_unsaved: bool,
}

impl Fixture {
    fn unsettled(monitor: Monitor, table: Table, now: Time) -> Self {
        Self {
            monitor,
            cycle: Cycle::new(FakeKernel::new(table)),
            now,
            log: Vec::new(),
            probe_warnings: Vec::new(),
            is_unsaved: false,
        }
    }

    fn start(text: &str, found: &Table, options: Options) -> Self {
        let saved_state = SavedState::default();
        let (monitor, _) = Monitor::start(config(text), options, saved_state, found, 1, Time::ZERO);
        let mut fixture = Self::unsettled(monitor, found.clone(), Time::ZERO);
        fixture.flush();
        fixture
    }

    fn new(text: &str) -> Self {
        Self::start(text, &Table::default(), Options::default())
    }

    fn table(&self) -> &Table {
        self.cycle.reconciler.table()
    }

    fn flush(&mut self) {
        let changes = self.monitor.settle();
        let refused = self.cycle.run(&mut self.monitor, changes.services, self.now);
        assert!(refused.is_empty(), "{refused:?}");
        self.is_unsaved |= changes.is_unsaved;
        self.log.extend(changes.reports.events.iter().map(ToString::to_string));
    }

    /// Reports these outcomes, one second apart, for all checks of a host.
    fn outcomes(&mut self, host: &str, outcomes: &[Outcome]) {
        let checks: Vec<u32> = self.monitor.checks.numbered().map(|(number, _)| number).collect();
        for outcome in outcomes {
            self.now = self.now + Duration::from_secs(1);
            for n in &checks {
                let task = self.monitor.checks.get(*n).unwrap().key.task.to_string();
                if task.contains(&format!("{host}:")) {
                    self.monitor.observe(*n, outcome.clone(), self.now);
                }
            }
        }
        self.flush();
    }

    /// Runs each check whenever it is due. `respond` returns the outcome of an attempt.
    fn run_checks(&mut self, duration: Duration, respond: impl Fn(ServerId, &Task) -> Outcome) {
        self.run_checks_with_slow_servers(duration, &[], respond);
    }

    /// Like [`Self::run_checks`], but the servers with the indexes `only_slow` pass their patient checks.
    fn run_checks_with_slow_servers(
        &mut self,
        duration: Duration,
        only_slow: &[u32],
        respond: impl Fn(ServerId, &Task) -> Outcome,
    ) {
        let end = self.now + duration;
        while self.now < end {
            let running = self.monitor.checks.numbered().filter(|(_, check)| !check.is_idle);
            let (number, check) = running.min_by_key(|(_, c)| c.state.due()).unwrap();
            self.now = self.now.max(check.state.due()) + Duration::from_millis(2);
            let outcome = respond(check.servers[0], &check.key.task);
            let patient_outcome =
                if only_slow.contains(&check.servers[0].rs) { pass() } else { outcome.clone() };
            let effects = self.monitor.observe(number, outcome, self.now);
            self.probe_warnings.extend(effects.probe_warnings);
            self.flush();
            if self.monitor.patient_timeout(number).is_some() {
                self.monitor.observe_patient_check(number, &patient_outcome);
            }
            self.flush();
        }
    }

    fn fail_server(&mut self, host: &str) {
        self.outcomes(host, &[fail(), fail()]);
    }

    fn pass_server(&mut self, host: &str) {
        self.outcomes(host, &[pass()]);
    }

    /// Lists the servers of a service by the last byte of their addresses, with the weight unless it is 1.
    fn servers(&self, port: u16) -> String {
        let key = ServiceKey::tcp(std::net::Ipv4Addr::new(10, 0, 0, 100), port);
        let Some(entry) = self.table().services.get(&key) else { return "no service".to_owned() };
        let word = |(e, s): (&Endpoint, &Entry)| {
            let name = e.addr.to_string().rsplit('.').next().unwrap().to_owned();
            if s.weight == 1 { name } else { format!("{name}={}", s.weight) }
        };
        entry.servers.iter().map(word).collect::<Vec<_>>().join(" ")
    }

    fn reload(&mut self, text: &str) -> Vec<EngineCommand> {
        let next = NextConfig::new(&self.monitor.current(), config(text));
        let commands = self.monitor.reload(next, 2, self.now);
        self.flush();
        commands
    }
}

fn pass() -> Outcome {
    Outcome::pass(Duration::from_millis(1))
}

fn fail() -> Outcome {
    Outcome::Fail(Reason::Refused)
}
