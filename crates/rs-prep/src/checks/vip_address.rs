//! Checks VIP addresses: missing, on a NIC, with a wide netmask, or removed with a stale route left behind.

use lvs_core::addr::Prefix;

use crate::checks::redirect;
use crate::checks::removal_safety::{self, KeepReason};
use crate::cluster::expected::Expected;
use crate::cluster::vip::{Forwarding, Vip};
use crate::finding::Finding;
use crate::host::step::Step;
use crate::host::{Address, HostState};
use crate::observe::Observed;
use crate::plan::up_steps;

pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let mut found: Vec<_> =
        expected.vips.iter().flat_map(|vip| for_vip(host, expected, observed, *vip)).collect();
    found.extend(host.addresses.iter().filter_map(|held| wide_netmask(host, expected, held)));
    found.extend(host.routes.iter().filter(|route| !route.by_kernel && route.to.is_host()).filter_map(
        |route| {
            let addr = route.to.addr;
            let stale = route.gateway.is_none()
                && host.is_loopback(&route.device)
                && host.addresses_of(addr).next().is_none();
            stale.then(|| stale_route(addr, &route.device))
        },
    ));
    found.extend(devices(host, expected));
    found
}

fn for_vip(host: &HostState, expected: &Expected, observed: &Observed, vip: Vip) -> Vec<Finding> {
    if host.is_master_for(vip.addr, &expected.director_vips) {
        if host.has_on_non_arp_device(vip.addr) {
            return Vec::new();
        }
        if expected.director_vips.contains(&vip.addr) {
            let sentence = format!(
                "{vip} is not on lo: this host is its master now, and a real server as well; after a failover, the packets that \
                 the other director forwards here are dropped"
            );
            return vec![Finding::error("vip-missing", &vip, sentence).up(up_command(vip))];
        }
    }
    let exposed = host.addresses_of(vip.addr).filter(|held| !host.lacks_arp(&held.device));
    let mut found: Vec<_> = exposed
        .map(|held| on_nic(held, vip, removal_safety::reason(host, expected, observed, held)))
        .collect();
    if let Some(rule) = redirect::rule(host, expected, observed, vip) {
        found.push(redirect::finding(vip, rule));
    } else if host.addresses_of(vip.addr).next().is_none() {
        let sentence = format!(
            "{vip} is not on this host, so packets that a director sends for it are dropped (or sent back, with \
             ip_forward)"
        );
        found.push(Finding::error("vip-missing", &vip, sentence).up(up_command(vip)));
    }
    found
}

fn up_command(vip: Vip) -> String {
    match vip.forwarding {
        Forwarding::Direct => format!("rs-prep up {vip}"),
        Forwarding::Tunnel => format!("rs-prep up --tunnel {vip}"),
    }
}

fn remove(held: &Address) -> Step {
    Step::RemoveAddress { prefix: held.prefix, device: held.device.clone() }
}

/// Reports a VIP on an ARP-capable interface. `keep_reason` is the reason why `--fix` must not remove it, if any.
fn on_nic(held: &Address, vip: Vip, keep_reason: Option<KeepReason>) -> Finding {
    let mut sentence = format!(
        "{} is on {}, which answers ARP for it regardless of the settings; on a real server it belongs on lo",
        held.prefix, held.device
    );
    if held.dad_failed {
        sentence.push_str("; the kernel detected the director's duplicate and disabled it (dadfailed)");
    }
    let Some(KeepReason { why, before, master }) = keep_reason else {
        return Finding::error("vip-on-nic", &vip, sentence).steps(vec![remove(held)]);
    };
    sentence.push_str(&format!("; --fix leaves it there: {why}"));
    let remove = (!master).then(|| remove(held).to_string());
    let manual_commands = before.into_iter().chain(remove).chain([up_command(vip)]);
    manual_commands.fold(Finding::error("vip-on-nic", &vip, sentence), Finding::command)
}

/// Reports a subnet configured on `lo`. This is an error for a VIP, and a warning otherwise because it may be AnyIP.
fn wide_netmask(host: &HostState, expected: &Expected, held: &Address) -> Option<Finding> {
    let (addr, host_prefix) = (held.prefix.addr, Prefix::host(held.prefix.addr));
    // Other non-ARP devices, such as VPNs, legitimately have subnets.
    let wide = !held.prefix.is_host() && !addr.is_loopback() && host.is_loopback(&held.device);
    if !wide {
        return None;
    }
    let problem = format!(
        "{} on {} makes this host treat that whole network as local: it cannot reach its neighbours, and without the ARP \
         settings answers for each of them",
        held.prefix, held.device
    );
    Some(if expected.is_vip(addr) {
        let found =
            Finding::error("vip-mask", &addr, format!("{problem}; the mask must be /{}", host_prefix.len));
        found.steps(vec![remove(held)]).up(format!("rs-prep up {host_prefix}"))
    } else {
        Finding::warning("vip-mask", &addr, format!("{problem}; it is not a known VIP, so it is left alone"))
            .advice(format!("if it is one: rs-prep check --fix {addr}"))
    })
}

fn stale_route(addr: std::net::IpAddr, device: &str) -> Finding {
    let sentence = format!(
        "a host route for {addr} is left over on {device}, so this host cannot reach {addr} elsewhere"
    );
    Finding::error("stale-route", &addr, sentence)
        .steps(vec![Step::RemoveRoute { addr, device: device.to_owned() }])
}

/// Checks that the device of each configured VIP exists and is up. For a missing VIP, `up` creates the device.
fn devices(host: &HostState, expected: &Expected) -> Vec<Finding> {
    let mut found: Vec<Finding> = Vec::new();
    let is_on_non_arp_device =
        |vip: &&Vip| host.addresses_of(vip.addr).any(|held| host.lacks_arp(&held.device));
    for vip in expected.vips.iter().filter(is_on_non_arp_device) {
        let name = host.ipip_device_of(vip.addr).map_or(vip.device(), |nic| &nic.name);
        let (code, what) = match host.nic(name) {
            Some(nic) if nic.up => continue,
            Some(_) => ("device-down", format!("{name} is down, so nothing sent to the VIP arrives")),
            None => (
                "no-tunnel",
                format!("there is no {name}, so what a director sends through a tunnel is dropped"),
            ),
        };
        if found.iter().all(|other| other.subject != name) {
            let steps = if name == vip.device() {
                up_steps::device_steps(host, *vip)
            } else {
                vec![Step::LinkUp { device: name.to_owned() }]
            };
            found.push(Finding::error(code, name, what).steps(steps));
        }
    }
    found
}
