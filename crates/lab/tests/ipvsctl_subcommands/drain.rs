//! `ipvsctl drain` and `resume`.

use lab::{SECONDS, Signal};

use crate::{Cluster, VIP};

#[test]
fn drain_removes_server_after_last_connection() {
    let cluster = Cluster::new("-s rr");
    let clients = [cluster.connection(), cluster.connection()];
    let drain = cluster.drain("-r 192.168.15.102:80 --remove");
    drain.wait_for_line("1 left: 1 active, 0 inactive, 0 persistent", 10 * SECONDS);
    assert!(cluster.rule("192.168.15.102").ends_with("-w 0"));
    for _ in 0..4 {
        assert_eq!(
            cluster.client.ok(&format!("lab get {VIP}:80")),
            "r103\n",
            "the draining server gets no new connections"
        );
    }
    assert!(drain.running(), "{}", drain.log());
    drop(clients);
    assert_eq!(drain.wait_for_exit(20 * SECONDS), 0, "{}", drain.log());
    drain.wait_for_line("and removed it", 5 * SECONDS);
    assert_eq!(cluster.rule("192.168.15.102"), "");
    assert!(cluster.rule("192.168.15.103").ends_with("-w 5"));
}

#[test]
fn interrupted_drain_reports_state_and_can_be_undone() {
    let cluster = Cluster::new("-s rr");
    let _clients = [cluster.connection(), cluster.connection()];
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let drain = cluster.drain("-r 192.168.15.102");
        drain.wait_for_line("1 left", 10 * SECONDS);
        drain.signal(signal);
        assert_eq!(drain.wait_for_exit(10 * SECONDS), 1);
        drain.wait_for_line("192.168.15.102:80 of -t 192.168.15.111:80 stays at weight 0", 5 * SECONDS);
    }
    assert!(cluster.rule("192.168.15.102").ends_with("-w 0"));
    let undo = cluster.director.run(&format!("ipvsctl drain -t {VIP}:80 -r 192.168.15.102:80 --undo"));
    assert_eq!(undo.status, 0, "{undo}");
    assert!(cluster.rule("192.168.15.102").ends_with("-w 5"), "{undo}");
    let again = cluster.director.run(&format!("ipvsctl drain -t {VIP}:80 -r 192.168.15.102:80 --undo"));
    assert_eq!(again.status, 1, "{again}");
}

#[test]
fn killed_drain_can_be_undone() {
    let cluster = Cluster::new("-s rr");
    let _clients = [cluster.connection(), cluster.connection()];
    let drain = cluster.drain("-r 192.168.15.103");
    drain.wait_for_line("1 left", 10 * SECONDS);
    drain.kill();
    cluster.director.ok("ipvsctl drain -r 192.168.15.103 --undo");
    assert!(cluster.rule("192.168.15.103").ends_with("-w 5"));
}

#[test]
fn drain_fails_on_timeout_or_concurrent_change() {
    let cluster = Cluster::new("-s rr");
    let _clients = [cluster.connection(), cluster.connection()];
    let drain = cluster.director.run(&format!("ipvsctl drain -t {VIP}:80 -r 192.168.15.102 --timeout 300ms"));
    assert_eq!(drain.status, 1, "{drain}");
    assert!(drain.stderr.contains("not drained within 0:00"), "{drain}");

    let drain = cluster.drain("-r 192.168.15.102");
    drain.wait_for_line("1 left", 10 * SECONDS);
    cluster.director.ok(&format!("ipvsadm -e -t {VIP}:80 -r 192.168.15.102:80 -g -w 7"));
    assert_eq!(drain.wait_for_exit(10 * SECONDS), 1);
    drain.wait_for_line("another process gave it weight 7", 5 * SECONDS);

    let drain = cluster.drain("-r 192.168.15.102");
    drain.wait_for_line("1 left", 10 * SECONDS);
    cluster.director.ok(&format!("ipvsadm -d -t {VIP}:80 -r 192.168.15.102:80"));
    assert_eq!(drain.wait_for_exit(10 * SECONDS), 1);
    drain.wait_for_line("another process removed it", 5 * SECONDS);
}

#[test]
fn drain_waits_for_persistence_templates() {
    let cluster = Cluster::new("-s rr -p 300");
    cluster.client.ok(&format!("lab get {VIP}:80"));
    let bound = ["102", "103"].into_iter().find(|n| {
        let list = cluster.director.ok("ipvsadm -Ln --persistent-conn");
        let row =
            list.lines().find(|l| l.contains(&format!("192.168.15.{n}:80"))).unwrap_or_default().to_owned();
        row.split_whitespace().nth(3) == Some("1")
    });
    let server = format!("192.168.15.{}", bound.expect("a server with the client's template"));
    let drain = cluster.drain(&format!("-r {server}"));
    drain.wait_for_line("1 persistent", 10 * SECONDS);
    drain.wait_for_line("expire_quiescent_template", 5 * SECONDS);
    // The connection expires after two seconds, but the persistence template remains.
    drain.wait_for_line("1 left: 0 active, 0 inactive, 1 persistent", 60 * SECONDS);
    assert!(drain.running(), "{}", drain.log());
    drain.signal(Signal::SIGINT);
    assert_eq!(drain.wait_for_exit(10 * SECONDS), 1, "{}", drain.log());
}

