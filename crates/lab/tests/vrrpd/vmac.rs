//! Virtual MAC interfaces of instances and single addresses, and `garp_extra_if`, compared with keepalived.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv6Addr;

use lab::fixtures::capture;
use lab::fixtures::vrrp_routers::{Program, VRRPD, file, routers};
use lab::{Daemon, Host, Lab, SECONDS, Signal, pause, wait};
use lvs_core::addr::Family;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::sys::socket::raw::{RawIp, Route};

/// A router and a neighbour on two segments.
struct Setup {
    lab: Lab,
    router: Host,
    neighbour: Host,
}

impl Setup {
    fn new() -> Self {
        let lab = Lab::new();
        lab.segment("br1");
        let [router, neighbour] = [("d100", "100"), ("n150", "150")].map(|(name, last)| {
            let host = lab.host(name, &[&format!("192.168.15.{last}/21"), &format!("2001:db8::{last}/64")]);
            let second = [format!("192.168.32.{last}/24"), format!("2001:db8:1::{last}/64")];
            host.nic_on("br1", "ens224", &second.each_ref().map(String::as_str));
            host
        });
        Self { lab, router, neighbour }
    }

    fn file(&self, lines: &str) {
        let head = "interface ens192\n virtual_router_id 51\n priority 100\n version 3\n advert_int 0.2\n \
                    garp_master_repeat 1\n garp_master_delay 60";
        self.router.write("/etc/vrrp.conf", &format!("vrrp_instance V {{\n {head}\n {lines}\n}}\n"));
    }

    /// Returns each VIP with its interface, such as `192.168.15.111/32 vrrp.51@ens192 00:00:5e:00:01:33`.
    fn state(&self) -> Vec<String> {
        let addresses = self.router.ok("ip -o address");
        let links = self.router.ok("ip -o -d link");
        let link = |name: &str| {
            let line = links.lines().find(|l| l.split(' ').nth(1).unwrap_or_default().starts_with(name))?;
            let words: Vec<&str> = line.split_whitespace().collect();
            let after = |word: &str, n: usize| {
                let at = words.iter().position(|w| *w == word);
                at.map(|at| words[at + n]).unwrap_or_default()
            };
            Some(format!(
                "{} {} {}",
                words[1].trim_end_matches(':'),
                after("link/ether", 1),
                after("macvlan", 2)
            ))
        };
        let own = [
            "127.",
            "::1/",
            "fe80:",
            "192.168.15.100/",
            "192.168.32.100/",
            "2001:db8::100/",
            "2001:db8:1::100/",
        ];
        let mut state = Vec::new();
        for line in addresses.lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            if own.iter().any(|o| words[3].starts_with(o)) {
                continue;
            }
            // Skip an address whose link was deleted between the two listings.
            if let Some(interface) = link(words[1]) {
                // The index of a veth's peer is irrelevant.
                let interface = interface.replace("@if", " @if");
                state.push(format!("{} {}", words[3], interface.split(" @if").next().unwrap_or_default()));
            }
        }
        state.sort();
        state
    }

    /// Returns the MAC address in the neighbour's cache for `address`.
    fn cached_mac(&self, address: &str) -> String {
        let line = self.neighbour.ok(&format!("ip neigh show {address}"));
        line.split_whitespace().skip_while(|w| *w != "lladdr").nth(1).unwrap_or_default().to_owned()
    }

    /// Returns all MAC addresses that reply when the neighbour resolves `address`.
    fn answers(&self, address: &str, nic: &str) -> BTreeSet<String> {
        let arp_flood = self.neighbour.spawn(&format!("lab arp-flood {address} {nic} 200"));
        arp_flood.wait_for_line("sent", 20 * SECONDS);
        arp_flood.kill();
        arp_flood.log().lines().filter_map(|l| l.strip_prefix("answer ")).map(str::to_owned).collect()
    }

    /// Starts capturing announcements on both segments.
    fn listen(&self) -> Daemon {
        let fields = [
            "frame.interface_name",
            "eth.src",
            "arp.src.proto_ipv4",
            "arp.dst.proto_ipv4",
            "icmpv6.nd.na.target_address",
        ];
        capture::listen(self.lab.switch(), &["br0", "br1"], "arp or (icmp6 and ip6[40] == 136)", &fields)
    }
}

