//! Planned handovers with `release`, `resume` and a stop.

use std::time::Duration;

use lab::fixtures::capture;
use lab::fixtures::vrrp_routers::{Program, VRRPD, file, holds, router, routers, wait_for_master};
use lab::tools::traffic::{Request, Traffic};
use lab::{Daemon, SECONDS, Signal, pause, wait};
use lvs_core::sys::clock;
use lvs_core::time::Time;

/// The client rounds the duration of a request down to this unit.
const RESOLUTION: Duration = Duration::from_millis(1);

/// Returns the failed requests between `from` and `to`. Requests that were in flight when the VIP moved and were
/// reset by the new master are excluded, because that is unavoidable without shared connection state.
pub(crate) fn failed(client: &Daemon, from: Time, to: Time) -> Vec<Request> {
    let traffic = Traffic::read(&client.lines()).between(from, to);
    assert!(traffic.ok() > 20, "{traffic}");
    // The kernel reports a reset that follows the server's FIN as EPIPE.
    let is_reset = |why: &String| why.contains("reset") || why.contains("Broken pipe");
    let reset = |r: &Request| r.answer.as_ref().is_err_and(is_reset);
    let bad: Vec<_> = traffic.0.into_iter().filter(|r| r.answer.is_err()).collect();
    // The VIP moves once, so these requests were all open at one moment. A stalled server makes them many.
    let first_end = bad.iter().filter(|r| reset(r)).map(|r| r.at + r.took + RESOLUTION).min();
    bad.into_iter().filter(|r| !reset(r) || Some(r.at) > first_end).collect()
}

#[test]
fn release_and_stop_to_keepalived_lose_no_request() {
    let [a, b] = routers([&file(150, ""), &file(100, "")]);
    let _servers = [&a, &b].map(|host| host.serve(&format!("lab server {} 80", host.name())));
    let client = a.lab().host("client", &["192.168.8.50/21"]);
    let (high, low) = (a.spawn(VRRPD), Program::Keepalived.start(&b));
    wait_for_master([&a, &b], 0);
    let requests = client.spawn("lab client 192.168.15.111:80 --rate 100 --timeout 500");
    let wait_for_requests = |n: usize| {
        let before = requests.lines().len();
        wait(20 * SECONDS, "requests", || requests.lines().len() >= before + n);
    };
    wait_for_requests(30);

    let begin = clock::now();
    a.ok("vrrpd release");
    wait(10 * SECONDS, "only keepalived to hold the VIP", || holds(&b) && !holds(&a));
    wait_for_requests(60);
    let bad = failed(&requests, begin, clock::now());
    assert!(bad.is_empty(), "release: {bad:?}\n{}\n{}", high.log(), low.log());

    a.ok("vrrpd resume");
    wait(10 * SECONDS, "only vrrpd to hold the VIP", || holds(&a) && !holds(&b));
    wait_for_requests(30);
    let begin = clock::now();
    assert_eq!(high.stop(10 * SECONDS), 0);
    assert!(holds(&b) && !holds(&a), "the successor took over before the exit");
    wait_for_requests(60);
    let bad = failed(&requests, begin, clock::now());
    assert!(bad.is_empty(), "stop: {bad:?}\n{}\n{}", high.log(), low.log());
}

/// The old master drops its VIPs soon after the successor's advertisement, so ARP caches must be updated first.
#[test]
fn takeover_sends_garp_before_advertisement() {
    let [a, b] = routers([&file(150, ""), &file(100, "")]);
    let fields = ["eth.src", "arp.src.proto_ipv4", "vrrp.prio"];
    let tshark = capture::listen(a.lab().switch(), &["br0"], "proto 112 or arp", &fields);
    let _daemons = [&a, &b].map(|host| host.spawn(VRRPD));
    wait_for_master([&a, &b], 0);
    for (command, old, new) in [("release", &a, &b), ("resume", &b, &a)] {
        a.ok(&format!("vrrpd {command}"));
        wait(20 * SECONDS, command, || holds(new) && !holds(old));
    }
    let [a, b] = [&a, &b].map(|host| host.ok("cat /sys/class/net/ens192/address").trim().to_owned());
    // tshark's output lags and may still show the startup, so begin at the priority-0 advertisement.
    let mut begin = 0;
    let mut after = |what: &str| {
        let captured = || tshark.lines().into_iter().skip(begin).map(|line| line.text).collect::<Vec<_>>();
        wait(10 * SECONDS, what, || captured().iter().any(|text| text == what));
        let mut before = captured();
        before.truncate(before.iter().position(|text| text == what).unwrap_or_default());
        begin += before.len() + 1;
        before
    };
    after(&format!("{a}\t\t0"));
    for (mac, priority) in [(b, 100), (a, 150)] {
        let before = after(&format!("{mac}\t\t{priority}"));
        assert!(before.contains(&format!("{mac}\t192.168.15.111\t")), "{priority}: {before:#?}");
    }
}

