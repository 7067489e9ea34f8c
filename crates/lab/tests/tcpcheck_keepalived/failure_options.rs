//! Quorum, sorry servers, `alpha` and `inhibit_on_failure`.

use lab::fixtures::checker_pair::{Pair, recorded_calls};
use lab::{SECONDS, Signal, wait};

/// Virtual server options, real server options, and the expected table at six stages: both servers down at start,
/// both up, a down, both down, a back, both back.
struct Row {
    flags: &'static str,
    servers: &'static str,
    table: [&'static str; 6],
}

const SORRY: &str = "sorry_server 10.0.0.9 80\n";

fn rows() -> Vec<Row> {
    let row = |flags, table| Row { flags, servers: "", table };
    vec![
        row("", ["", "a b", "b", "", "a", "a b"]),
        row("alpha", ["", "a b", "b", "", "a", "a b"]),
        row("SORRY", ["s", "a b", "b", "s", "a", "a b"]),
        row("SORRY sorry_server_inhibit", ["s", "a b s=0", "b s=0", "s", "a s=0", "a b s=0"]),
        row("SORRY alpha", ["s", "a b", "b", "s", "a", "a b"]),
        row("quorum 2", ["", "a b", "b", "", "a", "a b"]),
        row("SORRY quorum 2", ["s", "a b", "s", "s", "s", "a b"]),
        row("SORRY quorum 2; hysteresis 1", ["s", "s", "s", "s", "s", "s"]),
        // The hysteresis is capped below the quorum.
        row("SORRY hysteresis 1", ["s", "a b", "b", "s", "a", "a b"]),
        Row {
            flags: "",
            servers: "inhibit_on_failure",
            table: ["a=0 b=0", "a b", "a=0 b", "a=0 b=0", "a b=0", "a b"],
        },
        Row {
            flags: "SORRY",
            servers: "inhibit_on_failure",
            table: ["a=0 b=0 s", "a b", "a=0 b", "a=0 b=0 s", "a b=0", "a b"],
        },
        Row {
            flags: "SORRY quorum 2",
            servers: "inhibit_on_failure",
            table: ["a=0 b=0 s", "a b", "a=0 b=0 s", "a=0 b=0 s", "a=0 b=0 s", "a b"],
        },
        Row {
            flags: "inhibit_on_failure",
            servers: "",
            table: ["a=0 b=0", "a b", "a=0 b", "a=0 b=0", "a b=0", "a b"],
        },
        Row { flags: "sorry_server_inhibit; SORRY", servers: "", table: ["s", "a b", "b", "s", "a", "a b"] },
        // The sorry server is a.
        Row { flags: "SELF", servers: "weight 3", table: ["a", "a=3 b=3", "b=3", "a", "a=3", "a=3 b=3"] },
        Row {
            flags: "SELF",
            servers: "weight 3\ninhibit_on_failure",
            table: ["a b=0", "a=3 b=3", "a=0 b=3", "a b=0", "a=3 b=0", "a=3 b=3"],
        },
        Row { flags: "", servers: "weight 3", table: ["", "a=3 b=3", "b=3", "", "a=3", "a=3 b=3"] },
        Row { flags: "", servers: "weight 0", table: ["", "a=0 b=0", "b=0", "", "a=0", "a=0 b=0"] },
    ]
}

/// Builds one configuration from all rows. Row n uses port 8000 + n.
fn config(rows: &[Row]) -> String {
    let service = |(n, row): (usize, &Row)| {
        let server = |name: &str, last: u8, port: u16| {
            format!(
                "real_server 10.0.0.{last} {p} {{\n{}\nnotify_up \"/run/note {n} {name} up\"\n\
                 notify_down \"/run/note {n} {name} down\"\nTCP_CHECK {{\nconnect_port {port}\nconnect_timeout 1\n\
                 retry 1\ndelay_before_retry 1\nwarmup 0\n}}\n}}\n",
                row.servers,
                p = 8000 + n
            )
        };
        let own = format!("sorry_server 10.0.0.1 {}\n", 8000 + n);
        let flags = row.flags.replace("SORRY", SORRY).replace("SELF", &own).replace("; ", "\n");
        format!(
            "virtual_server 10.0.0.100 {} {{\ndelay_loop 1\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{flags}\n\
             quorum_up \"/run/note {n} quorum up\"\nquorum_down \"/run/note {n} quorum down\"\n{}{}}}\n",
            8000 + n,
            server("a", 1, 1001),
            server("b", 2, 1002)
        )
    };
    rows.iter().enumerate().map(service).collect()
}

/// Waits until both directors' tables match the rows at stage `moment`.
#[track_caller]
fn expect(pair: &Pair, when: &str, rows: &[Row], stage: usize) {
    let names: Vec<_> = rows.iter().map(|r| format!("{} {}", r.flags, r.servers)).collect();
    let want: Vec<_> = names.iter().zip(rows).map(|(name, r)| (name.as_str(), r.table[stage])).collect();
    pair.expect(when, &want);
}

#[test]
fn failure_options_match_keepalived() {
    let rows = rows();
    let pair = Pair::new(&config(&rows));
    let serve = |name: &str, port: u16| pair.backends.serve(&format!("lab server {name} {port}"));

    let (ours, peer) = pair.start();
    expect(&pair, "both down at the start", &rows, 0);
    let (a, b) = (serve("a", 1001), serve("b", 1002));
    expect(&pair, "both up", &rows, 1);
    a.kill();
    expect(&pair, "a down", &rows, 2);
    b.kill();
    expect(&pair, "both down", &rows, 3);
    let _a = serve("a", 1001);
    expect(&pair, "a recovered", &rows, 4);
    let _b = serve("b", 1002);
    expect(&pair, "both recovered", &rows, 5);

    let reported = || (recorded_calls(&pair.ours), recorded_calls(&pair.peer));
    wait(5 * SECONDS, "both daemons send the same notifications", || {
        let (ours, peer) = reported();
        ours == peer
    });
    assert_eq!(ours.stop(5 * SECONDS), 0);
    assert_eq!(peer.stop(10 * SECONDS), 0);
}

#[test]
fn rs_init_notifies_reports_initial_state() {
    let server = |last: u8| {
        format!("real_server 10.0.0.{last} 80 {{\nnotify_up \"/run/note 0 {last} up\"\n{}}}\n", "weight 1\n")
    };
    let service =
        format!("virtual_server 10.0.0.100 80 {{\nlb_kind DR\nprotocol TCP\n{}{}}}\n", server(1), server(2));
    let pair = Pair::new(&format!("global_defs {{\nrs_init_notifies\n}}\n{service}"));
    let (ours, peer) = pair.start();
    wait(10 * SECONDS, "both daemons send the same notifications", || {
        let (ours, peer) = (recorded_calls(&pair.ours), recorded_calls(&pair.peer));
        ours == peer && format!("{ours:?}").matches("up").count() == 2
    });
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}

/// Packets are dropped, so the first check of each server stays pending.
#[test]
fn alpha_applies_until_first_result() {
    let row = |flags, servers, first| Row { flags, servers, table: [first, "a b", "a b", "", "", ""] };
    let rows = [
        row("", "", "a b"),
        row("alpha", "", ""),
        row("", "alpha", ""),
        row("SORRY alpha", "", "s"),
        row("SORRY", "", "a b"),
        row("alpha; inhibit_on_failure", "", "a=0 b=0"),
        row("inhibit_on_failure", "", "a b"),
    ];
    let pair = Pair::new(&config(&rows).replace("connect_timeout 1", "connect_timeout 60"));
    pair.backends.ok("tc qdisc add dev ens192 clsact");
    pair.backends.ok("tc filter add dev ens192 ingress protocol ip flower ip_proto tcp action drop");
    let _servers = [("a", 1001), ("b", 1002)]
        .map(|(name, port)| pair.backends.serve(&format!("lab server {name} {port}")));
    let (ours, peer) = pair.start();
    expect(&pair, "at the start", &rows, 0);
    lab::pause(2 * SECONDS);
    expect(&pair, "while the first check is pending", &rows, 0);
    pair.backends.ok("tc qdisc del dev ens192 clsact");
    expect(&pair, "after the first successful check", &rows, 1);
    for daemon in [&ours, &peer] {
        daemon.signal(Signal::SIGHUP);
    }
    ours.wait_for_line("reloaded", 5 * SECONDS);
    expect(&pair, "after a reload", &rows, 2);
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
