//! `omega`: down notifications on shutdown.

use lab::fixtures::checker_pair::{
    KEEPALIVED, Pair, TCPCHECK, clear_script_calls, expect, recorded_calls, server, service,
};
use lab::{Deadline, SECONDS, pause};

use super::connect;

/// Cases: virtual server options, check ports of a and b, real server options, expected table, and notifications on
/// shutdown.
const SHUTDOWN_CASES: [(&str, [u16; 2], &str, &str, &str); 9] = [
    ("", [1001, 1001], "", "a b", ""),
    ("omega", [1001, 1001], "", "a b", "a down, b down, quorum down"),
    ("omega", [1001, 1009], "", "a", "a down, quorum down"),
    ("omega", [1009, 1009], "", "", "quorum down"),
    ("omega", [1001, 1009], "inhibit_on_failure", "a b=0", "a down, quorum down"),
    ("omega\nquorum 2", [1001, 1009], "", "a", "a down, quorum down"),
    ("omega\nsorry_server 10.0.0.9 80", [1009, 1009], "", "s", "quorum down"),
    ("omega\nquorum 2\nsorry_server 10.0.0.9 80", [1001, 1009], "", "s", "quorum down"),
    ("omega\nalpha", [1009, 1009], "", "", "quorum down"),
];

fn shutdown_config() -> String {
    let service_block = |(n, (lines, ports, more, _, _)): (usize, &(&str, [u16; 2], &str, &str, &str))| {
        let port = 8000 + n;
        let notification = |what: &str, up: bool| {
            let direction = if up { "up" } else { "down" };
            format!("{what}_{direction} \"/run/note {n} NAME {direction}\"\n")
        };
        let lines = format!("{lines}\n{}", notification("quorum", false).replace("NAME", "quorum"));
        let servers = [("a", 1, ports[0]), ("b", 2, ports[1])].map(|(name, last, check_port)| {
            let notify = notification("notify", false).replace("NAME", name);
            server(last, port, &format!("{more}\n{notify}{}", connect(check_port)))
        });
        service(port, &lines, &servers)
    };
    SHUTDOWN_CASES.iter().enumerate().map(service_block).collect()
}

#[test]
fn omega_notifies_on_shutdown() {
    let pair = Pair::new(&format!("global_defs {{\nscript_user root\n}}\n{}", shutdown_config()));
    let _servers = pair.backends.serve(&["lab", "server", "farm", "1001"]);
    let peer = pair.peer.spawn(KEEPALIVED);
    let ours = pair.ours.spawn(&format!("{TCPCHECK} --clear-on-exit"));
    let shown: Vec<_> = SHUTDOWN_CASES.iter().map(|(lines, _, _, shown, _)| (*lines, *shown)).collect();
    pair.expect("after the first checks", &shown);
    pause(SECONDS);
    pair.each().iter().for_each(|(_, host)| clear_script_calls(host));
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
    let mut want: Vec<_> = (0..)
        .zip(&SHUTDOWN_CASES)
        .flat_map(|(n, case)| {
            case.4
                .split(", ")
                .filter(|t| !t.is_empty())
                .map(move |notification| format!("{n} {notification}"))
        })
        .collect();
    want.sort();
    for (program, host) in pair.each() {
        let mut end = Deadline::new(10 * SECONDS);
        while recorded_calls(host) != want && !end.is_over() {
            pause(SECONDS / 20);
        }
        assert_eq!(recorded_calls(host), want, "{program}");
        assert_eq!(host.ok("ipvsadm -Sn"), "", "{program}");
    }
    // Unlike keepalived, tcpcheck by default leaves the table in place on exit, so it sends no down notifications.
    let ours = pair.ours.spawn(TCPCHECK);
    expect("tcpcheck", &pair.ours, "after the first checks", &shown);
    pause(SECONDS);
    clear_script_calls(&pair.ours);
    assert_eq!(ours.stop(5 * SECONDS), 0);
    pause(SECONDS);
    assert_eq!(recorded_calls(&pair.ours), [""; 0]);
}
