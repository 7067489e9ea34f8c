//! Releases that pass their first check and fail later.

use std::net::TcpListener;

use lab::fixtures::tcpcheck_director::{Director, FILE, two_servers};
use lab::{Daemon, SECONDS, pause, wait};
use lvs_core::sys::clock;

use crate::failures::master;
use crate::{expect_exit, finish_update, install_update};

const ROLL: &str = "tcpcheck roll 10.0.0.1 10.0.0.2 -- true";

#[test]
fn a_release_that_crashes_after_eight_seconds_reaches_one_server() {
    let (director, [first, _second, _watch]) = master();
    let roll = director.host.spawn(ROLL);
    roll.wait_for_line("10.0.0.1: back in service", 10 * SECONDS);
    pause(8 * SECONDS);
    first.kill();
    expect_exit(&roll, 1, &["connection refused", "remaining: 10.0.0.1 10.0.0.2", "10.0.0.1 stays drained"]);
    assert!(!roll.log().contains("[2/2]"), "{}", roll.log());

    let _first = director.serve(1001);
    let repeated = director.host.ok("tcpcheck roll --settle 0 10.0.0.2 10.0.0.1 -- true");
    assert!(repeated.starts_with("[1/2] 10.0.0.1: still drained"), "{repeated}");
    director.expect(&[1, 2]);
}

#[test]
fn settling_lasts_until_a_check_that_is_rarer_than_it() {
    let director = Director::new(&two_servers("").replace("delay_loop 0.5", "delay_loop 30"));
    let [first, _second, _watch] = [director.serve(1001), director.serve(1002), director.watch("")];
    director.host.ok("ip address add 10.0.0.100/32 dev ens192");
    let roll = director.host.spawn(ROLL);
    roll.wait_for_line("10.0.0.1: back in service", 60 * SECONDS);
    first.kill();
    expect_exit(&roll, 1, &["10.0.0.1: drained again"]);
}

#[test]
fn a_settling_server_is_not_drained_if_it_is_the_last_one() {
    let director = Director::new(&two_servers("").replacen("retry 1", "retry 100", 1));
    let [first, second, _watch] = [director.serve(1001), director.serve(1002), director.watch("")];
    director.host.ok("ip address add 10.0.0.100/32 dev ens192");
    let roll = director.host.spawn(ROLL);
    roll.wait_for_line("10.0.0.1: back in service", 10 * SECONDS);
    second.kill();
    director.expect(&[1]);
    first.kill();
    expect_exit(&roll, 1, &["it stays in service"]);
    let _first = director.serve(1001);
    director.expect(&[1]);
}

#[test]
fn every_updated_server_is_verified_before_an_update_and_at_the_end() {
    let third = "real_server 10.0.0.9 80 {\nTCP_CHECK {\nconnect_port 1009\n}\n}";
    let director = Director::new(&two_servers(third));
    let _daemons = [director.serve(1002), director.serve(1009), director.watch("")];
    let host = &director.host;
    host.ok("ip address add 10.0.0.100/32 dev ens192");
    install_update(host);
    for servers in ["10.0.0.1 10.0.0.2 10.0.0.9", "10.0.0.1 10.0.0.2"] {
        let first = director.serve(1001);
        let roll = host.spawn(&format!("tcpcheck roll --settle 0 {servers} -- /etc/update"));
        roll.wait_for_line("updating 10.0.0.1", 10 * SECONDS);
        finish_update(host, 0);
        roll.wait_for_line("updating 10.0.0.2", 10 * SECONDS);
        first.kill();
        wait(10 * SECONDS, "the first server is down", || !director.table().contains("-r 10.0.0.1:"));
        finish_update(host, 0);
        expect_exit(&roll, 1, &["10.0.0.1 has failed a check after its update"]);
        assert!(!roll.log().contains("updating 10.0.0.9"), "{}", roll.log());
        director.expect(&[2, 9]);
    }
}

/// Starts a master with a rules file and the README's timers. The servers listen, and must be on 10.0.0.1 to 10.0.0.4.
fn master_of<const N: usize>(servers: [&str; N]) -> (Director, Daemon, [TcpListener; N]) {
    let rules = servers.map(|server| format!("-a -t 10.0.0.100:80 -r {server} -m\n")).concat();
    master_with(&format!("-A -t 10.0.0.100:80 -s rr\n{rules}"), servers)
}

