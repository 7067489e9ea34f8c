//! `lvs-doctor` reports nothing on the clusters of the documentation and the examples.

use lab::fixtures::doctor_cluster::assert_healthy;
use lab::fixtures::example_cluster::{Director, ExampleCluster, FILE, Side};
use lab::fixtures::scale_out::{Routing, ScaleOutCluster, guide};
use lab::fixtures::two_machines::{self, TwoMachines};
use lab::{Lab, SECONDS, bin};

#[test]
fn example_configurations() {
    let cluster = ExampleCluster::new(Side::Ours);
    let _router = cluster.client.lab().host("router", &["192.168.8.1/21"]);
    let servers = [102, 103, 109, 110].map(|last| cluster.real_server(last));
    servers.iter().for_each(|server| drop(server.host.ok("rs-prep up")));
    let mut directors = [100, 101].map(|last| cluster.director(last));
    directors.iter_mut().for_each(Director::start);
    directors[0].wait_for_vip(20 * SECONDS);
    let hosts = [&directors[0].host, &directors[1].host, &servers[0].host];
    hosts.iter().for_each(|host| assert_healthy(host, &[]));

    let example = include_str!("../../../../examples/keepalived.conf");
    for (host, priority) in hosts.iter().zip(["priority 100", "priority 90"]) {
        host.write(FILE, &example.replace("priority 100", priority));
        host.ok("vrrpd reload");
        host.ok("tcpcheck reload");
    }
    hosts[2].write(FILE, example);
    hosts.iter().for_each(|host| assert_healthy(host, &[]));
}

#[test]
fn floating_ip_guide() {
    let file = include_str!("../../../../doc/vip.md").split("```\n").nth(1).expect("the configuration");
    let file = file.replace("\"tcpcheck", &format!("\"{}", bin("tcpcheck").display()));
    let lab = Lab::new();
    let nodes = [100, 90].map(|priority| {
        let host = lab.host(&format!("d{priority}"), &[&format!("192.168.15.{priority}/21")]);
        // The path is not the default, so lvs-doctor must query the daemon for it.
        host.write("/etc/vip.conf", &file.replace("priority 100", &format!("priority {priority}")));
        let daemons = [host.serve("lab server web 443"), host.spawn("vrrpd --config /etc/vip.conf")];
        (host, daemons)
    });
    nodes[0].1[1].wait_for_line("becoming master", 20 * SECONDS);
    nodes.iter().for_each(|(host, _)| assert_healthy(host, &[]));
}

#[test]
fn two_machines_guide() {
    for (file, options) in
        [(two_machines::config().to_owned(), ""), (two_machines::split_config(), "--by-vip")]
    {
        let mut cluster = TwoMachines::new(&file, [Side::Ours; 2]);
        for director in &mut cluster.machines {
            director.options = options;
            director.host.ok("ip route add default via 192.168.15.9");
        }
        cluster.start();
        cluster.machines.iter().for_each(|director| assert_healthy(&director.host, &[]));
    }
}

#[test]
fn scale_out_guide() {
    let cluster = ScaleOutCluster::new(&[Routing::Bird; 2], &guide(1000));
    cluster.directors.iter().for_each(|director| assert_healthy(&director.host, &[]));
}
