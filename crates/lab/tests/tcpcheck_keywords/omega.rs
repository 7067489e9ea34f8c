//! `omega`: down notifications on shutdown.

use lab::fixtures::checker_pair::{KEEPALIVED, Pair, TCPCHECK, clear_notes, expect, notes, server, service};
use lab::{Deadline, SECONDS, pause};

use crate::connect;

/// Cases: virtual server options, check ports of a and b, real server options, expected table, and notifications on
/// shutdown.
const STOPS: [(&str, [u16; 2], &str, &str, &str); 9] = [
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

fn stops() -> String {
    let of = |(n, (lines, ports, more, _, _)): (usize, &(&str, [u16; 2], &str, &str, &str))| {
        let port = 8000 + n;
        let notification = |what: &str, up: bool| {
            let way = if up { "up" } else { "down" };
            format!("{what}_{way} \"/run/note {n} NAME {way}\"\n")
        };
        let lines = format!("{lines}\n{}", notification("quorum", false).replace("NAME", "quorum"));
        let servers = [("a", 1, ports[0]), ("b", 2, ports[1])].map(|(name, last, asked)| {
            let notify = notification("notify", false).replace("NAME", name);
            server(last, port, &format!("{more}\n{notify}{}", connect(asked)))
        });
        service(port, &lines, &servers)
    };
    STOPS.iter().enumerate().map(of).collect()
}

#[test]
fn omega_notifies_on_shutdown() {
    let pair = Pair::new(&format!("global_defs {{\nscript_user root\n}}\n{}", stops()));
    let _servers = pair.farm.serve(&["lab", "server", "farm", "1001"]);
    let peer = pair.peer.spawn(KEEPALIVED);
    let ours = pair.ours.spawn(&format!("{TCPCHECK} --clear-on-exit"));
    let shown: Vec<_> = STOPS.iter().map(|(lines, _, _, shown, _)| (*lines, *shown)).collect();
    pair.expect("all known", &shown);
    pause(SECONDS);
    pair.each().iter().for_each(|(_, host)| clear_notes(host));
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
    let mut want: Vec<_> = (0..)
        .zip(&STOPS)
        .flat_map(|(n, stop)| {
            stop.4
                .split(", ")
                .filter(|t| !t.is_empty())
                .map(move |notification| format!("{n} {notification}"))
        })
        .collect();
    want.sort();
    for (who, host) in pair.each() {
        let mut end = Deadline::new(10 * SECONDS);
        while notes(host) != want && !end.is_over() {
            pause(SECONDS / 20);
        }
        assert_eq!(notes(host), want, "{who}");
        assert_eq!(host.ok("ipvsadm -Sn"), "", "{who}");
    }
    // Unlike keepalived, tcpcheck by default leaves the table in place on exit, so it sends no down notifications.
    let ours = pair.ours.spawn(TCPCHECK);
    expect("tcpcheck", &pair.ours, "all known", &shown);
    pause(SECONDS);
    clear_notes(&pair.ours);
    assert_eq!(ours.stop(5 * SECONDS), 0);
    pause(SECONDS);
    assert_eq!(notes(&pair.ours), [""; 0]);
}
