//! Tests of which suspects are diverted.

mod overdue_checks;

use super::*;

impl Fixture {
    /// Sets the suspicion of a check and returns the servers of port 80.
    fn suspect(&mut self, check: u32, reason: Option<Reason>) -> String {
        self.monitor.set_suspicion(check, reason);
        self.monitor.checks.set_has_witness(check, true);
        self.flush();
        self.servers(80)
    }
}

/// Returns a service on port 80 with these configuration lines and one server per weight.
fn weighted(scheduler: &str, lines: &str, weights: &[u32]) -> String {
    let server =
        |(n, weight)| server(&format!("10.0.0.{n} 80"), "").replace("weight 1", &format!("weight {weight}"));
    let servers: Vec<_> = (1..).zip(weights).map(server).collect();
    service("10.0.0.100 80", lines, &servers).replace("lb_algo rr", &format!("lb_algo {scheduler}"))
}

fn is_diverted(text: &str, reason: Reason) -> bool {
    Fixture::new(text).suspect(0, Some(reason)).starts_with("1=0")
}

#[test]
fn a_suspect_gets_no_new_clients_until_a_check_passes() {
    let mut b = Fixture::new(&weighted("sh", "persistence_timeout 60", &[1, 1]));
    b.pass_server("10.0.0.1");
    b.pass_server("10.0.0.2");
    let has_fallback =
        |b: &Fixture| b.table().services.values().next().unwrap().service.flags == ServiceFlags::SCHED_1;
    assert_eq!(b.suspect(0, Some(Reason::Refused)), "1=0 2");
    assert!(has_fallback(&b));
    assert_eq!(b.suspect(1, Some(Reason::Refused)), "1=0 2", "the last server is never diverted");
    assert_eq!(b.suspect(1, None), "1=0 2");
    b.outcomes("10.0.0.1", &[fail()]);
    assert_eq!(b.servers(80), "1=0 2", "the server stays diverted during its retries");
    b.pass_server("10.0.0.1");
    assert_eq!(b.servers(80), "1 2");
    assert!(!has_fallback(&b));
    assert_eq!(
        &b.log[b.log.len() - 2..],
        [
            "10.0.0.100:80: real server 10.0.0.1:80 is suspected: connection refused: no new clients until a check \
             passes; those that persistence binds to it stay, unless expire_quiescent_template is 1",
            "10.0.0.100:80: real server 10.0.0.1:80 is no longer suspected"
        ]
    );
}

#[test]
fn the_evidence_needed_depends_on_the_cost_of_moving_a_client() {
    for (schedulers, lines, weight, on_silence, on_refusal) in [
        ("rr wrr lc wlc sed nq twos", "", 10, true, true),
        ("rr wrr lc wlc sed nq twos", "persistence_timeout 60", 10, false, true),
        ("mh lblc lblcr ovf", "", 10, false, true),
        ("mh", "mh-port", 10, true, true),
        ("mh", "mh-port \n persistence_timeout 60", 10, false, true),
        ("sh", "sh-port", 1, false, true),
        ("sh", "", 1, false, true),
        ("sh dh fo", "", 10, false, false),
        ("dh fo", "", 1, false, false),
    ] {
        for scheduler in schedulers.split(' ') {
            let text = weighted(scheduler, lines, &[weight; 3]);
            let diverted = [Reason::TimedOut, Reason::Refused].map(|reason| is_diverted(&text, reason));
            assert_eq!(diverted, [on_silence, on_refusal], "{scheduler} {lines} weight {weight}");
        }
    }
}

#[test]
fn silence_does_not_move_hashed_udp_flows() {
    let text = weighted("mh", "mh-port", &[1, 1]).replace("protocol TCP", "protocol UDP");
    let mut b = Fixture::new(&text);
    for (reason, expected) in [(Reason::TimedOut, false), (Reason::Refused, true)] {
        b.suspect(0, Some(reason));
        assert_eq!(b.monitor.server(ServerId { vs: 0, rs: 0 }).health().suspected, expected);
    }
}

#[test]
fn silence_diverts_a_persistent_service_only_while_no_session_moves() {
    for (scheduler, expected) in [("rr", "1=0 2"), ("wlc", "1=0 2"), ("sh", "1 2"), ("mh", "1 2")] {
        let mut b = Fixture::new(&weighted(scheduler, "persistence_timeout 60", &[1, 1]));
        b.monitor.set_keeps_bound_clients(true);
        assert_eq!(b.suspect(0, Some(Reason::TimedOut)), expected, "{scheduler}");
        b.monitor.set_keeps_bound_clients(false);
        b.flush();
        assert_eq!(b.servers(80), "1 2", "{scheduler}");
    }
}

