//! Evacuations with UDP, NAT, a firewall mark, several masters and a keepalived.conf.

use lab::fixtures::readme_setup::{RESET_OPTION, SHARE_OPTION};
use lab::{SECONDS, wait};

use crate::cluster::{CONF, Files, Network, VIP, distinct, evacuation, instance};

#[test]
fn udp_flows_stay_away_after_a_failover() {
    let network = Network::new();
    let [first, second] = network.pair(&Files::new("-u 10.0.0.100:80", "-s rr", "-g"));
    // The kernel synchronizes a flow with its third packet.
    for _ in 0..4 {
        assert_eq!(distinct(network.visit_by_udp()), ["r1", "r2", "r3"]);
    }
    wait(30 * SECONDS, "the flows on the backup", || second.host.ok("ipvsctl -Lnc").contains("10.0.0.1:80"));

    first.confirmed(&evacuation(1));
    first.host.power_off();
    second.wait_for_vip();

    assert_eq!(distinct(network.visit_by_udp()), ["r2", "r3"]);
}

#[test]
fn nat_server_stays_out_after_a_failover() {
    let network = Network::new();
    for (server, _) in &network.servers {
        server.ok("rs-prep down --all");
        server.ok(&format!("ip route replace 10.9.0.0/24 via {VIP}"));
    }
    let [first, second] = network.pair(&Files::new("-t 10.0.0.100:80", "-s rr -p 3600", "-m"));
    network.expect_servers(&["r1", "r2", "r3"]);

    first.confirmed(&evacuation(1));
    first.host.power_off();
    second.wait_for_vip();

    network.expect_servers(&["r2", "r3"]);
}

#[test]
fn with_several_masters_only_the_director_that_sees_all_clients_shares_its_evacuation() {
    let network = Network::new();
    let rules = "-A -t 10.0.0.99:80 -s rr\n-a -t 10.0.0.99:80 -r 10.0.0.2\n-a -t 10.0.0.99:80 -r 10.0.0.4\n\
                 -A -f 7 -s rr\n-a -f 7 -r 10.0.0.3\n-a -f 7 -r 10.0.0.4\n";
    let _fourth = network.lab.real_server("r4", &["10.0.0.4/24"], VIP, &["lab server NAME 80"]);
    let [first, second] = [[150, 100], [100, 150]].map(|[own, other]| {
        let conf = instance(51, VIP, &format!("priority {own}"))
            + &instance(52, "10.0.0.99", &format!("priority {other}"));
        Files { rules: Files::plain().rules + rules, ..Files::plain().with_conf(conf) }
    });
    let [first, second] = network.pair_of([&first, &second]);
    wait(30 * SECONDS, "one VIP on each", || {
        second.host.holds("10.0.0.99") && !first.host.holds("10.0.0.99")
    });

    first.confirmed(&evacuation(1));
    second.confirmed("tcpcheck resume 10.0.0.1");
    // The second server has both VIPs, and the third a firewall mark.
    for server in [2, 3] {
        let output = first.evacuate(server);
        assert!(output.status == 0 && output.stderr.contains("evacuate it on 10.0.0.102 too"), "{output}");
    }
    assert_eq!(second.host.tcpcheck_status().evacuated, [""; 0]);

    second.host.ok("vrrpd release");
    for server in [2, 3] {
        first.confirmed(&evacuation(server));
    }
    assert_eq!(second.host.tcpcheck_status().evacuated, ["10.0.0.2", "10.0.0.3"]);
}

#[test]
fn keepalived_conf_needs_no_rules_file() {
    let network = Network::new();
    let servers =
        [1, 2, 3].map(|server| format!("real_server 10.0.0.{server} 80 {{\nTCP_CHECK {{\n}}\n}}\n"));
    let service =
        format!("virtual_server {VIP} 80 {{\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{}}}\n", servers.concat());
    let files = Files {
        tcpcheck: format!("--config {CONF} {RESET_OPTION} {SHARE_OPTION}"),
        ..Files::plain().with_conf(instance(51, VIP, "nopreempt") + &service)
    };
    let [first, second] = network.pair(&files);

    first.confirmed(&evacuation(1));
    first.host.power_off();
    second.wait_for_vip();

    network.expect_servers(&["r2", "r3"]);
    assert_eq!(second.host.vrrpd_status().directors, None);
}
