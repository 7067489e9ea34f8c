//! Tests of how outcomes take servers and quorums up and down.

use super::*;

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
    assert_eq!(b.monitor.checks.iter().count(), 1);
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
    assert_eq!(b.monitor.checks.iter().count(), 2);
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
    let status = snapshot(&b.monitor, 0, 0, true, b.now);
    let check = &status.services[0].servers[0].checks[0];
    assert_eq!((check.up, check.held_down), (false, Some(5.0)));
    assert!(render(&status).contains("last: 1.000 ms, held down for 5 s more\n"), "{}", render(&status));
    b.outcomes("10.0.0.1", &[pass(), pass(), pass(), pass(), pass()]);
    assert_eq!(b.servers(80), "1 2");
    let status = snapshot(&b.monitor, 0, 0, true, b.now);
    assert_eq!(status.services[0].servers[0].checks[0].held_down, None);
}

#[test]
fn ha_suspend_follows_the_vip() {
    let vip: std::net::IpAddr = "10.0.0.100".parse().unwrap();
    let mut b = Fixture::new(&pair("ha_suspend"));
    let suspended_with = |b: &Fixture, local: &[std::net::IpAddr]| {
        check::ha_suspend::to_suspend(b.monitor.config(), &local.iter().copied().collect())
    };
    let rest = suspended_with(&b, &[]);
    assert_eq!(b.monitor.suspend(rest, b.now), [EngineCommand::Stop(0), EngineCommand::Stop(1)]);
    assert_eq!(b.monitor.observe(0, fail(), b.now).next_attempt, None, "a late outcome schedules no attempt");
    let now = b.now;
    let rest = suspended_with(&b, &[vip]);
    assert_eq!(b.monitor.suspend(rest, now), [EngineCommand::Start(0, now), EngineCommand::Start(1, now)]);
    assert!(b.monitor.observe(0, pass(), now).next_attempt.is_some());
}

#[test]
fn settle_returns_a_change_together_with_its_event_and_only_once() {
    let mut b = Fixture::new(&pair(""));
    b.monitor.observe(0, fail(), b.now);
    b.monitor.observe(0, fail(), b.now);

    let [first, second] = [b.monitor.settle(), b.monitor.settle()];

    assert_eq!((first.services.len(), first.reports.events.len()), (1, 1));
    assert_eq!((second.services.len(), second.reports.events.len()), (0, 0));
}
