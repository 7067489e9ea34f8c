//! Host state fixtures and a simulation of steps, for unit tests.

use super::*;
use crate::host::step::Step;
use lvs_core::addr::Prefix;
use lvs_core::sys::sysctl::Key;

/// Builds an interface that is up.
pub(crate) fn nic(name: &str, arp: bool, settings: Settings) -> Nic {
    let (loopback, ipip) = (name == "lo", name == "tunl0");
    Nic { name: name.to_owned(), arp, up: true, settings, loopback, ipip, ..Nic::default() }
}

/// Builds a primary address with global scope.
pub(crate) fn held(prefix: &str, device: &str, label: &str) -> Address {
    let (device, label) = (device.to_owned(), label.to_owned());
    let prefix = prefix.parse().unwrap();
    Address { prefix, device, label, secondary: false, host_scope: false, dad_failed: false }
}

/// Returns the unconfigured real server 192.168.15.102.
pub(crate) fn bare_host() -> HostState {
    HostState {
        nics: vec![nic("lo", false, Settings::default()), nic("ens192", true, Settings::default())],
        addresses: vec![held("127.0.0.1/8", "lo", "lo"), held("192.168.15.102/21", "ens192", "ens192")],
        ..HostState::default()
    }
}

/// Returns the value of a sysctl, or `None` if its interface does not exist.
pub(crate) fn read(host: &HostState, key: &Key) -> Option<i32> {
    let mut host = host.clone();
    field(&mut host, key).copied()
}

fn field<'a>(host: &'a mut HostState, key: &Key) -> Option<&'a mut i32> {
    let text = key.to_string();
    let mut parts = text.rsplit('.');
    let (name, interface) = (parts.next()?, parts.next()?);
    if name == "backup_only" {
        return host.backup_only.as_mut();
    }
    let settings = match interface {
        "all" => &mut host.all,
        other => &mut host.nics.iter_mut().find(|nic| nic.name == other)?.settings,
    };
    Some(match name {
        "arp_ignore" => &mut settings.arp_ignore,
        "arp_announce" => &mut settings.arp_announce,
        "rp_filter" => &mut settings.rp_filter,
        "proxy_arp_pvlan" => &mut settings.proxy_arp_pvlan,
        _ => &mut settings.proxy_arp,
    })
}

/// Returns the host state after `steps`.
pub(crate) fn with(mut host: HostState, steps: &[Step]) -> HostState {
    for step in steps {
        match step {
            Step::Load { .. } => {}
            Step::LoadIpvs => host.backup_only = Some(0),
            Step::Set { key, from, to } => {
                let value = field(&mut host, key).unwrap();
                assert_eq!(value, from, "{step}");
                *value = *to;
            }
            Step::LinkUp { device } | Step::LinkDown { device } => {
                let up = matches!(step, Step::LinkUp { .. });
                host.nics.iter_mut().filter(|nic| nic.name == *device).for_each(|nic| nic.up = up);
            }
            Step::AddAddress(p) => host.addresses.push(Address {
                prefix: p.prefix,
                device: p.device.clone(),
                label: p.label.clone().unwrap_or_default(),
                secondary: false,
                host_scope: p.host_scope,
                dad_failed: false,
            }),
            Step::RemoveAddress { prefix, device } => {
                host.addresses.retain(|held| held.prefix != *prefix || held.device != *device);
            }
            Step::AddRoute { addr, device } => host.routes.push(Route {
                to: Prefix::host(*addr),
                device: device.clone(),
                gateway: None,
                source: None,
                by_kernel: false,
            }),
            Step::RemoveRoute { addr, .. } => host.routes.retain(|route| route.to != Prefix::host(*addr)),
            Step::RemoveProxy { addr, .. } => host.proxies.retain(|(proxied, _)| proxied != addr),
        }
    }
    host
}
