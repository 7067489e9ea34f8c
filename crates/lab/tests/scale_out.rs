//! Active-active directors (doc/scale-out.md): the client impact of adding and removing one, with a real routing
//! daemon.

use std::sync::Mutex;
use std::time::Duration;

use lab::fixtures::scale_out::{Guide, Routing, ScaleOutCluster};
use lab::tools::failover_clients::ClientImpact;

const GUIDE: Guide = Guide { bfd_interval_ms: 1000, has_sync: true };

/// Removes and restores directors in several ways. At most `allowed` connections may break per event.
fn cycle_directors(cluster: &mut ScaleOutCluster, allowed: usize) {
    assert!(cluster.hashes_agree());
    let check = |what: &str, impact: &ClientImpact| {
        assert!(impact.broken.len() <= allowed && impact.new.ok() > 50, "{what}: {impact}");
    };
    check("a director is lost", &cluster.measure_impact(|c| c.power_off(0)));
    check("the lost director returns", &cluster.measure_impact(|c| c.boot(0)));
    let mut took = Duration::MAX;
    check(
        "a director is isolated from the real servers",
        &cluster.measure_impact(|c| took = c.isolate_from_servers(1)),
    );
    assert!(
        took < Duration::from_millis(200),
        "the withdrawal of the VIP reaches the router promptly: {took:.2?}"
    );
    check("the isolated director is reconnected", &cluster.measure_impact(|c| c.connect(1)));
    check("a director is stopped for maintenance", &cluster.measure_impact(|c| c.stop(2)));
    check("the stopped director is restarted", &cluster.measure_impact(|c| c.start(2)));
    assert!(cluster.hashes_agree());
}

/// Loses a director while a real server is drained. No other director would schedule that server's connections to it.
fn lose_while_drained(cluster: &mut ScaleOutCluster, synchronized: bool) -> ClientImpact {
    cluster.measure_impact(|c| {
        if synchronized {
            c.wait_for_connection_sync();
        }
        c.drain("10.1.0.24");
        c.power_off(0);
    })
}

/// Serializes the tests, because a second cluster would distort the timing.
static SERIAL: Mutex<()> = Mutex::new(());

#[test]
fn director_changes_break_no_connection() {
    let _serial = SERIAL.lock();
    let mut cluster = ScaleOutCluster::new(&[Routing::Bird; 3], GUIDE);
    cycle_directors(&mut cluster, 0);
    let impact = lose_while_drained(&mut cluster, true);
    assert!(impact.broken.is_empty(), "{impact}");
}

#[test]
#[ignore = "long: repeats the same faults without lvs_sync_daemon"]
fn without_sync_at_most_one_connection_breaks() {
    let _serial = SERIAL.lock();
    let mut cluster = ScaleOutCluster::new(&[Routing::Bird; 3], Guide { has_sync: false, ..GUIDE });
    cycle_directors(&mut cluster, 1);
    let impact = lose_while_drained(&mut cluster, false);
    assert!(
        impact.broken.iter().any(|(server, _)| server == "s4"),
        "unsynchronized connections must break: {impact}"
    );
}

#[test]
#[ignore = "long: repeats the same faults with FRR"]
fn frr_announces_like_bird() {
    let _serial = SERIAL.lock();
    cycle_directors(&mut ScaleOutCluster::new(&[Routing::Frr, Routing::Bird, Routing::Frr], GUIDE), 0);
}
