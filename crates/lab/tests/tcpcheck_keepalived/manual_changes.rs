//! Changes that an administrator makes to the table while the daemon runs.

use lab::fixtures::checker_pair::{self, Pair};
use lab::{SECONDS, Signal, wait};

/// Manual changes to real servers: name, command and expected table. On the tcpcheck director each is made with
/// ipvsctl, which notifies the daemon, and with ipvsadm, which does not.
const MANUAL_CHANGES: [(&str, &str, &str); 4] = [
    ("a weight of 0", "-e PLACE -r 10.0.0.1 -g -w 0", "a=0 b"),
    ("another weight", "-e PLACE -r 10.0.0.1 -g -w 7", "a=7 b"),
    ("a removed server", "-d PLACE -r 10.0.0.1", "b"),
    ("an added server", "-a PLACE -r 10.0.0.9 -g -w 1", "a b s"),
];

#[test]
fn manual_changes_last_until_server_fails() {
    let services = 2 * MANUAL_CHANGES.len();
    let check = "TCP_CHECK {\nconnect_port 1001\nconnect_timeout 1\nretry 0\nwarmup 0\n}";
    let file = |weight: &str| {
        let service = |n| {
            checker_pair::service(
                8000 + n,
                "",
                &[checker_pair::server(1, 8000 + n, check), checker_pair::server(2, 8000 + n, weight)],
            )
        };
        (0..services).map(service).collect::<String>()
    };
    let pair = Pair::new(&file("weight 1"));
    let first = pair.backends.serve("lab server a 1001");
    let _peer = pair.peer.spawn(checker_pair::KEEPALIVED);
    let start = || pair.ours.spawn(&format!("{} --resync 0.5", checker_pair::TCPCHECK));
    let ours = start();
    let each = |show: &dyn Fn(&str) -> String| -> Vec<(String, String)> {
        let rows = MANUAL_CHANGES.iter().chain(&MANUAL_CHANGES);
        rows.map(|(name, _, table)| ((*name).to_owned(), show(table))).collect()
    };
    let expect = |when: &str, rows: &[(String, String)]| {
        let rows: Vec<_> = rows.iter().map(|(name, table)| (name.as_str(), table.as_str())).collect();
        pair.expect(when, &rows);
    };
    expect("both up", &each(&|_| "a b".to_owned()));
    for (n, (_, line, _)) in MANUAL_CHANGES.iter().chain(&MANUAL_CHANGES).enumerate() {
        let line = line.replace("PLACE", &format!("-t 10.0.0.100:{}", 8000 + n));
        pair.peer.ok(&format!("ipvsadm {line}"));
        pair.ours.ok(&format!("{} {line}", if n < MANUAL_CHANGES.len() { "ipvsctl" } else { "ipvsadm" }));
    }
    let changed = |table: &str| table.to_owned();
    let detected_changes = || pair.ours.run("tcpcheck status").stdout.matches("by hand: ").count();
    wait(10 * SECONDS, "tcpcheck to detect all manual changes", || detected_changes() == services);
    expect("after the manual changes", &each(&changed));
    ours.kill();
    let ours = start();
    ours.wait_for_line("watching", 10 * SECONDS);
    pair.write(&file("weight 3"));
    ours.signal(Signal::SIGHUP);
    pair.peer.sh("kill -HUP $(cat /run/k.pid)");
    expect("after a tcpcheck restart and a reload", &each(&|table| table.replace('b', "b=3")));
    assert_eq!(detected_changes(), services);

    first.kill();
    expect("a down", &each(&|table| if table.ends_with('s') { "b=3 s" } else { "b=3" }.to_owned()));
    let _first = pair.backends.serve("lab server a 1001");
    expect("a recovered", &each(&|table| if table.ends_with('s') { "a b=3 s" } else { "a b=3" }.to_owned()));
}

