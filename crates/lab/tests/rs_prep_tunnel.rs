//! rs-prep with tunnels (lb_kind TUN). This is a separate binary because loading ipip adds tunl0 to every host.
#![allow(clippy::expect_used)]

use lab::{Host, Lab, SECONDS, wait};

#[test]
fn up_and_down_manage_tunnel_devices() {
    let lab = Lab::new();
    let host = lab.host("r102", &["192.168.15.102/21", "2001:db8::102/64"]);
    host.ok("sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.default.rp_filter=1");
    host.ok("rs-prep up --tunnel 192.168.15.111 2001:db8::111");
    let address = host.ok("ip -o address show");
    for part in ["tunl0    inet 192.168.15.111/32", "ip6tnl0    inet6 2001:db8::111/128"] {
        assert!(address.contains(part), "{address}");
    }
    assert!(host.ok("ip link show up").contains("tunl0"));
    assert_eq!(host.ok("sysctl -n net.ipv4.conf.tunl0.rp_filter"), "2\n");
    host.ok("rs-prep check --tunnel 192.168.15.111 2001:db8::111");
    host.ok("rs-prep down --all");
    assert!(!host.ok("ip link show up").contains("tunl0"));
    assert_eq!(host.ok("sysctl -n net.ipv4.conf.tunl0.rp_filter"), "1\n");
}

/// Runs `test` with a real server that has no VIP yet, and a function that asserts that it serves a client through IP-in-IP.
fn with_tunnel_service(test: impl FnOnce(&Host, &dyn Fn())) {
    let lab = Lab::new();
    let host = lab.host("r102", &["192.168.15.102/21"]);
    let director = lab.host("d100", &["192.168.15.100/21", "192.168.15.111/32"]);
    let client = lab.host("c50", &["192.168.8.50/21"]);
    host.ok("ip route add default via 192.168.8.50");
    director.ok("ipvsctl -A -t 192.168.15.111:7885 -s rr");
    director.ok("ipvsctl -a -t 192.168.15.111:7885 -r 192.168.15.102 -i");
    let _server = host.serve("lab server r102 7885");
    test(&host, &|| {
        wait(10 * SECONDS, "the real server responds through the tunnel", || {
            client.run("lab get 192.168.15.111:7885").stdout == "r102\n"
        });
    });
}

#[test]
fn ipip_traffic_reaches_service() {
    with_tunnel_service(|host, assert_served| {
        host.ok("sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.default.rp_filter=1");
        host.ok("rs-prep up --tunnel 192.168.15.111");
        assert_served();
    });
}

#[test]
fn persisted_tunnel_survives_a_boot_with_a_wildcard_rp_filter() {
    with_tunnel_service(|host, assert_served| {
        host.write("/etc/sysctl.d/95-vendor.conf", "net.ipv4.conf.*.rp_filter = 1\n");
        // systemd's own wildcard would take precedence in some of its versions.
        host.write("/etc/sysctl.d/50-default.conf", "");
        host.ok("rs-prep up --tunnel 192.168.15.111");
        assert!(host.ok("rs-prep check").contains("95-vendor.conf:1"));
        for _ in 0..2 {
            host.ok("rs-prep persist 192.168.15.111 --format unit --write");
        }
        assert!(!host.ok("rs-prep check").contains("next-boot"));

        host.ok("rs-prep down --all");
        let unit = host.read("/etc/systemd/system/rs-prep.service");
        host.ok(unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).expect("a command"));
        // This is what udev runs for a new interface.
        host.ok("/lib/systemd/systemd-sysctl --prefix=/net/ipv4/conf/tunl0");
        assert_served();
        host.ok("rs-prep unpersist");
        assert!(!host.ok("ls /etc/sysctl.d").contains("lvs"));
    });
}

#[test]
fn arp_settings_are_persisted_for_a_vip_on_the_tunnel() {
    let host = Lab::new().host("r102", &["192.168.15.102/21"]);
    host.ok("rs-prep up --tunnel 192.168.15.111");
    host.ok("rs-prep persist 192.168.15.111 --format sysctl.d --write");
    assert!(host.read("/etc/sysctl.d/90-lvs-real-server.conf").contains("all.arp_ignore = 1"));
}

#[test]
fn persist_keeps_a_tunnel_without_an_address_working() {
    with_tunnel_service(|host, assert_served| {
        host.ok("rs-prep persist --tunnel 192.168.15.111 --format unit --write");
        assert!(host.try_read("/etc/sysctl.d/90-lvs-tunnel.conf").is_some());
        host.ok("rs-prep up 192.168.15.111");
        host.ok("rs-prep check --tunnel 192.168.15.111 --fix");
        assert_served();
        host.ok("rs-prep persist --tunnel 192.168.15.111 --format unit --write");
        host.sh("cat /etc/sysctl.d/*lvs* | sysctl --load=-");
        assert_served();
    });
}

