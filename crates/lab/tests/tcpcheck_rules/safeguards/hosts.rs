//! A server without a check of its own leaves if its host is gone.

use lab::{Host, Lab, SECONDS, pause, wait};

use super::{assert_none_failed, health, watch};
use crate::site::kernel_table;

const IGNORE_PINGS: &str = "sysctl -w net.ipv4.icmp_echo_ignore_all=1";

fn rules(service: &str, network: &str) -> String {
    let servers = [1, 2, 3].map(|n| format!("-a {service} -r {network}.{n} -m\n"));
    format!("-A {service} -s rr\n{}", servers.concat())
}

/// Returns the number of servers in the kernel that get new clients.
fn count_serving(director: &Host) -> usize {
    let services = kernel_table(director).services;
    services.values().flat_map(|entry| entry.servers.values()).filter(|server| server.weight > 0).count()
}

#[test]
fn server_without_power_leaves_and_one_that_ignores_pings_stays() {
    let lab = Lab::new();
    let director = lab.host("director", &["10.0.0.101/24"]);
    let boot = |n: u8| lab.host(&format!("r{n}"), &[&format!("10.0.0.{n}/24")]);
    let servers = [1, 2, 3].map(boot);
    servers[0].ok(IGNORE_PINGS);
    let daemon = watch(&director, &(rules("-u 10.0.0.100:514", "10.0.0") + &rules("-f 7", "10.0.0")), "");
    pause(20 * SECONDS);
    servers[1].ok(IGNORE_PINGS);
    pause(40 * SECONDS);
    assert_none_failed(&daemon);
    director.ok("tcpcheck status");

    servers[2].power_off();
    wait(40 * SECONDS, "the loss of r3 in both services", || count_serving(&director) == 4);
    assert_eq!(health(&director), [true, true, false]);

    let _repaired = boot(3);
    wait(20 * SECONDS, "the return of r3", || count_serving(&director) == 6);
}

#[test]
fn ping_behind_a_router_counts_only_once_it_has_passed() {
    let lab = Lab::new();
    let (director, router) =
        (lab.host("director", &["10.0.0.101/24"]), lab.host("router", &["10.0.0.254/24"]));
    lab.segment("far");
    router.nic_on("far", "inner", &["10.1.0.254/24"]);
    router.ok("sysctl -w net.ipv4.ip_forward=1");
    director.ok("ip route add 10.1.0.0/24 via 10.0.0.254");
    let servers = [1, 2, 3].map(|n| {
        let server = lab.bare_host(&format!("r{n}"));
        server.nic_on("far", "ens192", &[&format!("10.1.0.{n}/24")]);
        server.ok("ip route add default via 10.1.0.254");
        server
    });
    servers[0].ok(IGNORE_PINGS);
    let daemon = watch(&director, &rules("-u 10.0.0.100:514", "10.1.0"), "");
    pause(40 * SECONDS);
    assert_none_failed(&daemon);

    servers[2].power_off();

    wait(40 * SECONDS, "the loss of r3", || count_serving(&director) == 2);
    assert_eq!(health(&director), [true, true, false]);
}

#[test]
fn name_server_that_is_down_for_tcp_leaves_the_udp_service_too() {
    let lab = Lab::new();
    let director = lab.host("director", &["10.0.0.101/24"]);
    let servers = [1, 2, 3].map(|n| lab.host(&format!("r{n}"), &[&format!("10.0.0.{n}/24")]));
    let applications = servers.each_ref().map(|server| server.serve("lab server dns 53"));
    let both = rules("-t 10.0.0.100:53", "10.0.0") + &rules("-u 10.0.0.100:53", "10.0.0");
    let _daemon = watch(&director, &both, "");
    wait(20 * SECONDS, "all servers", || count_serving(&director) == 6);

    applications[0].kill();

    wait(30 * SECONDS, "the loss of r1 in both services", || count_serving(&director) == 4);
}
