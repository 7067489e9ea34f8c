//! The parent and child processes: respawning, reloads, running as PID 1, and several daemons on one host.

use std::thread;

use lab::fixtures::vrrp_routers::{file, holds};
use lab::{SECONDS, wait};

use crate::{BINARIES, CONF, PID, VRRP_PID, host, pid, read_proc};

/// The state of the respawned child when its parent is killed.
#[derive(Clone, Copy, PartialEq)]
enum Child {
    /// The child has a PID but has not read its configuration yet.
    Starts,
    Serves,
    Hangs,
}

#[test]
fn children_are_respawned_and_exit_with_parent() {
    thread::scope(|scope| {
        let [theirs, ours] = BINARIES;
        for (keepalived, child) in
            [(theirs, Child::Serves), (ours, Child::Serves), (ours, Child::Starts), (ours, Child::Hangs)]
        {
            scope.spawn(move || kill_child_and_parent(keepalived, child));
        }
    });
}

fn kill_child_and_parent(keepalived: &str, child: Child) {
    let host = host();
    if keepalived == BINARIES[1] {
        // PID 1 is an unrelated process. keepalived would mistake any live process for itself and refuse to start.
        host.write(PID, "1\n");
    }
    let parent = host.spawn(&format!("{keepalived} -n -l"));
    wait(20 * SECONDS, keepalived, || holds(&host) && pid(&host, VRRP_PID).is_some());
    let (main, first) = (pid(&host, PID), pid(&host, VRRP_PID).unwrap_or_default());
    assert_ne!(main, Some(1));
    for files in ["", " -p /run/other.pid", " -p /run/other.pid -f /etc/keepalived/keepalived.conf"] {
        let again = host.run(&format!("{keepalived} -n -l{files}"));
        assert!(again.status == 0 && again.stderr.contains("daemon is already running"), "{again}");
    }
    assert_eq!(pid(&host, VRRP_PID), Some(first), "the running daemon's child is unaffected");
    let elections = || parent.log().to_lowercase().matches("master").count();
    let before = elections();
    host.ok(&format!("kill -9 {first}"));
    wait(20 * SECONDS, "the child to be respawned", || {
        let has_respawned = pid(&host, VRRP_PID).is_some_and(|new| new != first);
        has_respawned && (child == Child::Starts || elections() > before && holds(&host))
    });
    let second = pid(&host, VRRP_PID).unwrap_or_default();
    if child == Child::Hangs {
        host.ok(&format!("kill -STOP {second}"));
    }
    parent.kill();
    let has_exited = || read_proc(&host, second, "comm").is_empty();
    // A supervisor restarts the daemon at once, while the old child is still handing over. keepalived refuses that.
    if keepalived == BINARIES[0] {
        wait(20 * SECONDS, "the child to exit", has_exited);
    }
    let next = host.spawn(&format!("{keepalived} -n -l"));
    wait(20 * SECONDS, "the child to exit", has_exited);
    // The new daemon may have only just started, so the VIP can still be the old one's.
    wait(20 * SECONDS, "the restarted daemon", || {
        holds(&host) && pid(&host, VRRP_PID).is_some_and(|new| new != second)
    });
    assert_eq!(next.stop(20 * SECONDS), 0, "{}", next.log());
    assert!(!holds(&host), "{}", next.log());
}

#[test]
fn reload_applies_new_addresses() {
    let host = host();
    for keepalived in BINARIES {
        host.write(CONF, &file(100, ""));
        let running = host.spawn(&format!("{keepalived} -n -l"));
        wait(20 * SECONDS, keepalived, || holds(&host));
        host.write(CONF, &file(100, "virtual_ipaddress_excluded {\n 192.168.15.112\n }"));
        host.ok("pkill -HUP -o -x keepalived");
        let has_new_address = || host.ok("ip -o -4 address show dev ens192").contains("192.168.15.112/32");
        wait(20 * SECONDS, "the new address", || has_new_address() && holds(&host));
        assert_eq!(running.stop(20 * SECONDS), 0, "{}", running.log());
        assert!(!has_new_address());
    }
}

/// The osixia and Metal3 images `exec` keepalived as PID 1, the only process that the container runtime signals.
#[test]
fn runs_as_pid_1() {
    let host = host();
    for keepalived in BINARIES {
        let container = host.spawn(&format!(
            "unshare --pid --fork --kill-child --mount-proc {keepalived} --dont-fork --log-console -f {CONF}"
        ));
        wait(20 * SECONDS, keepalived, || holds(&host));
        host.ok("pkill -USR1 -o -x keepalived");
        wait(10 * SECONDS, "keepalived.data", || {
            host.run("cat /tmp/keepalived.data").stdout.contains("VRRP Instance")
        });
        host.ok("rm /tmp/keepalived.data");
        host.ok("pkill -o -x keepalived");
        assert_eq!(container.wait_for_exit(20 * SECONDS), 0, "{}", container.log());
        assert!(!holds(&host));
    }
}

/// Returns the virtual server that Octavia writes for one listener.
fn listener(port: u16) -> String {
    format!(
        "virtual_server 10.0.0.100 {port} {{\n lb_algo rr\n lb_kind NAT\n protocol UDP\n real_server 10.0.0.1 {port} {{\n weight 2\n }}\n}}\n"
    )
}

#[test]
fn multiple_daemons_share_table_as_in_octavia() {
    for keepalived in BINARIES {
        let host = host();
        let start = |name: &str, port: u16| {
            host.write(&format!("/run/{name}.conf"), &listener(port));
            let files =
                format!("-f /run/{name}.conf -p /run/{name}.pid -r /run/{name}.vrrp -c /run/{name}.check");
            host.ok(&format!("{keepalived} --log-facility=1 {files}"));
        };
        let served = |ports: [bool; 2]| {
            let table = host.ok("ipvsadm -Sn");
            [8001, 8002].map(|port| table.contains(&format!("-r 10.0.0.1:{port}"))) == ports
        };
        start("one", 8001);
        start("two", 8002);
        wait(20 * SECONDS, "both services", || served([true, true]));
        if keepalived == BINARIES[1] {
            // No daemon owns the whole table, but each service has exactly one owner.
            let refused = host.run("ipvsctl apply /run/one.conf");
            assert!(refused.status == 1 && refused.stderr.contains("tcpcheck (process "), "{refused}");
            host.write("/run/three.conf", &listener(8002));
            let refused = host.run("tcpcheck watch --ipvs -f /run/three.conf");
            let two = pid(&host, "/run/two.check").unwrap_or_default();
            assert_eq!(refused.status, 1, "{refused}");
            assert!(
                refused.stderr.contains(&format!("tcpcheck (process {two}) already manages")),
                "{refused}"
            );
        }
        host.ok(&["sh", "-c", "kill $(cat /run/one.pid)"]);
        wait(20 * SECONDS, "only the second daemon's service to remain", || served([false, true]));
        wait(20 * SECONDS, "the first daemon to exit", || pid(&host, "/run/one.pid").is_none());
        // Restarted with the same paths, the daemon finds its saved state.
        start("one", 8001);
        wait(20 * SECONDS, "both services again", || served([true, true]));
        host.ok(&["sh", "-c", "kill $(cat /run/one.pid /run/two.pid)"]);
        wait(20 * SECONDS, "an empty table", || served([false, false]));
    }
}
