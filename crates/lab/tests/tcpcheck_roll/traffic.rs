//! Rolls of nginx servers that have clients.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use lab::{SECONDS, Signal, pause, wait};

use crate::site::{Options, ROUND_ROBIN, Site, start_director};
use crate::web::{browse, get, start_nginx};
use crate::{expect_exit, expect_sysctls, finish_update};

const ROLL: &str = "tcpcheck roll --settle 1s 10.0.0.1 10.0.0.2";

fn assert_lossless(options: Options) {
    let Site { client, director, mut servers, daemons: _daemons } = Site::new(options);
    let (client, stop) = (&client, &AtomicBool::new(false));
    // Like a busy proxy, the client reuses ports for which the director still has entries.
    client.ok(&["sysctl", "-w", "net.ipv4.ip_local_port_range=40000 40063", "net.ipv4.tcp_tw_reuse=1"]);
    thread::scope(|scope| {
        let kinds = [("/slow", true), ("/slow", true), ("/", true), ("/", true), ("/", false)];
        let clients = kinds.map(|(path, keep_alive)| {
            // With one connection at a time, `rr` gives each server a client of each kind.
            pause(SECONDS / 10);
            scope.spawn(move || client.on_net(|| browse(path, keep_alive, stop)))
        });
        let roll = director.spawn(&format!("{ROLL} --grace 2s -- /etc/update"));
        for (n, (host, nginx)) in (1..).zip(&mut servers) {
            roll.wait_for_line(&format!("updating 10.0.0.{n}"), 20 * SECONDS);
            nginx.signal(Signal::SIGQUIT);
            assert_eq!(nginx.wait_for_exit(30 * SECONDS), 0);
            *nginx = start_nginx(host);
            finish_update(&director, 0);
        }
        expect_exit(&roll, 0, &["still open", "[2/2] 10.0.0.2: back in service"]);
        stop.store(true, Ordering::Relaxed);
        assert!(clients.into_iter().all(|client| client.join().is_ok_and(|requests| requests > 0)));
        assert!(!roll.log().contains("warning"), "{}", roll.log());
    });
    assert!(director.ok("tcpcheck status --json").contains("connection refused"), "no server went down");
    director.ok("ipvsctl diff /etc/rules");
    assert_eq!(director.ok("ipvsadm -Sn").matches("-w 1").count(), 2);
    expect_sysctls(&director, "0\n0\n");
}

#[test]
fn no_request_is_lost_with_rr() {
    assert_lossless(ROUND_ROBIN);
}

#[test]
fn no_request_is_lost_with_sh_and_persistence() {
    assert_lossless(("-s sh -p 3600", "-g"));
}

#[test]
fn no_request_is_lost_with_nat() {
    assert_lossless(("-s rr", "-m"));
}

#[test]
fn a_release_that_answers_503_reaches_one_server_and_no_client() {
    let site = Site::new(ROUND_ROBIN);
    let roll = site.director.spawn(&format!("{ROLL} --wait 5s -- /etc/update"));
    roll.wait_for_line("updating 10.0.0.1", 10 * SECONDS);
    site.servers[0].0.write("/run/broken", "");
    finish_update(&site.director, 0);
    expect_exit(&roll, 1, &["503", "remaining: 10.0.0.1 10.0.0.2"]);
    assert!(site.idle_connections().iter().all(|stream| get(stream, "/").unwrap()));
}

#[test]
fn one_slow_check_starts_the_settling_again() {
    let site = Site::new(ROUND_ROBIN);
    let roll = site.director.spawn("tcpcheck roll 10.0.0.1 -- true");
    roll.wait_for_line("watching its checks", 10 * SECONDS);
    let signal_worker =
        |name| site.servers[0].0.sh(&format!("kill -{name} $(pgrep -P $(cat /run/nginx.pid))"));
    signal_worker("STOP");
    roll.wait_for_line("a check timed out; watching for another 10 s", 10 * SECONDS);
    signal_worker("CONT");
    expect_exit(&roll, 0, &[]);
    assert_eq!(site.drained_count(), 0);
}

