//! `ha_suspend`: health checks pause while the VIP is absent.

use lab::fixtures::checker_pair::{Pair, server, service};
use lab::{SECONDS, pause};

use super::connect;

#[test]
fn ha_suspend_pauses_checks_without_vip() {
    let text = service(8000, "ha_suspend", &[server(1, 8000, &connect(1001))])
        + &service(8001, "", &[server(2, 8001, &connect(1001))]);
    let pair = Pair::new(&text);
    let address = |action: &str| {
        pair.each().iter().for_each(|(_, host)| {
            host.ok(&format!("ip address {action} 10.0.0.100/32 dev ens192"));
        });
    };
    let expect = |when: &str, suspended: &str, other: &str| {
        pair.expect(when, &[("with ha_suspend", suspended), ("without it", other)]);
    };
    let (ours, peer) = pair.start();
    expect("servers down, VIP absent", "a", "");
    address("add");
    expect("VIP present", "", "");
    let servers = pair.backends.serve(&["lab", "server", "farm", "1001"]);
    expect("servers up", "a", "b");
    address("del");
    peer.wait_for_line("Suspending healthchecker for service [10.0.0.1]:tcp:8000", 5 * SECONDS);
    servers.kill();
    expect("servers down again, VIP absent", "a", "");
    // Wait for two more check intervals.
    pause(2 * SECONDS);
    expect("two check intervals later", "a", "");
    address("add");
    expect("VIP present again", "", "");
    assert_eq!((ours.stop(5 * SECONDS), peer.stop(10 * SECONDS)), (0, 0));
}
