//! Random fault schedules with fixed seeds. `scripts/soak` plays more of them, and longer ones.

use std::thread;
use std::time::Duration;

use lab::storm::check::Invariant;
use lab::storm::plan::{Layout, Mode, Schedule, generate};
use lab::storm::play::{CONVERGENCE_TIMEOUT, Cluster, run};
use lab::{SECONDS, wait};

const INCIDENTS: usize = 5;

/// Plays, in parallel, the first seed that meets each condition.
fn assert_first_seeds_pass(mode: Mode, conditions: &[fn(&Schedule) -> bool]) {
    thread::scope(|scope| {
        for condition in conditions {
            scope.spawn(move || {
                let mut schedules = (1..).map(|seed| generate(mode, seed, INCIDENTS));
                // A large connection table takes too long for the default suite.
                let schedule = schedules
                    .find(|s| condition(s) && !has(s, "closed="))
                    .expect("some seed meets the condition");
                let report = run(&schedule, CONVERGENCE_TIMEOUT);
                assert_eq!(report.violations, [], "scripts/soak replay '{schedule}'\n{}", report.log);
            });
        }
    });
}

fn assert_passes(schedule: &str) {
    let report = run(&schedule.parse().expect("a valid schedule"), CONVERGENCE_TIMEOUT);
    assert_eq!(report.violations, [], "{}", report.log);
}

fn has(schedule: &Schedule, setting: &str) -> bool {
    schedule.settings.to_string().contains(setting)
}

fn mentions(schedule: &Schedule, parts: &[&str]) -> bool {
    let text = schedule.to_string();
    parts.iter().all(|part| text.contains(part))
}

#[test]
fn vrrpd_converges_beside_vrrpd_and_keepalived() {
    assert_first_seeds_pass(Mode::Vrrp, &[|s| !has(s, "keepalived=1"), |s| has(s, "keepalived=1")]);
}

/// d1 wins the election of A at once, but takes over from d2 only when the newly added B has timed out too.
#[test]
fn takeover_that_waits_for_its_sync_group_keeps_connections() {
    assert_passes(
        "directors=3 group=1 layout=dr planned=1 priority.d1=140 priority.d2=120 priority.d3=140; \
         2 stop d1 vrrpd; 1 set has.B=1; 0 reload d2 vrrpd; 0 reload d3 vrrpd; 1 start d1 vrrpd; \
         0.5 stop d3 vrrpd; 6 start d3 vrrpd",
    );
}

/// The successor receives the connections through the sync daemon that the reload removes.
#[test]
fn removing_connection_sync_during_a_takeover_keeps_connections() {
    assert_passes(
        "layout=dr planned=1 priority.d1=140 sync=1; 2 release d1 A; 0.1 set sync=0; 0 reload d2 vrrpd",
    );
}

#[test]
fn restart_of_the_drop_in_keeps_connections() {
    assert_passes(
        "closed=2000 drop-in.d1=1 drop-in.d2=1 layout=dr planned=1 priority.d1=140; 2 stop d1 vrrpd; 0 start d1 vrrpd",
    );
}

/// Directors that are also real servers change a sysctl and some weights for the duration of a handover.
#[test]
fn crash_during_a_handover_leaves_nothing_behind() {
    assert_passes("layout=local priority.d1=140; 1 release d1 all; 0.3 kill d1 vrrpd; 0.5 start d1 vrrpd");
}

#[test]
fn every_cluster_layout_converges() {
    assert_first_seeds_pass(
        Mode::Cluster,
        &[
            |s| s.settings.layout() == Layout::Direct && has(s, "planned=1"),
            |s| s.settings.layout() == Layout::Nat && !has(s, "planned=1"),
            |s| s.settings.layout() == Layout::Local,
            |s| s.settings.layout() == Layout::Announce,
        ],
    );
}

#[test]
fn directors_with_a_rules_file_converge() {
    assert_first_seeds_pass(
        Mode::Rules,
        &[
            |s| !has(s, "fast-failover=1") && mentions(s, &["twins=1", " weight d", " drain d", " kill "]),
            |s| {
                !has(s, "persistence=1")
                    && mentions(s, &["twins=1", "fast-failover=1", " freeze ", " service "])
            },
        ],
    );
}

