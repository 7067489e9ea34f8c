//! Checks that tunnel traffic is decapsulated and not dropped by rp_filter.

use crate::checks::rp_filter;
use crate::cluster::expected::Expected;
use crate::cluster::manual_tunnels::{Encapsulation, TunnelVip};
use crate::finding::Finding;
use crate::host::HostState;
use crate::observe::Observed;

pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    for tunnel in &expected.manual_tunnels {
        // Several VIPs share a tunnel.
        let missing = unconfigured_tunnel(host, observed, *tunnel)
            .filter(|new| found.iter().all(|f| f.subject != new.subject));
        found.extend(missing);
    }
    let tunnelled = expected.vips.iter().any(|vip| vip.device() == "tunl0")
        || expected.vips.iter().any(|vip| host.addresses_of(vip.addr).any(|held| held.device == "tunl0"));
    let others = expected.manual_tunnels.iter().filter(|tunnel| tunnel.vip.addr.is_ipv4());
    let mut devices: Vec<_> = others.filter_map(|tunnel| Some(tunnel.device()?.name)).collect();
    devices.extend(tunnelled.then_some("tunl0"));
    devices.sort_unstable();
    devices.dedup();
    found.extend(devices.into_iter().filter_map(|device| rp_filter::on_tunnel(host, device)));
    found
}

/// Reports a tunnel whose device or UDP port is not configured.
fn unconfigured_tunnel(host: &HostState, observed: &Observed, tunnel: TunnelVip) -> Option<Finding> {
    let device = tunnel.device().map(|device| device.name);
    let has_port = tunnel.has_port(&observed.listeners);
    if has_port && tunnel.has_device(host) {
        return None;
    }
    let (subject, what) = match tunnel.encapsulation {
        Encapsulation::Gue { port } if !has_port => (format!("UDP port {port}"), "the port is not open"),
        _ => (device.unwrap_or_default().to_owned(), "the device is missing, down or without an address"),
    };
    let sentence = format!(
        "packets for {} arrive through {} at {subject}, and {what}, so they are dropped; rs-prep does not configure this tunnel type",
        tunnel.vip,
        tunnel.name()
    );
    let commands = tunnel.commands(has_port).into_iter();
    Some(commands.fold(Finding::error("no-tunnel", &subject, sentence), Finding::command))
}
