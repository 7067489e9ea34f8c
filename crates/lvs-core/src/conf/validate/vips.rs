//! Checks the VIPs of instances: missing ones, prefix lengths, loopback placement and the total number.

use crate::conf::findings::Findings;
use crate::conf::findings::blocks_without_effect::has_no_effect;
use crate::conf::limits::MAX_VIPS;
use crate::conf::model::{Config, Instance, LeftOut};
use crate::conf::schema::block_names::INSTANCE;

pub(super) fn missing_vips(config: &Config, i: &Instance, findings: &mut Findings) {
    if has_no_effect(config, i) {
        let message =
            format!("vrrp_instance {} has no virtual_ipaddress: a failover moves no address", i.name.value);
        findings.warning("no-vip", i.name.place, message).help("add virtual_ipaddress { ADDRESS }");
    } else if i.addresses.is_empty() {
        let message = format!("vrrp_instance {} advertises no address", i.name.value);
        findings
            .note("no-vip", i.name.place, message)
            .help("VRRP routers from other vendors may reject advertisements without an address");
    }
}

/// Reports VIPs that add a subnet route or are on the loopback interface.
pub(super) fn vip_placement(i: &Instance, findings: &mut Findings) {
    for vip in i.addresses.iter().filter(|a| !a.prefix.is_host() && a.prefix.is_written()) {
        let message =
            format!("{} adds a route to its whole subnet on the router that holds it", vip.prefix.value);
        let help = format!("write {} alone unless this route is wanted", vip.prefix.addr);
        findings.note("vip-prefix", vip.prefix.place, message).help(help);
    }
    for vip in i.addresses.iter().chain(&i.excluded).filter(|a| a.dev.is_written() && *a.dev == "lo") {
        let message = format!(
            "{} is on lo, so no gratuitous ARP or neighbor advertisement announces it at a failover",
            vip.prefix.addr
        );
        let help = "remove 'dev lo' unless a routing protocol or a notify script moves the traffic";
        findings.warning("vip-on-loopback", vip.dev.place, message).help(help);
    }
}

pub(super) fn too_many_vips(findings: &mut Findings, instances: &mut Vec<Instance>, left: &mut Vec<LeftOut>) {
    let mut vips = 0;
    instances.retain(|i| {
        vips += i.addresses.len() + i.excluded.len();
        if vips > MAX_VIPS {
            let message = format!(
                "the instances exceed the limit of {MAX_VIPS} addresses in total: {} is left out",
                *i.name
            );
            findings.error("too-large", i.name.place, message);
            left.push(LeftOut::named(INSTANCE, i.name.value.clone(), i.name.place, 1));
        }
        vips <= MAX_VIPS
    });
}
