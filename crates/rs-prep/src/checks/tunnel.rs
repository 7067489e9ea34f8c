//! Checks that tunnel traffic is decapsulated and not dropped by rp_filter.

use crate::checks::rp_filter;
use crate::cluster::expected::Expected;
use crate::cluster::manual_tunnels::{Encapsulation, TunnelVip};
use crate::cluster::vip::Vip;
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
    let others = expected.manual_tunnels.iter().filter(|tunnel| tunnel.vip.addr.is_ipv4());
    let mut devices: Vec<_> = others.filter_map(|tunnel| Some(tunnel.device()?.name)).collect();
    devices.sort_unstable();
    devices.dedup();
    found.extend(devices.into_iter().filter_map(|device| rp_filter::on_tunnel(host, device)));
    let mut checked = Vec::new();
    for vip in &expected.vips {
        let device = match host.ipip_device_of(vip.addr) {
            Some(nic) => nic.name.as_str(),
            None if vip.device() == "tunl0" => "tunl0",
            None => continue,
        };
        if !checked.contains(&device) {
            checked.push(device);
            found.extend(ipip_rp_filter(host, observed, *vip, device));
        }
    }
    found
}

/// Reports an rp_filter on the IP-in-IP device of `vip` that drops the clients now, or when sysctl.d is applied.
fn ipip_rp_filter(host: &HostState, observed: &Observed, vip: Vip, device: &str) -> Option<Finding> {
    let is_default_device = device == "tunl0";
    if is_default_device
        && host.tunnel_lacks_address(vip.addr)
        && host.effective_rp_filter(host.nic(device)?) != 0
    {
        let sentence = format!("{vip} is not on tunl0, so rp_filter drops every decapsulated packet");
        let command = format!("rs-prep down {vip} && rs-prep up --tunnel {vip}");
        return Some(Finding::error("tunnel-rp-filter", "tunl0", sentence).command(command));
    }
    if let Some(finding) = rp_filter::on_tunnel(host, device) {
        return Some(finding);
    }
    let line = observed
        .boot
        .setting(device, "rp_filter")
        .filter(|line| line.value == 1 && host.all.rp_filter != 2)?;
    let sentence =
        format!("{} sets rp_filter 1 on {device}, which drops all clients when it is applied", line.place);
    let advice = if is_default_device {
        "write 2 there, or override a wildcard: rs-prep persist --format unit --write"
    } else {
        "write 2 there, or override a wildcard with a line for this device"
    };
    Some(Finding::warning("next-boot", "rp_filter", sentence).advice(advice.to_owned()))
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
