//! Health checks that are addressed to the VIP (`--via vip`).

use lab::fixtures::tcpcheck_director::{Director, FILE, TCPCHECK, two_servers};
use lab::{Host, Lab, SECONDS, wait};

/// Returns a virtual server with two real servers that are checked on port 80.
fn port_80_service(vip: &str) -> String {
    let server = |n: u8| {
        format!(
            "real_server 10.0.0.{n} 80 {{\nTCP_CHECK {{\nconnect_timeout 1\nretry 0\ndelay_before_retry 0.3\nwarmup 0\n\
             }}\n}}\n"
        )
    };
    format!(
        "virtual_server {vip} 80 {{\ndelay_loop 0.5\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{}{}}}\n",
        server(1),
        server(2)
    )
}

#[test]
fn detects_service_bound_to_rip_only() {
    let lab = Lab::new();
    let vip = "10.0.0.100";
    let director = lab.host("director", &["10.0.0.101/24", "fd00::101/64"]);
    // As a cluster's master, the director holds the VIP itself.
    director.ok(&format!("ip address add {vip}/32 dev ens192"));
    let [first, second] =
        [1, 2].map(|n| lab.real_server(&format!("r{n}"), &[&format!("10.0.0.{n}/24")], vip, &[]).0);
    director.write(FILE, &port_80_service(vip));
    let serve = |host: &Host, at: &str| host.serve(&format!("lab server {} {at}", host.name()));
    let (rip_only_server, _second) = (serve(&first, "10.0.0.1:80"), serve(&second, "80"));
    let mac = |host: &Host| host.ok("cat /sys/class/net/ens192/address").trim().to_owned();
    // The first server replies from another MAC address than ARP resolves, as a bond does. The second would forward
    // VIP traffic to the first.
    first.ok("ip link add other link ens192 type macvlan mode bridge");
    first.ok("sysctl -qw net.ipv4.conf.other.arp_ignore=8 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.ens192.rp_filter=0");
    first.ok("ip link set other up");
    first.ok("ip route add 10.0.0.101/32 dev other");
    first.ok(&format!("ip neighbour replace 10.0.0.101 lladdr {} dev other nud permanent", mac(&director)));
    second.ok("sysctl -qw net.ipv4.ip_forward=1");
    second.ok(&format!("ip neighbour replace {vip} lladdr {} dev ens192 nud permanent", mac(&first)));
    let expect = |what: &str, servers: &[u8]| {
        let want: Vec<_> = servers.iter().map(|n| format!("-r 10.0.0.{n}:80 -g -w 1")).collect();
        wait(10 * SECONDS, what, || {
            let table = director.ok("ipvsadm -Sn");
            want.iter().all(|w| table.contains(w)) && table.matches("-r ").count() == want.len()
        });
    };

    let watch = director.spawn(&format!("{TCPCHECK} --events text"));
    watch.wait_for_line("watching", 5 * SECONDS);
    lab::pause(SECONDS * 2);
    expect("both servers pass checks of their RIPs", &[1, 2]);
    assert!(!watch.log().contains("is down"), "{}", watch.log());
    assert_eq!(watch.stop(5 * SECONDS), 0);

    // Without CAP_NET_RAW every probe would fail, so the daemon checks the servers' own addresses.
    let command = format!("{TCPCHECK} --via vip");
    let without_capability =
        director.spawn(&format!("setpriv --bounding-set=-net_raw --inh-caps=-net_raw {command}"));
    without_capability.wait_for_line("--via vip has no effect without CAP_NET_RAW", 5 * SECONDS);
    without_capability.wait_for_line("watching", 5 * SECONDS);
    wait(10 * SECONDS, "a passed check of each server", || {
        director.tcpcheck_status().services[0].servers.iter().all(|server| server.checks[0].passed > 0)
    });
    expect("the table is unchanged", &[1, 2]);
    assert_eq!(without_capability.stop(5 * SECONDS), 0);

    let watch = director.spawn(&command);
    watch.wait_for_line("real server 10.0.0.1:80 is down: connection refused", 10 * SECONDS);
    expect("only the server that listens on the VIP remains", &[2]);
    assert_eq!([1, 2].map(|n| director.run(&format!("tcpcheck explain 10.0.0.{n}")).status), [1, 0]);
    rip_only_server.kill();
    let _wildcard_server = serve(&first, "80");
    expect("both serve the VIP", &[1, 2]);
    second.ok(&format!("rs-prep down {vip}"));
    watch.wait_for_line("real server 10.0.0.2:80 is down: timed out", 10 * SECONDS);
    expect("the VIP is missing on the second", &[1]);
    second.ok(&format!("rs-prep up {vip}"));
    expect("both servers are in the table again", &[1, 2]);
    second.unplug();
    expect("the second server is unplugged", &[1]);
    assert_eq!(watch.stop(5 * SECONDS), 0);
    // No half-open connection (SYN_RECV) remains. The server's socket may be of either family.
    wait(5 * SECONDS, "no half-open connection remains", || {
        !first.ok("cat /proc/net/tcp /proc/net/tcp6").contains(" 03 ")
    });
}

