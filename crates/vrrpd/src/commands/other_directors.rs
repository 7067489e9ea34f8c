//! What `vrrpd release` does if the other directors differ from this one.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Result, ensure};
use lvs_core::addr::Prefix;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::clock;
use lvs_core::sys::clock::sleep;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::time::Time;
use lvs_protocol::vrrpd::{Agreement, OtherDirector, Report, State};

use super::client::read;
use super::output::print_error;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The time within which another director repeats its checksums.
const CHECKSUMS_TIMEOUT: Duration = Duration::from_millis(2500);

/// Fails if a release of `instance`, or of all, would give up a VIP that has a service and that every other director lacks.
pub(super) fn require_vips_elsewhere(socket: &str, instance: Option<&str>) -> Result<()> {
    if vips_without_successor(&read(socket)?, instance).is_empty() {
        return Ok(());
    }
    let report = read_current(socket, clock::now(), |director| !director.missing_vips.is_empty())?;
    let (vips, balanced) =
        (vips_without_successor(&report, instance), service_addresses().unwrap_or_default());
    let lost: Vec<String> = vips.intersection(&balanced).map(IpAddr::to_string).collect();
    ensure!(
        lost.is_empty(),
        "nothing is released, because no other director would take {}; configure the same VIPs there and run \
         'lvs-apply', or add --force to give up those services",
        lost.join(", ")
    );
    Ok(())
}

/// Warns about each director that still differs from this one after the command has `started`.
pub(super) fn warn_about_differences(socket: &str, started: Time) -> Result<()> {
    let differs = |director: &OtherDirector| director.state == Agreement::Different;
    let report = read_current(socket, started, differs)?;
    for director in report.directors.iter().flatten().filter(|director| differs(director)) {
        let (address, parts) = (director.address, report.describe_differences(director));
        print_error(format!(
            "warning: director {address} differs from this one in {parts}; see 'lvs-doctor compare'"
        ));
    }
    Ok(())
}

/// Reads the status. A director that `differs` may have been made equal just before the command `started`, so this waits for
/// its next checksums.
fn read_current(socket: &str, started: Time, differs: fn(&OtherDirector) -> bool) -> Result<Report> {
    loop {
        let waited = clock::now().since(started);
        let report = read(socket)?;
        let is_outdated = |director| differs(director) && director.age >= Some(waited.as_secs_f64());
        if waited >= CHECKSUMS_TIMEOUT || !report.directors.iter().flatten().any(is_outdated) {
            return Ok(report);
        }
        sleep(POLL_INTERVAL);
    }
}

/// Returns the VIPs that the release would remove from this host, and that every other director is known to lack.
fn vips_without_successor(report: &Report, instance: Option<&str>) -> BTreeSet<IpAddr> {
    let others = report.directors.as_deref().unwrap_or_default();
    let mut vips = released_vips(report, instance);
    vips.retain(|vip| !others.is_empty() && others.iter().all(|other| other.missing_vips.contains(vip)));
    vips
}

/// Returns the VIPs that this host holds for `instance` and its sync group, or for all instances.
fn released_vips(report: &Report, instance: Option<&str>) -> BTreeSet<IpAddr> {
    let named = report.instances.iter().find(|router| Some(router.name.as_str()) == instance);
    let group = named.and_then(|router| router.group.as_ref());
    let mut vips = BTreeSet::new();
    for router in report.instances.iter().filter(|router| router.state == State::Master) {
        let is_in_group = group.is_some() && router.group.as_ref() == group;
        if is_in_group || instance.is_none_or(|name| name == router.name) {
            vips.extend(router.vips.iter().flat_map(|vip| vip.parse::<Prefix>()).map(|vip| vip.addr));
        }
    }
    vips
}

/// Returns the addresses of the services in the kernel's table.
fn service_addresses() -> Result<BTreeSet<IpAddr>> {
    let mut addresses = BTreeSet::new();
    for key in Client::open()?.read()?.services.keys() {
        if let ServiceKey::Addr { vip, .. } = key {
            addresses.insert(vip.addr);
        }
    }
    Ok(addresses)
}
