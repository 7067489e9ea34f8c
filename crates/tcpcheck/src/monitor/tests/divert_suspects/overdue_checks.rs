//! Tests of `--suspect-after`.

use std::collections::BTreeSet;

use lvs_protocol::tcpcheck::DrainMode;

use super::*;
use crate::config::per_service::{self, PerService};

const LIMIT: &str = "500ms";

fn limits(values: &str) -> PerService<Duration> {
    PerService::new(&Vec::from_iter(
        values.split_whitespace().map(|text| per_service::duration(text).unwrap()),
    ))
}

impl Fixture {
    /// Starts with these values of `--suspect-after`, and lets each check pass quickly.
    fn suspecting_after(values: &str, text: &str, options: Options) -> Self {
        let mut b =
            Self::start(text, &Table::default(), Options { suspect_after: limits(values), ..options });
        for check in 0..b.monitor.checks.end() as u32 {
            b.monitor.observe(check, pass(), b.now);
        }
        b.flush();
        b.log.clear();
        b
    }

    /// Reports the wait of a check's open attempt, and returns the servers of port 80.
    fn wait_for(&mut self, check: u32, millis: u64) -> String {
        self.monitor.observe_wait(check, Duration::from_millis(millis));
        self.flush();
        self.servers(80)
    }
}

fn started(text: &str) -> Fixture {
    Fixture::suspecting_after(LIMIT, text, Options::default())
}

#[test]
fn overdue_server_gets_no_new_clients_until_an_attempt_passes() {
    let mut b = started(&pair(""));
    assert_eq!([b.wait_for(0, 499), b.wait_for(0, 500)], ["1 2", "1=0 2"]);

    b.wait_for(0, 4250);
    b.outcomes("10.0.0.1", &[Outcome::Fail(Reason::SlowPage)]);
    let status = snapshot(&b.monitor, 0, 0, true, b.now);
    let server = &status.services[0].servers[0];
    assert_eq!((server.up, server.suspected.as_deref()), (true, Some("a check has waited for 4.25 s")));

    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1 2");
    assert_eq!(
        b.log,
        [
            "10.0.0.100:80: real server 10.0.0.1:80 is suspected: a check has waited for 0.50 s: no new clients \
             until a check passes",
            "10.0.0.100:80: real server 10.0.0.1:80 is no longer suspected"
        ]
    );
}

#[test]
fn server_in_a_slow_start_does_not_take_all_clients() {
    let options = Options { slow_start: Some(Duration::from_secs(10)), ..Options::default() };
    let mut b = Fixture::suspecting_after(LIMIT, &weighted("wrr", "", &[100, 100]), options);
    b.fail_server("10.0.0.2");
    b.pass_server("10.0.0.2");
    assert!(b.wait_for(0, 500).starts_with("1=100 "));

    while let Some(when) = b.monitor.deadline() {
        b.monitor.advance_slow_starts(when);
        b.flush();
    }
    assert_eq!(b.servers(80), "1=0 2=100");
}

/// The first server is overdue. Each of the others is quick (`q`), has passed slowly (`s`), is overdue too (`o`), is
/// retrying (`r`), is down (`x`) or is drained (`d`).
#[test]
fn overdue_server_is_diverted_only_while_half_of_the_weight_is_quick() {
    for (weights, others, expected) in [
        (&[1, 1][..], "q", true),
        (&[1, 1], "s", false),
        (&[1, 1], "o", false),
        (&[1, 1], "r", false),
        (&[1, 1, 1], "qs", false),
        (&[1, 2, 1], "qs", true),
        (&[1, 1, 1, 1], "qqo", true),
        (&[1, 1, 1, 1], "qoo", false),
        (&[1, 1, 1, 1], "qqx", true),
        (&[1, 1, 1, 1], "qxx", false),
        (&[1, 1, 1, 1], "qdd", true),
        (&[1, 1, 0, 0], "qss", true),
    ] {
        let mut b = started(&weighted("wrr", "", weights));
        b.wait_for(0, 500);
        for (check, state) in (1..).zip(others.chars()) {
            let host = format!("10.0.0.{}", check + 1);
            match state {
                's' => b.outcomes(&host, &[Outcome::pass(Duration::from_millis(501))]),
                'o' => _ = b.wait_for(check, 500),
                'r' => b.outcomes(&host, &[fail()]),
                'x' => b.fail_server(&host),
                'd' => {
                    let drains = b.monitor.drains().clone().with(host.parse().unwrap(), DrainMode::Graceful);
                    b.monitor.set_drains(drains, b.now);
                }
                _ => {}
            }
        }
        b.flush();
        assert_eq!(b.servers(80).starts_with("1=0"), expected, "{weights:?} {others}");
    }
}

