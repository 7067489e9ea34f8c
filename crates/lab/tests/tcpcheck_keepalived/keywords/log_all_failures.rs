//! `log_all_failures` and `checker_log_all_failures`.

use lab::fixtures::checker_pair::{Pair, check, server, service};
use lab::{Daemon, SECONDS, pause, wait};

/// Three failed attempts remove a server. Exactly those three are logged if the check or `global_defs` sets
/// `log_all_failures`.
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
        let service_block = |(port, (kind, more), option, _): &(usize, (&str, &str), &str, usize)| {
            let lines = format!("connect_port 1001\n{more}\n{option}");
            // Use distinct timeouts, because tcpcheck merges identical checks.
            let schedule = format!("retry 2\ndelay_before_retry 0.3\nconnect_timeout {}", port - 7990);
            let check = check(kind, &lines).replace("connect_timeout 5\nretry 0", &schedule);
            service(*port, "", &[server(1, *port, &check)])
        };
        let text: String = rows.iter().map(service_block).collect();
        pair.write(&format!("global_defs {{\n{global}\n}}\n{text}"));
        let page = pair.backends.serve(&["lab", "http", "1001", "200 OK"]);
        let (ours, peer) = pair.start();
        let all = |shown| rows.iter().map(|_| (global, shown)).collect::<Vec<_>>();
        peer.wait_for_line("Startup complete", 20 * SECONDS);
        wait_for_first_pass(&pair, &peer, rows.len());
        page.kill();
        pair.expect("server down", &all(""));
        pause(2 * SECONDS);
        let _page = pair.backends.serve(&["lab", "http", "1001", "200 OK"]);
        pair.expect("server recovered", &all("a"));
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
fn wait_for_first_pass(pair: &Pair, peer: &Daemon, checks: usize) {
    let good = |l: &str| l.contains(" success.") || l.contains("succeed on service");
    wait(20 * SECONDS, "keepalived's first checks", || {
        peer.log().lines().filter(|l| good(l)).count() >= checks
    });
    wait(20 * SECONDS, "tcpcheck's first checks", || {
        let status = pair.ours.tcpcheck_status_or_default();
        let servers = status.services.iter().flat_map(|service| &service.servers);
        servers.flat_map(|server| &server.checks).filter(|check| check.passed > 0).count() >= checks
    });
}

/// Returns true if this keepalived log line reports a failed attempt for `port`.
fn is_failure(line: &str, port: usize) -> bool {
    let is_for_port = line.contains(&format!("[10.0.0.1]:tcp:{port}")) && !line.contains("_CHECK on service");
    is_for_port && ["fail", "rror", "refused"].iter().any(|word| line.contains(word))
}
