//! Empty configurations, invalid ports and unusable health checks.

use lab::fixtures::checker_pair::KEEPALIVED;
use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK};
use lab::{SECONDS, wait};

use crate::{assert_logged, lines, service};

#[test]
fn empty_config_removes_nothing() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    wait(5 * SECONDS, "the service is in the table", || lines(&director) == 3);
    let before = director.table();
    director.reload(&watch, "", "the old configuration stays active");
    assert_logged(&watch, &["nothing in this file is recognised"]);
    assert_eq!(director.table(), before);
    watch.kill();
    let refused = director.host.run(TCPCHECK);
    assert_eq!(refused.status, 2, "{refused}");
    assert!(refused.stderr.contains("nothing in this file is recognised"), "{refused}");
    assert_eq!(director.table(), before);
    assert_eq!(director.host.run(&format!("tcpcheck check --config {FILE}")).status, 2);
}

#[test]
fn invalid_port_does_not_become_wildcard() {
    let director = Director::new(&(service(80, "") + &service(81, "")));
    let watch = director.watch("");
    wait(5 * SECONDS, "both services are in the table", || lines(&director) == 6);
    let before = director.table();
    watch.kill();
    director.host.write(FILE, &(service(80, "") + &service(80000, "")));
    let watch = director.watch("");
    assert_logged(&watch, &["started without virtual_server 10.0.0.100 80000: 1 error"]);
    assert_eq!(director.table(), before);
    director.reload(&watch, &(service(80, "") + &service(81, "")), "reloaded");
    assert_eq!(director.table(), before);
}

/// keepalived skips a service with an invalid port, and a real server of the wrong address family.
#[test]
fn skipped_services_and_servers_match_keepalived() {
    let mixed = "virtual_server fd00::100 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\nsorry_server 10.0.0.9 80\n\
                 real_server fd00::1 80 {\n}\nreal_server 10.0.0.1 80 {\n}\n}\n";
    let text = service(80, "") + &service(80000, "") + mixed + &mixed.replace("fd00::100 80", "fwmark 7");
    let director = Director::new(&text);
    let want = [
        "-A -f 7 -6 -s rr",
        "-A -t 10.0.0.100:80 -s rr",
        "-A -t [fd00::100]:80 -s rr",
        "-a -f 7 -6 -r [fd00::1]:80 -m -w 1",
        "-a -t 10.0.0.100:80 -r 10.0.0.1:80 -m -w 1",
        "-a -t 10.0.0.100:80 -r 10.0.0.2:80 -m -w 1",
        "-a -t [fd00::100]:80 -r [fd00::1]:80 -m -w 1",
    ];
    let expect = |who: &str| wait(15 * SECONDS, who, || director.table().lines().eq(want));
    let keepalived = director.host.spawn(KEEPALIVED);
    expect("keepalived builds the expected table");
    keepalived.stop(10 * SECONDS);
    director.host.ok("ipvsadm -C");
    let _watch = director.watch("");
    expect("tcpcheck builds the same table");
}

/// `check`, `watch --explain` and the daemon report an unusable health check with the same message.
#[test]
fn unusable_checks_are_reported_consistently() {
    let checks = "MISC_CHECK {\nmisc_path /run/gone\n}\nHTTP_GET {\nurl {\npath /\nregex \"a(\"\n}\n}\n";
    let director = Director::new(&service(80, "").replacen("weight 1", checks, 1));
    let gone =
        "/run/gone: cannot be run: No such file or directory (os error 2): this health check is disabled";
    let regex = "regex 'a(' is not used: ";
    let run = |action: &str| director.host.run(&format!("tcpcheck {action} --config {FILE}"));
    let check = run("check");
    assert_eq!((check.status, run("check --strict").status), (0, 1), "{check}");
    assert!(check.stdout.contains(gone) && check.stdout.contains(regex), "{check}");
    let explain = run("watch --explain");
    assert!(explain.stderr.contains(gone) && explain.stderr.contains(regex), "{explain}");
    assert!(!explain.stdout.contains("run /run/gone"), "{explain}");
    assert!(explain.stdout.contains("fetch / from 10.0.0.1:80"), "{explain}");
    let watch = director.watch("");
    assert_logged(&watch, &[gone, regex]);
    // `explain` finds the running daemon's configuration.
    let explain = director.host.run("tcpcheck explain 10.0.0.1:80");
    assert_eq!(explain.status, 1, "{explain}");
    assert!(explain.stdout.contains("connects to 10.0.0.1:80"), "{explain}");
    assert!(explain.stdout.contains("FAILED: connection refused\n"), "{explain}");
    assert!(!explain.stdout.contains("browser"), "no HTTP request was sent: {explain}");
    let explain = director.host.run("tcpcheck explain --json 10.0.0.1:80");
    let report: serde_json::Value = serde_json::from_str(&explain.stdout).expect("JSON");
    assert_eq!((explain.status, &report["passed"]), (1, &false.into()), "{explain}");
    let check = &report["checks"][0];
    assert!(check["reason"] == "connection refused" && check["steps"][0]["seconds"].is_f64(), "{explain}");
}