#[test]
fn overdue_check_is_weak_evidence_however_long_it_waits() {
    for (scheduler, lines, keeps_bound_clients, expected) in [
        ("wlc", "", false, "1=0 2"),
        ("rr", "persistence_timeout 60", true, "1=0 2"),
        ("rr", "persistence_timeout 60", false, "1 2"),
        ("mh", "mh-port", true, "1 2"),
        ("sh", "", true, "1 2"),
    ] {
        let mut b = started(&weighted(scheduler, lines, &[1, 1]));
        b.monitor.set_keeps_bound_clients(!keeps_bound_clients);
        b.wait_for(0, 60_000);
        b.monitor.set_keeps_bound_clients(keeps_bound_clients);
        b.flush();
        assert_eq!(b.servers(80), expected, "{scheduler} {lines}");
    }
}

#[test]
fn failed_probe_takes_precedence_and_needs_no_quick_peers() {
    let options = Options { brake_percent: Some(25), ..Options::default() };
    let mut b = Fixture::suspecting_after(LIMIT, &weighted("rr", "", &[1; 4]), options);
    assert_eq!(b.wait_for(0, 500), "1=0 2 3 4");
    assert_eq!(b.suspect(1, Some(Reason::Refused)), "1 2=0 3 4");
    assert_eq!(b.wait_for(2, 500), "1 2=0 3 4");
}

#[test]
fn services_that_share_a_check_have_their_own_limits() {
    let on_port = |port: &str| pair("").replace("10.0.0.100 80", port).replace("DR", "NAT");
    let text = pair("") + &on_port("10.0.0.100 81") + &on_port("10.0.0.100 82");
    let mut b = Fixture::suspecting_after("10.0.0.100:80=500ms 10.0.0.100:81=2s", &text, Options::default());
    assert_eq!(b.monitor.checks.end(), 2);

    for (millis, expected) in [(500, ["1=0 2", "1 2", "1 2"]), (2000, ["1=0 2", "1=0 2", "1 2"])] {
        b.wait_for(0, millis);
        assert_eq!([80, 81, 82].map(|port| b.servers(port)), expected);
    }
}

#[test]
fn udp_check_that_expects_no_reply_is_neither_overdue_nor_slow() {
    let servers = ["10.0.0.1 80", "10.0.0.2 80"].map(|address| server(address, "UDP_CHECK { \n }"));
    let mut b = started(&service("10.0.0.100 80", "", &servers));
    assert_eq!([b.wait_for(0, 5000), b.wait_for(2, 5000)], ["1 2"; 2]);
    assert_eq!(b.wait_for(1, 500), "1=0 2");
}

#[test]
fn diversion_survives_a_reload_and_ends_with_its_option_or_its_checks() {
    let ends: [fn(&mut Fixture); 3] = [
        |b| {
            b.monitor.set_options(Options::default());
            b.reload(&pair(""));
        },
        |b| _ = b.monitor.suspend(BTreeSet::from([0]), b.now),
        |b| b.monitor.forget_overdue_checks(),
    ];
    for end in ends {
        let mut b = started(&pair(""));
        b.wait_for(0, 500);
        b.reload(&pair(""));
        assert_eq!(b.servers(80), "1=0 2");

        end(&mut b);
        b.flush();
        assert_eq!(b.servers(80), "1 2");
        assert!(!b.monitor.has_overdue_server());
    }
}

#[test]
fn slow_check_causes_no_table_update_while_no_server_is_overdue() {
    let mut b = started(&pair(""));
    b.monitor.observe(0, Outcome::pass(Duration::from_secs(1)), b.now);
    b.monitor.observe_wait(0, Duration::from_secs(2));
    assert!(!b.monitor.has_changes());
}
