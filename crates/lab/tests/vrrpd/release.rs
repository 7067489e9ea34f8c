//! `vrrpd release` succeeds only if another host has the VIPs, whether or not VRRP shows that.

use lab::fixtures::vrrp_routers::{Program, VRRPD, file, holds, router, routers, wait_for_master};
use lab::{Host, SECONDS, wait};
use lvs_protocol::vrrpd::State;

const IPV4: &str = "192.168.15.111";
const IPV6: &str = "2001:db8::111";

/// Returns a configuration with the default advertisement interval.
fn instance(priority: u8, vip: &str, lines: &str) -> String {
    file(priority, lines).replace("advert_int 0.1", "advert_int 1").replace(IPV4, vip)
}

fn second_instance(priority: u8) -> String {
    instance(priority, IPV6, "").replace("VI_1", "VI_2")
}

fn has(host: &Host, vip: &str) -> bool {
    host.ok("ip -o address").contains(&format!(" {vip}/"))
}

#[track_caller]
fn wait_for_states(host: &Host, expected: &[State]) {
    wait(20 * SECONDS, &format!("{expected:?} on {}", host.name()), || {
        host.vrrpd_status_or_default().instances.iter().map(|router| &router.state).eq(expected)
    });
}

/// Asserts that the release is refused, and that the VIPs of all instances that are master have never been removed.
#[track_caller]
fn assert_refused(host: &Host) {
    let output = host.run("vrrpd release");
    assert!(output.status == 1 && output.stderr.contains("--force"), "{output}");

    for router in host.vrrpd_status().instances {
        let has_left = router.transitions.iter().any(|transition| transition.to == State::Released);
        assert!(router.state == State::Master && !has_left, "{router:#?}");
    }
}

#[test]
fn master_keeps_the_vips_while_the_backup_is_released() {
    for group in ["", "vrrp_sync_group G {\n group {\n VI_1\n VI_2\n }\n}\n"] {
        let [high, low] = [150, 100].map(|p| instance(p, IPV4, "") + &second_instance(p) + group);
        let [a, b] = routers([&high, &low]);
        let _daemons = [&a, &b].map(|host| host.spawn(VRRPD));
        wait_for_states(&a, &[State::Master; 2]);
        b.ok("vrrpd release");

        assert_refused(&a);
        assert!(has(&a, IPV4) && has(&a, IPV6));

        let forced = a.run("vrrpd release --force");
        assert!(forced.status == 0 && forced.stderr.contains("is on no host now"), "{forced}");
        assert!(!has(&a, IPV4) && !has(&a, IPV6));
    }
}

#[test]
fn every_instance_needs_a_successor() {
    let [a, b] = routers([&(instance(150, IPV4, "") + &second_instance(150)), &instance(100, IPV4, "")]);
    let _daemons = [&a, &b].map(|host| host.spawn(VRRPD));
    wait_for_states(&a, &[State::Master; 2]);

    let output = a.run("vrrpd release");
    assert!(output.status == 1 && output.stderr.contains("vrrpd: VI_2: no other router"), "{output}");
    assert!(has(&a, IPV6));
    wait_for_master([&a, &b], 0);

    a.ok("vrrpd release VI_1");
    wait_for_master([&a, &b], 1);
}

#[test]
fn split_brain_ends() {
    for (vip, lines, other) in
        [(IPV4, "", Program::Keepalived), (IPV6, "", Program::Vrrpd), (IPV4, "use_vmac", Program::Vrrpd)]
    {
        // With a VMAC, both must have the same VRID, so they differ in the version instead.
        let differing = match instance(100, vip, lines) {
            text if lines.is_empty() => text.replace("router_id 51", "router_id 52"),
            text => text.replace("version 3", "version 2"),
        };
        let [a, b] = routers([&instance(150, vip, lines), &differing]);
        let _daemons = [a.spawn(VRRPD), other.start(&b)];
        wait(30 * SECONDS, "the conflict", || {
            a.vrrpd_status_or_default().instances.iter().any(|router| !router.rivals.is_empty())
        });

        a.ok("vrrpd release");
        assert!(!has(&a, vip) && has(&b, vip), "{vip} {lines}");
    }
}

#[test]
fn successor_counts_although_its_advertisements_are_lost() {
    // The backup hears the master, but advertises to an address that nobody has.
    let unicast = |priority, peer| instance(priority, IPV4, &format!("unicast_peer {{\n {peer}\n }}"));
    let [a, b] = routers([&unicast(150, "192.168.15.101"), &unicast(100, "192.168.15.99")]);
    let _master = a.spawn(VRRPD);
    wait_for_states(&a, &[State::Master]);
    let _backup = b.spawn(VRRPD);
    wait(20 * SECONDS, "an advertisement", || {
        b.vrrpd_status_or_default().instances.iter().any(|router| router.master.is_some())
    });

    let output = a.ok("vrrpd release");
    assert!(!holds(&a) && holds(&b) && !output.contains("the new master is"), "{output}");
}

#[test]
fn backup_that_has_heard_no_master_needs_a_host_with_the_vip() {
    let host = router(&file(100, "").replace("advert_int 0.1", "advert_int 5"));
    let _daemon = host.spawn(VRRPD);
    wait_for_states(&host, &[State::Backup]);

    let output = host.run("vrrpd release");
    assert!(output.status == 1 && output.stderr.contains("no other router is master"), "{output}");

    let _holder = host.lab().host("holder", &["192.168.15.111/21"]);
    host.ok("vrrpd release");
    wait_for_states(&host, &[State::Released]);
    assert!(!holds(&host));
}