/// Stops the capture and counts the announcements, with keys such as `br1 00:00:5e:00:01:33 192.168.32.9`.
fn announcements(tshark: &Daemon) -> BTreeMap<String, usize> {
    tshark.signal(Signal::SIGINT);
    tshark.wait_for_exit(10 * SECONDS);
    let mut counts = BTreeMap::new();
    for line in tshark.log().lines().filter(|l| l.starts_with("br")) {
        let f: Vec<&str> = line.split('\t').collect();
        let address = if f[4].is_empty() { f[2] } else { f[4] };
        if f[2] == f[3] && address.contains("11") {
            *counts.entry(format!("{} {} {address}", f[0], f[1])).or_insert(0) += 1;
        }
    }
    counts
}

/// VIPs on both interfaces and of both families, used with and without an instance VMAC.
const ADDRESSES: &str = "virtual_ipaddress {\n 192.168.15.111\n 192.168.32.111 dev ens224 use_vmac\n \
                         192.168.32.112 dev ens224 use_vmac\n }\n \
                         virtual_ipaddress_excluded {\n 192.168.32.113 dev ens224\n \
                         2001:db8:1::111 dev ens224 use_vmac\n 2001:db8::111 use_vmac\n }";

/// Runs `program` and returns where it puts the VIPs and what it announces.
fn observe(program: Program, lines: &str) -> (Vec<String>, Vec<String>) {
    let setup = Setup::new();
    setup.file(lines);
    let tshark = setup.listen();
    let daemon = program.start(&setup.router);
    wait(20 * SECONDS, "all addresses", || setup.state().len() == 6);
    let state = setup.state();
    // VIPs are announced as they are added, so one second is enough.
    pause(SECONDS);
    let announced = announcements(&tshark).into_keys().collect();
    if program == Program::Vrrpd {
        assert_single_responder(&setup, lines);
    }
    daemon.stop(20 * SECONDS);
    assert_eq!(setup.state(), [""; 0], "{program:?} removes its VIPs on exit");
    assert!(!setup.router.ok("ip link").contains("vrrp"), "{program:?} removes its VMACs on exit");
    (state, announced)
}

/// Asserts that exactly one MAC address replies for each address. keepalived fails this, because its IPv6 VMAC has
/// arp_ignore 0 and replies for all IPv4 addresses.
fn assert_single_responder(setup: &Setup, lines: &str) {
    let (ipv4_mac, ipv6_mac) = ("00:00:5e:00:01:33", "00:00:5e:00:02:33");
    let (has_instance_vmac, has_address_vmacs) =
        (lines.starts_with("use_vmac"), lines.contains("use_vmac_addr"));
    for (address, nic, mac) in [
        ("192.168.15.111", "ens192", if has_instance_vmac { ipv4_mac } else { "02:00:c0:a8:0f:64" }),
        ("192.168.15.100", "ens192", "02:00:c0:a8:0f:64"),
        ("192.168.32.112", "ens224", ipv4_mac),
        ("192.168.32.113", "ens224", if has_address_vmacs { ipv4_mac } else { "02:00:c0:a8:20:64" }),
        ("2001:db8:1::111", "ens224", ipv6_mac),
        ("2001:db8::111", "ens192", ipv6_mac),
    ] {
        assert_eq!(setup.answers(address, nic), BTreeSet::from([mac.to_owned()]), "{address}: {lines}");
    }
}

#[test]
fn per_address_vmacs_match_keepalived() {
    let files = ["", "use_vmac\n", "use_vmac\n use_vmac_addr\n"].map(|head| format!("{head} {ADDRESSES}"));
    std::thread::scope(|scope| {
        for lines in &files {
            scope.spawn(move || {
                let theirs = observe(Program::Keepalived, lines);
                assert_eq!(theirs.1.len(), 6, "{theirs:?}");
                assert!(
                    theirs.0.iter().any(|l| l.contains("@ens224 00:00:5e:00:01:33 private")),
                    "{theirs:?}"
                );
                assert_eq!(observe(Program::Vrrpd, lines), theirs, "{lines}");
            });
        }
    });
}

