//! `tcpcheck drain --evacuate`: after status 0, a server can be switched off.

use std::net::UdpSocket;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use lab::{Daemon, SECONDS, Signal, pause, wait};

use crate::site::{ROUND_ROBIN, STICKY, Site};
use crate::web::{browse, get};
use crate::{expect_exit, expect_sysctls, sysctls};

const EVACUATE: &str = "tcpcheck drain 10.0.0.1 --evacuate --wait";

fn start_waiting(site: &Site) -> Daemon {
    let evacuation = site.director.spawn(&format!("{EVACUATE} 10m"));
    evacuation.wait_for_line("left:", 10 * SECONDS);
    evacuation
}

/// Evacuates and unplugs the server of a proxy that reuses its ports.
fn assert_lossless(site: &Site) {
    let (client, stop) = (&site.client, &AtomicBool::new(false));
    client.ok(&["sysctl", "-w", "net.ipv4.ip_local_port_range=40000 40063", "net.ipv4.tcp_tw_reuse=1"]);
    thread::scope(|scope| {
        site.on_first_server(|| {
            scope.spawn(move || client.on_net(|| browse("/", false, stop)));
            pause(5 * SECONDS);
        });
        site.director.ok(&format!("{EVACUATE} 30s"));
        site.servers[0].0.unplug();
        pause(10 * SECONDS);
        stop.store(true, Ordering::Relaxed);
    });
    // One stays on until the server's closed connections have expired.
    wait(180 * SECONDS, "the previous sysctls", || sysctls(&site.director) == "0\n0\n");
}

#[test]
fn proxy_loses_no_request() {
    for options in [ROUND_ROBIN, ("-s sh -p 3600", "-g"), ("-s rr -p 3600", "-m")] {
        let site = Site::new(options);
        site.director.ok("ipvsctl --set 0 20 0");
        assert_lossless(&site);
    }
}

#[test]
fn closed_connections_count_only_if_they_could_catch_a_reused_port() {
    let site = Site::new(ROUND_ROBIN);
    let without_resets = site.restart_daemon("--reset-after never");
    drop(site.idle_connections());
    let plain = site.director.spawn("tcpcheck drain 10.0.0.1 --wait 10s --skip-inactive");
    expect_exit(&plain, 0, &["reuse a port", "--evacuate"]);
    expect_exit(&site.director.spawn(&format!("{EVACUATE} 10s")), 1, &["closed connections expire"]);

    site.director.ok("tcpcheck resume 10.0.0.1");
    without_resets.stop(5 * SECONDS);
    let _daemon = site.start_daemon("");
    assert_lossless(&site);
}

#[test]
fn open_connections_count_until_they_are_idle() {
    let site = Site::new(ROUND_ROBIN);
    let [busy, _idle] = site.on_first_server(|| site.idle_connections());
    let evacuation = start_waiting(&site);
    pause(40 * SECONDS);
    assert!(get(&busy, "/").unwrap());
    site.client.unplug();

    pause(110 * SECONDS);
    assert!(!evacuation.log().contains("evacuated"), "{}", evacuation.log());
    expect_exit(&evacuation, 0, &["2 idle connections remained"]);
    assert_eq!(evacuation.log().matches("left:").count(), 6, "{}", evacuation.log());
    assert!(site.has_first_server());
}

#[test]
fn interrupted_evacuation_restores_the_sysctls_and_can_be_repeated() {
    let site = Site::new(STICKY);
    let _daemon = site.restart_daemon("--reset-after never");
    let open = site.on_first_server(|| site.idle_connections());
    expect_exit(&site.director.spawn(&format!("{EVACUATE} 1s")), 1, &["stays drained"]);
    expect_sysctls(&site.director, "0\n0\n");

    for signal in [Signal::SIGTERM, Signal::SIGKILL] {
        let evacuation = start_waiting(&site);
        assert_eq!(sysctls(&site.director), "2\n2\n");
        evacuation.signal(signal);
        evacuation.wait_for_exit(10 * SECONDS);
        expect_sysctls(&site.director, "0\n0\n");
        assert!(get(&open[0], "/").unwrap());
    }

    let evacuation = start_waiting(&site);
    site.director.ok("tcpcheck resume 10.0.0.1");
    expect_exit(&evacuation, 1, &["resumed meanwhile"]);
    drop(open);
    site.director.ok(&format!("{EVACUATE} 20s"));
    assert!(!site.has_first_server());
}