fn master_with<const N: usize>(rules: &str, servers: [&str; N]) -> (Director, Daemon, [TcpListener; N]) {
    let director = Director::new(rules);
    director.backends.ok("ip address add 10.0.0.3/24 dev ens192");
    director.backends.ok("ip address add 10.0.0.4/24 dev ens192");
    director.host.ok("ip address add 10.0.0.100/32 dev ens192");
    let listeners = servers.map(|server| listen(&director, server));
    let watch = director.host.spawn(&format!("tcpcheck watch --rules {FILE} --interval 1s --timeout 1s"));
    watch.wait_for_line("watching", 10 * SECONDS);
    (director, watch, listeners)
}

fn listen(director: &Director, server: &str) -> TcpListener {
    director.backends.on_net(|| TcpListener::bind(server).expect("a free port"))
}

#[test]
fn a_release_that_crashes_and_restarts_fails_a_roll_of_four() {
    let servers = ["10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80", "10.0.0.4:80"];
    for uptime in [3, 10, 14] {
        let (director, _watch, [mut first, _others @ ..]) = master_of(servers);
        let roll = director.host.spawn(&format!("tcpcheck roll {} -- true", servers.join(" ")));
        roll.wait_for_line("running true", 10 * SECONDS);
        let deadline = clock::now() + 60 * SECONDS;
        while roll.running() && clock::now() < deadline {
            pause(uptime * SECONDS);
            drop(first);
            pause(2 * SECONDS);
            first = listen(&director, servers[0]);
        }
        expect_exit(&roll, 1, &["10.0.0.1:80 has failed a check after its update: connection refused"]);
        assert!(!roll.log().contains("[3/4]"), "{uptime} s: {}", roll.log());
    }
}

#[test]
fn an_update_may_restart_another_port_of_its_address() {
    let (director, watch, [first, _others @ ..]) = master_of(["10.0.0.1:80", "10.0.0.1:81", "10.0.0.2:80"]);
    install_update(&director.host);
    let roll = director.host.spawn("tcpcheck roll --settle 2s 10.0.0.1:80 10.0.0.1:81 -- /etc/update");
    finish_update(&director.host, 0);
    roll.wait_for_line("updating 10.0.0.1:81", 20 * SECONDS);
    drop(first);
    watch.wait_for_line("connection refused", 10 * SECONDS);
    let _first = listen(&director, "10.0.0.1:80");
    finish_update(&director.host, 0);
    expect_exit(&roll, 0, &[]);
}

/// The first and the third address may belong to one machine, as the IPv4 and the IPv6 address of a server do.
#[test]
fn an_update_may_restart_an_address_that_is_only_in_other_services() {
    let rules = "-A -t 10.0.0.100:80\n-A -t 10.0.0.100:81
        -a -t 10.0.0.100:80 -r 10.0.0.1:80 -m\n-a -t 10.0.0.100:80 -r 10.0.0.2:80 -m
        -a -t 10.0.0.100:81 -r 10.0.0.3:80 -m\n-a -t 10.0.0.100:81 -r 10.0.0.4:80 -m\n";
    let servers = ["10.0.0.1:80", "10.0.0.2:80", "10.0.0.3:80", "10.0.0.4:80"];
    let failure = "10.0.0.1 has failed a check after its update";
    for (next, is_during_update, status, message) in [
        ("10.0.0.3", true, 0, "warning: 10.0.0.1 failed a check during the update of 10.0.0.3"),
        ("10.0.0.3", false, 1, failure),
        ("10.0.0.2", true, 1, failure),
    ] {
        let (director, watch, [first, _others @ ..]) = master_with(rules, servers);
        install_update(&director.host);
        let roll = director.host.spawn(&format!("tcpcheck roll 10.0.0.1 {next} -- /etc/update"));
        finish_update(&director.host, 0);
        roll.wait_for_line(&format!("updating {next}"), 30 * SECONDS);
        if !is_during_update {
            finish_update(&director.host, 0);
            roll.wait_for_line(&format!("{next}: watching its checks"), 10 * SECONDS);
        }
        drop(first);
        watch.wait_for_line("connection refused", 10 * SECONDS);
        let _first = listen(&director, servers[0]);
        if is_during_update {
            finish_update(&director.host, 0);
        }
        expect_exit(&roll, status, &[message]);
    }
}
