//! Operating tcpcheck: reloads, drains, missing files, full disks, permissions and the messages about them.

use lab::fixtures::checker_pair::KEEPALIVED;
use lab::fixtures::example_cluster::{self, CONFIG, Seed, Side};
use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK};
use lab::{Daemon, SECONDS, Signal, wait};

/// Returns a virtual server with two real servers that have no health checks.
fn service(port: u32, more: &str) -> String {
    let server = |n: u8| format!("real_server 10.0.0.{n} 80 {{\nweight 1\n}}\n");
    format!(
        "virtual_server 10.0.0.100 {port} {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n{more}\n{}{}}}\n",
        server(1),
        server(2)
    )
}

/// Returns true if the real server is in the table with this weight.
fn has_weight(director: &Director, server: &str, weight: u32) -> bool {
    director.table().contains(&format!("-r {server} -m -w {weight}\n"))
}

/// Returns the number of rules in the table.
fn lines(director: &Director) -> usize {
    director.table().lines().count()
}

#[track_caller]
fn assert_logged(watch: &Daemon, parts: &[&str]) {
    let log = watch.log();
    for part in parts {
        assert!(log.contains(part), "'{part}' is missing:\n{log}");
    }
}

#[test]
fn reload_logs_problems_and_changes() {
    let director = Director::new(&(service(80, "") + &service(81, "")));
    let watch = director.watch("");
    wait(5 * SECONDS, "both services", || lines(&director) == 6);
    let other = service(80, "").replacen("weight 1", "weight 5", 1) + &service(82, "lb_algo nonsense");
    director.reload(&watch, &other, "taken anew");
    assert_logged(
        &watch,
        &[
            "'nonsense' is not a known scheduler",
            "10.0.0.100:81: removed, with 2 real servers",
            "10.0.0.100:82: added, with 2 real servers",
            "10.0.0.100:80: real server 10.0.0.1:80 changed: weight 1 to 5",
        ],
    );
    assert!(has_weight(&director, "10.0.0.1:80", 5));
    watch.kill();
    director.host.write(FILE, &service(80, ""));
    let watch = director.watch("");
    wait(5 * SECONDS, "one service", || lines(&director) == 3);
    assert_logged(&watch, &["-t 10.0.0.100:82: no longer in the file, removed"]);
}

#[test]
fn watch_without_ipvs_runs_no_notify_scripts() {
    let director = Director::new("");
    let scripts = "quorum_up /run/note\nquorum_down /run/note";
    let pipe = "global_defs {\nlvs_notify_fifo /run/changes\nlvs_notify_fifo_script /run/note\n}\n";
    director.host.write(FILE, &format!("{pipe}{}", service(80, scripts)));
    director.host.script("/run/note", "touch /run/noted");
    let there = |file: &str| director.host.run(&format!("test -e {file}")).status == 0;
    let observer = director.host.spawn(&format!("tcpcheck watch --config {FILE}"));
    observer.wait_for_line("quorum gained", 5 * SECONDS);
    observer.signal(Signal::SIGHUP);
    observer.wait_for_line("taken anew", 5 * SECONDS);
    lab::pause(SECONDS / 2);
    assert!(!there("/run/noted") && !there("/run/changes"), "{}", observer.log());
    let _watch = director.watch("");
    wait(5 * SECONDS, "the script of the director", || there("/run/noted") && there("/run/changes"));
}

#[test]
fn empty_config_removes_nothing() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    wait(5 * SECONDS, "the service", || lines(&director) == 3);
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
    wait(5 * SECONDS, "both services", || lines(&director) == 6);
    let before = director.table();
    watch.kill();
    director.host.write(FILE, &(service(80, "") + &service(80000, "")));
    let watch = director.watch("");
    assert_logged(&watch, &["started without virtual_server 10.0.0.100 80000: 1 error"]);
    assert_eq!(director.table(), before);
    director.reload(&watch, &(service(80, "") + &service(81, "")), "taken anew");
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
    expect("keepalived's table");
    keepalived.stop(10 * SECONDS);
    director.host.ok("ipvsadm -C");
    let _watch = director.watch("");
    expect("the same table");
}

