//! Tests of the rule that a failed `--via vip` probe counts only if the probe works for another server.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::random_steps::{Step, any_step};
use super::*;
use crate::config::options::Via;

/// How a real server responds to the probe, and at its own address.
#[derive(Clone, Copy)]
struct Host(bool, bool);

const HEALTHY: Host = Host(true, true);
/// The server lacks the VIP, or has a firewall.
const SILENT_VIP: Host = Host(false, true);
const LISTENS_ON_VIP: Host = Host(true, false);
const DEAD: Host = Host(false, false);

fn options() -> Options {
    Options { via: Via::Vip, keeps_last_server: true, may_ignore_probes: true, ..Options::default() }
}

fn file(count: usize, more: &str) -> String {
    let servers: Vec<_> = (1..=count).map(|n| server(&format!("10.0.0.{n} 80"), "")).collect();
    service("10.0.0.100 80", more, &servers)
}

fn start(count: usize) -> Fixture {
    Fixture::start(&file(count, ""), &Table::default(), options())
}

/// Runs the checks on their schedule for a minute, and returns the servers in the table.
fn run(b: &mut Fixture, hosts: &[Host]) -> String {
    run_for(b, 60, hosts)
}

fn run_for(b: &mut Fixture, seconds: u64, hosts: &[Host]) -> String {
    b.run_checks(Duration::from_secs(seconds), |id, task| {
        let Host(on_vip, on_own) = hosts[id.rs as usize];
        let passes = if matches!(task, Task::Vip(_)) { on_vip } else { on_own };
        if passes { pass() } else { Outcome::Fail(Reason::TimedOut) }
    });
    b.servers(80)
}

fn restart(b: &mut Fixture, count: usize) {
    let config = config(&file(count, ""));
    b.monitor = Monitor::start(config, options(), b.monitor.saved_state(), b.table(), 1, b.now).0;
    b.flush();
    b.log.clear();
}

fn has_logged(b: &Fixture, text: &str) -> bool {
    b.log.iter().any(|line| line.contains(text))
}

#[test]
fn server_without_the_vip_stays_out_until_it_has_it() {
    let mut b = start(2);
    assert_eq!(run(&mut b, &[SILENT_VIP, HEALTHY]), "2");
    restart(&mut b, 2);
    for other in [HEALTHY, DEAD, HEALTHY] {
        assert_eq!(run(&mut b, &[SILENT_VIP, other]), "2");
    }
    assert!(!has_logged(&b, "10.0.0.1:80 is up"), "{:?}", b.log);
    assert_eq!(run(&mut b, &[HEALTHY, HEALTHY]), "1 2");
    assert!(b.probe_warnings.is_empty());
}

#[test]
fn firewall_on_all_servers_removes_none() {
    for count in [1, 3] {
        for first in [SILENT_VIP, HEALTHY] {
            let mut b = start(count);
            let all = run(&mut b, &[first; 3]);
            assert_eq!(run(&mut b, &[SILENT_VIP; 3]), all);
            assert!(!has_logged(&b, "is down"), "{:?}", b.log);
            assert_eq!(b.probe_warnings.len(), 1);
        }
    }
}

#[test]
fn ignored_probe_that_has_passed_fails_the_status_until_a_restart() {
    let is_healthy_with = |b: &mut Fixture, host| {
        assert_eq!(run(b, &[host; 2]), "1 2");
        snapshot(&b.monitor, 0, 1, true, b.now).is_healthy()
    };
    let mut b = start(2);
    assert!(is_healthy_with(&mut b, SILENT_VIP), "a firewall from the start");
    assert!(is_healthy_with(&mut b, HEALTHY));
    assert!(!is_healthy_with(&mut b, SILENT_VIP));
    run(&mut b, &[DEAD; 2]);
    assert!(!b.monitor.is_vip_unreachable(0), "the lost quorum has its own alert");
    b.reload(&file(2, ""));
    assert!(!is_healthy_with(&mut b, SILENT_VIP));
    restart(&mut b, 2);
    assert!(is_healthy_with(&mut b, SILENT_VIP));
}