#[test]
fn check_and_fix_go_by_the_device_that_holds_the_vip() {
    with_tunnel_service(|host, assert_served| {
        host.ok("rs-prep persist --tunnel 192.168.15.111 --format unit --write");
        assert!(host.try_read("/etc/sysctl.d/90-lvs-tunnel.conf").is_some());
        host.ok("rs-prep up 192.168.15.111");
        host.ok("rs-prep check --tunnel 192.168.15.111 --fix");
        assert_served();

        host.ok("sysctl -qw net.ipv4.conf.all.rp_filter=2");
        let check = host.run("rs-prep check --tunnel 192.168.15.111 --fix");
        let repair = "rs-prep down 192.168.15.111 && rs-prep up --tunnel 192.168.15.111";
        assert!(check.status == 1 && check.stdout.contains(repair), "{check}");
        host.ok(&["sh", "-c", repair]);
        assert_served();

        host.ok("ip link set tunl0 down");
        assert_eq!(host.run("rs-prep check 192.168.15.111").status, 1);
        host.ok("rs-prep check 192.168.15.111 --fix");
        assert_served();
    });
}

#[test]
fn check_and_fix_accept_another_ipip_device() {
    with_tunnel_service(|host, assert_served| {
        host.ok("ip link add tun0 type ipip local 192.168.15.102 remote 192.168.15.100");
        host.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2");
        host.ok("ip address add 192.168.15.111/32 dev tun0");
        for fault in ["ip link set tun0 down", "sysctl -qw net.ipv4.conf.tun0.rp_filter=1"] {
            host.ok(fault);
            let check = host.run("rs-prep check --tunnel 192.168.15.111");
            assert!(check.status == 1 && check.stdout.contains("tun0"), "{check}");
            host.ok("rs-prep check --tunnel 192.168.15.111 --fix");
            assert_served();
        }
        assert!(!host.ok("ip link show up").contains("tunl0"));
    });
}

#[test]
fn ip6ip6_traffic_reaches_service() {
    let lab = Lab::new();
    let host = lab.host("r102", &["2001:db8::102/64"]);
    let director = lab.host("d100", &["2001:db8::100/64", "2001:db8::111/128"]);
    // Deprecate the VIP as vrrpd does. As the tunnel's source it would be local to the real server, which drops such
    // packets.
    director.ok("ip address change 2001:db8::111/128 dev ens192 preferred_lft 0");
    let client = lab.host("c50", &["2001:db8::50/64"]);
    director.ok("ipvsctl -A -t [2001:db8::111]:7885 -s rr");
    director.ok("ipvsctl -a -t [2001:db8::111]:7885 -r [2001:db8::102]:7885 -i");
    let _server = host.serve("lab server r102 7885");
    host.ok("rs-prep up 2001:db8::111");
    let get = || client.run("lab get [2001:db8::111]:7885");
    wait(10 * SECONDS, "duplicate address detection to finish", || {
        !host.ok("ip -6 address").contains("tentative") && !director.ok("ip -6 address").contains("tentative")
    });
    assert_ne!(get().status, 0, "a VIP on lo does not accept tunneled packets");
    host.ok("rs-prep down --all");
    host.ok("rs-prep up --tunnel 2001:db8::111");
    wait(10 * SECONDS, "the real server responds through the tunnel", || get().stdout == "r102\n");
    host.ok("rs-prep down --all");
    assert_ne!(get().status, 0, "requests fail once the VIP is removed");
}

/// A VIP on lo does not accept tunneled traffic. It is never on both devices, in whichever order `up` is run.
#[test]
fn vip_is_on_one_device_and_missing_tunnel_is_reported() {
    let lab = Lab::new();
    let host = lab.host("r102", &["192.168.15.102/21"]);
    host.ok("ip route add default via 192.168.8.1");
    host.ok("rs-prep up 192.168.15.111");
    let check = host.run("rs-prep check --tunnel 192.168.15.111");
    assert_eq!(check.status, 1, "{check}");
    for (first, then) in [("", "--tunnel"), ("--tunnel", "")] {
        host.ok(&format!("rs-prep up {first} 192.168.15.111"));
        let before = host.ok("ip -o address show");
        let up = host.run(&format!("rs-prep up {then} 192.168.15.111"));
        assert_eq!((up.status, host.ok("ip -o address show")), (1, before), "{up}");
        assert!(up.stderr.contains("a VIP is held once"), "{up}");
        host.ok("rs-prep down --all");
        assert_eq!(host.ok("ls /run/rs-prep"), "lock\n");
        assert!(!host.ok("ip link show up").contains("tunl0"));
    }
    host.ok("rs-prep up 192.168.15.111");
    host.ok("rs-prep check --tunnel 192.168.15.111 --fix");
    host.ok("rs-prep check --tunnel 192.168.15.111");
    assert!(host.ok("ip link show up").contains("tunl0"));
    host.ok("rs-prep down --all");
    assert!(!host.ok("ip link show up").contains("tunl0"));
}