/// The master's kernel would choose the VIP as the source address, because it is closest to the real server's.
#[test]
fn ipv6_checks_do_not_use_vip_as_source() {
    let lab = Lab::new();
    let (vip, rip) = ("fd00::100", "fd00::1");
    let director = lab.host("director", &["fd00::101/64"]);
    director.ok(&format!("ip address add {vip}/128 dev ens192 nodad"));
    let _server = lab.real_server("r1", &[&format!("{rip}/64")], vip, &["lab server r1 80"]);
    wait(5 * SECONDS, "the kernel selects the VIP as the source address", || {
        director.ok(&format!("ip -6 route get {rip}")).contains(&format!("src {vip}"))
    });
    let text = port_80_service(vip).replace("10.0.0.1 80", "fd00::1 80").replace("10.0.0.2 80", "fd00::2 80");
    director.write(FILE, &text);
    let watch = director.spawn(&format!("{TCPCHECK} --via vip --events text"));
    let passed = || {
        let services = director.tcpcheck_status_or_default().services;
        services.first().is_some_and(|service| service.servers[0].checks[0].passed > 2)
    };
    wait(15 * SECONDS, "successful checks of the healthy server", passed);
    watch.wait_for_line("real server [fd00::2]:80 is down", 10 * SECONDS);
    assert!(!watch.log().contains("real server [fd00::1]:80 is down"), "{}", watch.log());
    assert!(!watch.log().contains("its own address is checked"), "{}", watch.log());
}

/// A solicitation from the unspecified address would fail the server's duplicate address detection.
#[test]
fn booting_ipv6_server_keeps_its_address() {
    let lab = Lab::new();
    let director = lab.host("director", &["fd00::101/64"]);
    let (server, _service) = lab.real_server("r1", &["fd00::9/64"], "fd00::100", &["lab server r1 80"]);
    director.write(FILE, &port_80_service("fd00::100").replace("10.0.0.", "fd00::"));
    let watch = director.spawn(&format!("{TCPCHECK} --via vip"));
    watch.wait_for_line("[fd00::1]:80 is down", 10 * SECONDS);
    server.ok("sysctl -qw net.ipv6.conf.ens192.accept_dad=1 net.ipv6.conf.ens192.dad_transmits=5");
    server.ok("ip address add fd00::1/64 dev ens192");
    assert!(server.ok("ip address show tentative").contains("fd00::1/64"));
    watch.wait_for_line("[fd00::1]:80 is up", 20 * SECONDS);
}

/// A restart of the network recreates bonds and VLANs, usually with another index.
#[test]
fn probes_recover_on_a_recreated_interface() {
    let lab = Lab::new();
    let director = lab.host("director", &["10.9.0.101/24"]);
    let _server = lab.real_server("r1", &["10.0.0.1/24"], "10.0.0.100", &["lab server r1 10.0.0.100:80"]);
    director.write(FILE, &port_80_service("10.0.0.100"));
    let watch = director.spawn(&format!("{TCPCHECK} --via vip"));
    for (count, index) in [(1, 50), (2, 51), (3, 51)] {
        let wait_for = |line: &str| wait(10 * SECONDS, line, || watch.log().matches(line).count() == count);
        wait_for("10.0.0.1:80 is down");
        director.ok(&format!("ip link add lan index {index} link ens192 up type macvlan"));
        director.ok("ip address add 10.0.0.101/24 dev lan");
        wait_for("10.0.0.1:80 is up");
        director.ok("ip link delete lan");
    }
}

/// A bond may change its MAC address when it switches to another NIC.
#[test]
fn follows_mac_address_change() {
    let director = Director::new(&two_servers(""));
    // Real servers now learn the director's MAC address only from the checks' ARP requests.
    director.host.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=8");
    let _watch = director.watch("--via vip");
    let known = |mac: &str| director.backends.ok("ip neighbour show 10.0.0.101").contains(mac);
    let first = director.host.ok("cat /sys/class/net/ens192/address");
    wait(10 * SECONDS, "an ARP request", || known(first.trim()));
    director.host.ok("ip link set ens192 address 02:00:00:00:99:01");
    wait(10 * SECONDS, "an ARP request from the new MAC", || known("02:00:00:00:99:01"));
}

