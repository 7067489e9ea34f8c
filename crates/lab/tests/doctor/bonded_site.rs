//! The recommended setup on a VLAN on a bond, with a management interface and a second server network.

use std::collections::BTreeSet;

use lab::fixtures::doctor_cluster::wait_for_report;
use lab::fixtures::readme_setup::{RULES_FILE, readme_options, start_units};
use lab::fixtures::units;
use lab::{Host, Lab, SECONDS, wait};

const VIP: &str = "192.168.15.111";
const VLAN: &str = "both.20";
const RULES: &str = "-A -t 192.168.15.111:80 -s rr\n-a -t 192.168.15.111:80 -r 192.168.15.11 -g\n";
const RACK_SERVER_RULE: &str = "-a -t 192.168.15.111:80 -r 10.1.0.12 -g\n";

/// Boots and configures a director. Its management interface shares the clients' network, so both answer ARP.
fn director(lab: &Lab, last: u8) -> Host {
    let host = lab.bare_host(&format!("d{last}"));
    // The bond takes the MAC address of its active member.
    host.ok("ip link add both type bond mode active-backup miimon 100 fail_over_mac active");
    for member in ["eth0", "eth1"] {
        host.nic_on("trunk", member, &[]);
        host.ok(&format!("ip link set {member} down"));
        host.ok(&format!("ip link set {member} master both"));
    }
    host.ok("ip link set both up");
    host.ok(&format!("ip link add link both name {VLAN} up type vlan id 20"));
    host.ok(&format!("ip address add 192.168.15.{last}/24 dev {VLAN}"));
    host.ok("ip route add default via 192.168.15.254");
    host.nic("mgmt", &[&format!("10.9.0.{last}/24")]);
    host.nic_on("rack", "rack", &[&format!("10.1.0.{last}/24")]);

    host.ok("mkdir -p /etc/lvs");
    host.write(RULES_FILE, RULES);
    let tcpcheck = readme_options("TCPCHECK_OPTIONS").replace(&format!("--check https://{VIP}/healthz"), "");
    units::write_options(&host, &tcpcheck, &readme_options("VRRPD_OPTIONS").replace("ens192", VLAN));
    host
}

/// Adds the segments, and returns the router, which is also a distant client.
fn network(lab: &Lab) -> Host {
    lab.segment("rack");
    lab.segment("trunk");
    lab.switch().ok("ip link add link trunk name trunk.20 master br0 up type vlan id 20");

    let router = lab.host("router", &["192.168.15.254/24"]);
    router.nic_on("rack", "rack", &["10.1.0.254/24"]);
    router.ok("ip address add 172.16.0.1/32 dev lo");
    router.ok(&format!("ip route add {VIP} dev ens192 src 172.16.0.1"));
    router
}

#[track_caller]
fn wait_for_service(master: &Host, client: &Host) {
    wait(20 * SECONDS, "the VIP", || master.has_address(VLAN, &format!("{VIP}/32")));

    let mut answers = BTreeSet::new();
    wait(10 * SECONDS, "both servers to answer", || {
        answers.insert(client.run(&format!("lab get {VIP}:80")).stdout);
        answers.contains("near\n") && answers.contains("far\n")
    });
}

#[test]
#[ignore = "long: a whole cluster, whose parts have tests of their own"]
fn site_is_healthy_through_a_change_and_failovers() {
    let lab = Lab::new();
    let router = network(&lab);
    if router.run("ip link add spare type bond").status != 0 {
        return lab::skip("the kernel has no bonding driver");
    }

    let (near, _near_service) = lab.real_server("near", &["192.168.15.11/24"], VIP, &["lab server NAME 80"]);
    near.ok("ip route add default via 192.168.15.254");
    let far = lab.bare_host("far");
    far.nic_on("rack", "ens192", &["10.1.0.12/24"]);
    far.ok("ip route add default via 10.1.0.254");
    far.ok(&format!("rs-prep up {VIP}"));
    let _far_service = far.serve("lab server far 80");

    let [first, second] = [1, 2].map(|last| director(&lab, last));
    let _first_daemons = start_units(first.clone());
    wait(20 * SECONDS, "a master", || first.has_address(VLAN, &format!("{VIP}/32")));
    let _second_daemons = start_units(second.clone());
    wait(20 * SECONDS, "a backup", || {
        second.vrrpd_status_or_default().instances.iter().any(|own| own.master.is_some())
    });

    for host in [&second, &first] {
        host.write(RULES_FILE, &format!("{RULES}{RACK_SERVER_RULE}"));
        host.ok("lvs-apply");
    }
    wait_for_service(&first, &router);
    for host in [&first, &second] {
        host.ok(&format!("rs-prep probe {VIP} --port 80"));
        wait_for_report(host, "health", |report| report["status"] == "healthy");
    }

    lab.switch().ok(&format!("ip link set {} down", lab.port("d1", "eth0")));
    wait_for_service(&first, &router);

    first.ok("vrrpd release");
    wait_for_service(&second, &router);

    first.ok("vrrpd resume");
    second.power_off();
    wait_for_service(&first, &router);
}
