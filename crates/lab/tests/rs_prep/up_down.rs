//! The host state after `up` and `down`, compared with the manual setup.

use lab::{Lab, SECONDS, wait};

use crate::{arp, has_vip, real_server, state};

#[test]
fn up_matches_manual_setup() {
    let lab = Lab::new();
    let (ours, manual) = (real_server(&lab), lab.host("seed", &["192.168.15.103/21"]));
    for line in [
        "sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2",
        "sysctl -qw net.ipv4.conf.ens192.arp_ignore=1 net.ipv4.conf.ens192.arp_announce=2",
        "ifconfig lo:0 192.168.15.111 broadcast 192.168.15.111 netmask 255.255.255.255 up",
        "route add -host 192.168.15.111 dev lo:0",
    ] {
        manual.ok(line);
    }
    ours.ok("rs-prep up 192.168.15.111 --scope global");
    let lo = ours.ok("ip a show dev lo");
    assert!(lo.contains("\n    inet 192.168.15.111/32 brd 192.168.15.111 scope global lo:0\n"), "{lo}");
    assert_eq!(lo, manual.ok("ip a show dev lo"));
    let routes = ours.ok("route -n");
    let row = "192.168.15.111  0.0.0.0         255.255.255.255 UH    0      0        0 lo\n";
    assert!(routes.contains(row), "{routes}");
    assert_eq!(routes, manual.ok("route -n"));
    for command in [
        "ip route show dev lo",
        "ip route show table local dev lo",
        "sysctl -a --pattern arp_(ignore|announce)",
    ] {
        assert_eq!(ours.ok(command), manual.ok(command));
    }
}

#[test]
fn dry_run_commands_produce_the_same_state() {
    let lab = Lab::new();
    let other = Lab::new();
    let (ours, shell) = (real_server(&lab), real_server(&other));
    let up = "rs-prep up 192.168.15.111 192.168.15.112 2001:db8::111";
    let commands = shell.ok(&format!("{up} --dry-run"));
    assert!(!has_vip(&shell), "a dry run changes nothing");
    ours.ok(up);
    shell.input("bash -eu", &commands);
    assert_eq!(state(&shell), state(&ours));
    let down = "rs-prep down 192.168.15.111 192.168.15.112 2001:db8::111";
    let commands = ours.ok(&format!("{down} -n"));
    ours.ok(down);
    shell.input("bash -eu", &commands);
    assert_eq!(state(&shell), state(&ours));
}

#[test]
fn up_is_idempotent_and_down_restores_state() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("sysctl -qw net.ipv4.conf.ens192.arp_ignore=3 net.ipv4.conf.all.arp_announce=1");
    let before = state(&host);
    let up = host.run("rs-prep up 192.168.15.111");
    assert_eq!((up.status, up.stdout.as_str()), (0, "192.168.15.111: ready on lo:0\n"), "{up}");
    assert!(up.stderr.contains("ens192: arp_ignore was 3"), "{up}");
    let prepared = state(&host);
    assert_eq!(host.ok("rs-prep up 192.168.15.111"), "192.168.15.111: was ready\n");
    assert_eq!(host.ok("rs-prep up 192.168.15.111 -n"), "");
    assert_eq!(state(&host), prepared);
    host.ok("rs-prep up 192.168.15.112 2001:db8::111");
    host.ok("rs-prep down 192.168.15.111");
    assert_eq!(arp(&host), "1\n2\n", "the second VIP still needs the settings");
    host.ok("rs-prep down --all");
    assert_eq!(state(&host), before);
    assert_eq!(host.ok("ls /run/rs-prep"), "lock\n");
    let again = host.run("rs-prep down 192.168.15.111");
    assert_eq!(again.status, 0, "{again}");
    assert!(again.stderr.contains("not on this host, nothing to undo"), "{again}");
}

#[test]
fn vip_on_lo_accepts_direct_routing() {
    let lab = Lab::new();
    let (host, director) = (real_server(&lab), lab.host("d100", &["192.168.15.100/21"]));
    host.ok("rs-prep up 192.168.15.111");
    let _server = host.serve("lab server r102 7885");
    // Emulate direct routing: send to the VIP with the real server's MAC address.
    director.ok("ip neighbour replace 192.168.15.111 lladdr 02:00:c0:a8:0f:66 dev ens192");
    wait(5 * SECONDS, "the real server responds on the VIP", || {
        director.run("lab get 192.168.15.111:7885").stdout == "r102\n"
    });
}

#[test]
fn address_on_a_dummy_interface_is_named_in_a_note() {
    let lab = Lab::new();
    let host = real_server(&lab);
    host.ok("ip link add vips up type dummy");
    host.ok("ip address add 192.168.15.111/32 dev vips");
    for command in ["rs-prep check", "lvs-doctor"] {
        let output = host.run(command);
        assert!(output.status == 1 && output.stdout.contains("192.168.15.111 on vips"), "{output}");
    }
}
