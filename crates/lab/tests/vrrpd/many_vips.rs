//! Two routers with thousands of VIPs: advertisements take precedence over all other work.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use lab::fixtures::capture;
use lab::fixtures::vrrp_routers::{VRRPD, routers};
use lab::{Daemon, Host, SECONDS, Signal, pause, wait};
use lvs_core::sys::clock;
use lvs_core::sys::rtnl::Rtnl;

const INSTANCES: usize = 150;
/// Adding all of them must take several intervals, or even a daemon that never interrupts that work would be on time.
const VIPS: usize = 70;
/// In seconds. An unoptimized build needs a fraction of this to apply the reload, which it cannot interrupt.
const MAX_DELAY: f64 = 0.75;

/// Returns the configuration. It sets a real-time priority so that machine load does not affect the result.
fn file(priority: u8) -> String {
    let instance = |n: usize| {
        let vips: Vec<String> = (1..=VIPS).map(|vip| format!("10.0.{n}.{vip}\n")).collect();
        format!(
            "vrrp_instance V{n} {{\n interface ens192\n virtual_router_id {n}\n priority {priority}\n version 3\n advert_int 1\n \
             virtual_ipaddress {{\n {}}}\n}}\n",
            vips.concat()
        )
    };
    let instances: String = (1..=INSTANCES).map(instance).collect();
    format!("global_defs {{\n vrrp_rt_priority 10\n}}\n{instances}")
}

/// Captures a host's advertisements on its own interface, so that losses in the network do not count.
fn listen(host: &Host, address: &str) -> Daemon {
    let fields = ["frame.time_epoch", "vrrp.virt_rtr_id", "vrrp.prio"];
    capture::listen(host, &["ens192"], &format!("proto 112 and src host {address}"), &fields)
}

/// Start and end in seconds since the Unix epoch.
type Span = (f64, f64);

/// Records when the RTNL lock was contended, until `end` disconnects. All hosts share that lock, and other tests hold
/// it while removing their interfaces.
fn locked(host: &Host, end: Receiver<()>) -> Vec<Span> {
    host.on_net(move || {
        let (mut rtnl, mut locked) = (Rtnl::open().expect("rtnetlink"), Vec::new());
        while end.recv_timeout(Duration::from_millis(1)) == Err(RecvTimeoutError::Timeout) {
            let start = clock::unix().as_secs_f64();
            // lo is already up, so this only takes the lock.
            rtnl.set_up(1, true).expect("lo can be set up");
            let now = clock::unix().as_secs_f64();
            locked.extend(Some((start, now)).filter(|_| now - start > 0.001));
        }
        locked
    })
}

/// Returns the largest advertisement delay in seconds. Time spent waiting for the RTNL lock is excluded, because an
/// address change that has already started blocks the daemon.
fn max_delay(tshark: &Daemon, locked: &[Span]) -> f64 {
    let unlocked_delay = |due: f64, at: f64| {
        let overlap = |(from, to): &Span| (to.min(at) - from.max(due)).max(0.0);
        at - due - locked.iter().map(overlap).sum::<f64>()
    };
    let (mut last, mut max_delay) = (BTreeMap::new(), 0.0_f64);
    for line in tshark.lines() {
        let words: Vec<f64> = line.text.split_whitespace().filter_map(|w| w.parse().ok()).collect();
        let [at, vrid, priority] = words[..] else { continue };
        let before = last.insert(vrid.to_bits(), at).filter(|_| priority > 0.0);
        max_delay = max_delay.max(before.map_or(0.0, |before| unlocked_delay(before + 1.0, at)));
    }
    assert_eq!(last.len(), INSTANCES, "{}", tshark.log());
    max_delay
}

fn holds_all(host: &Host) -> bool {
    host.ok("ip -o -4 address show dev ens192").matches("/32 ").count() == INSTANCES * VIPS
}

/// keepalived needs minutes for this many addresses.
#[test]
fn advertisements_stay_on_time_with_thousands_of_vips() {
    let [a, b] = &routers([&file(250), &file(1)].map(String::as_str));
    thread::scope(|scope| {
        let (running, end) = channel();
        let locked = scope.spawn(move || locked(a, end));
        let captures = hand_over(a, b);
        drop(running);
        let locked = locked.join().expect("the lock monitor finishes");
        let late = captures.each_ref().map(|tshark| max_delay(tshark, &locked));
        assert!(
            late.iter().all(|late| *late < MAX_DELAY),
            "advertisements are on time; delays in seconds: {late:?}"
        );
    });
}

/// Lets `a` become master, reload and hand over to `b`. Returns the captures of both hosts.
fn hand_over(a: &Host, b: &Host) -> [Daemon; 2] {
    let captures = [listen(a, "192.168.15.100"), listen(b, "192.168.15.101")];
    let (high, low) = (a.spawn(VRRPD), b.spawn(VRRPD));
    wait(60 * SECONDS, "all addresses", || holds_all(a));
    high.signal(Signal::SIGHUP);
    assert_eq!(a.ok("vrrpd status").matches(": MASTER for").count(), INSTANCES);
    pause(3 * SECONDS);
    assert!(!low.log().contains("becoming master"), "the backup stays backup: {}", low.log());
    high.signal(Signal::SIGTERM);
    wait(60 * SECONDS, "all addresses on the successor", || holds_all(b));
    pause(2 * SECONDS);
    captures
}
