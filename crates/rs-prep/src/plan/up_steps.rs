//! Plans the steps that add VIPs to a host.

use lvs_core::addr::Family;
use lvs_core::sys::sysctl::Key;

use super::address_labels::Labels;
use super::up_validation::{self, UpError, UpOptions, check_conflicts};
use crate::cluster::role::SyncMode;
use crate::cluster::vip::Vip;
use crate::host::step::{Placement, Step, backup_only};
use crate::host::{HostState, arp_settings};

/// Returns the missing steps for `vips`: settings, then addresses, then routes. Empty if the host is already
/// configured.
///
/// # Errors
/// Fails if the options are invalid or a VIP conflicts with an existing address.
pub(crate) fn up(host: &HostState, vips: &[Vip], options: &UpOptions) -> Result<Vec<Step>, UpError> {
    up_validation::check_options(vips, options)?;
    vips.iter().try_for_each(|vip| check_conflicts(host, *vip, options))?;
    let mut steps = options.sync_mode.map(|sync_mode| set_backup_only(host, sync_mode)).unwrap_or_default();
    steps.extend(settings_and_devices(host, vips));
    steps.extend(addresses_and_routes(host, vips, options));
    Ok(steps)
}

/// Returns the steps that set `backup_only`. It prevents a forwarding loop between directors that are also real
/// servers, but must be off if the backup sync daemon always runs, or IPVS would forward nothing.
pub(crate) fn set_backup_only(host: &HostState, sync_mode: SyncMode) -> Vec<Step> {
    let (from, to) = (host.backup_only.unwrap_or(0), sync_mode.backup_only());
    if (from != 0) == (to != 0) {
        return Vec::new();
    }
    let load = host.backup_only.is_none().then_some(Step::LoadIpvs);
    load.into_iter().chain([Step::Set { key: backup_only(), from, to }]).collect()
}

/// Returns the steps that add the missing addresses and host routes.
pub(crate) fn addresses_and_routes(host: &HostState, vips: &[Vip], options: &UpOptions) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut labels = Labels::of(host);
    let mut routes = Vec::new();
    for vip in vips {
        if !host.has_on_non_arp_device(vip.addr) {
            steps.push(Step::AddAddress(placement(*vip, options, &mut labels)));
        }
        // The kernel adds the route for a /128 itself.
        if options.route && vip.family() == Family::Inet && host.host_routes(vip.addr).next().is_none() {
            routes.push(Step::AddRoute { addr: vip.addr, device: vip.device().to_owned() });
        }
    }
    steps.extend(routes);
    steps
}

/// Returns the steps that must precede the first address: ARP settings and device setup.
pub(crate) fn settings_and_devices(host: &HostState, vips: &[Vip]) -> Vec<Step> {
    let mut steps = Vec::new();
    for step in vips.iter().flat_map(|vip| device_steps(host, *vip)) {
        if !steps.contains(&step) {
            steps.push(step);
        }
    }
    // IPv6 needs no settings, since neighbour solicitations are answered only for addresses of the receiving link.
    let arp_steps = if vips.iter().any(|vip| vip.family() == Family::Inet) {
        arp_settings::settings(host)
    } else {
        vec![]
    };
    // Load modules first, because their devices have sysctls too.
    let after = steps.iter().position(|step| !matches!(step, Step::Load { .. })).unwrap_or(steps.len());
    steps.splice(after..after, arp_steps);
    steps
}

/// Returns the steps that prepare the VIP's device: load the module, loosen rp_filter and bring it up.
pub(crate) fn device_steps(host: &HostState, vip: Vip) -> Vec<Step> {
    let (device, nic) = (vip.device(), host.nic(vip.device()));
    let mut steps = Vec::new();
    if let (None, Some((kind, module))) = (nic, vip.module()) {
        steps.push(Step::Load { device, kind, module });
    }
    if device == "tunl0" && !host.tunnel_lacks_address(vip.addr) {
        // The inner source is the client, which is not routed through the tunnel, so strict rp_filter would drop it.
        let (own, effective) =
            nic.map_or((0, 0), |nic| (nic.settings.rp_filter, host.effective_rp_filter(nic)));
        if effective != 2 {
            arp_settings::set(&mut steps, device, "rp_filter", own, 2);
        }
    }
    if !nic.is_some_and(|nic| nic.up) {
        steps.push(Step::LinkUp { device: device.to_owned() });
    }
    steps
}

fn placement(vip: Vip, options: &UpOptions, labels: &mut Labels<'_>) -> Placement {
    let v4 = vip.family() == Family::Inet;
    let label = v4.then(|| options.label.clone().unwrap_or_else(|| labels.next(vip.device())));
    // The kernel derives the scope of an IPv6 address from the address itself.
    let host_scope = v4 && options.host_scope.unwrap_or(options.host_scoped.contains(&vip.addr));
    Placement { prefix: vip.prefix(), device: vip.device().to_owned(), label, host_scope }
}

/// Returns a warning if `--scope host` is ignored for an IPv6 VIP.
pub(crate) fn ignored_options(vips: &[Vip], options: &UpOptions) -> Option<String> {
    let ipv6_vip = vips.iter().find(|vip| vip.family() == Family::Inet6)?;
    (options.host_scope == Some(true)).then(|| {
        format!("{ipv6_vip}: IPv6 addresses have no scope host; --scope host applies only to the IPv4 VIPs")
    })
}

/// Returns notices about corrected harmful sysctls, skipped host routes, and VIPs that may already have leaked.
pub(crate) fn notices(host: &HostState, vips: &[Vip], steps: &[Step]) -> Vec<String> {
    let mut notices = Vec::new();
    for nic in host.arp_nics() {
        let own = &nic.settings;
        for (name, value, harmful) in [
            ("arp_ignore", own.arp_ignore, own.arp_ignore > 2),
            ("arp_announce", own.arp_announce, own.arp_announce > arp_settings::ARP_ANNOUNCE),
        ] {
            if harmful && steps.iter().any(|step| sets(step, &nic.name, name)) {
                notices
                    .push(format!("{}: {name} was {value}, which exposes the VIP in ARP; fixed", nic.name));
            }
        }
    }
    for vip in vips {
        let other = host.host_routes(vip.addr).find(|route| !host.lacks_arp(&route.device));
        notices.extend(other.map(|route| {
            format!(
                "{vip}: a route to it through {} already exists, so no host route is added; the kernel does not need it",
                route.device
            )
        }));
    }
    let exposed = host.arp_nics().any(|nic| !arp_settings::leaks(host, nic).is_empty());
    let early = vips
        .iter()
        .filter(|vip| exposed && vip.addr.is_ipv4() && host.addresses_of(vip.addr).next().is_some());
    notices.extend(early.map(|vip| {
        format!(
            "{vip}: was here before the settings, so other hosts may have cached this host's MAC for it; on the director \
             that holds it: rs-prep heal {vip} --dev IFACE"
        )
    }));
    notices
}

fn sets(step: &Step, interface: &str, name: &str) -> bool {
    matches!(step, Step::Set { key, .. } if *key == Key::conf(Family::Inet, interface, name))
}

#[cfg(test)]
mod tests;
