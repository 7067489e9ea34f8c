//! Both daemons recover after SIGKILL.

use std::time::Duration;

use lab::fixtures::example_cluster::{Director, ExampleCluster, Side};
use lab::fixtures::vrrp_routers::wait_for_master;
use lab::{SECONDS, pause, wait};
use lvs_core::sys::clock;

use crate::director;

#[test]
fn vrrpd_restart_after_kill_removes_stale_vip() {
    let example = ExampleCluster::new(Side::Ours);
    let mut directors = [100, 101].map(|n| example.director(n));
    directors.iter_mut().for_each(Director::start);
    wait_for_master(directors.each_ref().map(|d| &d.host), 0);
    directors[0].daemon("vrrpd").kill();
    assert!(directors[0].holds_vip(), "SIGKILL leaves the VIP behind");
    directors[1].wait_for_vip(10 * SECONDS);
    directors[0].restart("vrrpd");
    wait(SECONDS, "the stale VIP to be removed at startup", || !directors[0].holds_vip());
    wait_for_master(directors.each_ref().map(|d| &d.host), 0);
}

#[test]
fn tcpcheck_restart_after_kill_keeps_healthy_servers() {
    let (example, mut director) = director();
    let mut servers: Vec<_> = [102, 103, 109, 110].map(|n| example.real_server(n)).into();
    director.start();
    let all = ["192.168.15.102:7885", "192.168.15.103:7885", "192.168.15.109:443", "192.168.15.110:443"];
    for server in all {
        wait(20 * SECONDS, server, || director.has_server(server));
    }
    director.daemon("tcpcheck").kill();
    let table = director.host.ok("ipvsctl -Sn");
    servers[0].kill_service();
    director.restart("tcpcheck");
    wait(30 * SECONDS, "the server that failed meanwhile to be removed", || {
        let now = director.host.ok("ipvsctl -Sn");
        for server in &all[1..] {
            assert!(now.contains(server), "{server} is healthy and must stay in the table:\n{now}");
        }
        !now.contains(all[0])
    });
    servers[0].serve();
    wait(10 * SECONDS, "the server to be restored", || director.host.ok("ipvsctl -Sn") == table);

    // A restart without changes does not write to the table, so the counters are not reset either.
    director.daemon("tcpcheck").stop(5 * SECONDS);
    assert_eq!(director.host.ok("ipvsctl -Sn"), table, "tcpcheck leaves the table in place");
    director.restart("tcpcheck");
    let end = clock::now() + Duration::from_secs(4);
    while clock::now() < end {
        assert_eq!(director.host.ok("ipvsctl -Sn"), table);
        pause(Duration::from_millis(50));
    }
}
