//! `--fail-open` on the README's twins, with servers of limited capacity.

use std::net::Ipv4Addr;

use lab::fixtures::busy_site::{BusySite, Checker, SERVERS, Settings};
use lab::fixtures::example_cluster::Director;
use lab::fixtures::manual::{block, follow};
use lab::fixtures::units::OPTIONS_FILE;
use lab::tools::limited_servers::{Condition, Limits};
use lab::{Deadline, SECONDS, wait};

const KEEPS: &str = "--fail-open keeps the failed real servers in service";
const PRIORITY_RESTORED: &str = "checks vrid-51 is Up";

const FIRST_DIRECTOR: Ipv4Addr = Ipv4Addr::new(192, 168, 15, 100);
const SECOND_DIRECTOR: Ipv4Addr = Ipv4Addr::new(192, 168, 15, 101);

const SMALL: Settings =
    Settings { limits: Limits { workers: 2, ..Settings::DEFAULT.limits }, ..Settings::DEFAULT };

fn start(checker: Checker) -> BusySite {
    let mut site = BusySite::start(checker, SMALL, 1);
    site.load(50, 3 * SECONDS);
    site
}

/// Returns the logs of all daemons of both directors.
fn logs(site: &BusySite) -> String {
    let daemons = site.directors.iter().flat_map(Director::daemons);
    daemons.map(|(_, daemon)| daemon.log()).collect()
}

/// Returns how often the VIP has moved since the start.
fn moves(site: &BusySite) -> usize {
    logs(site).matches("becoming master").count() - 1
}

fn set_all(site: &BusySite, condition: Condition) {
    for server in 0..SERVERS.len() {
        site.applications.set(server, condition);
    }
}

#[track_caller]
fn wait_for_kept(site: &BusySite, count: usize) {
    for director in &site.directors {
        wait(30 * SECONDS, "the kept servers", || {
            let status = director.host.run("tcpcheck status");
            status.status == 1 && status.stdout.matches("KEPT").count() == count
        });
    }
}

#[test]
fn peak_is_served() {
    let mut site = start(Checker::FailOpen);
    site.load(130, 20 * SECONDS);
    site.load(30, 25 * SECONDS);
    assert!(moves(&site) <= 2, "{}", site.directors[0].daemon("vrrpd").log());
    let log = site.directors[0].daemon("tcpcheck").log();
    assert!(log.contains(&format!("{KEEPS}: they are slow")), "{log}");
    let summary = site.finish();
    assert!(summary.answered >= 92.0, "{summary:?}\n{log}");
}

#[test]
fn server_added_in_a_peak_displaces_no_other() {
    let mut site = BusySite::start(Checker::FailOpen, Settings { has_spare: true, ..SMALL }, 1);
    site.load(100, 20 * SECONDS);
    let log = site.directors[0].daemon("tcpcheck").log();
    assert!(log.contains(&format!("{KEEPS}: they are slow")), "{log}");

    site.add_spare();
    // The new server ends the peak after 20 s, while the others still have their queues.
    site.load(90, 25 * SECONDS);
    for director in &site.directors {
        let table = director.host.ok("ipvsctl -Sn");
        assert_eq!(table.matches(" -w 1").count(), SERVERS.len(), "{table}");
    }
    site.load(30, 5 * SECONDS);
    let summary = site.finish();
    assert!(summary.answered >= 97.0, "{summary:?}");
}

#[test]
fn full_backlogs_do_not_move_the_vip_back_and_forth() {
    // The manual's backlog for an application without a proxy. A server that drops checks is removed, and may soon pass again.
    let limits = Limits { backlog: 20, ..SMALL.limits };
    let mut site = BusySite::start(Checker::FailOpen, Settings { limits, ..SMALL }, 1);
    site.load(130, 90 * SECONDS);

    let logs = logs(&site);
    assert!(logs.contains("quorum lost"), "the load has caused no overload: {logs}");
    assert!(logs.matches(PRIORITY_RESTORED).count() <= 2 && moves(&site) <= 2, "{logs}");
}

#[test]
fn checks_that_pass_by_luck_do_not_move_the_vip_back_and_forth() {
    let mut site = start(Checker::FailOpen);
    set_all(&site, Condition::HealthPageSlow);
    wait_for_kept(&site, 4);
    let restorations = logs(&site).matches(PRIORITY_RESTORED).count();

    // The directors take turns to see one server pass: long enough for a takeover, but too briefly to end the peak.
    for server in 0..SERVERS.len() {
        let (lucky, unlucky) = if server % 2 == 0 { (1, FIRST_DIRECTOR) } else { (0, SECOND_DIRECTOR) };
        let tcpcheck = site.directors[lucky].daemon("tcpcheck");
        let count_gains = || tcpcheck.log().matches("quorum gained").count();
        let gains = count_gains();
        site.applications.set(server, Condition::HealthPageSlowFor(unlucky));
        wait(30 * SECONDS, "the quorum", || count_gains() > gains);
        site.load(15, 4 * SECONDS);

        site.applications.set(server, Condition::HealthPageSlow);
        wait_for_kept(&site, 4);
    }

    let logs = logs(&site);
    assert_eq!(logs.matches(PRIORITY_RESTORED).count(), restorations, "{logs}");
    assert!(moves(&site) <= 2, "{logs}");
}

/// Returns a site whose servers all hang, and are all kept.
fn stalled() -> BusySite {
    let site = start(Checker::FailOpen);
    set_all(&site, Condition::Hung);
    wait_for_kept(&site, 4);
    site
}

/// Asserts that all requests of a load that one server can carry are answered.
#[track_caller]
fn assert_serves(mut site: BusySite) {
    site.start_counting();
    site.load(15, 3 * SECONDS);
    assert_eq!(site.finish().answered, 100.0);
}

