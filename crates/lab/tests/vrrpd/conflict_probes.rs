//! Conflict probes: their rate, their switch, and what vrrpd concludes from the replies.

use std::io::Read;
use std::thread;
use std::time::Duration;

use lab::fixtures::vrrp_routers::{Program, VRRPD, file, holds, router, routers, wait_for_master};
use lab::{Host, SECONDS, pause, wait};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use socket2::{Domain, Protocol, Socket, Type};

use super::foreign_routers::settles;

/// Records the ARP requests of d100 for `duration` after `start` returns: their times, and whether each is a probe.
fn arp_requests<T>(observer: &Host, duration: Duration, start: impl FnOnce() -> T) -> Vec<(Time, bool)> {
    let arp = Protocol::from(i32::from(0x0806_u16.to_be()));
    let socket =
        observer.on_net(|| Socket::new(Domain::PACKET, Type::RAW, Some(arp))).expect("a packet socket");
    socket.set_read_timeout(Some(SECONDS / 20)).expect("a read timeout");
    let _running = start();
    let (end, mut frame, mut requests) = (clock::now() + duration, [0; 64], Vec::new());
    while clock::now() < end {
        if (&socket).read(&mut frame).is_ok() && frame[11] == 100 && frame[21] == 1 {
            requests.push((clock::now(), frame[28..32] == [0; 4]));
        }
    }
    requests
}

fn probes(requests: &[(Time, bool)]) -> usize {
    requests.iter().filter(|(_, is_probe)| *is_probe).count()
}

#[test]
fn probes_keep_the_configured_gap_and_can_be_turned_off() {
    let vips: Vec<String> = (111..=120).map(|last| format!("192.168.15.{last}")).collect();
    let globals = "global_defs {\n vrrp_garp_interval 0.4\n vrrp_min_garp true\n}\n";
    let config = &(globals.to_owned() + &file(150, "").replace("192.168.15.111", &vips.join("\n")));
    let run = |command: String| {
        let host = router(config);
        let observer = host.lab().host("observer", &["192.168.15.1/21"]);
        arp_requests(&observer, 6 * SECONDS, || {
            let daemon = host.spawn(&command);
            wait(20 * SECONDS, "the router to be master", || holds(&host));
            daemon
        })
    };
    thread::scope(|scope| {
        for command in [format!("{VRRPD} --split-brain off"), format!("env VRRPD_SPLIT_BRAIN=off {VRRPD}")] {
            scope.spawn(move || {
                let requests = run(command);
                assert_eq!((requests.len(), probes(&requests)), (10, 0));
            });
        }
        let begin = clock::now();
        let requests = run(VRRPD.to_owned());
        let allowed = 1 + (clock::now() - begin).as_millis() / 400;
        assert!(requests.len() as u128 <= allowed, "{} requests, {allowed} allowed", requests.len());
        assert!(probes(&requests) > 0, "{requests:?}");
        assert_eq!(probes(&requests[..10]), 0, "announcements come first");
    });
}

#[test]
fn preemption_sends_no_more_gratuitous_arp_than_keepalived() {
    let announcements = |program: Program| {
        let [high, low] = routers([&file(150, "garp_master_delay 0"), &file(100, "")]);
        let observer = high.lab().host("observer", &["192.168.15.1/21"]);
        let _low = program.start(&low);
        wait(20 * SECONDS, "the first master", || holds(&low));
        let requests = arp_requests(&observer, SECONDS, || {
            let daemon = program.start(&high);
            wait_for_master([&high, &low], 0);
            daemon
        });
        requests.len() - probes(&requests)
    };
    thread::scope(|scope| {
        let theirs = scope.spawn(|| announcements(Program::Keepalived));
        let (ours, theirs) = (announcements(Program::Vrrpd), theirs.join().unwrap());
        assert!((1..=theirs).contains(&ours), "vrrpd {ours}, keepalived {theirs}");
    });
}

#[test]
fn a_switch_that_replies_for_the_master_raises_no_alarm() {
    let host = router(&file(150, "use_vmac"));
    let (switch, port) = (host.lab().switch(), host.lab().port("d100", "ens192"));
    switch.ok("ip address add 192.168.15.1/21 dev br0");
    switch.ok("sysctl -qw net.ipv4.conf.br0.arp_accept=1");
    switch.ok(&format!("ip link set {port} type bridge_slave proxy_arp on"));
    let daemon = host.spawn(VRRPD);
    daemon.wait_for_line("this router's own virtual MAC address", 20 * SECONDS);
    assert!(!daemon.log().contains("two hosts"), "{}", daemon.log());
    assert!(
        host.ok("vrrpd metrics")
            .contains("vrrpd_addresses_contested{instance=\"VI_1\",interface=\"ens192\",vrid=\"51\"} 0")
    );
}

