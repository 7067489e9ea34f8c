//! The options of `up`, and the validation that runs before anything is changed.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::{Family, Prefix};
use lvs_core::shell::word;

use crate::cluster::role::SyncMode;
use crate::cluster::vip::{DEVICES, Vip};
use crate::host::{Address, HostState};
use crate::plan::address_labels;

/// Options that control how `up` adds VIPs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UpOptions {
    /// True to add the customary host route. The kernel's local route is sufficient without it.
    pub route: bool,
    /// True for scope host, which stops the VIP being used as a source address. `None` keeps the current scope.
    pub host_scope: Option<bool>,
    /// The VIPs that are added with scope host instead of global if `host_scope` is `None`.
    pub host_scoped: BTreeSet<IpAddr>,
    /// The label for a single VIP. Defaults to the next free one of `lo:0`, `lo:1` and so on.
    pub label: Option<String>,
    /// VIPs for which this host is also a director.
    pub director_vips: Vec<IpAddr>,
    /// When this host receives synchronized connections, which determines `backup_only`.
    pub sync_mode: Option<SyncMode>,
}

impl Default for UpOptions {
    fn default() -> Self {
        Self {
            route: true,
            host_scope: None,
            host_scoped: BTreeSet::new(),
            label: None,
            director_vips: Vec::new(),
            sync_mode: None,
        }
    }
}

/// Error returned when `up` rejects a VIP before changing anything.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum UpError {
    /// The options are invalid on any host.
    #[error("{0}")]
    Usage(String),
    /// The VIP conflicts with the host's current addresses.
    #[error("{0}")]
    Host(String),
}

/// Rejects `--label` and `--scope` values that cannot apply to these VIPs.
pub(super) fn check_options(vips: &[Vip], options: &UpOptions) -> Result<(), UpError> {
    let ipv6_vip = vips.iter().find(|vip| vip.family() == Family::Inet6);
    let is_ipv6_only = vips.iter().all(|vip| vip.family() == Family::Inet6);
    let error = match (&options.label, ipv6_vip) {
        (Some(_), Some(vip)) => Some(format!("{vip}: IPv6 addresses have no label")),
        (Some(_), None) if vips.len() > 1 => Some(format!(
            "--label names one VIP, but {} were given; without it each gets the next free label",
            vips.len()
        )),
        (Some(label), None) => vips.iter().find_map(|vip| address_labels::device_mismatch(*vip, label)),
        (None, _) => ipv6_vip.filter(|_| is_ipv6_only && options.host_scope == Some(true)).map(|vip| {
            format!(
                "{vip}: IPv6 addresses have no scope host, so --scope host would do nothing: this host may use the VIP for its \
                 own connections; leave --scope out"
            )
        }),
    };
    error.map_or(Ok(()), |why| Err(UpError::Usage(why)))
}

/// Rejects a VIP that is a local broadcast address or is already configured incompatibly.
pub(crate) fn check_conflicts(host: &HostState, vip: Vip, options: &UpOptions) -> Result<(), UpError> {
    let network =
        |held: &&Address| !host.is_loopback(&held.device) && broadcast(held.prefix) == Some(vip.addr);
    if let Some(Address { prefix, device, .. }) = host.addresses.iter().find(network) {
        return Err(UpError::Host(format!(
            "{vip}: it is the broadcast address of {prefix} on {device}, so it cannot be a VIP; choose a unicast \
             address"
        )));
    }
    let mut held = host.addresses_of(vip.addr);
    held.find_map(|held| conflict(host, vip, held, options)).map_or(Ok(()), |why| Err(UpError::Host(why)))
}

/// Returns why the existing address `held` conflicts with adding `vip`, if it does.
fn conflict(host: &HostState, vip: Vip, held: &Address, options: &UpOptions) -> Option<String> {
    let Address { prefix, device, .. } = held;
    let wanted = vip.device();
    if !host.lacks_arp(device) {
        // On a master, the VRRP daemon added the address. As a real server, the host also needs it on lo.
        return (!host.is_master_for(vip.addr, &options.director_vips)).then(|| {
            format!(
                "{vip}: it is on {device} as {prefix}, where this host answers ARP for it regardless of the settings; rs-prep \
                 check {vip} shows whether it can be removed"
            )
        });
    }
    if !host.is_vip(held) {
        return Some(format!(
            "{vip}: it is the own address of {device}, {prefix}; a VIP must be a separate address"
        ));
    }
    if !prefix.is_host() {
        return Some(format!(
            "{vip}: {device} has it as {prefix}, which makes this host treat that whole network as local; ip address del \
             {prefix} dev {} (or rs-prep check --fix {vip})",
            word(device)
        ));
    }
    // A VIP on any other non-ARP device, such as a dummy, is accepted as it is.
    if device != wanted && DEVICES.contains(&device.as_str()) {
        return Some(format!(
            "{vip}: it is on {device}, and a VIP is held once: to move it to {wanted}, rs-prep down {vip} first"
        ));
    }
    let (what, option) = difference(held, options)?;
    Some(format!("{vip}: it is on {device} already, with {what}; omit {option} to keep it"))
}

/// Returns the broadcast address of an IPv4 subnet. /31 (RFC 3021) and /32 have none.
fn broadcast(prefix: Prefix) -> Option<IpAddr> {
    (prefix.addr.is_ipv4() && prefix.len < 31).then(|| prefix.broadcast())
}

/// Describes the label or scope of `held` if it differs from the requested one, and names its option.
fn difference(held: &Address, options: &UpOptions) -> Option<(String, &'static str)> {
    if options.label.as_ref().is_some_and(|label| *label != held.label) {
        return Some((format!("the label {}", held.label), "--label"));
    }

    let scope = if held.host_scope { "scope host" } else { "scope global" };
    let requested = options.host_scope.filter(|_| held.prefix.addr.is_ipv4());
    let other_scope = requested.is_some_and(|host_scope| host_scope != held.host_scope);
    other_scope.then(|| (scope.to_owned(), "--scope"))
}