#[test]
fn hung_servers_leave_again_after_a_pause_of_the_healthy_one() {
    let site = start(Checker::FailOpen);
    set_all(&site, Condition::Hung);
    site.applications.set(0, Condition::Healthy);
    wait(20 * SECONDS, "the hung servers to lose their weights", || {
        site.directors[0].host.ok("ipvsadm -Sn").matches(" -w 1").count() == 1
    });
    site.applications.set(0, Condition::Hung);
    wait_for_kept(&site, 4);
    site.applications.set(0, Condition::Healthy);
    wait_for_kept(&site, 0);
    assert_serves(site);
}

#[test]
fn server_that_misses_single_checks_displaces_hung_ones() {
    let site = stalled();
    site.applications.set(0, Condition::HealthPageSlowEvery(8));
    wait_for_kept(&site, 0);
    assert_serves(site);
}

#[test]
fn doctor_names_the_drain_that_removes_hung_servers() {
    let site = stalled();
    let report = site.directors[0].host.run("lvs-doctor");
    assert!(report.stdout.contains("tcpcheck drain --now"), "{report}");

    site.applications.set(0, Condition::HealthPageSlow);
    for director in &site.directors {
        director.host.ok("tcpcheck drain --now --force 192.168.15.108 192.168.15.109 192.168.15.110");
    }
    assert_serves(site);
}

#[test]
fn failover_works_after_a_stall_although_all_servers_miss_single_checks() {
    let site = stalled();
    set_all(&site, Condition::HealthPageSlowEvery(8));
    for director in &site.directors {
        wait(30 * SECONDS, "the usual priority", || {
            director.host.vrrpd_status().instances[0].priority == 100
        });
    }
    let [first, second] = &site.directors;
    let (master, backup) = if first.holds_vip() { (first, second) } else { (second, first) };
    for last_byte in SERVERS {
        master
            .host
            .ok(&format!("ip neighbor replace 192.168.15.{last_byte} lladdr 02:00:00:00:00:99 dev ens192"));
    }
    wait(30 * SECONDS, "the failover", || backup.holds_vip() && !master.holds_vip());
    assert_serves(site);
}

#[test]
fn vip_leaves_a_master_that_alone_sees_slow_servers() {
    let site = start(Checker::FailOpen);
    set_all(&site, Condition::HealthPageSlowFor(FIRST_DIRECTOR));
    site.directors[1].wait_for_vip(20 * SECONDS);
}

#[test]
fn manual_turns_it_on_while_all_health_pages_fail() {
    let mut site = start(Checker::Readme);
    set_all(&site, Condition::HealthPageFails);
    wait_for_kept(&site, 1);
    let report = site.directors[0].host.run("lvs-doctor --json").stdout;
    assert!(report.contains("although 4 real servers respond; --fail-open"), "{report}");

    let editor = "sed -i 's/--rules/--fail-open --rules/'";
    for director in site.directors.iter().rev() {
        follow(&director.host, &format!("EDITOR=\"{editor}\" {}", block("operating#set-daemon-options:1")));
    }
    wait_for_kept(&site, 4);
    let master = &site.directors[0];
    let [status, report] = ["tcpcheck status", "lvs-doctor"].map(|line| master.host.run(line).stdout);
    for text in [master.daemon("tcpcheck").log(), status, report] {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(text.matches(&format!("{KEEPS}: they answer with an error")).count(), 1, "{text}");
    }

    site.load(70, 3 * SECONDS);
    site.directors[0].daemon("tcpcheck").kill();
    site.directors[0].restart("tcpcheck");
    site.load(70, 10 * SECONDS);
    wait_for_kept(&site, 4);
    assert_eq!(site.finish().answered, 100.0);
}

#[test]
fn slow_servers_stay_and_a_vanished_one_leaves_with_via_rip() {
    let mut site = start(Checker::FailOpen);
    site.directors[0].host.ok(&["sed", "-i", "s/--rules/--via rip --rules/", OPTIONS_FILE]);
    site.directors[0].restart("tcpcheck");
    set_all(&site, Condition::HealthPageSlow);
    wait_for_kept(&site, 4);
    site.servers[0].unplug();
    wait_for_kept(&site, 3);
    site.load(50, 3 * SECONDS);
    assert_eq!(site.finish().answered, 100.0);
}

/// Rolls back a release that has put all servers into this condition, with a load that one server can carry.
fn roll_back(condition: Condition) {
    let mut site = start(Checker::FailOpen);
    set_all(&site, condition);
    wait_for_kept(&site, 4);
    let addresses = SERVERS.map(|last_byte| format!("192.168.15.{last_byte}"));
    let line = format!("tcpcheck roll --settle 2s --grace 2s {} -- echo updating", addresses.join(" "));
    let roll = site.directors[0].host.spawn(&line);
    let mut deadline = Deadline::new(120 * SECONDS);
    while roll.running() && !deadline.is_over() {
        site.load(15, SECONDS / 2);
        for (server, address) in addresses.iter().enumerate() {
            if roll.log().contains(&format!("updating {address}")) {
                site.applications.set(server, Condition::Healthy);
            }
        }
    }
    assert_eq!(roll.wait_for_exit(SECONDS), 0, "{}", roll.log());
    site.directors[0].host.ok("tcpcheck status");
    // The kept servers leave with their open requests once the updated ones can replace them.
    let summary = site.finish();
    assert!(summary.answered >= 95.0 && !summary.has_vip_moved, "{summary:?}\n{}", roll.log());
}

#[test]
fn rollback_works_while_all_answer_503() {
    roll_back(Condition::HealthPageFails);
}

#[test]
fn rollback_works_while_all_are_slow() {
    roll_back(Condition::HealthPageSlow);
}
