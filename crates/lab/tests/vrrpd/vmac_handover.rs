//! Handover with virtual MAC addresses. A switch forwards to the port that last sent from the address, so only the
//! master may use it.

use lab::fixtures::vrrp_routers::{Program, VRRPD, file, routers};
use lab::{Daemon, Host, Lab, SECONDS, Signal, pause, wait};
use lvs_core::sys::clock;

use super::handover::failed;

const MAC: &str = "00:00:5e:00:01:33";

/// The VIP and the client's address.
const IPV4: [&str; 2] = ["192.168.15.111", "192.168.8.50/21"];
const IPV6: [&str; 2] = ["2001:db8::111", "2001:db8::50/64"];

/// Creates two routers for `vip` with a 1 s advertisement interval.
fn pair(vip: &str, lines: &str) -> [Host; 2] {
    let [high, low] = [150, 100].map(|priority| {
        file(priority, lines).replace("advert_int 0.1", "advert_int 1").replace("192.168.15.111", vip)
    });
    routers([&high, &low])
}

fn holds(vip: &str, host: &Host) -> bool {
    host.ok("ip -o address").contains(&format!(" {vip}/"))
}

/// Returns the switch port on which the virtual MAC address was learned.
fn switch_port(lab: &Lab) -> Option<String> {
    let table = lab.switch().ok("bridge fdb show br br0");
    let line = table.lines().find(|l| l.starts_with(MAC))?;
    line.split_whitespace().nth(2).map(str::to_owned)
}

fn is_silent(host: &Host) -> bool {
    // Without a VMAC there is nothing to silence.
    host.ok("ip -o link").lines().any(|l| l.contains("vrrp.51") && l.contains("qdisc blackhole"))
}

/// Releases and then stops vrrpd under client load, and asserts that no request fails.
fn assert_lossless_handover([vip, network]: [&str; 2], successor: Program, lines: &str) {
    let [a, b] = pair(vip, lines);
    let holds = |host: &Host| holds(vip, host);
    let _servers = [&a, &b].map(|host| host.serve(&format!("lab server {} 80", host.name())));
    let client = a.lab().host("client", &[network]);
    let (high, low) = (a.spawn(VRRPD), successor.start(&b));
    wait(20 * SECONDS, "the first master", || holds(&a) && !holds(&b));
    let at = if vip.contains(':') { format!("[{vip}]") } else { vip.to_owned() };
    // keepalived sends from the virtual MAC address before it adds the VIP. A SYN in between is lost, and its
    // retransmission a second later succeeds.
    let timeout_ms = if successor == Program::Keepalived { 3000 } else { 500 };
    let requests = client.spawn(&format!("lab client {at}:80 --rate 100 --timeout {timeout_ms}"));
    let wait_for_requests = |requests: &Daemon, n: usize| {
        let before = requests.lines().len();
        wait(20 * SECONDS, "requests", || requests.lines().len() >= before + n);
    };
    for action in ["release", "stop"] {
        wait_for_requests(&requests, 30);
        let begin = clock::now();
        if action == "release" {
            a.ok("vrrpd release");
        } else {
            high.signal(Signal::SIGTERM);
        }
        wait(10 * SECONDS, "only the successor to hold the VIP", || holds(&b) && !holds(&a));
        wait_for_requests(&requests, 120);
        let bad = failed(&requests, begin, clock::now());
        assert!(bad.is_empty(), "{action}, {successor:?}, {lines}: {bad:?}\n{}\n{}", high.log(), low.log());
        if action == "release" {
            assert_eq!(is_silent(&a), lines.contains("use_vmac"));
            a.ok("vrrpd resume");
            wait(10 * SECONDS, "the first router to be master again", || holds(&a) && !holds(&b));
            assert!(!is_silent(&a));
        }
    }
    assert_eq!(high.wait_for_exit(10 * SECONDS), 0);
    assert!(!a.ok("ip link").contains("vrrp"));
}

#[test]
fn release_and_stop_lose_no_request_with_vmac() {
    std::thread::scope(|scope| {
        for successor in [Program::Keepalived, Program::Vrrpd] {
            for lines in ["use_vmac", "use_vmac\n vmac_xmit_base"] {
                scope.spawn(move || assert_lossless_handover(IPV4, successor, lines));
            }
        }
    });
}

/// keepalived is not tested as successor. It sends from the virtual MAC address before the IPv6 VIP is usable and
/// loses a request in about one handover in three.
#[test]
fn release_and_stop_lose_no_request_with_ipv6() {
    std::thread::scope(|scope| {
        for lines in ["", "use_vmac", "use_vmac\n vmac_xmit_base"] {
            scope.spawn(move || assert_lossless_handover(IPV6, Program::Vrrpd, lines));
        }
    });
}

#[test]
fn backup_never_sends_from_virtual_mac() {
    // With vmac_xmit_base, advertisements do not correct the switch's table after a stray frame from the backup.
    let lines = "use_vmac\n vmac_xmit_base\n garp_master_delay 60";
    let [a, b] = pair(IPV4[0], lines);
    let holds = |host: &Host| holds(IPV4[0], host);
    let switch_port = || switch_port(a.lab());
    let high = a.spawn(VRRPD);
    wait(20 * SECONDS, "the switch to learn the master's port", || holds(&a) && switch_port().is_some());
    let before = switch_port();
    let low = b.spawn(VRRPD);
    low.wait_for_line("started: backup", 10 * SECONDS);
    // The kernel sends two multicast membership reports within a second.
    pause(2 * SECONDS);
    assert_eq!(switch_port(), before, "the backup sends no membership report from the virtual MAC");
    assert!(is_silent(&b) && !is_silent(&a));

    // The blackhole qdisc left by a kill does not affect the next run.
    low.kill();
    assert!(is_silent(&b));
    assert_eq!(high.stop(10 * SECONDS), 0);
    let low = b.spawn(VRRPD);
    wait(20 * SECONDS, "the second router to be master", || holds(&b));
    wait(5 * SECONDS, "the switch to learn the new master's port", || {
        switch_port().is_some() && switch_port() != before
    });
    assert!(!is_silent(&b));
    assert_eq!(low.stop(10 * SECONDS), 0);
}
