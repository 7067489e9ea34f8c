//! The IPVS table and its notifications, where sites rely on the details of keepalived.

use lab::fixtures::checker_pair::{expect, recorded_calls, server, service};
use lab::{Daemon, Host, SECONDS, pause, wait};

use crate::{BINARIES, CONF, host};

/// Starts the health checker on a new host whose table already has `rules`. `/run/note` records its arguments.
fn start(program: &str, rules: &str, config: &str) -> (Host, Daemon) {
    let host = host();
    host.script("/run/note", "echo \"$@\" >>/run/notes");
    host.script(
        "/run/reader",
        "trap '' TERM; while read -r line; do echo \"$line\" >>/run/notes; done <\"$1\"",
    );
    host.write(CONF, &format!("global_defs {{\nscript_user root\n}}\n{config}"));
    assert_eq!(host.input("ipvsadm -R", rules).status, 0);
    let daemon = host.spawn(&format!("{program} -G -n -l --check"));
    (host, daemon)
}

#[track_caller]
fn expect_calls(program: &str, host: &Host, calls: &[&str]) {
    wait(20 * SECONDS, &format!("{program} to report {calls:?}"), || {
        recorded_calls(host).len() >= calls.len()
    });
    assert_eq!(recorded_calls(host), calls, "{program}");
}

#[test]
fn manual_drain_keeps_the_quorum_and_ends_with_a_restart() {
    let lines =
        "quorum 2\nsorry_server 10.0.0.9 8000\nquorum_up \"/run/note up\"\nquorum_down \"/run/note down\"";
    for program in BINARIES {
        let (host, daemon) = start(program, "", &service(8000, lines, &[1, 2].map(|n| server(n, 8000, ""))));
        expect_calls(program, &host, &["up"]);
        host.ok("ipvsadm -e -t 10.0.0.100:8000 -r 10.0.0.1 -g -w 0");
        // This is longer than two resyncs.
        pause(25 * SECONDS);
        expect(program, &host, "after the drain", &[("the service", "a=0 b")]);
        expect_calls(program, &host, &["up"]);
        assert_eq!(daemon.stop(10 * SECONDS), 0);
        let _daemon = host.spawn(&format!("{program} -G -n -l --check"));
        expect(program, &host, "after a restart", &[("the service", "a b")]);
    }
}

/// The kernel derives its hash slots from this order.
#[test]
fn servers_are_added_in_file_order_and_never_moved() {
    let existing = "-A -t 10.0.0.100:8000 -s sh\n-a -t 10.0.0.100:8000 -r 10.0.0.2 -g\n";
    for program in BINARIES {
        for (scheduler, rules, newest_first) in
            [("sh", "", "219"), ("mh", "", "219"), ("sh", existing, "192")]
        {
            let servers = [9, 1, 2].map(|n| server(n, 8000, ""));
            let (host, _daemon) =
                start(program, rules, &service(8000, &format!("lb_algo {scheduler}"), &servers));
            expect(program, &host, "at the start", &[("the service", "a b s")]);
            let table = host.ok("ipvsadm -Ln --nosort");
            let order: String = table.split("-> 10.0.0.").skip(1).map(|rest| &rest[..1]).collect();
            assert_eq!(order, newest_first, "{program}: {table}");
        }
    }
}

#[test]
fn restored_rules_get_the_notifications_of_a_start() {
    let rules = "-A -t 10.0.0.100:8000 -s rr\n-a -t 10.0.0.100:8000 -r 10.0.0.1 -g\n";
    let servers = [(1, true), (2, false)].map(|(n, passes)| {
        let notify = format!("notify_up \"/run/note {n} up\"\nnotify_down \"/run/note {n} down\"");
        server(n, 8000, &format!("{notify}\nMISC_CHECK {{\nmisc_path /bin/{passes}\n}}"))
    });
    for program in BINARIES {
        for (alpha, calls) in [("alpha", &["1 up", "2 down", "quorum"][..]), ("", &["2 down", "quorum"])] {
            let config = service(8000, &format!("{alpha}\nquorum_up \"/run/note quorum\""), &servers);
            let (host, _daemon) = start(program, rules, &config);
            expect_calls(program, &host, calls);
        }
    }
}

#[test]
fn omega_writes_to_the_fifo() {
    let fifo = "global_defs {\nlvs_notify_fifo /run/fifo\nlvs_notify_fifo_script /run/reader\n}\n";
    let config = format!("{fifo}{}", service(8000, "omega", &[server(1, 8000, "")]));
    let lines = [
        "RS [10.0.0.1]:tcp:8000 [10.0.0.100]:tcp:8000 DOWN",
        "VS [10.0.0.100]:tcp:8000 DOWN",
        "VS [10.0.0.100]:tcp:8000 UP",
    ];
    for program in BINARIES {
        let (host, daemon) = start(program, "", &config);
        expect_calls(program, &host, &lines[2..]);
        assert_eq!(daemon.stop(10 * SECONDS), 0);
        expect_calls(program, &host, &lines);
    }
}
