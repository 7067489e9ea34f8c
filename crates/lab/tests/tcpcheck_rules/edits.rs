//! Edits and saves while servers are down or drained, and while the daemon is not working.

use lab::{SECONDS, Signal, wait};

use crate::site::{FILE, Site, WEB, kernel_table, web};

const THREE: &[(u8, u32)] = &[(1, 1), (2, 2), (3, 3)];

#[test]
fn added_server_serves_at_once_can_be_drained_and_is_checked() {
    let mut site = Site::new(&web(&[(1, 1)]));
    let _daemon = site.watch("");
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.2 -w 5"));
    assert_eq!(site.weights(), [(1, 1), (2, 5)]);
    site.director.ok("tcpcheck drain 10.0.0.2");
    assert_eq!(site.weights(), [(1, 1), (2, 0)]);
    site.director.ok("tcpcheck resume 10.0.0.2");
    site.fail(2);
    site.expect(&[(1, 1), (2, 0)]);
}

#[test]
fn drain_outlasts_the_deletion_of_its_server_and_says_so() {
    let site = Site::new(&web(&THREE[..2]));
    let _daemon = site.watch("");
    let [add, delete] = ["-a", "-d"].map(|command| format!("ipvsctl {command} {WEB} -r 10.0.0.2"));
    site.director.ok("tcpcheck drain 10.0.0.2");
    site.director.ok(&delete);
    let on_terminal = site.director.sh(&format!("script -qec '{add}' /dev/null"));
    assert!(on_terminal.stdout.contains("is down or drained"), "{on_terminal}");
    site.expect(&[(1, 1), (2, 0)]);
    for command in [&delete, "tcpcheck resume 10.0.0.2", &add] {
        site.director.ok(command);
    }
    assert_eq!(site.weights(), [(1, 1), (2, 1)]);
}

#[test]
fn failures_and_drains_are_not_saved_and_outlast_a_restore() {
    let mut site = Site::new(&web(THREE));
    let daemon = site.watch("");
    site.director.ok("tcpcheck drain 10.0.0.2");
    site.fail(3);
    let assert_unchanged = || {
        assert_eq!(site.saved(), web(THREE));
        assert_eq!(site.director.ok("ipvsctl export --format rules"), web(THREE));
        assert_eq!(site.director.ok(&format!("ipvsctl diff {FILE}")), "");
        assert_eq!(site.director.ok(&format!("ipvsctl apply {FILE}")), "nothing to do\n");
    };
    site.expect(&[(1, 1), (2, 0), (3, 0)]);
    assert_unchanged();
    site.expect_removal(3);
    assert_unchanged();

    site.director.ok("ipvsctl -C");
    assert_eq!(site.director.tcpcheck_status().services, []);
    daemon.signal(Signal::SIGSTOP);
    site.director.load_rules(&web(THREE));
    assert_eq!((site.weights(), site.saved()), (vec![(1, 1)], web(THREE)));
    daemon.signal(Signal::SIGCONT);
    assert!(!site.director.tcpcheck_status().services[0].servers[2].up);
    assert_eq!(site.weights(), [(1, 1), (2, 0)]);

    site.repair(3);
    site.director.ok("tcpcheck resume 10.0.0.2");
    site.expect(THREE);
}

#[test]
fn edits_keep_the_connections_of_other_servers() {
    let site = Site::new(&web(&[(1, 1)]).replace("-g", "-m"));
    let _daemon = site.watch("");
    site.director.ok("ip address add 10.0.0.100/32 dev ens192");
    let _connection = site.director.on_net(|| std::net::TcpStream::connect("10.0.0.100:80")).unwrap();
    for (command, options) in
        [("-a", "-r 10.0.0.2 -m"), ("-E", "-s lc"), ("-e", "-r 10.0.0.2 -m -w 2"), ("-d", "-r 10.0.0.2")]
    {
        site.director.ok(&format!("ipvsctl {command} {WEB} {options}"));
        site.director.tcpcheck_status();
    }
    // A server that is deleted and added again loses its counters.
    wait(10 * SECONDS, "the counted connection", || {
        let stats = site.director.ok("ipvsadm -Ln --stats");
        let server: Vec<_> = stats.lines().last().unwrap().split_whitespace().collect();
        server[1..3] == ["10.0.0.1:80", "1"]
    });
    assert!(site.director.ok("ipvsadm -Lnc").contains("ESTABLISHED"));
}