#[test]
fn probe_that_was_blocked_at_first_must_pass_for_30_seconds_before_an_alarm() {
    for (first, seconds, expected) in [(SILENT_VIP, 25, false), (SILENT_VIP, 45, true), (DEAD, 15, true)] {
        let mut b = start(2);
        run(&mut b, &[first; 2]);
        // Separate periods do not add up.
        for _ in 0..2 {
            b.reload(&file(2, ""));
            run_for(&mut b, seconds, &[HEALTHY; 2]);
            assert_eq!(run(&mut b, &[SILENT_VIP; 2]), "1 2");
            assert_eq!(b.monitor.is_vip_unreachable(0), expected, "{seconds} s");
        }
    }
}

#[test]
fn firewall_that_reaches_the_servers_in_turn_ends_with_all_in_service() {
    let mut b = start(3);
    assert_eq!(run(&mut b, &[SILENT_VIP, HEALTHY, DEAD]), "2");
    assert_eq!(run(&mut b, &[SILENT_VIP, SILENT_VIP, DEAD]), "1 2");
    assert_eq!(run(&mut b, &[DEAD, SILENT_VIP, SILENT_VIP]), "2 3");
}

#[test]
fn new_server_without_the_firewall_does_not_replace_the_others() {
    let mut b = start(2);
    run(&mut b, &[SILENT_VIP; 2]);
    b.reload(&file(3, ""));
    assert_eq!(run(&mut b, &[SILENT_VIP, SILENT_VIP, HEALTHY]), "1 2 3");
    restart(&mut b, 3);
    assert_eq!(run(&mut b, &[SILENT_VIP, SILENT_VIP, HEALTHY]), "1 2 3");
    assert!(b.log.is_empty(), "{:?}", b.log);
    assert_eq!(run(&mut b, &[SILENT_VIP, HEALTHY, HEALTHY]), "2 3", "most servers pass now");
}

#[test]
fn servers_that_must_pass_first_get_past_a_firewall() {
    let mut b = Fixture::start(&file(3, "alpha"), &Table::default(), options());
    assert_eq!(run(&mut b, &[SILENT_VIP, DEAD, SILENT_VIP]), "1 3");
}

#[test]
fn own_address_does_not_count_while_the_probe_passes() {
    let mut b = start(2);
    assert_eq!(run(&mut b, &[LISTENS_ON_VIP; 2]), "1 2");
    assert_eq!((has_logged(&b, "is down"), b.monitor.checks.failures), (false, 0));
    run(&mut b, &[DEAD; 2]);
    assert!(!b.monitor.services()[0].quorum().is_reached);
    assert_eq!(run(&mut b, &[LISTENS_ON_VIP; 2]), "1 2");
    assert!(b.probe_warnings.is_empty());
}

/// Returns the number of connections to each server's own address so far.
fn connections(b: &Fixture) -> Vec<u64> {
    let standbys = b.monitor.checks.iter().filter(|check| matches!(*check.key.task, Task::Tcp(_)));
    standbys.map(|check| check.attempts.passed() + check.attempts.failed()).collect()
}

#[test]
fn standby_connects_only_while_the_probe_fails() {
    let mut b = start(2);
    run(&mut b, &[HEALTHY; 2]);
    assert_eq!(connections(&b), [0, 0]);
    b.reload(&file(2, ""));
    run(&mut b, &[SILENT_VIP, HEALTHY]);
    let during_fault = connections(&b)[0];
    assert!(during_fault > 1);
    run(&mut b, &[HEALTHY; 2]);
    assert!(connections(&b)[0] <= during_fault + 2 && connections(&b)[1] == 0, "{:?}", connections(&b));
}

#[test]
fn late_start_of_the_standby_delays_no_removal() {
    let mut b = start(1);
    run(&mut b, &[HEALTHY]);
    // The probe's first attempt, the standby's first attempt, and the probe's only retry.
    for check in [0, 1, 0] {
        b.monitor.observe(check, fail(), b.now);
    }
    assert!(!b.monitor.server(ServerId { vs: 0, rs: 0 }).health().up);
}

#[test]
fn outdated_state_of_an_idle_standby_never_counts() {
    for becomes_regular in [false, true] {
        let text = file(2, "alpha").replace("retry 1 \n delay", "retry 0 \n delay");
        let mut b = Fixture::start(&text, &Table::default(), options());
        run(&mut b, &[HEALTHY; 2]);
        b.log.clear();
        if becomes_regular {
            b.reload(&text.replace("lb_kind DR", "lb_kind NAT"));
        }
        assert_eq!(run(&mut b, &[SILENT_VIP; 2]), "1 2");
        assert!(b.log.is_empty(), "{:?}", b.log);
    }
}