/// Returns the announcements that `program` repeats periodically.
fn repeated(program: Program, lines: &str) -> Vec<String> {
    let setup = Setup::new();
    setup.file(lines);
    let tshark = setup.listen();
    let daemon = program.start(&setup.router);
    wait(20 * SECONDS, "all addresses", || setup.state().len() == 6);
    pause(4 * SECONDS);
    let counts = announcements(&tshark);
    daemon.stop(20 * SECONDS);
    counts.into_iter().filter(|(_, n)| *n >= 4).map(|(what, _)| what).collect()
}

#[test]
fn garp_extra_if_matches_keepalived() {
    let files = [
        ("garp_extra_if 1", 3),
        ("garp_extra_if all 1", 4),
        ("use_vmac\n vmac_xmit_base\n garp_extra_if 1", 4),
        ("use_vmac\n garp_extra_if all 1", 4),
    ];
    std::thread::scope(|scope| {
        for (head, count) in files {
            scope.spawn(move || {
                let lines = format!("{head}\n {ADDRESSES}");
                let theirs = repeated(Program::Keepalived, &lines);
                assert_eq!(theirs.len(), count, "{head}: {theirs:?}");
                assert_eq!(repeated(Program::Vrrpd, &lines), theirs, "{head}");
            });
        }
    });
}

#[test]
fn reload_moves_vips_to_and_from_vmacs() {
    let setup = Setup::new();
    let plain = ADDRESSES.replace(" use_vmac", "");
    setup.file(&plain);
    let daemon = setup.router.spawn(VRRPD);
    wait(20 * SECONDS, "all addresses", || setup.state().len() == 6);
    let before = setup.state();
    let responders = || setup.answers("2001:db8:1::111", "ens224");
    setup.neighbour.ok(&["bash", "-c", "echo x >/dev/udp/192.168.32.111/9"]);
    wait(5 * SECONDS, "the neighbour to resolve the VIP", || {
        setup.cached_mac("192.168.32.111") == "02:00:c0:a8:20:64"
    });
    for (lines, mac, ipv6_mac) in [
        (ADDRESSES, "00:00:5e:00:01:33", "00:00:5e:00:02:33"),
        (plain.as_str(), "02:00:c0:a8:20:64", "02:00:c0:a8:20:64"),
    ] {
        setup.file(lines);
        setup.router.ok("vrrpd reload");
        // Each VIP is added to its new interface before it is removed from the old one.
        wait(5 * SECONDS, "each address to be on exactly one interface", || setup.state().len() == 6);
        wait(5 * SECONDS, "the neighbour's cache to be updated", || {
            setup.cached_mac("192.168.32.111") == mac
        });
        assert_eq!(responders(), BTreeSet::from([ipv6_mac.to_owned()]));
    }
    assert_eq!(setup.state(), before);
    assert!(!setup.router.ok("ip link").contains("vrrp"), "unused VMACs are removed");
    assert_eq!(daemon.log().matches("becoming master").count(), 1, "{}", daemon.log());
}

#[test]
fn deleted_vmac_is_recreated_with_its_vips() {
    let setup = Setup::new();
    setup.file(ADDRESSES);
    let daemon = setup.router.spawn(VRRPD);
    wait(20 * SECONDS, "all addresses", || setup.state().len() == 6);
    let before = setup.state();
    setup.router.ok("ip link delete vrrp.51");
    wait(10 * SECONDS, "the VMAC to be recreated", || setup.state() == before);
    // Create an interface with the right name but the wrong parameters.
    setup.router.ok("ip link delete vrrp6.51");
    setup.router.sh("ip link add vrrp6.51 link ens192 address 00:00:5e:00:02:34 type macvlan");
    wait(10 * SECONDS, "the mismatched VMAC to be replaced", || setup.state() == before);
    setup.router.ok("ip link set vrrp.51 down");
    wait(10 * SECONDS, "the VMAC to be up again", || setup.router.ok("ip link show up").contains("vrrp.51"));
    let answers = setup.answers("192.168.32.111", "ens224");
    assert_eq!(answers, BTreeSet::from(["00:00:5e:00:01:33".to_owned()]));
    setup.router.ok("ip link delete ens224");
    // The instance enters FAULT when one of its interfaces is missing.
    wait(10 * SECONDS, "all VIPs to be released", || setup.state().is_empty());
    assert_eq!(daemon.log().matches("becoming master").count(), 1, "{}", daemon.log());
    setup.router.nic_on("br1", "ens224", &["192.168.32.100/24"]);
    wait(10 * SECONDS, "the VIPs to return", || {
        setup.state().iter().any(|l| l.starts_with("192.168.32.112/32 vrrp.51"))
    });
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert!(!setup.router.ok("ip link").contains("vrrp"));
}