#[test]
fn commands_target_configured_instance_not_leaving_one() {
    let host = router(&file(100, ""));
    let daemon = host.spawn(VRRPD);
    wait(20 * SECONDS, "the VIP", || holds(&host));
    // Without a successor, the old instance stays in LEAVING for two intervals.
    host.write("/etc/vrrp.conf", &file(100, "").replace("advert_int 0.1", "advert_int 40"));
    host.ok("vrrpd reload");
    host.write("/etc/vrrp.conf", &file(100, "").replace("router_id 51", "router_id 52"));
    host.ok("vrrpd reload");
    let states = || {
        let instances = host.vrrpd_status().instances;
        instances.iter().map(|i| format!("{} {}", i.vrid, i.state)).collect::<Vec<_>>().join(", ")
    };
    wait(20 * SECONDS, "the new instance to be master", || states() == "51 LEAVING, 52 MASTER");
    for (command, after) in
        [("release --force VI_1", "RELEASED"), ("resume VI_1", "MASTER"), ("release --force", "RELEASED")]
    {
        host.ok(&format!("vrrpd {command}"));
        let wanted = format!("51 LEAVING, 52 {after}");
        wait(20 * SECONDS, &format!("{wanted} after {command}"), || states() == wanted);
    }
    // A second SIGTERM stops the leaving instance at once. That would fail if the release had applied to it.
    daemon.signal(Signal::SIGTERM);
    wait(20 * SECONDS, "the new instance to stop", || states() == "51 LEAVING, 52 STOP");
    pause(SECONDS / 2); // an immediate SIGTERM would count as a copy of the first
    daemon.signal(Signal::SIGTERM);
    assert_eq!(daemon.wait_for_exit(20 * SECONDS), 0);
}

#[test]
fn release_that_requires_a_successor_keeps_the_vip_without_one() {
    let [a, b] = routers(
        [&file(150, ""), &file(100, "")]
            .map(|f| f.replace("_int 0.1", "_int 0.5"))
            .each_ref()
            .map(String::as_str),
    );
    let first = a.spawn(VRRPD);
    wait(20 * SECONDS, "the VIP", || holds(&a));
    let alone = a.run("vrrpd release --require-successor");
    assert!(alone.status == 1 && alone.stderr.contains("no other router takes over"), "{alone}");
    wait(20 * SECONDS, "the VIP to stay", || a.ok("vrrpd status").contains("VI_1: MASTER") && holds(&a));
    assert!(!a.ok("vrrpd status").contains("maintenance"));

    let releases = || first.log().matches("released by the administrator: priority 0").count();
    let (before, interrupted) = (releases(), a.spawn("vrrpd release"));
    wait(20 * SECONDS, "the second release", || releases() > before);
    assert_eq!(interrupted.stop(20 * SECONDS), 1);
    wait(20 * SECONDS, "the VIP to stay", || a.ok("vrrpd status").contains("VI_1: MASTER") && holds(&a));

    let _second = b.spawn(VRRPD);
    wait(20 * SECONDS, "a backup", || b.run("vrrpd status").stdout.contains("master     192.168.15.100"));
    let moved = a.ok("vrrpd release");
    assert!(holds(&b) && a.ok("vrrpd status").contains("VI_1: RELEASED"));
    assert!(moved.contains("VI_1: the new master is 192.168.15.101"), "{moved}");
    let last = b.ok("vrrpd release --force");
    assert!(!last.contains("master"), "{last}");
}
