//! Routes, gateways and reverse path filtering.

use lab::fixtures::rs_prep_hosts::{
    PROBE, Pair, assert_dropped, assert_found_and_fixed, assert_found_and_fixed_with, codes, report, set,
    two_nics,
};
use lab::{Host, SECONDS};
use lvs_core::addr::Endpoint;
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::{self, ParsedFrame, Path};
use lvs_core::sys::rtnl::Rtnl;
use rs_prep::probe::packet_socket::PacketSocket;

use crate::VIP;

/// The default route uses the director's interface, and one client network is routed through another.
#[test]
fn strict_rp_filter_drops_one_client_network() {
    let (pair, sender, _remote_hosts) = two_nics();
    let server = &pair.server;
    server.ok("ip route add 10.9.0.0/16 via 10.1.1.1");
    assert_dropped(server, &sender, true);
    let check = server.run("rs-prep check 192.168.15.111 -p 7885 --json");
    assert_eq!((check.status, codes(&check)), (0, set(&["rp-filter"])), "{check}");
    assert!(check.stdout.contains("clients of 10.9.0.0/16"), "{check}");
    server.ok(report(&check)["findings"][0]["commands"][0].as_str().unwrap());
    assert_dropped(server, &sender, false);
    assert_eq!(codes(&server.run("rs-prep check 192.168.15.111 -p 7885 --json")), set(&[]));
    server.ok("sysctl -qw net.ipv4.conf.ens192.rp_filter=1");
    assert_found_and_fixed_with(server, "192.168.15.111 -p 7885", &["rp-filter"], "--fix=rp-filter");
    assert_dropped(server, &sender, false);
}

#[test]
fn strict_interface_outside_the_subnet_of_the_vip_is_noted() {
    let (pair, _sender, _remote_hosts) = two_nics();
    let (server, up) = (&pair.server, "rs-prep up 192.168.15.111");
    assert!(server.ok(up).contains("rp_filter 1 is in effect on ens224"));

    let check = server.run("rs-prep check --json");
    assert_eq!((check.status, codes(&check)), (0, set(&[])), "{check}");
    let note = &report(&check)["notes"][0];
    assert_eq!(note["subject"], "ens224", "{check}");

    server.ok("mkdir -p /etc/sysctl.d");
    server.ok(&["sh", "-c", note["commands"][0].as_str().unwrap()]);
    assert!(!server.ok(up).contains("rp_filter"));
}

/// A rule sends replies from the VIP to a separate table, so the main table's default route does not apply.
#[test]
fn policy_routing_is_respected() {
    let (pair, sender, _remote_hosts) = two_nics();
    let server = &pair.server;
    server.ok("ip route replace default via 10.1.1.1");
    server.ok("ip route add default via 192.168.8.1 dev ens192 table 100");
    server.ok("ip rule add from 192.168.15.111 table 100");
    assert_dropped(server, &sender, false);
    assert_eq!(codes(&server.run("rs-prep check 192.168.15.111 -p 7885 --json")), set(&[]));
    server.ok("ip rule del from 192.168.15.111 table 100");
    assert_dropped(server, &sender, true);
    assert_eq!(codes(&server.run("rs-prep check 192.168.15.111 -p 7885 --json")), set(&["rp-filter"]));
    // The only default route is in another table.
    server.ok("ip route del default");
    server.ok("ip rule add lookup 100");
    assert_eq!(codes(&server.run("rs-prep check 192.168.15.111 -p 7885 --json")), set(&[]));
    server.ok("ip rule del lookup 100");
    assert_eq!(codes(&server.run("rs-prep check 192.168.15.111 -p 7885 --json")), set(&["no-gateway"]));
}

