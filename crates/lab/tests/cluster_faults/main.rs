//! Bad input and faults in a cluster: errors are reported, nothing is half applied, and manual changes and crashes
//! are repaired.

mod connections;
mod copy_timeout;
mod demo;
mod fast_failover;
mod handover;
mod handover_instances;
mod handover_limits;
mod manual_changes;
mod restart_after_kill;
mod resync;
mod startup_errors;
mod sticky;
mod sync_daemons;
mod vlan;
mod vrf;

use lab::Host;
use lab::fixtures::example_cluster::{Director, ExampleCluster, Side};

/// Returns all host state that the commands could change.
fn state(host: &Host) -> String {
    let keys = "net.ipv4.conf.all.arp_ignore net.ipv4.conf.all.arp_announce";
    host.sh(&format!("ip -o address; ip route; sysctl {keys}; ipvsadm -Sn")).stdout
}

fn director() -> (ExampleCluster, Director) {
    let example = ExampleCluster::new(Side::Ours);
    let director = example.director(100);
    (example, director)
}