#[test]
fn evacuation_lasts_until_the_resume() {
    let site = Site::new(STICKY);
    let evacuate = format!("{EVACUATE} 1s");
    for command in [&evacuate, &evacuate, "tcpcheck drain 10.0.0.1", "tcpcheck reload"] {
        site.director.ok(command);
        assert!(!site.has_first_server(), "{command}");
    }

    let _daemon = site.restart_daemon("");
    let status = site.director.tcpcheck_status();
    assert!(status.is_healthy());
    assert_eq!(status.compared.unwrap().drains, ["10.0.0.1"]);
    assert!(!site.has_first_server());

    site.director.ok("tcpcheck resume 10.0.0.1 --wait 10s");
    site.director.ok("tcpcheck drain 10.0.0.1");
    assert!(site.has_first_server());
}

#[test]
fn sticky_clients_of_another_drained_server_prevent_it() {
    let site = Site::new(STICKY);
    let _open = site.on_first_server(|| site.idle_connections());
    expect_exit(&site.director.spawn("tcpcheck drain 10.0.0.1"), 0, &["sticky clients", "--evacuate"]);
    let evacuation = site.director.spawn("tcpcheck drain 10.0.0.2 --evacuate --wait 1m");
    expect_exit(&evacuation, 1, &["10.0.0.1:80 has weight 0"]);
    assert_eq!(site.drained_count(), 1);
}

#[test]
fn roll_is_refused_only_if_it_would_move_the_sticky_clients_of_another_server() {
    let site = Site::new(STICKY);
    site.director.ok("ipvsctl -a -t 10.0.1.100:80 -r 10.0.0.3 -g -w 0");
    let _open = site.on_first_server(|| site.idle_connections());
    site.servers[1].0.ok("ip address add 10.0.0.4/16 dev ens192");
    site.director.ok("ipvsctl -a -t 10.0.1.100:80 -r 10.0.0.4 -g");
    site.director.ok("tcpcheck resume 10.0.0.4 --wait 20s");
    site.director.ok("tcpcheck drain 10.0.0.1");
    let roll = || site.director.spawn("tcpcheck roll --settle 0 10.0.0.2 -- true");

    expect_exit(&roll(), 1, &["nothing is updated", "10.0.0.1:80 has weight 0"]);
    assert_eq!(site.drained_count(), 1);

    // With the admin's value, these clients move anyway.
    site.director.ok("sysctl -w net.ipv4.vs.expire_quiescent_template=1");
    expect_exit(&roll(), 0, &[]);

    // The third server has weight 0, but no clients.
    site.director.ok("sysctl -w net.ipv4.vs.expire_quiescent_template=0");
    site.director.ok("tcpcheck resume 10.0.0.1");
    expect_exit(&roll(), 0, &[]);
}

#[test]
fn scheduler_without_a_fallback_prevents_it() {
    let site = Site::new(("-s dh", "-g"));
    expect_exit(&site.director.spawn(&format!("{EVACUATE} 1m")), 1, &["scheduler dh", "--now"]);
    assert_eq!(site.drained_count(), 0);

    site.director.ok("tcpcheck drain 10.0.0.1 --now");
    site.director.ok(&format!("{EVACUATE} 1m"));
    assert!(!site.has_first_server());
}

#[test]
fn last_working_server_is_never_evacuated() {
    let site = Site::new(ROUND_ROBIN);
    let _open = site.idle_connections();
    let evacuation = start_waiting(&site);
    site.servers[1].0.write("/run/broken", "");
    expect_exit(&evacuation, 1, &["lacks its quorum", "tcpcheck resume 10.0.0.1"]);
    expect_exit(&site.director.spawn(&format!("{EVACUATE} 1m")), 1, &["nothing is changed"]);

    site.director.ok("tcpcheck resume 10.0.0.1");
    expect_exit(&site.director.spawn(&format!("{EVACUATE} 1m")), 1, &["nothing is drained"]);
    assert_eq!(site.drained_count(), 0);
}

