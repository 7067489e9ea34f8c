//! Side effects of health checks, compared with keepalived: logging, shutdown notifications, suspension and dynamic
//! weights.

use lab::fixtures::checker_pair::{
    KEEPALIVED, Pair, TCPCHECK, check, clear_notes, expect, notes, server, service,
};
use lab::{Daemon, Deadline, SECONDS, pause, wait};

fn connect(port: u16) -> String {
    check("TCP_CHECK", &format!("connect_port {port}"))
}

/// Three failed attempts remove a server. Exactly these are logged if the check or `global_defs` enables it.
#[test]
fn log_all_failures_logs_each_attempt() {
    const KINDS: [(&str, &str); 2] = [("TCP_CHECK", ""), ("HTTP_GET", "url {\npath /\n}")];
    const LOG_OPTIONS: [&str; 3] = ["", "log_all_failures", "log_all_failures off"];
    let pair = Pair::new("");
    for (global, logged) in [("", [0, 3, 0]), ("checker_log_all_failures", [3; 3])] {
        let rows =
            KINDS.iter().flat_map(|kind| LOG_OPTIONS.iter().zip(logged).map(move |option| (kind, option)));
        let rows: Vec<_> =
            (8000..).zip(rows).map(|(port, (kind, option))| (port, *kind, *option.0, option.1)).collect();
        let of = |(port, (kind, more), option, _): &(usize, (&str, &str), &str, usize)| {
            let lines = format!("connect_port 1001\n{more}\n{option}");
            // Use distinct timeouts, because tcpcheck merges identical checks.
            let schedule = format!("retry 2\ndelay_before_retry 0.3\nconnect_timeout {}", port - 7990);
            let check = check(kind, &lines).replace("connect_timeout 5\nretry 0", &schedule);
            service(*port, "", &[server(1, *port, &check)])
        };
        let text: String = rows.iter().map(of).collect();
        pair.write(&format!("global_defs {{\n{global}\n}}\n{text}"));
        let page = pair.farm.serve(&["lab", "page", "1001", "200 OK"]);
        let (ours, peer) = pair.start();
        let all = |shown| rows.iter().map(|_| (global, shown)).collect::<Vec<_>>();
        peer.wait_for_line("Startup complete", 20 * SECONDS);
        passed(&pair, &peer, rows.len());
        page.kill();
        pair.expect("dead", &all(""));
        pause(2 * SECONDS);
        let _page = pair.farm.serve(&["lab", "page", "1001", "200 OK"]);
        pair.expect("back", &all("a"));
        for (port, (kind, _), option, logged) in &rows {
            let theirs = peer.log().lines().filter(|l| is_failure(l, *port)).count();
            assert_eq!(theirs, *logged, "keepalived: {global}: {kind} {option}: {}", peer.log());
            let prefix = format!("10.0.0.100:{port}: real server 10.0.0.1:{port}: ");
            let count = ours.log().lines().filter(|l| l.contains(&prefix) && l.contains(" failed: ")).count();
            assert_eq!(count, *logged, "tcpcheck: {global}: {kind} {option}: {}", ours.log());
        }
        assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
    }
}

/// Waits until every check has passed once, after which retries apply.
fn passed(pair: &Pair, peer: &Daemon, checks: usize) {
    let good = |l: &str| l.contains(" success.") || l.contains("succeed on service");
    wait(20 * SECONDS, "keepalived's first checks", || {
        peer.log().lines().filter(|l| good(l)).count() >= checks
    });
    wait(20 * SECONDS, "tcpcheck's first checks", || {
        let status = pair.ours.run("tcpcheck status --json").stdout;
        status.matches("\"passed\"").count() >= checks && !status.contains("\"passed\":0")
    });
}

/// Returns true if this keepalived log line reports a failed attempt for `port`.
fn is_failure(line: &str, port: usize) -> bool {
    let of = line.contains(&format!("[10.0.0.1]:tcp:{port}")) && !line.contains("_CHECK on service");
    of && ["fail", "rror", "refused"].iter().any(|word| line.contains(word))
}

