//! Servers that look dead before a check has failed.

use super::*;

#[test]
fn a_server_that_looks_dead_gets_no_new_clients_until_a_check_passes() {
    let seen = |active, inactive| Connections { active, inactive };
    let mut b = Bench::new(&pair("persistence_timeout 60").replace("lb_algo rr", "lb_algo sh"));
    b.live("10.0.0.1");
    b.live("10.0.0.2");
    assert_eq!(b.monitor.look(0, &[seen(1, 5), seen(0, 5)], b.now), [0; 0], "connections end");
    assert_eq!(b.monitor.look(0, &[seen(4, 5), seen(1, 9)], b.now), [0], "none ends at the first server");
    let mut early = |check, outcome| {
        let next = b.monitor.observe_early(check, &outcome, b.now);
        b.flush();
        let flags = b.table.services.values().next().unwrap().service.flags;
        (b.servers(80), next.is_some(), flags == ServiceFlags::SCHED_1)
    };
    assert_eq!(early(0, fail()), ("1 2".to_owned(), true, false), "once may be an accident");
    assert_eq!(early(0, fail()), ("1=0 2".to_owned(), true, true));
    early(1, fail());
    assert_eq!(early(1, fail()).0, "1=0 2", "never the last one");
    assert_eq!(early(1, pass()), ("1=0 2".to_owned(), false, true));
    b.outcomes("10.0.0.1", &[fail()]);
    assert_eq!(b.servers(80), "1=0 2", "its retries go on");
    b.live("10.0.0.1");
    assert_eq!(b.servers(80), "1 2");
    assert_eq!(
        &b.said[b.said.len() - 2..],
        [
            "10.0.0.100:80: real server 10.0.0.1:80 is suspected: connection refused: no new clients until a check \
             passes; those that persistence binds to it stay, unless expire_quiescent_template is 1",
            "10.0.0.100:80: real server 10.0.0.1:80 is no longer suspected"
        ]
    );
}

#[test]
fn long_connections_cost_few_early_checks() {
    let mut b = Bench::new(&pair(""));
    b.live("10.0.0.1");
    let look = |b: &mut Bench, n: u32| {
        b.now = b.now + Duration::from_millis(500);
        b.monitor.look(0, &[Connections { active: n, inactive: 0 }, Connections::default()], b.now).len()
    };
    let checks: usize = (1..=120).map(|n| look(&mut b, n)).sum();
    assert!((6..=12).contains(&checks), "{checks} in a minute");
}

#[test]
fn no_more_servers_are_suspected_than_half_and_than_the_brake_lets_go() {
    let six: Vec<_> = (1..=6).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    let text = service("10.0.0.100 80", "", &six);
    for (brake_percent, suspected, with_a_dead_one) in
        [(None, "1=0 2=0 3=0 4 5 6", "1=0 2=0 3 4 5"), (Some(34), "1=0 2=0 3 4 5 6", "1=0 2 3 4 5")]
    {
        let options = Options { brake_percent, ..Options::default() };
        let mut b = Bench::start(&text, &Table::default(), options);
        (1..=6).for_each(|n| b.live(&format!("10.0.0.{n}")));
        for check in [0, 1, 2, 3, 4, 5, 0, 1, 2, 3, 4, 5] {
            b.monitor.observe_early(check, &fail(), b.now);
            b.flush();
        }
        assert_eq!(b.servers(80), suspected, "{brake_percent:?}");
        b.die("10.0.0.6");
        assert_eq!(b.servers(80), with_a_dead_one, "{brake_percent:?}");
    }
}

#[test]
fn an_early_try_waits_as_long_as_its_server_usually_needs() {
    let patience = |text: &str, latency, failures| {
        let mut b = Bench::new(text);
        b.outcomes("10.0.0.1", &[Outcome::pass(Duration::from_millis(latency))]);
        for _ in 0..failures {
            b.monitor.observe_early(0, &fail(), b.now);
        }
        let Patience { kernel, all, .. } = b.monitor.early_patience(b.monitor.check(0).unwrap());
        (kernel.as_millis(), all.as_millis())
    };
    let page = pair("").replace("TCP_CHECK {", "HTTP_GET { \n url { \n path / \n status_code 200 \n }");
    // The file allows 5 s.
    for (latency, kernel, program) in
        [(1, 100, 1000), (120, 480, 1000), (600, 1000, 2400), (3000, 1000, 5000)]
    {
        assert_eq!(patience(&page, latency, 1), (kernel, program));
        assert_eq!(
            patience(&pair(""), latency, 1),
            (kernel, kernel),
            "where a second passed, this host was slow"
        );
        assert_eq!(patience(&pair(""), latency, 2), (1000, 1000), "it is suspected");
        let bound = patience(&pair("persistence_timeout 600"), latency, 1);
        assert_eq!(bound, (1000, 1000), "its clients would stay elsewhere");
    }
}

#[test]
fn the_wait_for_a_host_that_was_gone_is_not_its_usual_time() {
    let took = |millis| Outcome::pass(Duration::from_millis(millis));
    let mut b = Bench::new(&pair(""));
    let mut silence_after = |outcomes: &[Outcome]| {
        b.outcomes("10.0.0.1", outcomes);
        b.monitor.early_patience(b.monitor.check(0).unwrap()).kernel.as_millis()
    };
    assert_eq!(silence_after(&[took(1), fail(), fail(), took(3000)]), 100);
    assert_eq!(silence_after(&[took(150)]), 600, "it has come back slower");
}

#[test]
fn the_connections_of_a_real_server_are_those_of_all_its_services() {
    let group = "virtual_server_group g { \n 10.0.0.100 80 \n 10.0.0.101 80 \n }\n";
    let other = service("10.0.0.102 80", "", &[server("10.0.0.3 80", "")]);
    let b = Bench::new(&format!("{group}{}{other}", pair("").replace("10.0.0.100 80", "group g")));
    let mut counts = Counts::new(&b.monitor);
    let listed = "TCP  0A000064:0050 rr\n -> 0A000002:0050 Route 1 2 3\n -> 0A000001:0050 Route 1 4 5\n\
                  TCP  0A000063:0050 rr\n -> 0A000002:0050 Route 1 9 9\n\
                  TCP  0A000065:0050 rr\n -> 0A000002:0050 Route 1 10 20\n -> 0A000009:0050 Route 1 9 9\n\
                  TCP  0A000066:0050 rr\n -> 0A000003:0050 Route 1 0 7\n";
    listed.lines().for_each(|line| counts.take(line, b.monitor.config()));
    let seen = |active, inactive| Connections { active, inactive };
    assert_eq!(counts.seen, [vec![seen(4, 5), seen(12, 23)], vec![seen(0, 7)]]);
}
