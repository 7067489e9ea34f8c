//! `probe` on hosts with several networks.

use lab::fixtures::rs_prep_hosts::{codes, report, set};
use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, routers, wait_for_master};

use crate::VIP;
use crate::site::Site;

#[test]
fn each_server_is_probed_on_its_network_and_the_holder_on_that_of_the_vip() {
    let site = Site::new();
    let _near = site.server(11, "rs-prep up 10.0.0.100", "80");
    let (far, _service) = site.server(12, "rs-prep up 10.0.0.100", "80");
    site.lab.segment("rack");
    site.backup.nic_on("rack", "ens224", &["10.1.0.2/24"]);
    far.nic_on("rack", "ens224", &["10.1.0.12/24"]);
    let probe = |servers| site.backup.run(&format!("rs-prep probe 10.0.0.100 -p 80 --json {servers}"));

    let both = probe("-r 10.0.0.11 -r 10.1.0.12");
    assert_eq!(codes(&both), set(&[]));
    assert_eq!(report(&both)["servers"][1]["ports"][0]["vip"], "open", "{both}");
    assert_eq!(codes(&probe("-r 10.1.0.12 -r 10.1.0.13")), set(&["no-server"]));

    // Only the interface on the clients' network leaks.
    far.ok("sysctl -qw net.ipv4.conf.ens224.arp_ignore=1");
    far.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.ens192.arp_ignore=0");
    assert_eq!(codes(&probe("-r 10.1.0.12")), set(&["leak"]));
}

#[test]
fn two_interfaces_of_the_master_are_one_holder() {
    let [master, backup] = routers([&file(150, ""), &file(100, "")]);
    master.nic("ens224", &["10.1.0.1/24"]);
    let _daemons = [master.spawn(VRRPD), backup.spawn(VRRPD)];
    wait_for_master([&master, &backup], 0);
    let probe = || backup.run(&format!("rs-prep probe {VIP} --json"));

    let alone = probe();
    assert_eq!(report(&alone)["answers"].as_array().unwrap().len(), 2, "{alone}");
    assert_eq!(codes(&alone), set(&[]));

    let _duplicate = master.lab().host("other", &[&format!("{VIP}/21")]);
    assert_eq!(codes(&probe()), set(&["two-holders"]));
}

#[test]
fn serving_master_with_a_heartbeat_link_is_no_leak() {
    let config = |priority| {
        let instance =
            file(priority, "").replace("ens192", "ens224").replace(VIP, &format!("{VIP} dev ens192"));
        format!(
            "{instance}virtual_server {VIP} 80 {{\nlb_kind DR\nprotocol TCP\nreal_server 192.168.15.100 80 {{\n}}\n}}\n"
        )
    };
    let [master, backup] = routers([&config(150), &config(100)]);
    master.lab().segment("heartbeat");
    master.nic_on("heartbeat", "ens224", &["10.1.0.1/24"]);
    backup.nic_on("heartbeat", "ens224", &["10.1.0.2/24"]);
    master.ok(&format!("rs-prep up --config {FILE}"));
    let _daemons = [master.serve("lab server web 80"), master.spawn(VRRPD), backup.spawn(VRRPD)];
    wait_for_master([&master, &backup], 0);

    let probe = format!("rs-prep probe {VIP} --config {FILE} --json");
    assert_eq!(codes(&backup.run(&probe)), set(&[]));
    assert_eq!(report(&backup.run(&format!("{probe} --dad")))["answers"][0]["vrid"], 51);
}
