//! `rs-prep up` and `down` on a real kernel: the resulting state, complete cleanup, and no ARP leak at any moment.

mod config_file;
mod errors;
mod interruption;
mod network_manager;
mod persist;
mod persist_default;
mod persist_option;
mod up_down;

use lab::{Host, Lab};

const VIP: &str = "192.168.15.111";

/// Creates real server .102 of the reference cluster.
fn real_server(lab: &Lab) -> Host {
    lab.host("r102", &["192.168.15.102/21", "2001:db8::102/64"])
}

/// Returns all host state that `up` may change.
fn state(host: &Host) -> String {
    let script = "ip address show dev lo; route -n; ip route show; ip -6 route show dev lo; \
                  grep . /proc/sys/net/ipv4/conf/*/{arp_ignore,arp_announce,rp_filter}";
    host.ok(&["bash", "-c", script])
}

fn has_vip(host: &Host) -> bool {
    host.ok("ip -o -4 address show dev lo").contains(VIP)
}

fn has_host_scope(host: &Host, vip: &str) -> bool {
    host.ok("ip -o -4 address show scope host").contains(vip)
}

/// Removes the VIPs, and runs the commands of the persisted unit.
fn reboot(host: &Host) {
    host.ok("rs-prep down --all --runtime");
    for line in host.read("/etc/systemd/system/rs-prep.service").lines() {
        if let Some(command) = line.strip_prefix("ExecStart=") {
            host.ok(command);
        }
    }
}

fn arp(host: &Host) -> String {
    host.ok("sysctl -n net.ipv4.conf.all.arp_ignore net.ipv4.conf.all.arp_announce")
}