#[test]
fn a_conflict_is_blamed_on_its_real_cause() {
    let unicast = |priority, peer| file(priority, &format!("unicast_peer {{\n 192.168.15.{peer}\n }}"));
    let cases = [
        (unicast(150, 33), unicast(100, 100), "unicast_peer on this host does not list that address"),
        (
            file(150, ""),
            file(100, "").replace("id 51", "id 52"),
            "with virtual_router_id 52, this host with 51",
        ),
        (unicast(150, 101), file(100, ""), "advertises to the multicast group 224.0.0.18"),
        (
            unicast(150, 33),
            unicast(100, 34),
            "Possible causes: unicast_peer or unicast_src_ip is wrong on either host",
        ),
        (
            file(150, ""),
            file(100, "").replace("version 3\n advert_int 0.1", ""),
            "are rejected: VRRP version 2",
        ),
    ];
    thread::scope(|scope| {
        for (ours, theirs, cause) in &cases {
            scope.spawn(move || {
                let [ours, theirs] = routers([ours, theirs]);
                let (daemon, _theirs) = (ours.spawn(VRRPD), theirs.spawn(VRRPD));
                let line = daemon.wait_for_line(cause, 30 * SECONDS);
                assert!(line.text.contains("two hosts answer for it"), "{}", line.text);
            });
        }
    });
}

#[test]
fn report_mode_does_not_bypass_the_firewall() {
    if lab::lacks_firewall() {
        return;
    }
    let [high, low] = routers([&file(150, ""), &file(100, "")]);
    low.ok("iptables -A INPUT -p 112 -j DROP");
    let _high = high.spawn(VRRPD);
    wait(20 * SECONDS, "the higher-priority router to be master", || holds(&high));
    let daemon = low.spawn(&format!("{VRRPD} --split-brain report"));
    let line = daemon.wait_for_line("two hosts answer for it", 20 * SECONDS);
    assert!(line.text.contains("this host's firewall (packet filter) drops"), "{}", line.text);
    settles("two masters, as with keepalived", || holds(&high) && holds(&low));
}

/// The initial conflict probes have ended when multicast fails, so only the second master's gratuitous ARP reveals the
/// split brain.
#[test]
fn losing_multicast_later_heals_with_a_vmac() {
    let [high, low] = routers([&file(150, "use_vmac"), &file(100, "use_vmac")]);
    let holds = |host: &Host| host.ok("ip -o -4 address").contains("192.168.15.111/");
    let observer = high.lab().host("observer", &["192.168.15.1/21"]);
    let (daemon, _low) = (high.spawn(VRRPD), Program::Keepalived.start(&low));
    wait(20 * SECONDS, "only the higher-priority router to be master", || holds(&high) && !holds(&low));
    wait(30 * SECONDS, "the first probes to end", || {
        probes(&arp_requests(&observer, 2 * SECONDS, || ())) == 0
    });
    for host in [&high, &low] {
        let port = high.lab().port(host.name(), "ens192");
        high.lab().switch().ok(&format!("bridge link set dev {port} mcast_flood off"));
    }
    daemon.wait_for_line("two hosts answer for it", 20 * SECONDS);
    settles("one master", || holds(&high) && !holds(&low));
}

#[test]
fn neighbors_return_to_the_master_when_a_second_holder_is_gone() {
    let run = |is_confirmed: bool| {
        let config = file(150, "garp_master_delay 0");
        let [master, other] = routers([&config, &config.replace("router_id 51", "router_id 52")]);
        let gateway = master.lab().host("gateway", &["192.168.15.1/21"]);
        gateway.ok("sysctl -qw net.ipv4.conf.ens192.arp_accept=1");
        let cached = || gateway.ok("ip neigh show 192.168.15.111");
        let daemon = master.spawn(VRRPD);
        wait(20 * SECONDS, "the first announcement", || !cached().is_empty());
        // A new master ignores other holders at first.
        pause(3 * SECONDS);
        let correct = cached();
        let second = other.spawn(&format!("{VRRPD} --split-brain off"));
        wait(20 * SECONDS, "the wrong entry", || cached() != correct);
        if is_confirmed {
            daemon.wait_for_line("two hosts answer", 20 * SECONDS);
            pause(SECONDS);
            other.ok("vrrpd garp");
            wait(20 * SECONDS, "the wrong entry", || cached() != correct);
        }
        second.kill();
        other.ok("ip address flush dev ens192");
        wait(30 * SECONDS, "the correct entry", || cached() == correct);
    };
    thread::scope(|scope| {
        scope.spawn(|| run(true));
        run(false);
    });
}