#[test]
fn edited_service_lasts_until_its_configuration_changes() {
    let file =
        |lines, weight: &str| checker_pair::service(8000, lines, &[checker_pair::server(1, 8000, weight)]);
    let pair = Pair::new(&file("", "weight 1"));
    let _peer = pair.peer.spawn(checker_pair::KEEPALIVED);
    let start = || pair.ours.spawn(&format!("{} --resync 0.5", checker_pair::TCPCHECK));
    let ours = start();
    pair.expect("at the start", &[("the service", "a")]);
    for (_, host) in pair.each() {
        host.ok("ipvsadm -E -t 10.0.0.100:8000 -s wlc -p 60");
    }
    wait(10 * SECONDS, "tcpcheck to detect the edit", || {
        pair.ours.run("tcpcheck status").stdout.contains("by hand: -E")
    });
    ours.kill();
    let ours = start();
    ours.wait_for_line("watching", 10 * SECONDS);
    for (lines, weight, options) in [("", 2, "-s wlc -p 60\n"), ("persistence_timeout 5", 3, "-s rr -p 5\n")]
    {
        pair.write(&file(lines, &format!("weight {weight}")));
        ours.signal(Signal::SIGHUP);
        pair.peer.sh("kill -HUP $(cat /run/k.pid)");
        pair.expect("after a reload", &[("the service", &format!("a={weight}"))]);
        for (program, host) in pair.each() {
            let table = host.ok("ipvsadm -Sn");
            assert!(table.contains(options), "{program}: {table}");
        }
    }
}

#[test]
fn manual_change_hint_is_printed_only_on_terminals() {
    let pair = Pair::new(&checker_pair::service(
        8000,
        "",
        &[1, 2].map(|n| checker_pair::server(n, 8000, "weight 1")),
    ));
    let watch = pair.ours.spawn(&format!("{} --resync 2", checker_pair::TCPCHECK));
    watch.wait_for_line("watching", 10 * SECONDS);
    let terminal_output = |line: &str| {
        let script = pair.ours.run(line);
        assert_eq!((script.status, script.stdout + &script.stderr), (0, String::new()), "{line}");
        pair.ours.ok(&["script", "-qec", line, "/dev/null"]).replace('\r', "")
    };
    for (line, part) in [
        ("ipvsctl -e -t 10.0.0.100:8000 -r 10.0.0.1 -w 0", "10.0.0.1:8000 keeps weight 0 until"),
        ("ipvsctl -E -t 10.0.0.100:8000 -s wlc", "keeps these options until"),
        ("ipvsctl -C", "comes back within 2 s"),
    ] {
        assert!(terminal_output(line).contains(part), "{line}: {}", terminal_output(line));
    }
    wait(10 * SECONDS, "the service is restored", || {
        pair.ours.ok("ipvsctl -Sn").contains("-r 10.0.0.1:8000 -g -w 0")
    });
    assert_eq!(
        terminal_output("ipvsctl -E -t 10.0.0.100:8000 -s rr"),
        "",
        "no hint for the configured options"
    );
    pair.ours.sh("ln -s $(command -v ipvsctl) /run/ipvsadm");
    assert_eq!(
        terminal_output("/run/ipvsadm -e -t 10.0.0.100:8000 -r 10.0.0.1 -w 1"),
        "",
        "no hint under the name ipvsadm"
    );
    assert!(
        !pair.ours.run("tcpcheck status").stdout.contains("by hand"),
        "the configured weight ends the override"
    );
    // `-R` notifies the daemon as single commands do, so its `-C` is not mistaken for manual removal of real servers.
    let rules = "-C\n-A -t 10.0.0.100:8000 -s rr\n-a -t 10.0.0.100:8000 -r 10.0.0.1 -g -w 1\n";
    pair.ours.load_rules(rules);
    wait(10 * SECONDS, "the second server is restored", || {
        pair.ours.ok("ipvsctl -Sn").contains("-r 10.0.0.2:8000 -g -w 1")
    });
    pair.ours.load_rules("-e -t 10.0.0.100:8000 -r 10.0.0.2 -g -w 0\n");
    assert!(
        pair.ours.run("tcpcheck status").stdout.contains("by hand"),
        "the daemon is notified immediately"
    );
}