#[test]
fn evacuation_outlasts_a_reboot_of_each_director_and_a_resume_behind_the_models_back_is_noticed() {
    let start = "layout=rules twins=1; 2 evacuate s1";
    let report = run(
        &format!("{start}; 1 reboot d1; 5 cable d2 down; 7 cable d2 up; 5 reboot d2; 5 cable d1 down; 7 undrain d2 s1")
            .parse()
            .expect("a valid schedule"),
        CONVERGENCE_TIMEOUT,
    );
    assert!(report.violations.is_empty() && report.log.contains("confirmed the evacuation"), "{report:?}");

    let schedule = format!("{start}; 1 shell d2 tcpcheck resume 10.0.0.21; 5 undrain d1 s1");
    let report = run(&schedule.parse().expect("a valid schedule"), CONVERGENCE_TIMEOUT);
    assert!(report.violations.iter().any(|found| found.invariant == Invariant::Evacuated), "{report:?}");
}

/// The second address must not keep the instance master without its VIP.
#[test]
fn untracked_vip_returns_with_the_address_of_a_host_that_has_a_static_one() {
    assert_passes("compare=1 prefix=24 static=1 vip=no-track; 0 reapply d1; 0 reapply d1");
}

/// keepalived regains the VIP because the route needs it. With `nopreempt`, a failover would be permanent.
#[test]
fn untracked_vip_returns_without_a_failover_if_another_source_address_remains() {
    assert_passes("compare=1 foreign=1 nopreempt=1 prefix=24 route=src-first vip=no-track; 0 reapply d1");
}

/// In release 0.2.0, these sites lose their routes without `ip`, run `notify_stop` too late, and fail over when a script is updated.
#[test]
fn sites_observe_only_the_intended_differences_from_keepalived() {
    for seed in [4, 199] {
        assert_passes(&generate(Mode::Diff, seed, 3).to_string());
    }
}

/// A server that stays at weight 0 keeps its hash slots, whose clients are then refused.
#[test]
fn hashed_clients_reach_the_same_servers_as_under_keepalived() {
    assert_passes(
        "compare=1 hash=sh layout=dr order=s3,s1,s2 quorum=3 sorry=1 target=mark; 0 weight d1 s2 0; 0 service s1 down; 0 service s1 up",
    );
}

#[test]
fn killing_the_parent_frees_the_vip_beside_a_fifo_of_another_user() {
    assert_passes("compare=1 fifo=foreign; 0 orphan d1");
}

/// The unit tests cover each invariant with constructed snapshots. This test shows that real damage gets into snapshots.
#[test]
fn damage_to_a_real_cluster_is_detected() {
    let mut cluster = Cluster::new(&"layout=dr planned=1 priority.d1=140 has.B=1".parse().unwrap());
    assert!(cluster.converge(Duration::ZERO, CONVERGENCE_TIMEOUT), "{}", cluster.take_log());

    cluster.start_traffic();
    let set_services = |cluster: &mut Cluster, state| {
        (1..=3).for_each(|n| cluster.apply(&format!("service s{n} {state}").parse().unwrap()));
    };
    set_services(&mut cluster, "down");
    wait(20 * SECONDS, "a lost request", || was_recorded(&cluster, Invariant::Lossless));
    cluster.stop_traffic();
    set_services(&mut cluster, "up");

    // The damage accumulates. Probes come first, because they only run while all other invariants hold.
    for (invariant, action) in [
        (Invariant::Served, "shell s1 ip address flush dev lo"),
        (
            Invariant::Reachable,
            "shell client ip neigh replace 10.0.0.100 lladdr 02:00:00:00:00:99 dev ens192",
        ),
        (Invariant::Vip, "shell d2 ip address add 10.0.0.102/32 dev ens192"),
        (Invariant::Vmac, "shell d2 ip link add extra link ens192 type macvlan"),
        (Invariant::Routes, "shell d2 ip rule add from 10.8.1.0/24 table 9"),
        (Invariant::Sync, "shell d2 ipvsctl --start-daemon master --mcast-interface ens192"),
        (Invariant::Table, "shell d1 tcpcheck drain 10.0.0.22"),
        (Invariant::Status, "cable s3 down"),
        (Invariant::Released, "shell d2 vrrpd release --force B"),
        (Invariant::Master, "cut d1 d2"),
        (Invariant::State, "link d2 down"),
        (Invariant::Daemon, "kill d1 vrrpd"),
    ] {
        cluster.apply(&action.parse().unwrap());
        wait(20 * SECONDS, &format!("'{action}' to violate '{invariant}'"), || {
            cluster.check(Duration::ZERO).iter().any(|violation| violation.invariant == invariant)
        });
    }
    cluster.shut_down();
    assert!(was_recorded(&cluster, Invariant::Stopped));
}

fn was_recorded(cluster: &Cluster, invariant: Invariant) -> bool {
    cluster.take_violations().iter().any(|violation| violation.invariant == invariant)
}