#[test]
fn drain_file_may_be_missing_or_partly_invalid() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("--drain-file /run/drained");
    assert_logged(&watch, &["/run/drained: no such file: no server is drained"]);
    wait(5 * SECONDS, "the service", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.write("/run/drained", "web1\n10.0.0.1:80\n10.0.0.7\n");
    director.reload(&watch, &service(80, ""), "taken anew");
    assert_logged(
        &watch,
        &[
            "/run/drained:1: 'web1' is not a real server",
            "/run/drained: 10.0.0.7: no configured virtual server has this real server",
        ],
    );
    assert!(
        has_weight(&director, "10.0.0.1:80", 0) && has_weight(&director, "10.0.0.2:80", 1),
        "{}",
        director.table()
    );
    director.host.ok("rm /run/drained");
    director.reload(&watch, &service(80, ""), "taken anew");
    assert!(has_weight(&director, "10.0.0.1:80", 1), "{}", director.table());
}

#[test]
fn drain_is_refused_if_state_cannot_be_saved() {
    let director = Director::new(&service(80, ""));
    director.host.ok("mkdir -p /run/lvs");
    director.host.ok("mount -t tmpfs -o size=64k tmpfs /run/lvs");
    let watch = director.watch("");
    wait(5 * SECONDS, "the service", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.ok("tcpcheck drain 10.0.0.2:80");
    director.host.sh("cat /dev/zero >/run/lvs/full");
    for (subcommand, server, weight) in [("drain", "10.0.0.1:80", 1), ("resume", "10.0.0.2:80", 0)] {
        let refused = director.host.run(&format!("tcpcheck {subcommand} {server}"));
        assert_eq!(refused.status, 1, "{refused}");
        assert!(refused.stderr.contains("is not done") && refused.stdout.is_empty(), "{refused}");
        assert!(has_weight(&director, server, weight), "{}", director.table());
    }
    director.host.ok("rm /run/lvs/full");
    director.host.ok("tcpcheck drain 10.0.0.1:80");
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
    wait(5 * SECONDS, "the service", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.ok("tcpcheck drain 10.0.0.1:80 --now");
    // Persistence keeps clients on a server while it is in the table, whatever its weight.
    let is_out = || lines(&director) == 2 && has_weight(&director, "10.0.0.2:80", 1);
    assert!(is_out(), "{}", director.table());
    watch.kill();
    let _watch = director.watch("");
    assert!(is_out(), "{}", director.table());
    assert!(director.host.run("tcpcheck status").stdout.contains(" out "));
    director.host.ok("tcpcheck resume 10.0.0.1:80");
    assert!(has_weight(&director, "10.0.0.1:80", 1), "{}", director.table());
}

#[test]
fn competing_table_manager_is_reported() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("--resync 1s");
    wait(5 * SECONDS, "the service", || has_weight(&director, "10.0.0.1:80", 1));
    director.host.ok("cp /bin/sleep /run/ldirectord");
    let _other = director.host.spawn("/run/ldirectord 60");
    director.host.ok("ipvsadm -d -t 10.0.0.100:80 -r 10.0.0.1:80");
    watch.wait_for_line("warning: ldirectord (process ", 10 * SECONDS);
    wait(5 * SECONDS, "the server again", || has_weight(&director, "10.0.0.1:80", 1));
}

#[test]
fn reload_command_waits_and_reports_result() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    director.host.write(FILE, &(service(80, "") + &service(81, "")));
    let done = director.host.run("tcpcheck reload");
    assert_eq!((done.status, done.stdout), (0, format!("{FILE} taken anew\n")));
    assert_eq!(lines(&director), 6, "the new configuration is already applied");
    director.host.write(FILE, &service(80000, ""));
    let refused = director.host.run("tcpcheck reload");
    assert!(refused.status == 1 && refused.stderr.contains("80000"), "{refused}");
    assert!(refused.stderr.contains("the old configuration stays active"), "{refused}");
    assert_eq!(lines(&director), 6);
    let unprivileged =
        director.host.run("setpriv --reuid 65534 --clear-groups --inh-caps=-all tcpcheck reload");
    assert!(unprivileged.status == 1 && unprivileged.stderr.contains("only root"), "{unprivileged}");
    watch.stop(10 * SECONDS);
    let none = director.host.run("tcpcheck reload");
    assert!(none.status == 1 && none.stderr.contains("no 'tcpcheck watch --ipvs' answers here"), "{none}");

    // A systemd unit reloads a daemon with a custom socket through MAINPID.
    director.host.write(FILE, &service(80, ""));
    let watch = director.watch("--socket /run/own");
    assert_eq!(director.host.sh("MAINPID=$(pidof tcpcheck) tcpcheck reload").status, 0);
    watch.wait_for_line("taken anew", 5 * SECONDS);
}