/// A real server behind a router cannot be reached by Ethernet frame, which does not mean that it is down.
#[test]
fn routed_server_falls_back_to_rip() {
    let director = Director::new(&two_servers(""));
    director.backends.ok("ip address add 10.9.0.1/32 dev lo");
    director.host.ok("ip route add 10.9.0.1/32 via 10.0.0.9");
    assert_falls_back_to_rip(&director, "it is not on a LAN of this host");
}

/// A real server behind a tunnel cannot be reached by Ethernet frame, so it is checked at its own address.
#[test]
fn tunneled_server_falls_back_to_rip() {
    let director = Director::new(&two_servers(""));
    for (host, own, other, addr) in [
        (&director.host, "10.0.0.101", "10.0.0.1", "10.9.0.101/24"),
        (&director.backends, "10.0.0.1", "10.0.0.101", "10.9.0.1/24"),
    ] {
        host.ok(&format!("ip link add t1 type ipip local {own} remote {other}"));
        host.ok(&format!("ip address add {addr} dev t1"));
        host.ok("ip link set t1 up");
    }
    assert_falls_back_to_rip(&director, "its interface is not Ethernet");
}

/// Asserts that with `--via vip` 10.9.0.1 passes its checks, and that the reason for the fallback is logged once.
fn assert_falls_back_to_rip(director: &Director, why: &str) {
    let _servers = (director.serve(1001), director.serve(1002));
    director.host.write(FILE, &two_servers("").replace("real_server 10.0.0.1 80", "real_server 10.9.0.1 80"));
    let watch = director.watch("--via vip --events text");
    watch.wait_for_line("real server 10.0.0.2:80 is down", 10 * SECONDS);
    let check = || director.host.tcpcheck_status().services[0].servers[0].checks[0].clone();
    wait(10 * SECONDS, "three successful checks", || check().passed >= 3);
    assert_eq!(check().failed, 0, "{}", watch.log());
    let logged = watch.log().matches(&format!("10.9.0.1: {why}")).count();
    assert_eq!(logged, 1, "{}", watch.log());
}

#[test]
fn scripts_are_validated_once_and_resolved_from_start_directory() {
    let director = Director::new(&two_servers(""));
    let (_a, b) = (director.serve(1001), director.serve(1002));
    director.host.ok("mkdir /run/here");
    director.host.write("/run/here/note", "#!/bin/sh\necho \"$1 in $(pwd)\" >>/run/notes\n");
    // A FIFO script that exits after each line is restarted for the next one.
    director.host.write("/run/here/reader", "#!/bin/sh\nhead -n 1 \"$1\" >>/run/read\n");
    director.host.ok("chmod 777 /run/here/note /run/here/reader");
    let notify_lines = "notify_down \"./note down\"\nnotify_up \"./note up\"\nTCP_CHECK {";
    let more = "MISC_CHECK {\nmisc_path /run/here/gone\n}\nTCP_CHECK {";
    let text = two_servers("").replace("TCP_CHECK {", notify_lines).replacen("TCP_CHECK {", more, 1);
    let pipe = "lvs_notify_fifo /run/changes\nlvs_notify_fifo_script ./reader";
    director.host.write(FILE, &format!("global_defs {{\nscript_user root\n{pipe}\n}}\n{text}"));
    let watch = director.host.spawn(&["sh", "-c", &format!("cd /run/here && exec {TCPCHECK}")]);
    watch.wait_for_line("watching", 5 * SECONDS);
    director.expect(&[1, 2]);
    let wait_for_call = |want: &str| {
        wait(10 * SECONDS, want, || director.host.run("cat /run/notes").stdout.lines().last() == Some(want));
    };
    b.kill();
    wait_for_call("down in /run/here");
    let _b = director.serve(1002);
    wait_for_call("up in /run/here");
    wait(10 * SECONDS, "the FIFO script reads both events", || {
        let read = director.host.run("cat /run/read").stdout;
        read.contains("RS [10.0.0.2]:tcp:80 [10.0.0.100]:tcp:80 DOWN") && read.contains(":80 UP")
    });
    let log = watch.log();
    for program in ["note", "reader"] {
        let is_writable_warning =
            |line: &&str| line.contains(&format!("/run/here/{program}")) && line.contains("by everyone");
        assert_eq!(log.lines().filter(is_writable_warning).count(), 1, "{log}");
    }
    let refused = "/run/here/gone: cannot be run: No such file or directory (os error 2): this health check is disabled \
                   and treats its server as up";
    assert_eq!(log.matches(refused).count(), 1, "{log}");
}
