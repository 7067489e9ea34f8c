//! `preempt_delay`, `dont_track_primary` and `dynamic_interfaces`, compared with keepalived.

use lab::fixtures::vrrp_routers::Program;
use lab::{Host, Lab, SECONDS, wait};
use lvs_core::sys::clock;

const PROGRAMS: [Program; 2] = [Program::Keepalived, Program::Vrrpd];

/// Returns the instance with VRID `n` and VIP 10.0.0.`n`.
fn router(n: u8, nic: &str, priority: u8, lines: &str) -> String {
    let head = format!(
        "interface {nic}\n virtual_router_id {n}\n priority {priority}\n version 3\n advert_int 0.1\n notify \"/etc/note {n}\""
    );
    format!("vrrp_instance V{n} {{\n {head}\n {lines}\n virtual_ipaddress {{\n 10.0.0.{n}\n }}\n}}\n")
}

/// Creates a host with the configuration `file` and a notify script that logs each state.
fn host(lab: &Lab, name: &str, last: u8, file: &str) -> Host {
    let host = lab.host(name, &[&format!("192.168.15.{last}/21")]);
    host.script("/etc/note", "echo \"$1 $4\" >> /run/calls");
    host.ok("touch /run/calls");
    host.write("/etc/vrrp.conf", file);
    host
}

fn holds(host: &Host, n: u8) -> bool {
    host.ok("ip -o -4 address").contains(&format!(" 10.0.0.{n}/"))
}

/// Returns the states that the notify script logged for instance `n`.
fn notified_states(host: &Host, n: u8) -> Vec<String> {
    let notified_states = host.read("/run/calls");
    notified_states.lines().filter_map(|l| l.strip_prefix(&format!("{n} ")).map(str::to_owned)).collect()
}

fn wait_for_state(host: &Host, n: u8, states: &[&str], what: &str) {
    wait(20 * SECONDS, &format!("{n} to go through {states:?}: {what}"), || {
        notified_states(host, n) == states
    });
}

#[test]
fn preempt_delay_applies_only_to_live_master() {
    std::thread::scope(|scope| {
        for high in PROGRAMS {
            for low in PROGRAMS {
                scope.spawn(move || check_preemption(high, low));
            }
        }
    });
}

fn check_preemption(high: Program, low: Program) {
    let file = |priority| {
        let head = "global_defs {\n script_user root\n}\n".to_owned();
        let delays = [(1, ""), (2, "preempt_delay 3"), (3, "preempt_delay 1000")];
        head + &delays.map(|(n, lines)| router(n, "ens192", priority, lines)).concat()
    };
    let lab = Lab::new();
    let [low_host, high_host] =
        [("low", 100, 100), ("high", 101, 150)].map(|(name, last, p)| host(&lab, name, last, &file(p)));
    let lower = low.start(&low_host);
    wait(20 * SECONDS, "the lower-priority router to be master", || (1..=3).all(|n| holds(&low_host, n)));
    // Startup time varies, so lower bounds count from the spawn and upper bounds from the first notification.
    let started = clock::now();
    let higher = high.start(&high_host);
    wait(20 * SECONDS, "the higher-priority router to start", || !notified_states(&high_host, 1).is_empty());
    let started_at = clock::now();
    let took = [1, 2].map(|n| {
        wait(20 * SECONDS, "the higher-priority router to take over", || holds(&high_host, n));
        [started, started_at].map(|since| (clock::now() - since).as_secs_f64())
    });
    let logs = || format!("{high:?} above {low:?}: {took:?}\n{}\n{}", higher.log(), lower.log());
    // A takeover needs three intervals plus skew, plus any preempt_delay. That can end up to an interval after the last
    // advertisement that restarted the timer.
    let [[plain_max, plain_min], [delayed_max, delayed_min]] = took;
    assert!(plain_max > 0.3 && plain_min < 3.0 && delayed_max > 3.2 && delayed_min < 6.0, "{}", logs());
    assert!(holds(&low_host, 3) && !holds(&high_host, 3), "{}", logs());
    // The delay does not apply when the master is gone.
    low_host.power_off();
    wait(10 * SECONDS, "takeover after a crash", || holds(&high_host, 3));
}

#[test]
fn untracked_link_and_late_interface_are_tolerated() {
    std::thread::scope(|scope| {
        for program in PROGRAMS {
            scope.spawn(move || check_interface_changes(program));
        }
    });
}

/// Runs three instances: a plain one, one with dont_track_primary, and one whose interface appears later.
fn check_interface_changes(program: Program) {
    let lab = Lab::new();
    let file = |globals: &str| {
        let globals = format!("global_defs {{\n script_user root\n {globals}\n}}\n");
        let routers = [(1, "ens192", ""), (2, "ens192", "dont_track_primary"), (3, "later", "")];
        globals + &routers.map(|(n, nic, lines)| router(n, nic, 100, lines)).concat()
    };
    let strict = host(&lab, "d101", 101, &file(""));
    let refused = program.start(&strict);
    let status = refused.wait_for_exit(20 * SECONDS);
    assert_ne!(status, 0, "{program:?}: {}", refused.log());
    refused.wait_for_line("later", 5 * SECONDS);

    let host = host(&lab, "d100", 100, &file("dynamic_interfaces"));
    let daemon = program.start(&host);
    let context = || format!("{program:?}\n{}", daemon.log());
    for n in [1, 2] {
        wait_for_state(&host, n, &["BACKUP", "MASTER"], &context());
    }
    wait_for_state(&host, 3, &["FAULT"], &context());
    host.nic("later", &["10.1.0.1/24"]);
    wait_for_state(&host, 3, &["FAULT", "BACKUP", "MASTER"], &context());
    host.ok("ip link delete later");
    wait_for_state(&host, 3, &["FAULT", "BACKUP", "MASTER", "FAULT"], &context());
    host.nic("later", &["10.1.0.1/24"]);
    wait_for_state(&host, 3, &["FAULT", "BACKUP", "MASTER", "FAULT", "BACKUP", "MASTER"], &context());

    let mut states = vec!["BACKUP", "MASTER"];
    let (unplug, plug) = (|| host.unplug(), || host.plug());
    let (down, up) = (|| drop(host.ok("ip link set ens192 down")), || drop(host.ok("ip link set ens192 up")));
    for (disconnect, reconnect) in [(&unplug as &dyn Fn(), &plug as &dyn Fn()), (&down, &up)] {
        disconnect();
        states.push("FAULT");
        wait_for_state(&host, 1, &states, &context());
        assert!(holds(&host, 2) && !holds(&host, 1), "{}", context());
        reconnect();
        states.extend(["BACKUP", "MASTER"]);
        wait_for_state(&host, 1, &states, &context());
    }
    assert_eq!(notified_states(&host, 2), ["BACKUP", "MASTER"], "{}", context());
    assert!((1..=3).all(|n| holds(&host, n)), "{}", context());
}
