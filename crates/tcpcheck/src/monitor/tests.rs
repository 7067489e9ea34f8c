//! Tests of the monitor with injected outcomes and a simulated clock.

mod restarts;
mod suspected;
mod untried;

use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::conf::{Config, Env, NoFiles, Severity, parse};
use lvs_core::ipvs::plan::{Scope, diff, step};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::ipvs::table::{Server as Entry, ServiceFlags, Table};
use lvs_core::time::Time;

use super::*;
use crate::checks::Task;
use crate::checks::hold_down::HoldDown;
use crate::checks::outcome::{Outcome, Reason, RequestedWeight};
use crate::config::build_checks::configured_checks;
use crate::config::options::Options;
use crate::config::service_names::name;
use crate::control::drain_wait::{format_entries, parse_entries};

use crate::control::status_json::Status;
use crate::drain::drain_list::DrainList;
use crate::passive::connection_counts::Counts;
use crate::passive::stall_detection::Connections;

pub(crate) fn config(text: &str) -> Config {
    let (config, findings) = parse("test.conf", text.as_bytes(), &mut NoFiles, &Env::default());
    let errors: Vec<_> = findings.iter().filter(|d| d.severity == Severity::Error).collect();
    assert!(errors.is_empty(), "{errors:?}");
    config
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
    table: Table,
    now: Time,
    log: Vec<String>,
}

impl Fixture {
    fn start(text: &str, found: &Table, options: Options) -> Self {
        let saved_state = SavedState::default();
        let (monitor, _) = Monitor::start(config(text), options, saved_state, found, 1, Time::ZERO);
        let mut fixture = Self { monitor, table: found.clone(), now: Time::ZERO, log: Vec::new() };
        fixture.flush();
        fixture
    }

    fn new(text: &str) -> Self {
        Self::start(text, &Table::default(), Options::default())
    }

    fn flush(&mut self) {
        if let Some((want, gone)) = self.monitor.settle() {
            let keys = want.services.keys().chain(&gone);
            let now = keys.filter_map(|k| self.table.services.get(k).map(|e| (*k, e.clone()))).collect();
            for op in diff(&Table { services: now }, &want, &Scope::Services(gone.clone())) {
                assert!(step(&mut self.table, &op), "refused: {op}");
            }
        }
        self.log.extend(self.monitor.take_events().iter().map(ToString::to_string));
    }