#[test]
fn services_share_the_standby_of_a_server() {
    let text = file(2, "").replace("10.0.0.100", "10.0.0.200") + &file(2, "");
    let mut b = Fixture::start(&text, &Table::default(), options());
    assert_eq!(run(&mut b, &[LISTENS_ON_VIP; 2]), "1 2");
}

#[test]
fn all_probes_of_a_server_are_ignored_together() {
    let text = file(2, "").replace("weight 1", "TCP_CHECK {\nconnect_port 443\n}");
    for hosts in [[SILENT_VIP; 2], [LISTENS_ON_VIP; 2]] {
        assert_eq!(run(&mut Fixture::start(&text, &Table::default(), options()), &hosts), "1 2");
    }
}

#[test]
fn without_rules_every_probe_counts() {
    let options = Options { via: Via::Vip, ..Options::default() };
    let mut b = Fixture::start(&file(2, ""), &Table::default(), options);
    assert_eq!((run(&mut b, &[SILENT_VIP; 2]).as_str(), b.monitor.checks.iter().count()), ("", 2));
}

/// Which checks a real server passes.
#[derive(Clone, Copy, Debug)]
struct Responses {
    probe: bool,
    connection: bool,
    page: bool,
}

/// Generates the responses of the four hosts of [`random_steps::file`].
fn any_responses() -> impl Strategy<Value = [Responses; 4]> {
    let each = [0.5, 0.75, 0.75].map(prop::bool::weighted);
    prop::array::uniform4(each.prop_map(|[probe, connection, page]| Responses { probe, connection, page }))
}

fn responses_of(hosts: [Responses; 4], server: Endpoint) -> Responses {
    let std::net::IpAddr::V4(address) = server.addr else { panic!("{server} is not a generated host") };
    hosts[usize::from(address.octets()[3]) - 1]
}

fn respond(hosts: [Responses; 4], task: &Task) -> Outcome {
    let passes = match task {
        Task::Vip(via) => responses_of(hosts, via.dial.to).probe,
        Task::Tcp(dial) => responses_of(hosts, dial.to).connection,
        Task::Http(http) => responses_of(hosts, http.dial.to).page,
        other => panic!("{other} is not a generated check"),
    };
    if passes { pass() } else { fail() }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn own_checks_decide_whatever_the_other_probes_do(
        text in random_steps::file(),
        page_port in select(vec![80, 9200]),
        rounds in prop::collection::vec((any_step(), any_responses(), 0..30u64), 1..12),
    ) {
        let page = format!("HTTP_GET {{\nconnect_port {page_port}\nurl {{\npath /\n}}\n}}\nTCP_CHECK");
        let mut b = Fixture::start(&text.replace("TCP_CHECK", &page), &Table::default(), options());
        for (mut step, hosts, seconds) in rounds {
            if let Step::Reload(text) = &mut step {
                *text = text.replace("TCP_CHECK", &page);
            }
            random_steps::play(&mut b.monitor, step, |_| false, b.now);
            b.run_checks(Duration::from_secs(seconds), |_, task| respond(hosts, task));
            let has_settled = seconds >= 20;
            for (id, config, server) in b.monitor.services().iter().flat_map(MonitoredService::servers) {
                prop_assert!(b.monitor.checks_of(id).all(|check| !check.is_idle));
                let host = responses_of(hosts, *config.endpoint);
                if has_settled && (host.probe || !host.page) {
                    prop_assert_eq!(server.health().up, host.page, "{:?}", id);
                }
            }
        }
    }
}

#[test]
fn only_the_first_failure_of_a_probe_starts_its_standby() {
    let mut b = start(2);
    run(&mut b, &[HEALTHY; 2]);
    let id = ServerId { vs: 0, rs: 0 };
    let probe = b.monitor.server(id).probe_check().unwrap();
    let (standby, _) =
        b.monitor.checks.numbered().find(|(_, c)| c.is_idle && c.servers.contains(&id)).unwrap();

    let starts =
        [pass(), fail(), fail()].map(|outcome| b.monitor.observe(probe, outcome, b.now).standby_starts);

    assert_eq!(starts, [vec![], vec![EngineCommand::Start(standby, b.now)], vec![]]);
}