/// Loads a kernel module. The guest's modules are below /run, which lab hosts cannot see.
fn load(module: &str) {
    let dir_option = std::path::Path::new("/run/lib/modules").exists().then_some(["-d", "/run"]);
    let done =
        std::process::Command::new("/sbin/modprobe").args(dir_option.iter().flatten()).arg(module).status();
    assert!(done.expect("modprobe").success(), "modprobe {module}");
}

/// `up` sets up only plain IP-in-IP. For other tunnel types it fails and prints the commands to run.
#[test]
fn other_tunnel_types_work_after_suggested_commands() {
    let lab = Lab::new();
    let host = lab.host("r102", &["192.168.15.102/21", "2001:db8::102/64"]);
    let director = lab.host("d100", &["192.168.15.100/21", "192.168.15.111/32", "2001:db8::100/64"]);
    director.ok("ip address add 2001:db8::111/128 dev ens192 nodad preferred_lft 0");
    let client = lab.host("c50", &["192.168.8.50/21", "2001:db8::50/64"]);
    host.ok("ip route add default via 192.168.8.1");
    host.ok("sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.default.rp_filter=1");
    let _server = host.serve("lab server r102 7885");
    wait(10 * SECONDS, "duplicate address detection to finish", || {
        [&host, &director, &client].iter().all(|host| !host.ok("ip -6 address").contains("tentative"))
    });
    let (ipv4, ipv6) = (("192.168.15.111", "192.168.15.102"), ("2001:db8::111", "2001:db8::102"));
    for (kind, vip, rip) in [
        ("type gue port 6080", ipv4.0, ipv4.1),
        ("type gre", ipv4.0, ipv4.1),
        ("", ipv6.0, ipv4.1),
        ("", ipv4.0, ipv6.1),
        ("type gue port 6081", ipv6.0, ipv4.1),
        ("type gre", ipv4.0, ipv6.1),
    ] {
        let file = format!(
            "virtual_server {vip} 7885 {{\n lb_algo rr\n lb_kind TUN {kind}\n protocol TCP\n \
             real_server {rip} 7885 {{\n  TCP_CHECK {{\n  }}\n }}\n}}\n"
        );
        for host in [&host, &director] {
            host.write("/etc/keepalived.conf", &file);
        }
        director.ok("ipvsctl apply --prune /etc/keepalived.conf");
        let before = host.ok("ip -o address show");
        let up = host.run("rs-prep up --config /etc/keepalived.conf");
        assert_eq!((up.status, host.ok("ip -o address show")), (1, before), "{up}");
        let printed = up.stderr.trim_end().split_once("set it up manually: ").map(|(_, commands)| commands);
        let commands: Vec<_> = printed.unwrap_or_default().split("; ").collect();

        let at = if vip == ipv6.0 { format!("[{vip}]:7885") } else { format!("{vip}:7885") };
        let get = || client.run(&format!("lab get {at}"));

        // With the VIP but no tunnel, `check` reports the tunnel and requests fail.
        let (prepare, tunnel_commands) = commands.split_first().unwrap_or((&"", &[]));
        host.ok(*prepare);
        let check = host.run("rs-prep check --config /etc/keepalived.conf");
        assert!(check.status == 1 && check.stdout.contains("[no-tunnel]"), "{check}");
        assert_ne!(get().status, 0);
        for command in tunnel_commands {
            match command.strip_prefix("modprobe ") {
                Some(module) => load(module),
                None => drop(host.ok(*command)),
            }
        }
        wait(10 * SECONDS, &format!("{kind} {vip} {rip}"), || get().stdout == "r102\n");
        host.ok("rs-prep check --config /etc/keepalived.conf");
        host.ok("rs-prep up --config /etc/keepalived.conf");
        host.ok("rs-prep down --config /etc/keepalived.conf");
    }
}