#[test]
fn director_as_default_gateway() {
    let pair = Pair::serving("7885");
    pair.server.ok("ip route replace default via 192.168.15.100");
    let check = pair.server.run("rs-prep check --director 192.168.15.100 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["gateway-director"])), "{check}");
    pair.server.ok("ip route replace default via 192.168.8.1");
    assert_eq!(pair.server.run("rs-prep check --director 192.168.15.100").status, 0);
    // With the director as one of two next hops, half of the replies are lost.
    pair.server.ok("ip route replace default nexthop via 192.168.8.1 nexthop via 192.168.15.100");
    let check = pair.server.run("rs-prep check --director 192.168.15.100 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["gateway-director"])), "{check}");
    pair.server.ok("ip route del default");
    let check = pair.server.run("rs-prep check --json");
    assert_eq!((check.status, codes(&check)), (0, set(&["no-gateway"])), "{check}");
}

/// A director pair's configuration contains only the VIP, not the directors' own addresses.
#[test]
fn director_as_gateway_is_detected_by_mac() {
    let pair = Pair::serving("7885");
    let (server, check) = (&pair.server, "rs-prep check --config /etc/keepalived.conf --json");
    server.write(
        "/etc/keepalived.conf",
        "vrrp_instance VI_1 {\n interface ens192\n virtual_router_id 51\n priority 100\n virtual_ipaddress {\n  \
         192.168.15.111\n }\n}\nvirtual_server 192.168.15.111 7885 {\n lb_algo rr\n lb_kind DR\n protocol TCP\n \
         real_server 192.168.15.102 7885 {\n  TCP_CHECK {\n  }\n }\n}\n",
    );
    server.ok("ip route replace default via 192.168.15.100");
    // Omit the neighbor state, which changes over time.
    let cache = |host: &Host| host.sh("ip neighbour show | cut -d' ' -f1-5 | sort").stdout;
    let before = (cache(server), cache(&pair.director));
    let found = server.run(check);
    assert_eq!((found.status, codes(&found)), (1, set(&["gateway-director"])), "{found}");
    assert!(found.stdout.contains("it answers ARP for 192.168.15.111 with its own MAC"), "{found}");
    assert_eq!((cache(server), cache(&pair.director)), before);

    // Try an ordinary router, then a gateway that does not exist.
    let _router = pair.lab.host("gw", &["192.168.8.1/21"]);
    server.ok("ip route replace default via 192.168.8.1");
    let healthy = server.run(check);
    assert_eq!((healthy.status, codes(&healthy)), (0, set(&[])), "{healthy}");
    assert_eq!(report(&healthy)["not_checked"].as_array().unwrap().len(), 0, "{healthy}");
    server.ok("ip route replace default via 192.168.8.2");
    let silent = server.run(check);
    assert!(
        silent.status == 0 && silent.stdout.contains("no host answers for 192.168.8.2 on ens192"),
        "{silent}"
    );
    let reader = server.run(&format!("setpriv --reuid 65534 --regid 65534 --clear-groups {check}"));
    assert!(
        reader.stdout.contains("gateway-director: cannot determine which host holds the VIP"),
        "{reader}"
    );
}

/// A reply routed through the director has the director's own VIP as its source, so the kernel drops it as a martian.
#[test]
fn replies_via_director_are_martians() {
    let pair = Pair::serving("7885");
    let (director, server) = (&pair.director, &pair.server);
    pair.lab.segment("outside");
    let router = pair.lab.host("gw", &["192.168.8.1/21"]);
    router.nic_on("outside", "ens224", &["10.9.0.1/24"]);
    let client = pair.lab.bare_host("c50");
    client.nic_on("outside", "ens192", &["10.9.0.50/24"]);
    client.ok("ip route add default via 10.9.0.1");
    director.ok("ip route add default via 192.168.8.1");
    for host in [&router, director] {
        host.ok("sysctl -qw net.ipv4.ip_forward=1");
    }
    director.ok("ipvsctl -A -t 192.168.15.111:7885 -s rr");
    director.ok("ipvsctl -a -t 192.168.15.111:7885 -r 192.168.15.102:7885 -g");
    assert_eq!(client.ok("lab get 192.168.15.111:7885"), "r102\n", "the reply bypasses the director");

    server.ok("ip route replace default via 192.168.15.100");
    let before = martians(director);
    assert_eq!(client.run("lab get 192.168.15.111:7885").status, 1);
    assert!(
        martians(director) > before,
        "the director drops the replies as martians: {}",
        director.ok("ip -s link show ens192")
    );
    let check = server.run("rs-prep check --director 192.168.15.100 --json");
    assert_eq!((check.status, codes(&check)), (1, set(&["gateway-director"])), "{check}");
    // Either of the two suggested fixes must work.
    let finding = &report(&check)["findings"][0];
    let (here, elsewhere) =
        (finding["commands"][0].as_str().unwrap(), finding["advice"][0].as_str().unwrap());
    let remote_command = elsewhere.split_once("router: ").unwrap().1;
    director.ok(remote_command);
    for strict in [0, 1] {
        director.ok(&format!("sysctl -qw net.ipv4.conf.all.rp_filter={strict}"));
        assert_eq!(client.ok("lab get 192.168.15.111:7885"), "r102\n", "accept_local, rp_filter {strict}");
    }
    director.ok("sysctl -qw net.ipv4.conf.all.accept_local=0");
    assert_eq!(client.run("lab get 192.168.15.111:7885").status, 1);
    server.ok(&here.replace("ROUTER", "192.168.8.1"));
    assert_eq!(client.ok("lab get 192.168.15.111:7885"), "r102\n");
}

/// tcpcheck's `--via vip` uses the same source ports as the probe, and its responses rightly come back to the director.
#[test]
fn response_to_another_probe_does_not_make_the_director_a_gateway() {
    let pair = Pair::serving("7885");
    let router = pair.lab.host("gw", &["192.168.8.1/21"]);
    pair.director.ok("ip route add default via 192.168.8.1");
    let [mut at_router, at_director] = [&router, &pair.director].map(|host| {
        host.on_net(|| PacketSocket::open(&Rtnl::open().unwrap().link("ens192").unwrap().unwrap()).unwrap())
    });

    // The router sees the probe's port in the server's reply to the distant client. The director then uses that port too.
    let probe = pair.director.spawn(PROBE);
    let mut has_collided = false;
    let collide = |_: &PacketSocket, frame| {
        let ParsedFrame::Tcp { from: service, port, open: true, mac, .. } = frame else { return Ok(false) };
        if service.addr.to_string() == VIP {
            let from = Endpoint::new([192, 168, 15, 100], port);
            at_director.send(&ethernet::syn(&Path { own: at_director.mac, mac, from, to: service }, 1))?;
            has_collided = true;
        }
        Ok(has_collided)
    };
    at_router.listen(clock::now() + 30 * SECONDS, collide).unwrap();

    assert!(has_collided, "the router has seen no reply: {}", probe.log());
    assert_eq!(probe.wait_for_exit(30 * SECONDS), 0, "{}", probe.log());
}

/// Returns the number of packets with a martian source since boot, summed over all CPUs.
fn martians(host: &Host) -> u64 {
    let text = host.read("/proc/net/stat/rt_cache");
    let mut lines = text.lines();
    let names = lines.next().unwrap_or_default();
    let at = names.split_whitespace().position(|name| name == "in_martian_src").unwrap();
    lines.map(|line| u64::from_str_radix(line.split_whitespace().nth(at).unwrap(), 16).unwrap()).sum()
}

#[test]
fn stale_host_route() {
    let pair = Pair::bare();
    pair.server.ok("ip route add 192.168.15.111/32 dev lo");
    pair.server.ok("ip address add 192.168.15.112/32 dev lo");
    assert_found_and_fixed(&pair.server, "192.168.15.112", &["stale-route", "arp-ignore", "arp-announce"]);
    assert!(!pair.server.ok("ip route show dev lo").contains(VIP));
}

/// A real server's host route is harmless on the master, but keeps the backup from reaching the VIP.
#[test]
fn host_route_via_lo_on_director() {
    let pair = Pair::bare();
    let backup = pair.lab.host("d101", &["192.168.15.101/21"]);
    let _service = pair.director.serve("lab server d100 7885");
    for director in [&pair.director, &backup] {
        director.ok("route add -host 192.168.15.111 dev lo");
    }
    assert_eq!(pair.server.ok("lab get 192.168.15.111:7885"), "d100\n");
    assert_eq!(backup.run("lab get 192.168.15.111:7885").status, 1);
    let check = backup.run("rs-prep check --json");
    assert_eq!(codes(&check), set(&["stale-route"]), "{check}");
    backup.ok(report(&check)["findings"][0]["commands"][0].as_str().unwrap());
    assert_eq!(backup.ok("lab get 192.168.15.111:7885"), "d100\n");
}
