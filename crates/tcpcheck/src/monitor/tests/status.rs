//! Tests of the names, states and connection counts that the status and the log show.

use super::*;

#[test]
fn status_shows_time_since_drain() {
    let mut b = Fixture::new(&pair(""));
    let shown = |b: &Fixture| {
        let text = render(&snapshot(&b.monitor, 0, 0, true, b.now + Duration::from_secs(2)));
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
fn status_shows_down_and_drained() {
    let mut b = Fixture::new(&pair(""));
    b.monitor.set_drains(DrainList::parse("10.0.0.1").0, b.now);
    b.fail_server("10.0.0.1");
    let text = render(&snapshot(&b.monitor, 0, 0, true, b.now));
    assert!(text.contains(" DOWN, drained weight 0 "), "{text}");
}

#[test]
fn status_shows_last_outage_of_recovered_server() {
    let mut b = Fixture::new(&pair(""));
    b.fail_server("10.0.0.2");
    b.pass_server("10.0.0.2");
    let now = b.now + Duration::from_secs(60);
    let status = snapshot(&b.monitor, 0, 0, true, now);
    let death = status.services[0].servers[1].died.clone().unwrap();
    assert_eq!((death.since, death.reason.as_str()), (62.0, "connection refused"));
    assert!(render(&status).contains("last failed 1m ago: connection refused"), "{}", render(&status));
    assert_eq!(status.services[0].servers[0].died, None);
}

/// The log names the first server of a shared check.
#[test]
fn shared_check_is_named_by_first_server() {
    let b = Fixture::new(&(pair("") + &pair("").replace("100 80", "100 81")));
    let names: Vec<_> = b.monitor.checks.iter().map(|c| b.monitor.server_of(c)).collect();
    assert_eq!(names[0], "10.0.0.100:80: real server 10.0.0.1:80 (and 1 other)");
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
fn connections_are_summed_over_all_services_of_a_group() {
    let group = "virtual_server_group g { \n 10.0.0.100 80 \n 10.0.0.101 80 \n }\n";
    let other = service("10.0.0.102 80", "", &[server("10.0.0.3 80", "")]);
    let b = Fixture::new(&format!("{group}{}{other}", pair("").replace("10.0.0.100 80", "group g")));
    let mut counts = Counts::new(b.monitor.services());
    let listed = "TCP  0A000064:0050 rr\n -> 0A000002:0050 Route 1 2 3\n -> 0A000001:0050 Route 1 4 5\n\
                  TCP  0A000063:0050 rr\n -> 0A000002:0050 Route 1 9 9\n\
                  TCP  0A000065:0050 rr\n -> 0A000002:0050 Route 1 10 20\n -> 0A000009:0050 Route 1 9 9\n\
                  TCP  0A000066:0050 rr\n -> 0A000003:0050 Route 1 0 7\n";
    listed.lines().for_each(|line| counts.take(line, b.monitor.config()));
    let seen = |active, inactive| Connections { active, inactive };
    assert_eq!(counts.seen, [vec![seen(4, 5), seen(12, 23)], vec![seen(0, 7)]]);
}