#[test]
fn sticky_suspect_keeps_its_weight_while_the_sysctl_is_borrowed() {
    for (lines, expected) in [("persistence_timeout 60", "1 2"), ("", "1=0 2")] {
        let sticky = [server("10.0.0.3 80", ""), server("10.0.0.4 80", "")];
        let text =
            weighted("rr", lines, &[1, 1]) + &service("10.0.0.100 81", "persistence_timeout 60", &sticky);
        let options = Options { reset_after: Some(Duration::from_secs(30)).into(), ..Options::default() };
        let mut b = Fixture::start(&text, &Table::default(), options);
        assert_eq!(b.suspect(0, Some(Reason::Refused)), "1=0 2");

        b.fail_server("10.0.0.3");
        assert_eq!((b.cycle.sysctls.template, b.servers(80).as_str()), (true, expected), "{lines}");
        b.pass_server("10.0.0.3");
        assert_eq!((b.cycle.sysctls.template, b.servers(80).as_str()), (false, "1=0 2"), "{lines}");
    }
}

#[test]
fn ten_seconds_of_silence_are_strong_evidence() {
    let mut b = Fixture::new(&weighted("mh", "", &[1, 1]).replace("retry 1 \n delay", "retry 3 \n delay"));
    b.pass_server("10.0.0.1");
    b.suspect(0, Some(Reason::TimedOut));
    let tables = [(); 2].map(|()| {
        let end = b.monitor.checks.get(0).unwrap().state.due() + Duration::from_secs(5);
        b.monitor.observe(0, Outcome::Fail(Reason::TimedOut), end);
        b.flush();
        b.servers(80)
    });
    assert_eq!(tables, ["1 2", "1=0 2"], "after 5 s and after 11 s");
}

#[test]
fn half_of_the_weight_and_the_quorum_stay_in_service() {
    for (lines, weights, expected) in [
        ("", &[9, 1][..], false),
        ("", &[1, 9], true),
        ("", &[4, 1, 1, 1], false),
        ("", &[3, 1, 1, 1], true),
        ("quorum 3", &[1, 1, 1], true),
        ("quorum 3 \n sorry_server 10.0.0.9 80", &[1, 1, 1], false),
        ("quorum 2 \n sorry_server 10.0.0.9 80", &[1, 1, 1], true),
    ] {
        let text = weighted("wrr", lines, weights);
        assert_eq!(is_diverted(&text, Reason::Refused), expected, "{lines} {weights:?}");
    }
}

#[test]
fn a_shared_server_is_diverted_only_in_the_services_where_that_is_harmless() {
    let sticky = weighted("mh", "", &[1, 1]).replace("10.0.0.100 80", "10.0.0.100 81").replace("DR", "NAT");
    let mut b = Fixture::new(&(pair("") + &sticky));
    assert_eq!(b.suspect(0, Some(Reason::TimedOut)), "1=0 2");
    assert_eq!(b.servers(81), "1 2");
    b.suspect(0, Some(Reason::Refused));
    assert_eq!(b.servers(81), "1=0 2");
}

#[test]
fn diversions_are_limited_by_half_the_weight_and_by_the_brake() {
    let text = weighted("rr", "", &[1; 6]);
    for (brake_percent, suspected, with_a_dead_one) in
        [(None, "1=0 2=0 3=0 4 5 6", "1=0 2=0 3 4 5"), (Some(34), "1=0 2=0 3 4 5 6", "1=0 2 3 4 5")]
    {
        let options = Options { brake_percent, ..Options::default() };
        let mut b = Fixture::start(&text, &Table::default(), options);
        (1..=6).for_each(|n| b.pass_server(&format!("10.0.0.{n}")));
        (0..6).for_each(|check| drop(b.suspect(check, Some(Reason::Refused))));
        assert_eq!(b.servers(80), suspected, "{brake_percent:?}");
        b.fail_server("10.0.0.6");
        assert_eq!(b.servers(80), with_a_dead_one, "{brake_percent:?}");
    }
}

#[test]
fn silence_without_a_witness_changes_no_hash() {
    for (scheduler, lines, expected) in [("mh", "mh-port", "1 2"), ("rr", "", "1=0 2")] {
        let mut b = Fixture::new(&weighted(scheduler, lines, &[1, 1]));
        b.monitor.set_suspicion(0, Some(Reason::TimedOut));
        b.flush();
        assert_eq!(b.servers(80), expected, "{scheduler}");
    }
}
