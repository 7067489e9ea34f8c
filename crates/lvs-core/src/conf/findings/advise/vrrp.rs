//! Advice about VRRP instances: VIPs, priorities, strict mode, interfaces and passwords.

use crate::conf::findings::Findings;
use crate::conf::findings::idle::has_no_effect;
use crate::conf::model::{Config, Instance};
use crate::conf::syntax::Host;
use crate::shell;

pub(super) fn vrrp(config: &Config, i: &Instance, findings: &mut Findings) {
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
    if !i.priority.is_written() && i.priority.value == 100 {
        let message = format!("vrrp_instance {} has the default priority 100", i.name.value);
        let help = "give each router a different priority: with equal priorities, the router with the higher IP address becomes master";
        findings.note("default-priority", i.name.place, message).help(help);
    }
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

pub(super) fn strict_drops_packets(i: &Instance, findings: &mut Findings) {
    if !i.strict.value {
        return;
    }
    if !i.accept.value {
        let message = format!(
            "strict mode: the VIPs of {} do not respond to pings or connections unless its priority is 255",
            i.name.value
        );
        let help =
            "remove vrrp_strict, or add accept to the instance; a director with direct routing needs neither";
        findings.warning("strict-no-accept", i.name.place, message).help(help);
    }
}

pub(super) fn missing_interfaces(config: &Config, i: &Instance, host: &Host, findings: &mut Findings) {
    let vmac = i.vmac.as_ref().map(|v| v.name.value.as_str());
    let own = i.interface.iter();
    let vips = i.addresses.iter().chain(&i.excluded).map(|a| &a.dev).filter(|d| d.is_written());
    let tracked = i.track.interfaces.iter().map(|r| &r.name);
    for name in own.chain(vips).chain(tracked) {
        if !host.interfaces.contains(&name.value) && vmac != Some(name.as_str()) {
            let prevents_start = i.interface.as_ref() == Some(name) && !*config.global.dynamic_interfaces;
            let consequence = if prevents_start {
                "vrrpd does not start without it, unless global_defs has dynamic_interfaces".to_owned()
            } else {
                format!("{} waits in FAULT until it appears", i.name.value)
            };
            let message = format!("this host has no interface {}: {consequence}", name.value);
            let near = crate::text::nearest(name, host.interfaces.iter().map(String::as_str));
            let available = || host.interfaces.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
            let help = near
                .map_or_else(|| format!("the host has {}", available()), |n| format!("did you mean '{n}'?"));
            findings.warning("no-interface", name.place, message).help(help);
        }
    }
}

pub(super) fn exposed_passwords(config: &Config, host: Option<&Host>, findings: &mut Findings) {
    let Some(host) = host else { return };
    for auth in config.instances.iter().filter_map(|i| i.authentication.as_ref()) {
        let file = config.files.name(auth.password.place.file);
        if host.exposed.contains(file) && findings.first_time("exposed-password", file) {
            let message = format!("every user of this host can read the password in {file}");
            findings
                .warning("exposed-password", auth.password.place, message)
                .help(format!("chmod o-r {}", shell::path(file)));
        }
    }
}