#[test]
fn leftover_vmacs_are_removed_by_start_or_flush() {
    let setup = Setup::new();
    let has_vmac = || setup.router.ok("ip link").contains("vrrp");
    setup.file(ADDRESSES);
    let killed = || {
        let daemon = setup.router.spawn(VRRPD);
        wait(20 * SECONDS, "all addresses", || setup.state().len() == 6);
        daemon.kill();
        assert!(has_vmac(), "SIGKILL leaves the VMACs behind");
    };
    killed();
    let text = setup.router.ok("vrrpd flush --config /etc/vrrp.conf");
    assert!(text.contains("removed vrrp.51") && text.contains("removed vrrp6.51"), "{text}");
    assert!(!has_vmac() && setup.state().is_empty(), "{:?}", setup.state());

    killed();
    // The next start removes them although they are no longer configured.
    setup.file("virtual_ipaddress {\n 192.168.15.111\n 192.168.32.111 dev ens224\n }");
    let daemon = setup.router.spawn(VRRPD);
    daemon.wait_for_line("vrrp.51 was left by an earlier run: removed", 10 * SECONDS);
    let only = |state: &[String]| state.iter().any(|l| l.starts_with("192.168.32.111/32 ens224"));
    wait(20 * SECONDS, "only the newly configured VIPs", || only(&setup.state()) && setup.state().len() == 2);
    assert!(!has_vmac(), "{}", setup.router.ok("ip link"));
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

#[test]
fn reload_adds_renames_and_removes_instance_vmac() {
    let setup = Setup::new();
    let vips = "virtual_ipaddress {\n 192.168.15.111\n }";
    let host = "02:00:c0:a8:0f:64";
    setup.file(vips);
    let daemon = setup.router.spawn(VRRPD);
    wait(20 * SECONDS, "the address", || setup.state().len() == 1);
    for (lines, device, mac) in [
        ("use_vmac\n", "vrrp.51", "00:00:5e:00:01:33"),
        ("use_vmac other\n", "other", "00:00:5e:00:01:33"),
        ("use_vmac other\n vmac_xmit_base\n", "other", "00:00:5e:00:01:33"),
        ("", "ens192", host),
    ] {
        setup.file(&format!("{lines}{vips}"));
        setup.router.ok("vrrpd reload");
        let expected = format!("192.168.15.111/32 {device}");
        wait(5 * SECONDS, &expected, || matches!(&setup.state()[..], [only] if only.starts_with(&expected)));
        assert_eq!(setup.answers("192.168.15.111", "ens192"), BTreeSet::from([mac.to_owned()]), "{lines}");
        let links = setup.router.ok("ip link");
        assert_eq!(links.matches("00:00:5e:00:01:33").count(), usize::from(mac != host), "{links}");
    }
    let log = daemon.log();
    assert!(log.matches("becoming master").count() == 1 && !log.contains("cannot"), "{log}");
    assert_eq!(daemon.stop(10 * SECONDS), 0);
}

/// The old and the new instance need a VMAC with the same name.
#[test]
fn vmac_moves_after_old_instance_has_stopped() {
    let setup = Setup::new();
    setup.file("use_vmac\n virtual_ipaddress {\n 192.168.15.111\n }");
    let daemon = setup.router.spawn(VRRPD);
    let is_on = |nic: &str| {
        let expected = format!("192.168.15.111/32 vrrp.51@{nic} ");
        wait(20 * SECONDS, &expected, || matches!(&setup.state()[..], [only] if only.starts_with(&expected)));
        let link = setup.router.ok("ip -o link show vrrp.51");
        link.split(':').next().and_then(|index| index.parse::<u32>().ok()).expect("an interface index")
    };
    let first = is_on("ens192");
    let text = setup.router.read("/etc/vrrp.conf").replace("ens192", "ens224");
    setup.router.write("/etc/vrrp.conf", &text);
    setup.router.ok("vrrpd reload");
    assert_eq!(is_on("ens224"), first + 1, "the VMAC is created only once: {}", daemon.log());
    // An address owner becomes master before the old instance has stopped. It must not put its VIP elsewhere
    // meanwhile.
    let text = text.replace("ens224", "ens192").replace("priority 100", "priority 255");
    setup.router.write("/etc/vrrp.conf", &text);
    setup.router.ok("vrrpd reload");
    assert_eq!(is_on("ens192"), first + 2, "the VMAC is created only once: {}", daemon.log());
    assert!(!daemon.log().contains("by someone else"), "{}", daemon.log());
    assert_eq!(daemon.stop(10 * SECONDS), 0);
    assert!(!setup.router.ok("ip link").contains("vrrp"));
}

/// Sends a router advertisement (RFC 4861 4.2) with a default route and the prefix 2001:db8:7::/64.
fn announce_prefix() {
    let mut packet = [0; 48];
    packet[0] = 134;
    packet[6..8].copy_from_slice(&1800_u16.to_be_bytes());
    packet[16..20].copy_from_slice(&[3, 4, 64, 0xc0]);
    packet[20..24].copy_from_slice(&86_400_u32.to_be_bytes());
    packet[24..28].copy_from_slice(&14_400_u32.to_be_bytes());
    packet[32..48].copy_from_slice(&Ipv6Addr::new(0x2001, 0xdb8, 7, 0, 0, 0, 0, 0).octets());
    let link = Rtnl::open().expect("netlink").link("ens192").expect("links").expect("ens192").index;
    let socket = RawIp::open(Family::Inet6, 58, "ens192", link).expect("a socket");
    let (src, dst) = (Ipv6Addr::UNSPECIFIED.into(), Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1).into());
    socket
        .send(Route { src, dst, ttl: 255, id: 0 }, &packet, &mut Vec::new())
        .expect("the router advertisement is sent");
}