#[test]
fn ha_suspend_pauses_checks_without_vip() {
    let text = service(8000, "ha_suspend", &[server(1, 8000, &connect(1001))])
        + &service(8001, "", &[server(2, 8001, &connect(1001))]);
    let pair = Pair::new(&text);
    let address = |action: &str| {
        pair.each().iter().for_each(|(_, host)| {
            host.ok(&format!("ip address {action} 10.0.0.100/32 dev ens192"));
        });
    };
    let expect = |when: &str, resting: &str, other: &str| {
        pair.expect(when, &[("rests", resting), ("goes on", other)]);
    };
    let (ours, peer) = pair.start();
    expect("servers down, VIP absent", "a", "");
    address("add");
    expect("VIP present", "", "");
    let servers = pair.farm.serve(&["lab", "server", "farm", "1001"]);
    expect("servers up", "a", "b");
    address("del");
    peer.wait_for_line("Suspending healthchecker for service [10.0.0.1]:tcp:8000", 5 * SECONDS);
    servers.kill();
    expect("servers down again, VIP absent", "a", "");
    // Wait for two more check intervals.
    pause(2 * SECONDS);
    expect("and a while later", "a", "");
    address("add");
    expect("VIP present again", "", "");
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}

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

/// With `misc_dynamic` each script adds its exit status minus 2 minus 5 to the configured weight of 5. Status 0 adds
/// nothing.
#[test]
fn misc_dynamic_adjusts_weight() {
    let misc = |name: &str| {
        format!(
            "MISC_CHECK {{\nmisc_path \"/bin/sh /run/status {name}\"\nmisc_timeout 20\nwarmup 0\nmisc_dynamic\n}}\n"
        )
    };
    let [one, two] = ["one", "two"].map(misc);
    let text = service(8000, "", &[server(1, 8000, &format!("weight 5\n{one}"))])
        + &service(8001, "", &[server(1, 8001, &format!("weight 5\n{one}{two}"))]);
    let pair = Pair::new(&format!("global_defs {{\nscript_user root\n}}\n{text}"));
    for (_, host) in pair.each() {
        host.write("/run/status", "read status </run/$1\nexit $status\n");
    }
    let set_statuses = |statuses: [u8; 2]| {
        for (_, host) in pair.each() {
            for (name, status) in ["one", "two"].iter().zip(statuses) {
                host.write("/run/new", &format!("{status}\n"));
                host.ok(&format!("mv /run/new /run/{name}"));
            }
        }
    };
    let steps = [
        ([12, 22], ["a=10", "a=25"]),
        ([0, 22], ["a=5", "a=20"]),
        ([3, 2], ["a", "a=0"]),
        ([1, 22], ["", ""]),
        ([12, 0], ["a=10", "a=10"]),
    ];
    set_statuses(steps[0].0);
    let (ours, peer) = pair.start();
    for (statuses, [alone, together]) in steps {
        set_statuses(statuses);
        pair.expect(&format!("statuses {statuses:?}"), &[("one command", alone), ("two", together)]);
    }
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}

/// keepalived hashes the raw body including chunk headers. Existing configurations have such digests, because genhash
/// prints them.
#[test]
fn chunked_page_matches_genhash_digest() {
    // Digests of the raw body, of the decoded page, and of neither.
    let digests = [
        "39114eb60fea41b4551323f5d5d15ac3",
        "2adf521149526dde524f030851c7f903",
        "00000000000000000000000000000000",
    ];
    let of = |(n, digest): (usize, &&str)| {
        let lines = format!("http_protocol 1.1\nconnect_port 1001\nurl {{\npath /\ndigest {digest}\n}}");
        service(8000 + n, "", &[server(1, 8000 + n, &check("HTTP_GET", &lines))])
    };
    let pair = Pair::new(&digests.iter().enumerate().map(of).collect::<String>());
    let _page = pair.farm.serve(&["lab", "page", "1001", "200 OK", "chunked"]);
    assert_eq!(pair.peer.ok("genhash -P 1.1 -s 10.0.0.1 -p 1001 -u /").trim(), digests[0]);
    let (ours, peer) = pair.start();
    let want = |page| [("raw body", "a"), ("the page", page), ("neither", "")];
    expect("keepalived", &pair.peer, "", &want(""));
    expect("tcpcheck", &pair.ours, "", &want("a"));
    // Wait for the second round of checks.
    pause(2 * SECONDS);
    expect("keepalived", &pair.peer, "later", &want(""));
    expect("tcpcheck", &pair.ours, "later", &want("a"));
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