#[test]
fn concurrent_edits_are_all_kept() {
    let site = Site::new("-A -f 1 -s rr\n");
    let _daemon = site.watch("");
    site.director.sh("for n in $(seq 20); do ipvsctl -a -f 1 -r 10.0.0.$n & done; wait");
    assert_eq!(site.director.tcpcheck_status().unsaved_changes, Some(20));
    assert_eq!(site.director.ok("ipvsadm -Sn").lines().count(), 21);
}

#[test]
fn edit_during_a_stall_of_the_daemon_needs_no_resync() {
    let site = Site::new(&web(THREE));
    let daemon = site.watch("--resync 1h");
    daemon.signal(Signal::SIGSTOP);
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.4 -g"));
    daemon.signal(Signal::SIGCONT);
    daemon.wait_for_line("10.0.0.4:80 added", 5 * SECONDS);
}

#[test]
fn table_that_stays_empty_is_restored_with_its_edits() {
    let site = Site::new(&web(&[(1, 1)]));
    let daemon = site.watch("");
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.2"));
    for program in ["ipvsctl", "ipvsadm"] {
        site.director.ok(&format!("{program} -C"));
        site.expect(&[(1, 1), (2, 1)]);
    }
    daemon.kill();
    site.director.ok("ipvsctl -C");
    let _daemon = site.watch("");
    assert_eq!(site.weights(), [(1, 1), (2, 1)]);
}

#[test]
fn apply_fills_a_kernel_that_the_stopped_daemon_has_cleared() {
    let site = Site::new(&web(THREE));
    site.watch("--clear-on-exit").stop(5 * SECONDS);
    assert_eq!((site.weights(), site.saved()), (vec![], web(THREE)));
    site.director.ok(&format!("ipvsctl apply {FILE}"));
    assert_eq!(site.weights(), THREE);
}

#[test]
fn ipvsctl_drain_says_what_outlasts_the_start_of_the_stopped_daemon() {
    let site = Site::new(&web(THREE));
    site.watch("").stop(5 * SECONDS);
    let drain = site.director.run(&format!("ipvsctl drain {WEB} -r 10.0.0.1"));
    assert!(drain.status == 0 && drain.stderr.contains("will undo this drain"), "{drain}");
    site.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.2 -w 0"));
    let _daemon = site.watch("");
    site.expect(&[THREE[0], (2, 0), THREE[2]]);
}

#[test]
fn original_ipvsadm_edits_servers_and_keeps_its_own_services() {
    let mut site = Site::new(&web(THREE));
    let _daemon = site.watch("");
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.2 -w 0"));
    assert_eq!(site.saved(), web(&[(1, 1), (2, 0), (3, 3)]));
    site.director.ok(&format!("ipvsadm -d {WEB} -r 10.0.0.3"));
    site.director.ok(&format!("ipvsadm -a {WEB} -r 10.0.0.4"));
    site.director.ok("ipvsadm -A -t 10.0.0.200:80 -s rr");
    site.director.ok("ipvsctl -a -t 10.0.0.200:80 -r 10.0.0.4");
    site.fail(4);
    site.expect(&[(1, 1), (2, 0), (4, 0)]);
    let foreign = "-A -t 10.0.0.200:80 -s rr\n-a -t 10.0.0.200:80 -r 10.0.0.4:80 -g -w 1\n";
    assert_eq!(site.saved(), web(&[(1, 1), (2, 0), (4, 1)]) + foreign);
    assert_eq!(site.director.run(&format!("ipvsctl apply --prune {FILE}")).status, 1);
    assert!(site.director.ok("ipvsadm -Sn").ends_with(foreign));
}