/// Hardening guides set `all.rp_filter`, udev applies sysctl.d to each new interface, and a router advertises a
/// prefix.
#[test]
fn vmac_survives_rp_filter_and_ignores_router_advertisements() {
    let [high, low] = routers([&file(150, "use_vmac"), &file(100, "use_vmac")]);
    let on_vmac =
        |host: &Host| host.run("ip -o -4 address show dev vrrp.51").stdout.contains("192.168.15.111/");
    let strict = |host: &Host, which: &str| host.ok(&format!("sysctl -qw net.ipv4.conf.{which}.rp_filter=1"));
    strict(&high, "all");
    let _daemons = [&high, &low].map(|host| host.spawn(VRRPD));
    wait(10 * SECONDS, "the higher-priority router to be master", || on_vmac(&high));
    let answers = || low.run("ping -c 1 -W 1 192.168.15.111").status == 0;
    wait(5 * SECONDS, "the VIP to respond", answers);
    strict(&high, "vrrp/51");
    wait(5 * SECONDS, "the VIP to respond again", answers);

    // The backup must still receive advertisements with strict rp_filter.
    strict(&low, "all");
    strict(&low, "vrrp/51");
    let received = || low.vrrpd_status().instances[0].counters.received;
    let before = received();
    wait(5 * SECONDS, "a second of advertisements", || received() > before + 10);
    assert!(!on_vmac(&low), "{}", low.ok("ip address"));

    let addresses = |nic: &str| high.ok(&format!("ip -6 -o address show dev {nic} scope global"));
    wait(10 * SECONDS, "the base interface to configure the prefix", || {
        low.on_net(announce_prefix);
        addresses("ens192").contains("2001:db8:7:")
    });
    assert_eq!(addresses("vrrp.51"), "");
    assert!(!high.ok("ip -6 route show default").contains("vrrp.51"));
}
