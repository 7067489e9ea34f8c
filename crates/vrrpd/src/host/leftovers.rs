//! Removes what a killed vrrpd left on the host. Used at startup and by `vrrpd flush`.
//!
//! The state file lists the leftovers. The configuration is searched as well, because the file may be missing or keepalived may
//! have run before. Each function calls `report` for every object that it removed.

use std::fmt;
use std::net::IpAddr;

use lvs_core::sys::rtnl::{Change, Link};
use nix::errno::Errno;

use crate::config::{IpLine, Spec};
use crate::host::addresses::AddressId;
use crate::host::error::HostError;
use crate::host::sockets::network_io::NetworkIo;
use crate::host::state_file::SavedState;
use crate::host::vmac;
use crate::process::vrid_lock::VridLocks;
use crate::protocol::params::OWNER;

/// An object that was removed.
pub enum Leftover {
    /// A VIP of the named instance.
    Vip(String, AddressId),
    /// Any other object, by its description.
    Other(String),
}

impl Leftover {
    /// Logs the removal.
    pub fn log(self) {
        match self {
            Self::Vip(name, AddressId { prefix, dev, .. }) => {
                log::warn!("{name}: {prefix} was left on {dev} by an earlier run: removed");
            }
            Self::Other(what) => log::warn!("{what} was left by an earlier run: removed"),
        }
    }
}

impl fmt::Display for Leftover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Vip(_, address) => address.fmt(f),
            Self::Other(what) => f.write_str(what),
        }
    }
}

/// Removes the VIPs of these instances, except the host's own addresses and those for which `keep` returns true.
///
/// # Errors
/// An existing VIP cannot be removed, or the process may not change addresses.
pub fn remove_vips(
    specs: &[&Spec],
    network: &mut NetworkIo,
    keep: impl Fn(&AddressId) -> bool,
    report: &mut dyn FnMut(Leftover),
) -> Result<(), HostError> {
    let own = own_addresses(specs, network)?;
    let mut is_permitted = false;
    for (spec, vip) in specs.iter().flat_map(|spec| spec.vips.iter().map(move |vip| (spec, vip))) {
        let address = AddressId::of(vip);
        let exists = address.exists(&network.host);
        // Removing one absent address reveals a missing privilege before the first election.
        let skip = if exists { keep(&address) || own.contains(&vip.prefix.addr) } else { is_permitted };
        if skip {
            continue;
        }
        match network.remove_address(&address) {
            Ok(true) => report(Leftover::Vip(spec.name.clone(), address)),
            Err(e) if exists || e.errno() == Some(Errno::EPERM) => return Err(e),
            Ok(false) | Err(_) => {}
        }
        is_permitted |= network.host.link(&vip.dev).is_some();
    }
    Ok(())
}

/// Returns the VIPs of address owners that may be the host's own addresses, because they lack vrrpd's mark.
fn own_addresses(specs: &[&Spec], network: &mut NetworkIo) -> Result<Vec<IpAddr>, HostError> {
    let owners = specs.iter().filter(|spec| spec.params.priority == OWNER);
    let mut own: Vec<IpAddr> = owners.flat_map(|spec| &spec.vips).map(|vip| vip.prefix.addr).collect();
    if !own.is_empty() {
        let marked = network.marked_addresses()?;
        own.retain(|address| !marked.contains(address));
    }
    Ok(own)
}

/// Removes the VMACs of these instances, and those of their routes and rules that carry vrrpd's protocol number. Returns the errors.
pub fn remove_vmacs_and_routes(
    specs: &[&Spec],
    network: &mut NetworkIo,
    report: &mut dyn FnMut(Leftover),
) -> Vec<HostError> {
    let links = vmac::leftovers(&network.host, specs).into_iter().cloned().collect();
    let lines = specs.iter().flat_map(|spec| &spec.ip_lines).filter(|line| line.is_marked());
    remove_links_and_lines(links, lines, network, report)
}

/// Removes the addresses, VMACs, routes and rules in the state file, except those of routers that another daemon runs now.
/// Returns the errors.
pub fn remove_recorded(
    saved: &SavedState,
    network: &mut NetworkIo,
    locks: &mut VridLocks,
    report: &mut dyn FnMut(Leftover),
) -> Vec<HostError> {
    let routers = saved.routers.iter().filter(|record| locks.take_leftover(&record.claim));
    let (mut errors, mut links, mut lines) = (Vec::new(), Vec::new(), Vec::new());
    for record in routers.chain(&saved.static_objects) {
        for address in &record.addresses {
            match address.exists(&network.host).then(|| network.remove_address(address)) {
                Some(Ok(true)) => report(Leftover::Other(address.to_string())),
                Some(Err(e)) => errors.push(e),
                Some(Ok(false)) | None => {}
            }
        }
        links.extend(
            record.links.iter().filter_map(|(name, mac)| vmac::find(&network.host, name, *mac)).cloned(),
        );
        for text in &record.lines {
            match IpLine::from_state_file(text) {
                Some(line) => lines.push(line),
                None => log::warn!("the state file lists an unknown kind of route or rule; try: ip {text}"),
            }
        }
    }
    errors.extend(remove_links_and_lines(links, lines.iter(), network, report));
    errors
}

fn remove_links_and_lines<'a>(
    links: Vec<Link>,
    lines: impl Iterator<Item = &'a IpLine>,
    network: &mut NetworkIo,
    report: &mut dyn FnMut(Leftover),
) -> Vec<HostError> {
    let mut errors = Vec::new();
    for link in links {
        match vmac::remove(&link, &mut network.rtnl) {
            Ok(()) => {
                report(Leftover::Other(link.name.clone()));
                network.host.apply(&Change::LinkGone(link));
            }
            Err(e) => errors.push(e),
        }
    }
    for line in lines {
        // A route cannot outlive its interface, and nothing was installed with a name that is not defined.
        let Ok(entry) = network.rtnl.resolve(&line.entry) else { continue };
        match network.rtnl.remove_entry(&entry) {
            Ok(true) => report(Leftover::Other(line.to_string())),
            Ok(false) => {}
            Err(e) => errors.push(HostError::during(format!("remove {line}"), e)),
        }
    }
    errors
}