    /// Reports these outcomes, one second apart, for all checks of a host.
    fn outcomes(&mut self, host: &str, outcomes: &[Outcome]) {
        let checks: Vec<u32> = self.monitor.numbered_checks().map(|(number, _)| number).collect();
        for outcome in outcomes {
            self.now = self.now + Duration::from_secs(1);
            for n in &checks {
                let task = self.monitor.check(*n).unwrap().key.task.to_string();
                if task.contains(&format!("{host}:")) {
                    self.monitor.observe(*n, outcome.clone(), self.now);
                }
            }
        }
        self.flush();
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
        let Some(entry) = self.table.services.get(&key) else { return "no service".to_owned() };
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

#[test]
fn server_goes_down_and_recovers() {
    let mut b = Fixture::new(&pair(""));
    assert_eq!(b.servers(80), "1 2");
    b.pass_server("10.0.0.1");
    b.outcomes("10.0.0.1", &[fail()]);
    assert_eq!(b.servers(80), "1 2", "one retry remains");
    b.outcomes("10.0.0.1", &[fail()]);
    assert_eq!(b.servers(80), "2");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1 2");
    assert_eq!(
        b.log,
        [
            "10.0.0.100:80: quorum gained",
            "10.0.0.100:80: real server 10.0.0.1:80 is down: connection refused",
            "10.0.0.100:80: real server 10.0.0.1:80 is up",
        ]
    );
}

#[test]
fn services_share_one_check() {
    let text = [80, 81].map(|p| {
        let check = "TCP_CHECK { \n connect_port 9 \n }";
        service(&format!("10.0.0.100 {p}"), "", &[format!("real_server 10.0.0.1 {p} {{ \n {check} \n }}")])
    });
    let mut b = Fixture::new(&text.concat());
    assert_eq!(b.monitor.checks().count(), 1);
    b.fail_server("10.0.0.1");
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("", ""));
    b.pass_server("10.0.0.1");
    assert_eq!((b.servers(80).as_str(), b.servers(81).as_str()), ("1", "1"));
}

#[test]
fn all_checks_of_a_server_must_pass() {
    let two =
        "TCP_CHECK { \n connect_port 81 \n retry 1 \n }\n TCP_CHECK { \n connect_port 82 \n retry 1 \n }";
    let text = service("10.0.0.100 80", "", &[format!("real_server 10.0.0.1 80 {{ \n {two} \n }}")]);
    let mut b = Fixture::new(&text);
    assert_eq!(b.monitor.checks().count(), 2);
    for outcome in [pass(), fail(), fail()] {
        b.monitor.observe(1, outcome, b.now);
    }
    b.flush();
    assert_eq!(b.servers(80), "");
    b.monitor.observe(0, pass(), b.now);
    b.flush();
    assert_eq!(b.servers(80), "");
    b.monitor.observe(1, pass(), b.now);
    b.flush();
    assert_eq!(b.servers(80), "1");
}

#[test]
fn alpha_server_is_reported_down_only_after_a_failure() {
    let two = "TCP_CHECK { \n connect_port 81 \n }\n TCP_CHECK { \n connect_port 82 \n }";
    let text = service("10.0.0.100 80", "alpha", &[format!("real_server 10.0.0.1 80 {{ \n {two} \n }}")]);
    let (up, down) = ("is up", "is down: connection refused");
    // The numbers of the checks, each with its outcome.
    for (rise, outcomes, events) in [
        (1, "0+", &[][..]),
        (1, "0+ 1+", &[up]),
        (2, "0+ 0+ 1+ 1+", &[up]),
        (2, "0+ 1+ 1+", &[]),
        (1, "1- 1+ 0- 0+", &[down, up]),
    ] {
        let mut b = Fixture::start(&text, &Table::default(), Options { rise, ..Options::default() });
        for word in outcomes.split(' ') {
            let outcome = if word.ends_with('+') { pass() } else { fail() };
            b.monitor.observe(word[..1].parse().unwrap(), outcome, b.now);
            b.flush();
        }
        let log =
            b.log.iter().filter_map(|line| line.strip_prefix("10.0.0.100:80: real server 10.0.0.1:80 "));
        assert_eq!(log.collect::<Vec<_>>(), events, "{rise}: {outcomes}");
    }
}

#[test]
fn quorum_is_reported_once_per_change() {
    let mut b = Fixture::new(&pair("quorum 2 \n sorry_server 10.0.0.9 80"));
    b.fail_server("10.0.0.1");
    b.fail_server("10.0.0.2");
    assert_eq!(b.servers(80), "9");
    b.pass_server("10.0.0.1");
    b.pass_server("10.0.0.2");
    assert_eq!(b.servers(80), "1 2");
    let quorum: Vec<_> = b.log.iter().filter(|s| s.contains("quorum")).collect();
    assert_eq!(
        quorum,
        [
            "10.0.0.100:80: quorum gained",
            "10.0.0.100:80: quorum lost: the sorry server takes over",
            "10.0.0.100:80: quorum gained",
        ]
    );
}

#[test]
fn drain_survives_outage_and_reload() {
    let mut b = Fixture::new(&pair(""));
    b.monitor.set_drains(DrainList::parse("10.0.0.1").0, b.now);
    b.flush();
    assert_eq!(b.servers(80), "1=0 2");
    b.fail_server("10.0.0.1");
    assert_eq!(b.servers(80), "2");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1=0 2");
    b.reload(&pair(""));
    assert_eq!(b.servers(80), "1=0 2", "a reload does not resume the server");
    b.monitor.set_drains(DrainList::default(), b.now);
    b.flush();
    assert_eq!(b.servers(80), "1 2");
}

/// Direct routing cannot rewrite ports, so the table has the service's port instead of the configured one.
#[test]
fn places_lists_every_table_entry_of_a_server() {
    let group = "virtual_server_group g { \n 10.0.0.100 80 \n 10.0.0.100 443 \n }\n";
    let servers = [server("10.0.0.1 80", ""), server("10.0.0.2 80", "")];
    let of = |vip: &str| service(vip, "", &servers);
    let nat = of("10.0.0.100 81").replace("DR", "NAT");
    let b = Fixture::new(&format!("{group}{}{}{nat}", of("group g"), of("fwmark 7")));
    let drained = |server: &str| format_entries(&b.monitor, server.parse().unwrap());
    let answer = drained("10.0.0.1:80");
    assert_eq!(drained("10.0.0.1"), answer);
    assert_eq!(drained("10.0.0.1:443"), "");
    let places: Vec<_> = parse_entries(&answer).map(|(key, place)| format!("{key} {place}")).collect();
    assert_eq!(
        places,
        [
            "-t 10.0.0.100:80 10.0.0.1:80",
            "-t 10.0.0.100:443 10.0.0.1:443",
            "-f 7 10.0.0.1:0",
            "-t 10.0.0.100:81 10.0.0.1:80"
        ]
    );
}

#[test]
fn drain_now_removes_server_in_any_state() {
    let mut b = Fixture::new(&pair("inhibit_on_failure\nsorry_server 10.0.0.1 80"));
    b.monitor.set_drains(DrainList::parse("10.0.0.1 now").0, b.now);
    b.flush();
    assert_eq!(b.servers(80), "2");
    b.fail_server("10.0.0.1");
    b.fail_server("10.0.0.2");
    assert_eq!(b.servers(80), "2=0", "the removed server is not used as the sorry server");
    b.pass_server("10.0.0.1");
    b.pass_server("10.0.0.2");
    assert_eq!(b.servers(80), "2");
    b.monitor.set_drains(DrainList::parse("10.0.0.1").0, b.now);
    b.flush();
    assert_eq!(b.servers(80), "1=0 2", "a graceful drain adds the server again");
}

#[test]
fn status_shows_time_since_drain() {
    let mut b = Fixture::new(&pair(""));
    let shown = |b: &Fixture| {
        let text = Status::of(&b.monitor, 0, 0, b.now + Duration::from_secs(2)).text();
        text.lines().nth(1).unwrap().split_whitespace().take(6).collect::<Vec<_>>().join(" ")
    };
    b.now = b.now + Duration::from_secs(3600);
    b.monitor.set_drains(DrainList::parse("10.0.0.1").0, b.now);
    b.reload(&pair("quorum 2"));
    assert_eq!(shown(&b), "10.0.0.1:80 drained weight 0 for 2s");
    b.monitor.set_drains(DrainList::default(), b.now);
    assert_eq!(shown(&b), "10.0.0.1:80 up weight 1 for 1h");
}

#[test]
fn brake_keeps_the_last_servers_to_fail() {
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let options = Options { brake_percent: Some(50), ..Options::default() };
    let mut b = Fixture::start(&service("10.0.0.100 80", "", &four), &Table::default(), options);
    for host in ["10.0.0.3", "10.0.0.1", "10.0.0.4", "10.0.0.2"] {
        b.fail_server(host);
    }
    assert_eq!(b.servers(80), "2 4");
    let logged_before = b.log.len();
    b.reload(&service("10.0.0.100 80", "", &four));
    assert_eq!((b.servers(80).as_str(), &b.log[logged_before..]), ("2 4", &[][..]), "a reload adds no event");
    b.pass_server("10.0.0.3");
    assert_eq!(b.servers(80), "2 3", "the next server that failed is removed");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1 3");
    assert!(b.log.iter().any(|s| s.contains("BRAKE") && s.contains("2 of them stay")), "{:?}", b.log);
    assert!(b.log.last().unwrap().contains("brake released"), "{:?}", b.log);
}

#[test]
fn startup_events_require_rs_init_notifies() {
    let alpha = service("10.0.0.200 80", "alpha", &[server("10.0.0.3 80", "")]);
    let log = |global: &str| {
        let mut log = Fixture::new(&format!("{global}{}{alpha}", pair(""))).log;
        log.retain(|line| line.contains("real server"));
        log
    };
    let up = |last| format!("10.0.0.100:80: real server 10.0.0.{last}:80 is up");
    assert_eq!(log("global_defs {\n rs_init_notifies\n}\n"), [up(1), up(2)]);
    assert!(log("").is_empty());
}

#[test]
fn brake_releases_when_sorry_server_is_active() {
    let options = Options { brake_percent: Some(25), ..Options::default() };
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let text = service("10.0.0.100 80", "sorry_server 10.0.0.9 80", &four);
    let mut b = Fixture::start(&text, &Table::default(), options);
    let kept = |b: &Fixture| b.monitor.health().services[0].servers.iter().filter(|s| s.kept).count();
    for (host, table, held) in [("10.0.0.1", "2 3 4", 0), ("10.0.0.2", "2 3 4", 1), ("10.0.0.3", "2 3 4", 2)]
    {
        b.fail_server(host);
        assert_eq!((b.servers(80).as_str(), kept(&b)), (table, held));
    }
    b.fail_server("10.0.0.4");
    assert_eq!((b.servers(80).as_str(), kept(&b)), ("9", 0));
    let last = &b.log[b.log.len() - 2..];
    assert!(
        last[0].ends_with("the sorry server takes over") && last[1].contains("brake released"),
        "{last:?}"
    );
    b.pass_server("10.0.0.4");
    assert_eq!((b.servers(80).as_str(), kept(&b)), ("4", 0), "removed servers stay out of the table");
}

#[test]
fn brake_never_adds_a_down_server() {
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let text = service("10.0.0.100 80", "", &four);
    let options = Options { brake_percent: Some(50), ..Options::default() };
    let mut before = Fixture::new(&text);
    ["10.0.0.1", "10.0.0.2", "10.0.0.3"].iter().for_each(|host| before.fail_server(host));
    assert_eq!(before.servers(80), "4");
    let mut b = Fixture::start(&text, &before.table, options);
    assert_eq!(b.servers(80), "4");
    assert!(!b.log.iter().any(|s| s.contains("BRAKE")), "{:?}", b.log);
    b.fail_server("10.0.0.4");
    assert_eq!(b.servers(80), "4", "the brake's limit is already exceeded");
    b.reload(&text);
    assert_eq!(b.servers(80), "4", "a reload adds no failed server");
    let alpha = text.replace("protocol TCP", "protocol TCP \n alpha");
    assert_eq!(
        Fixture::start(&alpha, &Table::default(), options).servers(80),
        "",
        "unchecked servers are not added"
    );
}

#[test]
fn brake_keeps_servers_of_existing_table() {
    let four: Vec<_> = (1..=4).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let text = service("10.0.0.100 80", "", &four);
    let options = Options { brake_percent: Some(50), ..Options::default() };
    let mut b = Fixture::start(&text, &Fixture::new(&text).table, options);
    (1..=4).for_each(|n| b.fail_server(&format!("10.0.0.{n}")));
    assert_eq!(b.servers(80), "3 4");
}

#[test]
fn hold_down_appears_in_events_and_status() {
    let hold = Some(HoldDown { base: Duration::from_secs(6), max: Duration::from_secs(60) });
    let options = Options { hold_down: hold, ..Options::default() };
    let mut b = Fixture::start(&pair(""), &Table::default(), options);
    b.fail_server("10.0.0.1");
    b.pass_server("10.0.0.1");
    b.fail_server("10.0.0.1");
    b.outcomes("10.0.0.1", &[pass(), pass()]);
    assert_eq!(b.servers(80), "2");
    let held = "10.0.0.100:80: real server 10.0.0.1:80 answers again: held down for 6 s more";
    assert_eq!(b.log.iter().filter(|s| s.contains("held")).collect::<Vec<_>>(), [held]);
    let status = Status::of(&b.monitor, 0, 0, b.now);
    let check = &status.services[0].servers[0].checks[0];
    assert_eq!((check.up, check.held_down), (false, Some(5.0)));
    assert!(status.text().contains("last: 1.000 ms, held down for 5 s more\n"), "{}", status.text());
    b.outcomes("10.0.0.1", &[pass(), pass(), pass(), pass(), pass()]);
    assert_eq!(b.servers(80), "1 2");
    let status = Status::of(&b.monitor, 0, 0, b.now);
    assert_eq!(status.services[0].servers[0].checks[0].held_down, None);
}

#[test]
fn slow_start_ramps_weight() {
    let text = pair("").replace("weight 1", "weight 100");
    let options = Options { slow_start: Some(Duration::from_secs(10)), ..Options::default() };
    let mut b = Fixture::start(&text, &Table::default(), options);
    assert_eq!(b.servers(80), "1=100 2=100", "slow start does not apply at startup");
    b.fail_server("10.0.0.1");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1 2=100");
    let mut weights = Vec::new();
    while let Some(when) = b.monitor.deadline() {
        b.monitor.tick(when);
        b.flush();
        weights.push(b.servers(80).split([' ', '=']).nth(1).unwrap().parse::<u32>().unwrap());
        if weights.len() == 20 {
            b.reload(&text);
            assert!(b.servers(80).starts_with("1=5"), "a reload does not end the ramp: {}", b.servers(80));
        }
    }
    assert!(weights.is_sorted());
    assert_eq!((weights.len(), weights.last()), (40, Some(&100)));
}

#[test]
fn status_shows_down_and_drained() {
    let mut b = Fixture::new(&pair(""));
    b.monitor.set_drains(DrainList::parse("10.0.0.1").0, b.now);
    b.fail_server("10.0.0.1");
    let text = Status::of(&b.monitor, 0, 0, b.now).text();
    assert!(text.contains(" DOWN, drained weight 0 "), "{text}");
}

#[test]
fn slow_start_share_round_trips() {
    for (found, full) in [(1, 3), (2, 3), (10, 100), (99, 100), (333, 1000)] {
        let share = u32::from(slow_start::share_of(found, full).unwrap());
        assert_eq!(full * share / 1000, found);
    }
    assert_eq!(
        [
            slow_start::share_of(0, 5),
            slow_start::share_of(5, 5),
            slow_start::share_of(6, 5),
            slow_start::share_of(1, 0)
        ],
        [None; 4]
    );
}

#[test]
fn ha_suspend_follows_the_vip() {
    let vip: std::net::IpAddr = "10.0.0.100".parse().unwrap();
    let mut b = Fixture::new(&pair("ha_suspend"));
    let suspended_with = |b: &Fixture, local: &[std::net::IpAddr]| {
        ha_suspend::to_suspend(b.monitor.config(), &local.iter().copied().collect())
    };
    let rest = suspended_with(&b, &[]);
    assert_eq!(b.monitor.suspend(rest, b.now), [EngineCommand::Stop(0), EngineCommand::Stop(1)]);
    assert_eq!(b.monitor.observe(0, fail(), b.now), None, "a late outcome schedules no attempt");
    let now = b.now;
    let rest = suspended_with(&b, &[vip]);
    assert_eq!(b.monitor.suspend(rest, now), [EngineCommand::Start(0, now), EngineCommand::Start(1, now)]);
    assert!(b.monitor.observe(0, pass(), now).is_some());
}

#[test]
fn dynamic_weight_overrides_configured_weight() {
    let mut b = Fixture::new(&pair(""));
    let pass_with_weight = |weight| Outcome::Pass { latency: Duration::ZERO, weight };
    b.outcomes("10.0.0.1", &[pass_with_weight(Some(RequestedWeight::Is(40)))]);
    assert_eq!(b.servers(80), "1=40 2");
    b.outcomes("10.0.0.1", &[pass_with_weight(Some(RequestedWeight::Added(-9)))]);
    assert_eq!(b.servers(80), "1=0 2", "never below 0");
    b.outcomes("10.0.0.1", &[pass_with_weight(None)]);
    assert_eq!(b.servers(80), "1 2");
}

/// Matches keepalived: with weight 5, requests for 10 and 20 give 25.
#[test]
fn several_dynamic_weights_add_up_their_differences() {
    let check = |name: &str| format!("MISC_CHECK {{ \n misc_path /bin/{name} \n misc_dynamic \n }}");
    let text =
        service("10.0.0.100 80", "", &[server("10.0.0.1 80", &(check("true") + "\n" + &check("false")))]);
    let mut b = Fixture::new(&text.replace("weight 1", "weight 5"));
    let mut weigh = |check, weight: Option<u32>| {
        let weight = weight.map(RequestedWeight::Is);
        let outcome = Outcome::Pass { latency: Duration::ZERO, weight };
        b.monitor.observe(check, outcome, b.now);
        b.flush();
        b.servers(80)
    };
    let asked = [
        (0, Some(10), "1=10"),
        (1, Some(20), "1=25"),
        (0, Some(1), "1=16"),
        (1, Some(0), "1=0"),
        (0, None, "1=0"),
    ];
    for (check, weight, shown) in asked {
        assert_eq!(weigh(check, weight), shown, "check {check} requests {weight:?}");
    }
}

/// The log names the first server of a shared check.
#[test]
fn shared_check_is_named_by_first_server() {
    let b = Fixture::new(&(pair("") + &pair("").replace("100 80", "100 81")));
    let names: Vec<_> = b.monitor.checks().map(|c| b.monitor.server_of(c)).collect();
    assert_eq!(names[0], "10.0.0.100:80: real server 10.0.0.1:80 (and 1 other)");
}

#[test]
fn metrics_use_prometheus_text_format() {
    let mut b = Fixture::new(&pair(""));
    b.pass_server("10.0.0.1");
    b.fail_server("10.0.0.2");
    let status = Status::of(&b.monitor, 3, 100, b.now);
    let text = crate::control::metrics::metrics(&b.monitor, &status);
    let lines = [
        "# HELP tcpcheck_quorum 1 if the virtual server has its quorum.",
        "# TYPE tcpcheck_quorum gauge",
        "tcpcheck_quorum{service=\"10.0.0.100:80\"} 1",
        "# HELP tcpcheck_server_up 1 if the real server is up.",
        "# TYPE tcpcheck_server_up gauge",
        "tcpcheck_server_up{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 1",
        "tcpcheck_server_up{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 0",
        "# HELP tcpcheck_server_weight Weight of the real server while it is up.",
        "# TYPE tcpcheck_server_weight gauge",
        "tcpcheck_server_weight{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 1",
        "tcpcheck_server_weight{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 1",
        "# HELP tcpcheck_server_drained 1 if the real server is drained.",
        "# TYPE tcpcheck_server_drained gauge",
        "tcpcheck_server_drained{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 0",
        "tcpcheck_server_drained{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 0",
        "# HELP tcpcheck_server_suspected 1 if new clients are diverted from the real server.",
        "# TYPE tcpcheck_server_suspected gauge",
        "tcpcheck_server_suspected{service=\"10.0.0.100:80\",server=\"10.0.0.1:80\"} 0",
        "tcpcheck_server_suspected{service=\"10.0.0.100:80\",server=\"10.0.0.2:80\"} 0",
        "# HELP tcpcheck_tries_total Check attempts since startup.",
        "# TYPE tcpcheck_tries_total counter",
        "tcpcheck_tries_total{result=\"passed\"} 1",
        "tcpcheck_tries_total{result=\"failed\"} 2",
        "# HELP tcpcheck_in_flight Check attempts in progress.",
        "# TYPE tcpcheck_in_flight gauge",
        "tcpcheck_in_flight 3",
        "# HELP tcpcheck_latency_seconds Duration of passed check attempts.",
        "# TYPE tcpcheck_latency_seconds histogram",
        "tcpcheck_latency_seconds_bucket{le=\"0.0001\"} 0",
    ];
    let end = "tcpcheck_latency_seconds_bucket{le=\"10\"} 1\ntcpcheck_latency_seconds_bucket{le=\"+Inf\"} 1\n\
               tcpcheck_latency_seconds_sum 0.001\ntcpcheck_latency_seconds_count 1\n";
    assert!(text.starts_with(&(lines.join("\n") + "\n")) && text.contains(end), "{text}");
    b.reload(&pair("").replace("10.0.0.", "10.1.0."));
    let mut status = Status::of(&b.monitor, 0, 0, b.now);
    let after = crate::control::metrics::metrics(&b.monitor, &status);
    let mut tries = lines.iter().filter(|line| line.starts_with("tcpcheck_tries"));
    assert!(
        tries.all(|line| after.contains(line)) && after.contains(end),
        "counters survive a reload: {after}"
    );
    status.services[0].name = "group \"web\"".to_owned();
    let text = crate::control::metrics::metrics(&b.monitor, &status);
    assert!(text.contains("tcpcheck_quorum{service=\"group \\\"web\\\"\"} 1\n"), "{text}");
}

#[test]
fn virtual_server_names_are_unique() {
    let tcp = service("10.0.0.100 53", "", &[server("10.0.0.1 53", "")]);
    let marks = service("fwmark 7", "", &[server("10.0.0.1 0", "")])
        + &service("fwmark 7", "ip_family inet6", &[server("fd00::1 0", "")]);
    let config = config(&(tcp.clone() + &tcp.replace("protocol TCP", "protocol UDP") + &marks));
    let names: Vec<_> = config.virtual_servers.iter().map(name).collect();
    assert_eq!(names, ["10.0.0.100:53", "10.0.0.100:53/udp", "fwmark 7", "fwmark 7 IPv6"]);
}

#[test]
fn status_shows_last_outage_of_recovered_server() {
    let mut b = Fixture::new(&pair(""));
    b.fail_server("10.0.0.2");
    b.pass_server("10.0.0.2");
    let now = b.now + Duration::from_secs(60);
    let status = Status::of(&b.monitor, 0, 0, now);
    let death = status.services[0].servers[1].died.clone().unwrap();
    assert_eq!((death.since, death.reason.as_str()), (62.0, "connection refused"));
    assert!(status.text().contains("died 1m ago: connection refused"), "{}", status.text());
    assert_eq!(status.services[0].servers[0].died, None);
}
