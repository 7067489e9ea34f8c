//! Planned failover of directors that have an instance on each of two interfaces.

#![allow(clippy::unwrap_used)]

use std::net::TcpStream;
use std::time::Duration;

use lab::fixtures::vrrp_routers::{Program, VRRPD, file, holds, routers};
use lab::tools::traffic::connect;
use lab::{Daemon, Host, SECONDS, wait};

use crate::handover_limits::{LARGE_TABLE, close_connections, request};

const TIMEOUT: Duration = Duration::from_secs(60);
const VIPS: [&str; 2] = ["192.168.15.111", "10.2.0.111"];
/// The first VIP has a NAT service, and the second is its real server's gateway.
const NAT: &str = "-A -t 192.168.15.111:80 -s rr\n-a -t 192.168.15.111:80 -r 10.2.0.102 -m\n";
const DIRECT_ROUTING: &str = "-A -t 192.168.15.111:80 -s rr\n-a -t 192.168.15.111:80 -r 192.168.15.102 -g
-A -t 10.2.0.111:80 -s rr\n-a -t 10.2.0.111:80 -r 10.2.0.102 -g\n";
const SYNC_GROUP: &str = "vrrp_sync_group G {\ngroup {\nVI_1\nVI_2\n}\n}\n";
const SYNC_DAEMON: &str = "global_defs {\nlvs_sync_daemon ens224 VI_2\n}\n";

struct Site {
    directors: [Host; 2],
    client: Host,
    _server: (Host, Daemon),
}

impl Site {
    /// Builds the hosts without starting vrrpd. `extra` is added to both configurations.
    fn new(table: &str, extra: &str) -> Self {
        let config = |priority| {
            let first = file(priority, "");
            let second = first.replace("VI_1", "VI_2").replace("ens192", "ens224").replace(VIPS[0], VIPS[1]);
            format!("{extra}{first}{second}")
        };
        let directors = routers([&config(150), &config(100)]);
        let lab = directors[0].lab();
        let (client, server) = (lab.host("client", &["192.168.8.50/21"]), lab.bare_host("r102"));
        lab.segment("br1");
        for (director, last) in directors.iter().zip(100..) {
            director.nic_on("br1", "ens224", &[&format!("10.2.0.{last}/24")]);
            director.ok("sysctl -w net.ipv4.ip_forward=1");
            director.load_rules(table);
        }
        server.nic_on("br1", "ens224", &["10.2.0.102/24"]);
        if table == NAT {
            server.ok("ip route add default via 10.2.0.111");
        } else {
            client.nic_on("br1", "ens224", &["10.2.0.50/24"]);
            server.nic("ens192", &["192.168.15.102/21"]);
            server.ok("rs-prep up 192.168.15.111 10.2.0.111");
        }
        let echo = server.serve("lab echo r102 80");
        Self { directors, client, _server: (server, echo) }
    }

    fn held(&self, director: usize) -> [bool; 2] {
        [holds(&self.directors[director]), self.directors[director].has_address("ens224", "10.2.0.111/32")]
    }

    fn wait_for_master(&self, which: usize) {
        wait(TIMEOUT, "one director to have both VIPs", || {
            self.held(which) == [true; 2] && self.held(1 - which) == [false; 2]
        });
    }

    fn connect(&self, vip: &str) -> TcpStream {
        let stream =
            self.client.on_net(|| connect(format!("{vip}:80").parse().unwrap(), None, TIMEOUT).unwrap());
        request(&stream).unwrap();
        stream
    }
}

#[test]
fn the_gateway_of_a_busy_nat_director_moves_back_with_the_vip() {
    for extra in ["", SYNC_GROUP] {
        let site = Site::new(NAT, extra);
        let old = site.directors[1].spawn(VRRPD);
        site.wait_for_master(1);
        close_connections(&site.client, &site.directors[1], [10, 2, 0, 102]);
        let stream = site.connect(VIPS[0]);
        wait(TIMEOUT, "the service to be noticed", || {
            site.directors[1].ok("vrrpd status").contains("handover")
        });
        let new = site.directors[0].spawn(VRRPD);
        site.wait_for_master(0);
        let logs = format!("{}\n{}", old.log(), new.log());
        assert!(request(&stream).is_ok(), "{logs}");
        assert!(logs.contains(LARGE_TABLE), "{logs}");
        let status = site.directors[0].vrrpd_status();
        let [vip, gateway] = [0, 1].map(|at| status.instances[at].age);
        assert!((vip - gateway).abs() < 0.05, "master for {vip} s and {gateway} s\n{logs}");
    }
}

#[test]
fn a_release_and_a_failback_keep_the_connections_of_both_interfaces() {
    for extra in ["", SYNC_GROUP, SYNC_DAEMON] {
        let site = Site::new(DIRECT_ROUTING, extra);
        let daemons = site.directors.each_ref().map(|director| director.spawn(VRRPD));
        site.wait_for_master(0);
        for (command, old, new) in [("vrrpd release", 0, 1), ("vrrpd resume", 1, 0)] {
            let streams = VIPS.map(|vip| site.connect(vip));
            wait(TIMEOUT, "the services to be noticed", || {
                site.directors[old].ok("vrrpd status").contains("handover")
            });
            site.directors[0].ok(command);
            site.wait_for_master(new);
            let logs = daemons.each_ref().map(Daemon::log).join("\n");
            assert!(streams.iter().all(|stream| request(stream).is_ok()), "{extra}{command}\n{logs}");
        }
    }
}

#[test]
fn a_handover_from_keepalived_keeps_the_connections_of_both_interfaces() {
    let site = Site::new(DIRECT_ROUTING, "");
    let _keepalived = Program::Keepalived.start(&site.directors[0]);
    site.wait_for_master(0);
    let (new, streams) = (site.directors[1].spawn(VRRPD), VIPS.map(|vip| site.connect(vip)));
    new.wait_for_line("VI_2: started", TIMEOUT);
    site.directors[0].write("/run/stop", "ipvsctl -C; kill $(cat /run/p)");
    let handover = site.directors[0].run("vrrpd handover -f /etc/vrrp.conf sh /run/stop");
    assert!(handover.stdout.starts_with("2 connections sent") && handover.stderr.is_empty(), "{handover}");
    site.wait_for_master(1);
    assert!(streams.iter().all(|stream| request(stream).is_ok()), "{}", new.log());
    wait(10 * SECONDS, "the policy rules to go", || !site.directors[1].ok("ip rule").contains("blackhole"));
}