#[test]
fn drain_is_refused_when_table_has_an_owner() {
    let cluster = Cluster::new("-s rr");
    cluster.director.ok("ipvsctl drain -r 192.168.15.102");
    cluster.director.ok("ipvsctl drain -r 192.168.15.102 --undo");
    cluster.director.write("/run/table.conf", &cluster.director.ok("ipvsctl export -f keepalived"));
    let owner = cluster.director.spawn("tcpcheck watch --ipvs --config /run/table.conf");
    owner.wait_for_line("watching", 10 * SECONDS);
    let refused = cluster.director.run("ipvsctl drain -r 192.168.15.102");
    assert_eq!(refused.status, 1, "{refused}");
    assert!(refused.stderr.contains("tcpcheck drain 192.168.15.102"), "{refused}");
    assert!(cluster.rule("192.168.15.102").ends_with("-w 5"));
}

#[test]
fn drain_with_sh_sets_fallback_until_resume() {
    let cluster = Cluster::new("-s sh");
    let from: Vec<String> = (1..=20).map(|n| format!("192.168.14.{n}")).collect();
    for address in &from {
        cluster.client.ok(&format!("ip addr add {address}/21 dev ens192"));
    }
    let refused = || {
        let get = |a: &&String| {
            // Select the source address of the client's next connection.
            cluster.client.ok(&format!("ip route replace 192.168.8.0/21 dev ens192 src {a}"));
            cluster.client.run(&format!("lab get {VIP}:80")).status != 0
        };
        from.iter().filter(get).count()
    };
    assert_eq!(refused(), 0);
    let before = cluster.director.ok("ipvsadm -Sn");
    let drain = cluster.director.run("ipvsctl drain -r 192.168.15.102 --timeout 100ms");
    assert!(drain.stdout.contains("sh-fallback"), "{drain}");
    assert!(!drain.stdout.contains("warning"), "{drain}");
    assert_eq!(refused(), 0);
    let last = cluster.director.run("ipvsctl drain -r 192.168.15.103 --force --timeout 100ms");
    assert!(last.stdout.contains("has no real server left"), "{last}");
    cluster.director.ok("ipvsctl resume 192.168.15.102 192.168.15.103");
    assert_eq!(cluster.director.ok("ipvsadm -Sn"), before);
    assert_eq!(cluster.director.ok("find /run/lvs -path *drained-*/*"), "");
}

#[test]
fn undo_ignores_recreated_server() {
    let cluster = Cluster::new("-s rr");
    let director = &cluster.director;
    let _clients = [cluster.connection(), cluster.connection()];
    let server = format!("-t {VIP}:80 -r 192.168.15.102:80");
    let drain = director.run(&format!("ipvsctl drain {server} --timeout 100ms"));
    assert_eq!(drain.status, 1, "{drain}");
    // When ipvsadm re-adds a server within two minutes, the kernel reuses the old entry with its counters.
    director.ok(&format!("ipvsctl -d {server}"));
    director.ok(&format!("ipvsadm -a {server} -g -w 0"));
    let undo = director.run(&format!("ipvsctl drain {server} --undo"));
    assert_eq!(undo.status, 1, "{undo}");
    assert!(undo.stdout.contains("no drain has remembered"), "{undo}");
    assert!(cluster.rule("192.168.15.102").ends_with("-w 0"));
    // `apply` warns when it restores the weight of a drained server.
    director.ok(&format!("ipvsadm -e {server} -g -w 5"));
    let rules = director.ok("ipvsadm -Sn");
    director.run(&format!("ipvsctl drain {server} --timeout 100ms"));
    let apply = director.input("ipvsctl apply -", &rules);
    assert_eq!(apply.status, 0, "{apply}");
    assert!(apply.stderr.contains("192.168.15.102:80 -g -w 5: it was drained"), "{apply}");
    assert!(cluster.rule("192.168.15.102").ends_with("-w 5"));
    // An edit through `-R` ends the drain, as a single command does.
    director.run(&format!("ipvsctl drain {server} --timeout 100ms"));
    director.load_rules(&format!("-e {server} -g -w 7\n"));
    director.ok(&format!("ipvsadm -e {server} -g -w 0"));
    let undo = director.run(&format!("ipvsctl drain {server} --undo"));
    assert!(undo.stdout.contains("no drain has remembered"), "{undo}");
}

#[test]
fn skip_persistent_ends_despite_a_returning_client() {
    let cluster = Cluster::new("-s rr -p 4");
    let client = cluster.client.spawn(&format!("lab client {VIP}:80 --rate 1"));
    let first = client.wait_for_line("ok", 10 * SECONDS).text;
    let server = if first.ends_with("r102") { "192.168.15.102" } else { "192.168.15.103" };
    let drain = |option| cluster.drain(&format!("{server} --wait 12s --skip-inactive {option}"));
    assert_eq!(drain("").wait_for_exit(20 * SECONDS), 1);
    assert_eq!(drain("--skip-persistent").wait_for_exit(20 * SECONDS), 0);
}
