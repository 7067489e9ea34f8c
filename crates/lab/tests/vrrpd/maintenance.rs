//! Maintenance mode follows the operator's intent through restarts and changed configurations.

use lab::fixtures::vrrp_routers::{FILE, VRRPD, file, holds, router};
use lab::{Host, SECONDS, wait};

fn instance(name: &str, vrid: u8) -> String {
    let text = file(100, "").replace("VI_1", name).replace("router_id 51", &format!("router_id {vrid}"));
    text.replace("15.111", &format!("15.{}", 60 + vrid))
}

#[track_caller]
fn expect(host: &Host, expected: &str) {
    wait(10 * SECONDS, expected, || {
        let instances = host.vrrpd_status_or_default().instances;
        instances.iter().map(|i| format!("{} {}", i.name, i.state)).collect::<Vec<_>>().join(", ") == expected
    });
}

fn reload(host: &Host, text: &str) {
    host.write(FILE, text);
    host.ok("vrrpd reload");
}

#[test]
fn a_released_host_takes_no_vip_whatever_its_configuration_becomes() {
    let host = router(&(instance("A", 51) + &instance("B", 52)));
    let daemon = host.spawn(VRRPD);
    expect(&host, "A MASTER, B MASTER");
    host.ok("vrrpd release --force");
    daemon.kill();
    host.write(FILE, &(instance("A", 51).replace("router_id 51", "router_id 5l") + &instance("B", 52)));
    let daemon = host.spawn(VRRPD);
    expect(&host, "B RELEASED");
    reload(&host, &[instance("A", 51), instance("RENAMED", 52), instance("NEW", 53)].concat());
    expect(&host, "RENAMED RELEASED, A RELEASED, NEW RELEASED");
    assert!(host.vrrpd_status().host_released);
    assert!(!daemon.log().contains("becoming master"), "{}", daemon.log());
    host.ok("vrrpd resume NEW");
    expect(&host, "RENAMED RELEASED, A RELEASED, NEW MASTER");
    host.ok("vrrpd resume");
    expect(&host, "RENAMED MASTER, A MASTER, NEW MASTER");
}

#[test]
fn a_sync_group_is_released_as_a_whole_in_every_state() {
    let instances = instance("A", 51) + &instance("B", 52);
    let grouped = format!("vrrp_sync_group G {{\n group {{\n A\n B\n }}\n}}\n{instances}");
    let host = router(&instances);
    let daemon = host.spawn(VRRPD);
    expect(&host, "A MASTER, B MASTER");
    host.ok("vrrpd release --force A");
    reload(&host, &grouped);
    expect(&host, "A RELEASED, B RELEASED");
    host.ok("vrrpd resume B");
    daemon.kill();
    let _daemon = host.spawn(VRRPD);
    expect(&host, "A MASTER, B MASTER");
    host.ok("ip link set ens192 down");
    expect(&host, "A FAULT, B FAULT");
    host.ok("vrrpd release A");
    host.ok("ip link set ens192 up");
    expect(&host, "A RELEASED, B RELEASED");
    assert!(!holds(&host));
}