/// An allocation failure would abort the daemon and stop all health checks.
#[test]
fn reload_without_enough_memory_keeps_old_config() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    let many: String = (1..=500).map(|port| service(port, "")).collect();
    director.host.write(FILE, &many);
    let mut refused = 0;
    // The limits range from too little for parsing to enough for everything.
    for more in [1, 8, 18, 24, 1000] {
        let limit = "pid=$(pidof tcpcheck); size=$(awk '/VmSize/ { print $2 }' /proc/$pid/status)";
        let limit = format!("{limit}; prlimit --pid $pid --as=$(((size + {more} * 1024) * 1024)):unlimited");
        assert_eq!(director.host.sh(&limit).status, 0);
        let reload = director.host.run("tcpcheck reload");
        assert!(watch.running(), "with {more} MiB: {reload}");
        if reload.status != 0 {
            assert!(
                reload.stderr.contains("the old configuration stays") && lines(&director) == 3,
                "{reload}"
            );
            refused += 1;
        }
    }
    assert!((1..5).contains(&refused) && lines(&director) == 1500, "{refused} refused\n{}", watch.log());
}

#[test]
fn deleted_runtime_files_are_recreated() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    director.host.ok("tcpcheck drain 10.0.0.1:80");
    director.host.sh("ls /run/lvs >/run/before; rm -rf /run/lvs");
    let files = || director.host.sh("ls /run/lvs").stdout;
    wait(5 * SECONDS, "all files", || files() == director.host.read("/run/before"));
    director.host.ok("tcpcheck status");
    let second = director.host.run(TCPCHECK);
    assert!(second.status == 1 && second.stderr.contains(" keeps "), "{second}");
    watch.kill();
    let _watch = director.watch("");
    assert!(has_weight(&director, "10.0.0.1:80", 0), "{}", director.table());
}

#[test]
fn timed_out_command_is_not_executed_later() {
    let director = Director::new(&service(80, ""));
    let watch = director.watch("");
    watch.signal(Signal::SIGSTOP);
    let drain = director.host.run_for("tcpcheck drain 10.0.0.1:80", 10 * SECONDS);
    assert!(drain.status == 1 && drain.stderr.contains("does not answer within"), "{drain}");
    watch.signal(Signal::SIGCONT);
    let status = director.host.ok("tcpcheck status");
    assert!(!status.contains("drained") && has_weight(&director, "10.0.0.1:80", 1), "{status}");
}

#[test]
fn unprivileged_users_can_only_query() {
    let director = Director::new(&service(80, ""));
    let _watch = director.watch("");
    let unprivileged = "setpriv --reuid 65534 --clear-groups --inh-caps=-all tcpcheck";
    for action in ["status", "metrics"] {
        director.host.ok(&format!("{unprivileged} {action}"));
    }
    let drain = director.host.run(&format!("{unprivileged} drain 10.0.0.1"));
    assert_eq!((drain.status, drain.stdout.as_str()), (1, ""), "{drain}");
    assert!(drain.stderr.contains("only root and the daemon's user may run this command"), "{drain}");
    assert!(has_weight(&director, "10.0.0.1:80", 1));
}

#[test]
fn drain_wait_ends_with_last_connection() {
    let seed = Seed::new(Side::Ours);
    let (mut director, mut server) = (seed.director(100), seed.real_server(102));
    seed.preparation().iter().for_each(|line| drop(server.host.ok(line.as_str())));
    server.die();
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
    let knows = |server| director.has_server(&format!("192.168.15.{server}:7885"));
    wait(20 * SECONDS, "one real server alone", || knows(102) && !knows(103));
    let held = seed.client.spawn("lab talk 192.168.15.111:7885");
    held.wait_for_line("r102", 5 * SECONDS);
    // Expire closed connections quickly.
    director.host.ok("ipvsctl --set 0 2 0");

    let drain = |time: &str| director.host.run(&format!("tcpcheck drain 192.168.15.102:80 --wait {time}"));
    let early = drain("1s");
    assert_eq!(early.status, 1, "{early}");
    assert!(
        early.stderr.contains("not drained within 0:01; left: 1 active, 0 inactive, 1 persistent"),
        "{early}"
    );
    held.kill();
    let done = drain("20s");
    assert_eq!(done.status, 0, "{done}");
    assert!(done.stdout.ends_with("no connection is left\n"), "{done}");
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
    assert!(!explain.stdout.contains("browser"), "nothing was asked: {explain}");
    let explain = director.host.run("tcpcheck explain --json 10.0.0.1:80");
    let report: serde_json::Value = serde_json::from_str(&explain.stdout).expect("JSON");
    assert_eq!((explain.status, &report["passed"]), (1, &false.into()), "{explain}");
    let check = &report["checks"][0];
    assert!(check["reason"] == "connection refused" && check["steps"][0]["seconds"].is_f64(), "{explain}");
}