#[test]
fn weight_of_a_handover_is_not_saved() {
    let site = Site::new(&web(THREE));
    site.director.ok("sysctl -w net.ipv4.vs.backup_only=1");
    let _daemon = site.watch("");
    site.director.ok(&format!("ipvsadm -e {WEB} -r 10.0.0.2 -w 0"));
    assert_eq!(site.saved(), web(THREE));
    site.expect(THREE);
}

#[test]
fn active_active_director_reverts_edits() {
    let mut site = Site::new(&web(THREE));
    site.fail(3);
    let _daemon = site.watch("--announce lo");
    site.expect(&THREE[..2]);
    site.director.ok(&format!("ipvsctl -d {WEB} -r 10.0.0.2"));
    site.expect(&THREE[..2]);
    assert_eq!(site.saved(), web(THREE));
}

#[test]
fn deleted_run_directory_is_recreated_with_the_edits() {
    let mut site = Site::new(&web(&THREE[..2]));
    let _daemon = site.watch("");
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.3 -w 3"));
    site.fail(3);
    site.expect_removal(3);
    site.director.run("rm -r /run/lvs");
    wait(30 * SECONDS, "the running table", || site.saved() == web(THREE));
    // The kernel lacks this server, so only the running table can accept its edit.
    site.director.ok(&format!("ipvsctl -e {WEB} -r 10.0.0.3"));
    site.director.ok(&format!("ipvsctl -D {WEB}"));
    assert_eq!(site.director.tcpcheck_status().services, []);
    assert!(kernel_table(&site.director).services.is_empty());
}

#[test]
fn apply_warns_when_json_makes_a_failure_or_a_drain_last() {
    let mut site = Site::new(&web(THREE));
    let _daemon = site.watch("");
    site.director.ok("tcpcheck drain 10.0.0.2");
    site.fail(3);
    site.expect(&[(1, 1), (2, 0), (3, 0)]);
    let with_weight_0 = site.director.ok("ipvsctl list --json");
    let dry_run = site.director.input("ipvsctl apply --dry-run -", &with_weight_0);
    assert!(dry_run.stderr.contains("warning: 10.0.0.3:80 is only down"), "{dry_run}");

    site.expect_removal(3);
    let list = site.director.run("ipvsctl list --json");
    assert_eq!(list.stderr, "");
    for command in ["ipvsctl apply --dry-run -", "ipvsctl apply --prune -"] {
        let apply = site.director.input(command, &list.stdout);
        for server in ["10.0.0.2:80", "10.0.0.3:80"] {
            assert!(
                apply.status == 0 && apply.stderr.contains(&format!("warning: {server} is only down")),
                "{apply}"
            );
        }
    }
    site.director.ok(&format!("ipvsctl apply {FILE}"));
    assert_eq!(site.director.input("ipvsctl apply -", &web(&THREE[..1])).stderr, "");
}

#[test]
fn taking_out_the_kept_server_warns_except_as_ipvsadm() {
    for (program, edit, warns) in
        [("ipvsctl", "-d", true), ("ipvsctl", "-e -w 0", true), ("/etc/ipvsadm", "-d", false)]
    {
        let mut site = Site::new(&web(&[(1, 1), (2, 1), (3, 1)]));
        site.director.ok(&["sh", "-c", "ln -s $(command -v ipvsctl) /etc/ipvsadm"]);
        let _daemon = site.watch("");
        site.fail(2);
        site.fail(3);
        site.expect(&[(1, 1), (2, 0), (3, 0)]);
        site.fail(1);
        wait(10 * SECONDS, "the kept server", || site.director.tcpcheck_status().services[0].servers[0].kept);

        let take_out = |server: u8| site.director.run(&format!("{program} {edit} {WEB} -r 10.0.0.{server}"));
        assert_eq!(take_out(3).stderr, "");
        let output = take_out(1);
        assert!(output.status == 0 && output.stderr.contains("had all clients") == warns, "{output}");
    }
}