#[test]
fn a_rollback_updates_the_kept_server_after_another_one_serves() {
    let site = Site::new(ROUND_ROBIN);
    for (index, state) in [(1, "DOWN"), (0, "KEPT")] {
        site.servers[index].0.write("/run/broken", "");
        wait(20 * SECONDS, state, || site.director.run("tcpcheck status").stdout.contains(state));
    }
    expect_exit(
        &site.director.spawn("tcpcheck roll 10.0.0.1 -- true"),
        1,
        &["include another failed server"],
    );
    let roll = site.director.spawn(&format!("{ROLL} -- /etc/update"));
    for number in [2, 1] {
        roll.wait_for_line(&format!("updating 10.0.0.{number}"), 20 * SECONDS);
        site.servers[number - 1].0.ok("rm /run/broken");
        finish_update(&site.director, 0);
    }
    expect_exit(&roll, 0, &[]);
    assert!(site.idle_connections().iter().all(|stream| get(stream, "/").unwrap()));
}

#[test]
fn a_waiting_server_is_resumed_when_the_other_one_fails() {
    let site = Site::new(ROUND_ROBIN);
    let _open = site.idle_connections();
    let roll = site.director.spawn(&format!("{ROLL} -- false"));
    roll.wait_for_line("[1/2] 10.0.0.1: waiting for 1 connection", 10 * SECONDS);
    site.servers[1].0.write("/run/broken", "");
    expect_exit(&roll, 1, &["too few working servers", "resumed without an update"]);
    assert_eq!(site.drained_count(), 0);
}

#[test]
fn a_roll_finishes_after_a_release_and_a_failback_despite_vanished_clients() {
    let site = Site::new(ROUND_ROBIN);
    let backup = site.director.lab().host("backup", &["10.0.0.102/16"]);
    let _daemons = start_director(&backup, ROUND_ROBIN, 90);
    let _open = site.idle_connections();
    site.client.unplug();
    backup.ok("vrrpd resume --wait 20s");
    let roll = format!("{ROLL} --grace 2s -- true");
    site.director.ok("vrrpd release");
    backup.ok(&roll);
    site.director.ok("vrrpd resume");
    site.director.ok("vrrpd is-master --wait 20s");
    assert!(site.director.ok(&roll).contains("going on with 1 connection still open"));
    assert_eq!(backup.run(&roll).status, 1);
}

#[test]
fn a_roll_can_be_repeated_after_ctrl_c_at_each_step() {
    let site = Site::new(ROUND_ROBIN);
    // With resets, the open connection of a drained server would keep a sysctl on.
    let _daemon = site.restart_daemon("--reset-after never");
    let (host, _open) = (&site.director, site.idle_connections());
    host.ok("mkfifo /run/keys");
    let on_terminal = "SHELL=/bin/bash exec script -qec \"$0\" /dev/null <>/run/keys";
    for (grace, step, drained) in [("1m", "waiting for 1", 0), ("1s", "updating", 1), ("1s", "its checks", 1)]
    {
        let shell =
            host.spawn(&["sh", "-c", on_terminal, &format!("{ROLL} --grace {grace} -- /etc/update; true")]);
        if step == "its checks" {
            shell.wait_for_line("updating", 10 * SECONDS);
            site.servers[0].0.write("/run/broken", "");
            finish_update(host, 0);
        }
        shell.wait_for_line(step, 10 * SECONDS);
        host.sh("printf '\\3' >/run/keys");
        expect_exit(&shell, 130, &["SIGINT", "remaining: 10.0.0.1 10.0.0.2"]);
        assert_eq!(site.drained_count(), drained, "{step}");
        expect_sysctls(host, "0\n0\n");
        site.servers[0].0.ok("rm -f /run/broken");
        host.ok(&format!("{ROLL} --grace 1s -- true"));
        assert_eq!(site.drained_count(), 0);
    }
}
