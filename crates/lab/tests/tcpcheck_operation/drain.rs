//! `drain`, `resume` and the drain file.

use lab::fixtures::example_cluster::{self, CONFIG, ExampleCluster, Side};
use lab::fixtures::tcpcheck_director::{Director, two_servers};
use lab::{SECONDS, wait};

use crate::{assert_logged, has_weight, lines, service};

#[test]
fn drain_file_may_be_missing_or_name_unknown_servers() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("--drain-file /run/drained");
    assert_logged(&watch, &["/run/drained: no such file: no server is drained"]);
    wait(5 * SECONDS, "the service is in the table", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.write("/run/drained", "10.0.0.1:80\n10.0.0.7\n");
    director.reload(&watch, &service(80, ""), "reloaded");
    assert_logged(&watch, &["/run/drained: 10.0.0.7: no configured virtual server has this real server"]);
    assert!(
        has_weight(&director, "10.0.0.1:80", 0) && has_weight(&director, "10.0.0.2:80", 1),
        "{}",
        director.table()
    );
    director.host.ok("rm /run/drained");
    director.reload(&watch, &service(80, ""), "reloaded");
    assert!(has_weight(&director, "10.0.0.1:80", 1), "{}", director.table());
}

#[test]
fn drain_is_refused_if_state_cannot_be_saved() {
    let director = Director::new(&service(80, ""));
    director.host.ok("mkdir -p /run/lvs");
    director.host.ok("mount -t tmpfs -o size=64k tmpfs /run/lvs");
    let watch = director.watch("");
    wait(5 * SECONDS, "the service is in the table", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.ok("tcpcheck drain 10.0.0.2:80");
    director.host.sh("cat /dev/zero >/run/lvs/full");
    for (subcommand, server, weight) in [("drain --force", "10.0.0.1:80", 1), ("resume", "10.0.0.2:80", 0)] {
        let refused = director.host.run(&format!("tcpcheck {subcommand} {server}"));
        assert_eq!(refused.status, 1, "{refused}");
        assert!(refused.stderr.contains("is not done") && refused.stdout.is_empty(), "{refused}");
        assert!(has_weight(&director, server, weight), "{}", director.table());
    }
    director.host.ok("rm /run/lvs/full");
    director.host.ok("tcpcheck drain --force 10.0.0.1:80");
    watch.kill();
    let _watch = director.watch("");
    assert!(
        has_weight(&director, "10.0.0.1:80", 0) && has_weight(&director, "10.0.0.2:80", 0),
        "{}",
        director.table()
    );
}

#[test]
fn drain_now_removes_server_until_resume() {
    let director = Director::new(&service(80, "persistence_timeout 600"));
    let watch = director.watch("");
    wait(5 * SECONDS, "the service is in the table", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.ok("tcpcheck drain 10.0.0.1:80 --now");
    // Persistence keeps clients on a server while it is in the table, whatever its weight.
    let is_removed = || lines(&director) == 2 && has_weight(&director, "10.0.0.2:80", 1);
    assert!(is_removed(), "{}", director.table());
    watch.kill();
    let _watch = director.watch("");
    assert!(is_removed(), "{}", director.table());
    assert!(director.host.run("tcpcheck status").stdout.contains(" out "));
    director.host.ok("tcpcheck resume 10.0.0.1:80");
    assert!(has_weight(&director, "10.0.0.1:80", 1), "{}", director.table());
}

#[test]
fn drain_wait_ends_with_last_connection() {
    let example = ExampleCluster::new(Side::Ours);
    let (mut director, mut server) = (example.director(100), example.real_server(102));
    example.vip_setup_commands().iter().for_each(|line| drop(server.host.ok(line.as_str())));
    server.kill_service();
    let _echo = server.host.serve("lab echo r102 7885");
    // In a group with direct routing, the real server's port in the table differs from the configured one.
    let group = "virtual_server_group g {\n192.168.15.111 7885\n}\nvirtual_server group g {";
    let file = CONFIG.replace("virtual_server 192.168.15.111 7885 {", group);
    director.host.write(
        example_cluster::FILE,
        &file.replace("real_server 192.168.15.102 7885", "real_server 192.168.15.102 80"),
    );
    director.start();
    director.wait_for_vip(20 * SECONDS);
    // Server .103 does not exist. It counts as up until its first check fails.
    let in_table = |server| director.has_server(&format!("192.168.15.{server}:7885"));
    wait(20 * SECONDS, "only server .102 is in the table", || in_table(102) && !in_table(103));
    let held = example.client.spawn("lab echo-client 192.168.15.111:7885");
    held.wait_for_line("r102", 5 * SECONDS);
    // Expire closed connections sooner than after two minutes.
    director.host.ok("ipvsctl --set 0 10 0");

    let drain =
        |time: &str| director.host.run(&format!("tcpcheck drain --force 192.168.15.102:80 --wait {time}"));
    let early = drain("1s");
    assert_eq!(early.status, 1, "{early}");
    assert!(
        early.stderr.contains("not drained within 0:01; left: 1 active, 0 inactive, 1 persistent"),
        "{early}"
    );
    assert!(early.stderr.contains("15 minutes"), "{early}");
    let overruled = director.host.spawn("tcpcheck drain 192.168.15.102:80 --wait 1m");
    overruled.wait_for_line("drained in", 5 * SECONDS);
    director.host.ok("tcpcheck resume 192.168.15.102");
    assert_eq!(overruled.wait_for_exit(5 * SECONDS), 1);
    overruled.wait_for_line("was resumed meanwhile", SECONDS);
    held.kill();
    let closed = drain("20s --skip-inactive");
    assert!(closed.status == 0 && closed.stdout.ends_with("no open connection is left\n"), "{closed}");
    let sticky = drain("20s");
    assert!(sticky.status == 1 && sticky.stderr.contains("0 inactive, 1 persistent"), "{sticky}");
    let done = drain("20s --skip-persistent");
    assert_eq!(done.status, 0, "{done}");
    assert!(done.stdout.ends_with("no connection is left\n"), "{done}");
}

#[test]
fn drain_does_not_count_a_server_whose_check_is_retrying() {
    let director = Director::new(&two_servers("").replace("retry 1\n", "retry 1000\n"));
    let (first, _second) = (director.serve(1001), director.serve(1002));
    let _watch = director.watch("");
    director.host.ok("tcpcheck resume 10.0.0.1 --wait 5s");
    first.kill();
    wait(5 * SECONDS, "a failed attempt", || director.host.ok("tcpcheck status").contains("refused"));
    assert_eq!(director.host.run("tcpcheck drain 10.0.0.2").status, 1);
    director.host.ok("tcpcheck drain 10.0.0.1");
}

#[test]
fn resume_does_not_wait_for_suspended_checks() {
    let director = Director::new(&two_servers("ha_suspend"));
    let _daemons = [director.serve(1001), director.serve(1002), director.watch("")];
    director.host.ok("tcpcheck drain 10.0.0.1 --require-quorum");
    director.host.ok("tcpcheck resume 10.0.0.1 --wait 5s");
    director.expect(&[1, 2]);
    director.host.ok("tcpcheck drain 10.0.0.1");
    assert_eq!(director.host.run("tcpcheck resume 10.0.0.1").stderr, "");
    director.expect(&[1, 2]);
}

#[test]
fn resumed_server_gets_clients_only_after_a_new_check() {
    let director = Director::new(&two_servers("").replace("retry 1\n", "retry 10\n"));
    let (first, _second) = (director.serve(1001), director.serve(1002));
    let (host, _watch) = (&director.host, director.watch(""));
    host.ok("tcpcheck resume 10.0.0.1 10.0.0.2 --wait 5s");
    let has_clients = || director.table().contains("10.0.0.1:80 -g -w 1");
    assert!(has_clients(), "{}", director.table());

    host.ok("tcpcheck drain 10.0.0.1");
    first.kill();
    let resume = host.run("tcpcheck resume 10.0.0.1");
    assert!(resume.status == 0 && resume.stderr.contains("10.0.0.1:80 is down"), "{resume}");
    assert!(!has_clients(), "{}", director.table());

    let first = director.serve(1001);
    wait(10 * SECONDS, "the server returns", has_clients);

    // A fault that is shorter than the retries must not take the server down, which would move the clients that it still has.
    host.ok("tcpcheck drain 10.0.0.1");
    first.kill();
    let resume = host.spawn("tcpcheck resume 10.0.0.1");
    wait(5 * SECONDS, "a failed attempt", || host.ok("tcpcheck status").contains("refused"));
    let first = director.serve(1001);
    assert_eq!(resume.wait_for_exit(10 * SECONDS), 0);
    assert!(has_clients() && !resume.log().contains("is down"), "{}", resume.log());

    host.ok("tcpcheck drain 10.0.0.1");
    first.kill();
    host.ok("tcpcheck resume --force 10.0.0.1");
    assert!(has_clients(), "{}", director.table());
}
