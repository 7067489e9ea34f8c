//! Removal and return of real servers: timing, hold-down, slow start and the brake.

use lab::fixtures::example_cluster::{self, ExampleCluster, RealServer, Side};
use lab::fixtures::tcpcheck_director::{Director, FILE, two_servers};
use lab::{SECONDS, Signal, wait};
use lvs_core::sys::clock;

#[test]
fn reference_config_removes_and_restores_server_on_schedule() {
    let example = ExampleCluster::new(Side::Ours);
    let mut director = example.director(100);
    let mut servers: Vec<RealServer> = [102, 103].map(|n| example.real_server(n)).into();
    director.host.ok(&["sed", "-i", "/192.168.15.111 443/,/^}/d", example_cluster::FILE]);
    director.restart("tcpcheck");
    let in_table = |n: u8| director.has_server(&format!("192.168.15.{n}:7885"));
    wait(5 * SECONDS, "both servers are in the table", || in_table(102) && in_table(103));
    // Retries apply only after a server has passed a check.
    wait(30 * SECONDS, "one successful check per server", || {
        let Some(service) = director.host.tcpcheck_status_or_default().services.into_iter().next() else {
            return false;
        };
        service.servers.len() == 2 && service.servers.iter().all(|s| s.checks[0].passed > 0)
    });
    let killed_at = clock::now();
    servers[1].kill_service();
    wait(30 * SECONDS, "the failed server is removed", || !in_table(103));
    let took = clock::now().since(killed_at);
    assert!(took > 9 * SECONDS, "removal waits for three retries: {took:?}");
    assert!(took < 16 * SECONDS, "removal takes at most delay_loop 6 + 3 retries of 3 s: {took:?}");
    assert!(in_table(102));
    let restarted_at = clock::now();
    servers[1].serve();
    wait(30 * SECONDS, "the server to be restored", || in_table(103));
    let took = clock::now().since(restarted_at);
    assert!(took < 7 * SECONDS, "the server is restored within delay_loop: {took:?}");
    assert!(director.table().contains(example_cluster::VIP));
}

#[test]
fn hold_down_and_slow_start() {
    let director = Director::new(&two_servers(""));
    let (_a, b) = (director.serve(1001), director.serve(1002));
    let text = two_servers("").replace("TCP_CHECK", "weight 100\nTCP_CHECK");
    director.host.write(FILE, &text);
    // The ramp is slow enough to observe a partial weight. The monitor's unit tests cover its shape.
    let watch = director.watch("--hold-down 3 --slow-start 60s --events text");
    let weight = |n: u8| {
        let table = director.table();
        let line = table.lines().find(|l| l.contains(&format!("-r 10.0.0.{n}:80 ")));
        line.and_then(|l| l.rsplit(' ').next()?.parse::<u32>().ok())
    };
    wait(5 * SECONDS, "both servers have full weight", || weight(1) == Some(100) && weight(2) == Some(100));
    b.kill();
    wait(10 * SECONDS, "the first removal", || weight(2).is_none());
    let b = director.serve(1002);
    wait(10 * SECONDS, "the server to be restored", || weight(2).is_some());
    assert!(weight(2).is_some_and(|w| w < 100), "the weight rises gradually: {}", director.table());
    b.kill();
    wait(10 * SECONDS, "the second removal", || weight(2).is_none());
    let since = clock::now();
    let _b = director.serve(1002);
    wait(15 * SECONDS, "the second restoration", || weight(2).is_some());
    let took = clock::now().since(since);
    assert!(took >= 3 * SECONDS, "the server is held down for 3 s: {took:?}: {}", watch.log());
}

#[test]
fn brake_and_drain_file() {
    let director = Director::new(&two_servers(""));
    let (a, b) = (director.serve(1001), director.serve(1002));
    director.host.write("/run/drains", "10.0.0.1:80 # its disk\n");
    let watch = director.watch("--brake 50 --drain-file /run/drains");
    wait(10 * SECONDS, "the drained server has weight 0", || {
        director.table().contains("-r 10.0.0.1:80 -g -w 0")
    });
    director.host.write("/run/drains", "");
    watch.signal(Signal::SIGHUP);
    director.expect(&[1, 2]);
    a.kill();
    director.expect(&[2]);
    b.kill();
    watch.wait_for_line("BRAKE: too many real servers are down at once", 10 * SECONDS);
    director.expect(&[2]);
    let _a = director.serve(1001);
    watch.wait_for_line("brake released", 10 * SECONDS);
    director.expect(&[1]);
}