#[test]
fn loss_of_the_vip_fails_it() {
    let site = Site::new(ROUND_ROBIN);
    let _daemon = site.restart_daemon("--reset-after never");
    let _open = site.idle_connections();
    let evacuation = start_waiting(&site);

    site.director.ok("vrrpd release --force");

    expect_exit(&evacuation, 1, &["has lost the VIP 10.0.1.100", "stays drained"]);
    expect_sysctls(&site.director, "0\n0\n");
}

/// Adds a service for the firewall mark of all packets to the VIP.
fn add_mark(site: &Site, options: &str) {
    site.director.ok("ipvsctl -D -t 10.0.1.100:80");
    site.director.ok("tc qdisc add dev ens192 clsact");
    site.director
        .ok("tc filter add dev ens192 ingress protocol ip flower dst_ip 10.0.1.100 action skbedit mark 7");
    site.director.load_rules(&format!("-A -f 7 {options}\n-a -f 7 -r 10.0.0.1:80\n-a -f 7 -r 10.0.0.2:80\n"));
}

#[test]
fn busy_udp_flow_of_a_mark_moves_after_the_wait() {
    for options in ["-s rr", "-s rr -p 3600"] {
        let site = Site::new(ROUND_ROBIN);
        add_mark(&site, options);
        let [first, second] =
            site.servers.each_ref().map(|(host, _)| host.on_net(|| UdpSocket::bind("0.0.0.0:7").unwrap()));
        let client = site.client.on_net(|| UdpSocket::bind("0.0.0.0:0").unwrap());
        let reaches = |server: &UdpSocket| {
            client.send_to(b"x", "10.0.1.100:7").unwrap();
            server.set_read_timeout(Some(SECONDS / 2)).unwrap();
            server.recv(&mut [0]).is_ok()
        };
        let _idle = site.on_first_server(|| {
            wait(20 * SECONDS, "the flow", || reaches(&first));
            site.idle_connections()
        });

        let evacuation = start_waiting(&site);
        wait(200 * SECONDS, "the move of the flow", || reaches(&second));

        expect_exit(&evacuation, 0, &["2 idle connections remained", "1 UDP flow ended"]);
        site.director.ok("ipvsctl save /etc/rules");
        let _daemon = site.restart_daemon("");
        assert!(!site.has_first_server(), "{options}");
        site.director.ok("tcpcheck resume 10.0.0.1 --wait 20s");
        site.director.ok("tcpcheck drain 10.0.0.1");
        assert!(site.has_first_server(), "{options}");
    }
}

#[test]
fn mark_without_udp_flows_keeps_the_server_and_needs_its_vip() {
    let site = Site::new(ROUND_ROBIN);
    add_mark(&site, "-s sh");
    let _open = site.on_first_server(|| site.idle_connections());
    let evacuation = start_waiting(&site);

    site.director.ok("vrrpd release --force");
    expect_exit(&evacuation, 1, &["has lost the VIP 10.0.1.100"]);

    let on_backup = start_waiting(&site);
    assert_eq!(on_backup.wait_for_exit(150 * SECONDS), 0, "{}", on_backup.log());
    assert!(site.has_first_server());
}

#[test]
fn udp_flow_moves_after_the_wait() {
    let site = Site::new(ROUND_ROBIN);
    site.director
        .load_rules("-A -u 10.0.1.100:7\n-a -u 10.0.1.100:7 -r 10.0.0.1\n-a -u 10.0.1.100:7 -r 10.0.0.2\n");
    let listeners =
        site.servers.each_ref().map(|(host, _)| host.on_net(|| UdpSocket::bind("0.0.0.0:7").unwrap()));
    let client = site.client.on_net(|| UdpSocket::bind("0.0.0.0:0").unwrap());
    let assert_reaches = |server: &UdpSocket| {
        client.send_to(b"x", "10.0.1.100:7").unwrap();
        server.set_read_timeout(Some(5 * SECONDS)).unwrap();
        server.recv(&mut [0]).unwrap();
    };

    site.on_first_server(|| assert_reaches(&listeners[0]));
    expect_exit(&site.director.spawn(&format!("{EVACUATE} 5s")), 0, &["1 UDP flow ended"]);
    assert_reaches(&listeners[1]);
}
