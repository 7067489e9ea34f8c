//! A rack that loses its uplink, and a NAT site with an inner network.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units;
use lab::{Host, wait};

use crate::site::{Director, RULES, Site, TCPCHECK_OPTIONS, TIMEOUT, VIP, VRRPD_OPTIONS};

/// Moves hosts to a second switch, which the port `uplink` connects to the first.
fn move_to_rack(hosts: [&Host; 2]) {
    let lab = hosts[0].lab();
    lab.segment("rack");
    lab.switch().ok("ip link add uplink master br0 up type veth peer name trunk");
    lab.switch().ok("ip link set trunk master rack up");
    for host in hosts {
        lab.switch().ok(&format!("ip link set {} master rack", lab.port(host.name(), "ens192")));
    }
}

/// The backup still reaches a real server, so its health checks do not lower its priority.
#[test]
fn backup_that_was_cut_off_loses_the_tie() {
    let site = Site::new();
    move_to_rack([&site.hosts[1], &site.servers[1].0]);
    let [master, backup] = site.start();
    let switch = site.client.lab().switch();

    switch.ok("ip link set uplink down");
    backup.vrrpd.wait_for_line("cut off", TIMEOUT);
    wait(TIMEOUT, "the master to miss a server", || {
        master.host.tcpcheck_status().services[0].servers.iter().any(|server| !server.up)
    });
    let connections = site.open_connections();
    assert!(backup.host.holds(VIP));
    switch.ok("ip link set uplink up");

    site.wait_for_master(0);
    site.assert_stays_master(0, 10);
    connections.assert_alive();
    assert_eq!(master.host.vrrpd_status().instances[0].counters.became_master, 1);
}

/// The gateway may be down, or ignore ARP requests. The master has clients on its own network nevertheless.
#[test]
fn master_whose_gateway_is_silent_keeps_the_vip_when_a_backup_starts() {
    let site = Site::new();
    let [first, second] = &site.hosts;
    for host in [first, second] {
        host.ok("ip route replace default via 10.0.0.253");
    }
    let master = Director::start(first);
    master.vrrpd.wait_for_line("cut off", TIMEOUT);
    let connections = site.open_connections();

    let _backup = Director::start(second);

    site.assert_stays_master(0, 15);
    connections.assert_alive();
}

#[test]
fn gateway_of_nat_servers_goes_to_the_inner_interface() {
    const GATEWAY: &str = "10.1.0.100";
    let mut site = Site::without_servers();
    let lab = site.client.lab().clone();
    lab.segment("inner");
    for (host, address) in site.hosts.iter().zip(["10.1.0.1/24", "10.1.0.2/24"]) {
        host.nic_on("inner", "ens224", &[address]);
        host.ok("sysctl -qw net.ipv4.ip_forward=1");
        host.write(RULES_FILE, &RULES.replace("-r 10.0.", "-r 10.1.").replace(" -g", " -m"));
        units::write_options(host, TCPCHECK_OPTIONS, &format!("{VRRPD_OPTIONS} --vip {GATEWAY}"));
    }
    for (name, address) in [("r1", "10.1.0.11/24"), ("r2", "10.1.0.12/24")] {
        let host = lab.bare_host(name);
        host.nic_on("inner", "ens192", &[address]);
        host.ok(&format!("ip route add default via {GATEWAY}"));
        let application = host.serve(&format!("lab app {name} 80"));
        site.servers.push((host, vec![application]));
    }
    let has_gateway = |host: &Host| host.has_address("ens224", &format!("{GATEWAY}/32"));
    let [master, backup] = site.start();
    wait(TIMEOUT, "the gateway", || has_gateway(&master.host));
    assert!(!master.host.holds(GATEWAY) && !has_gateway(&backup.host));
    site.assert_served_by(&["r1", "r2"]);

    let set_inner_link = |host: &Host, state: &str| {
        lab.switch().ok(&format!("ip link set {} {state}", lab.port(host.name(), "ens224")));
    };
    let wait_for_priorities = |expected: [u8; 2]| {
        wait(TIMEOUT, &format!("the priorities {expected:?}"), || {
            site.hosts.each_ref().map(|host| host.vrrpd_status().instances[0].priority) == expected
        });
    };
    set_inner_link(&backup.host, "down");
    wait_for_priorities([100, 1]);
    let release = master.host.run("vrrpd release");
    assert!(release.status == 1 && master.host.holds(VIP), "{release}");

    set_inner_link(&master.host, "down");
    wait_for_priorities([1, 1]);
    site.assert_stays_master(0, 5);
    for host in &site.hosts {
        set_inner_link(host, "up");
    }
    wait_for_priorities([100, 100]);
    site.assert_stays_master(0, 5);

    master.host.power_off();
    wait(TIMEOUT, "the failover", || backup.host.holds(VIP) && has_gateway(&backup.host));

    // Without a gratuitous ARP on their network, the servers would reply to the dead director for up to a minute.
    site.assert_served_by(&["r1", "r2"]);
}

#[test]
fn vip_follows_a_late_subnet_but_not_a_second_card_in_the_lan() {
    let site = Site::new();
    let host = &site.hosts[0];
    host.lab().segment("inner");
    host.nic_on("inner", "ens224", &["10.0.0.3/24"]);
    units::write_options(host, TCPCHECK_OPTIONS, &format!("{VRRPD_OPTIONS} --vip 10.1.0.100"));
    let _director = Director::start(host);
    let is_on = |device, vip| host.ok(&format!("ip address show dev {device}")).contains(vip);

    host.ok("ip address del 10.0.0.1/24 dev ens192");
    wait(TIMEOUT, "the fault", || !host.holds(VIP));
    host.ok("ip address add 10.0.0.1/24 dev ens192");
    host.ok("ip address add 10.1.0.1/24 dev ens224");

    wait(TIMEOUT, "each VIP to be on its interface", || {
        is_on("ens192", VIP) && is_on("ens224", "10.1.0.100")
    });

    host.ok("ip link del ens224");
    wait(TIMEOUT, "the VIP to return from the deleted interface", || is_on("ens192", "10.1.0.100"));
}
