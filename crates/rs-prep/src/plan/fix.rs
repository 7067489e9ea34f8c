//! Plans `check --fix`: merges the steps of the findings and of `up` in an order that never exposes a VIP in ARP.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::cluster::vip::Vip;
use crate::finding::Finding;
use crate::host::HostState;
use crate::host::step::Step;
use crate::plan::up_steps;
use crate::plan::up_validation::{UpOptions, check_conflicts};

/// The changes that `check --fix` applies.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FixPlan {
    /// Settings first, then removals, then the VIPs to add.
    pub steps: Vec<Step>,
    /// The VIPs that the host has after the steps.
    pub vips: Vec<Vip>,
}

/// Plans the fixes for `findings`. A VIP that must stay on a NIC is not touched, and those in `host_scoped` return with
/// scope host.
pub(crate) fn plan(
    host: &HostState,
    vips: &[Vip],
    findings: &[Finding],
    host_scoped: BTreeSet<IpAddr>,
) -> FixPlan {
    let (mut settings, removals): (Vec<_>, Vec<_>) =
        distinct_steps(findings).into_iter().partition(Step::is_setting);
    let adds_vips = findings.iter().any(|finding| finding.fixed_by_up || finding.code == "vip-on-nic");
    let after = without(host, &removals);
    let mut vips = wanted(host, vips, &removals);
    // Skip VIPs that stay on a NIC, unless this host is a master that also needs them on lo.
    let missing =
        |vip: &Vip| findings.iter().any(|f| f.code == "vip-missing" && f.subject == vip.to_string());
    vips.retain(|vip| !after.answers_for(vip.addr) || missing(vip));
    let mut rest = removals;
    if adds_vips {
        // Avoid duplicates: both a finding and `up` may bring the same tunnel up.
        for step in up_steps::settings_and_devices(&after, &vips) {
            if !settings.contains(&step) {
                settings.push(step);
            }
        }
        let options = UpOptions { host_scoped, ..UpOptions::default() };
        let free: Vec<_> =
            vips.iter().copied().filter(|vip| check_conflicts(&after, *vip, &options).is_ok()).collect();
        rest.extend(up_steps::addresses_and_routes(&after, &free, &options));
    }
    settings.sort_by_key(|step| !matches!(step, Step::Load { .. }));
    settings.extend(rest);
    FixPlan { steps: settings, vips }
}

/// Returns the distinct steps of the findings. Two interfaces may need the same change to `all`.
fn distinct_steps(findings: &[Finding]) -> Vec<Step> {
    let mut steps = Vec::new();
    for step in findings.iter().flat_map(|finding| &finding.steps) {
        if !steps.contains(step) {
            steps.push(step.clone());
        }
    }
    steps
}

/// Returns `vips` plus the addresses that are removed only to be added again with the correct netmask.
fn wanted(host: &HostState, vips: &[Vip], removals: &[Step]) -> Vec<Vip> {
    let mut wanted = vips.to_vec();
    for step in removals {
        let Step::RemoveAddress { prefix, device } = step else { continue };
        if host.lacks_arp(device) && !wanted.iter().any(|vip| vip.addr == prefix.addr) {
            wanted.push(Vip::direct(prefix.addr));
        }
    }
    wanted
}

/// Returns the host state after the given addresses and routes are removed.
fn without(host: &HostState, removals: &[Step]) -> HostState {
    let mut host = host.clone();
    for step in removals {
        match step {
            Step::RemoveAddress { prefix, device } => {
                host.addresses.retain(|held| held.prefix != *prefix || held.device != *device);
            }
            Step::RemoveRoute { addr, device } => {
                host.routes
                    .retain(|route| route.to.addr != *addr || route.device != *device || route.by_kernel);
            }
            _ => {}
        }
    }
    host
}

#[cfg(test)]
mod tests;
