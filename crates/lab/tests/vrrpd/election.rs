//! Elections with a mismatched, frozen or one-way peer.

use std::time::Duration;

use lab::fixtures::vrrp_routers::{Program, VRRPD, file, holds, routers};
use lab::{Host, SECONDS, Signal, pause, wait};

#[test]
fn password_mismatch_is_logged_and_master_keeps_sending() {
    let pass = |word: &str| format!("authentication {{\n auth_type PASS\n auth_pass {word}\n }}");
    let v2 = |priority: u8, word: &str| {
        file(priority, &pass(word)).replace("version 3\n advert_int 0.1", "advert_int 1")
    };
    let [a, b] = routers([&v2(150, "right"), &v2(100, "wrong")]);
    let (high, low) = (a.spawn(VRRPD), Program::Keepalived.start(&b));
    high.wait_for_line("rejected: wrong password: both routers may now be master", 20 * SECONDS);
    wait(20 * SECONDS, "both routers to be master", || holds(&a) && holds(&b));
    let metrics = a.ok("vrrpd metrics");
    assert!(metrics.contains("password"), "{metrics}");
    let sent = |host: &Host| host.vrrpd_status().instances[0].counters.sent;
    let before = sent(&a);
    wait(10 * SECONDS, "two more advertisements", || sent(&a) >= before + 2);
    drop(low);
}

#[test]
fn resumed_master_reads_backlog_before_sending() {
    let [a, b] = routers([&file(100, ""), &file(150, "")]);
    let low = a.spawn(VRRPD);
    wait(10 * SECONDS, "the lower-priority router to be master", || holds(&a));
    low.signal(Signal::SIGSTOP);
    let high = b.spawn(VRRPD);
    wait(10 * SECONDS, "the higher-priority router to take over", || holds(&b));
    low.signal(Signal::SIGCONT);
    wait(5 * SECONDS, "the resumed router to release the VIP", || !holds(&a));
    pause(Duration::from_millis(500));
    assert!(holds(&b));
    assert_eq!(high.log().matches("becoming master").count(), 1, "{}", high.log());
}

#[test]
fn lower_priority_master_is_logged_once() {
    let peer = |lines: &str| format!("{lines}\n unicast_peer {{\n 192.168.15.PEER\n }}");
    let a = file(150, &peer("unicast_ttl 64").replace("PEER", "101"));
    // min_ttl makes this router reject the other's advertisements.
    let b = file(100, &peer("").replace("PEER", "100 min_ttl 255"));
    let [a, b] = routers([&a, &b]);
    let (one, other) = (a.spawn(VRRPD), b.spawn(VRRPD));
    wait(10 * SECONDS, "two masters", || holds(&a) && holds(&b));
    one.wait_for_line("claims to be master with the lower priority 100: answered", 10 * SECONDS);
    let received = |host: &Host| host.vrrpd_status().instances[0].counters.received;
    wait(30 * SECONDS, "30 more advertisements", || received(&a) > 30);
    assert_eq!(one.log().matches("claims to be master").count(), 1, "{}\n{}", one.log(), other.log());
}
