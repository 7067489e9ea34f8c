//! Adds and removes IP addresses. The submodules handle what a VIP needs besides being added.

pub mod ipv6_ready;
pub mod no_accept;
pub(super) mod primary_address;

use std::fmt;
use std::net::IpAddr;

use lvs_core::addr::{Family, Prefix};
use lvs_core::sys::rtnl::{Address, Change};
use lvs_core::sys::sysctl::{self, Key};
use nix::errno::Errno;
use serde::{Deserialize, Serialize};

use crate::config::{IpLine, Vip, Vmac};
use crate::host::error::HostError;
use crate::host::snapshot::HostSnapshot;
use crate::host::sockets::network_io::NetworkIo;
use crate::host::vmac;

/// Identifies an address, whatever its options. It is part of the state file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AddressId {
    /// The name of the interface.
    pub dev: String,
    /// The address and its prefix length.
    pub prefix: Prefix,
    /// The other end of a point-to-point link.
    pub peer: Option<IpAddr>,
}

impl AddressId {
    /// Returns the identity of a configured address.
    pub fn of(vip: &Vip) -> Self {
        Self { dev: vip.dev.clone(), prefix: vip.prefix, peer: vip.peer }
    }

    /// Returns true if this is the identity of `vip`.
    pub fn is(&self, vip: &Vip) -> bool {
        self.prefix == vip.prefix && self.peer == vip.peer && self.dev == vip.dev
    }

    /// Returns true if the address is on its interface.
    pub fn exists(&self, host: &HostSnapshot) -> bool {
        host.link(&self.dev).is_some_and(|link| host.address(link.index, self.prefix, self.peer).is_some())
    }
}

/// Formats the address as `192.168.15.111/32 on ens192`.
impl fmt::Display for AddressId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.prefix, self.dev)
    }
}

impl NetworkIo {
    /// Adds an address for an instance that has these VMACs. Returns false if it existed already.
    ///
    /// With `mark`, a later run can tell the address from the host's own even without the state file.
    ///
    /// # Errors
    /// The interface is missing, or the kernel rejects the address.
    pub fn add_vip(&mut self, vip: &Vip, vmacs: &[Vmac], mark: bool) -> Result<bool, HostError> {
        let link = vmac::vip_link(vip, vmacs, &self.host).ok_or_else(|| match self.host.link(&vip.dev) {
            Some(_) => HostError::VmacInUse(vip.dev.clone()),
            None => HostError::NoInterface(vip.dev.clone()),
        })?;
        let address = Address {
            broadcast: vip.broadcast,
            label: vip.label.clone(),
            scope: vip.scope,
            peer: vip.peer,
            flags: vip.flags,
            lifetimes: vip.preferred.map(|preferred| (preferred, u32::MAX)),
            ..Address::new(link.index, vip.prefix)
        };
        match self.rtnl.add_marked_address(&address, protocol(mark)) {
            Ok(()) => {
                self.note_own_change(&Change::Address(address));
                Ok(true)
            }
            Err(e) if e.errno == Errno::EEXIST => Ok(false),
            Err(e) => Err(e.into()),
        }
    }

    /// Removes a configured address. Returns false if it did not exist.
    ///
    /// # Errors
    /// The kernel rejects the request.
    pub fn remove_vip(&mut self, vip: &Vip) -> Result<bool, HostError> {
        self.remove_address(&AddressId::of(vip))
    }

    /// Removes an address, and no other. Returns false if it did not exist.
    ///
    /// # Errors
    /// The kernel rejects the request.
    pub fn remove_address(&mut self, id: &AddressId) -> Result<bool, HostError> {
        let Some(link) = self.host.link(&id.dev) else { return Ok(false) };
        let address = Address { peer: id.peer, ..Address::new(link.index, id.prefix) };
        // By default the kernel deletes all secondary addresses of a subnet together with the primary one.
        let promote = self
            .host
            .has_secondaries(&address)
            .then(|| Key::conf(Family::Inet, &id.dev, "promote_secondaries"));
        let promote = promote.filter(|key| {
            matches!(sysctl::read(key), Ok(Some(0))) && sysctl::write_for_interface(key, 1).is_ok()
        });
        let result = self.rtnl.remove_address(&address);
        if let Some(Err(e)) = promote.map(|key| sysctl::write_for_interface(&key, 0)) {
            log::warn!("{e}");
        }
        match result {
            Ok(()) => {
                self.note_own_change(&Change::AddressGone(address));
                Ok(true)
            }
            Err(e) if matches!(e.errno, Errno::EADDRNOTAVAIL | Errno::ENODEV) => Ok(false),
            Err(e) => Err(HostError::during(format_args!("remove {} from {}", id.prefix, id.dev), e)),
        }
    }

    /// Makes an IPv4 address the newest secondary one of its subnet, by removing it and adding it again.
    ///
    /// # Errors
    /// The kernel rejects a request.
    pub fn make_secondary(&mut self, id: &AddressId) -> Result<(), HostError> {
        let found = self.host.link(&id.dev).and_then(|link| self.host.address(link.index, id.prefix, None));
        let Some(found) = found else { return Ok(()) };
        let address = Address { flags: found.flags | Address::SECONDARY, ..found.clone() };
        let protocol = protocol(self.marked_addresses()?.contains(&id.prefix.addr));
        // A copy keeps the address local meanwhile. Otherwise the kernel would delete all routes that have it as their source.
        let copy = Address::new(address.link, Prefix { len: 32, ..id.prefix });
        let has_copy = self.rtnl.add_address(&copy).is_ok();
        let result =
            self.remove_address(id).and_then(|_| Ok(self.rtnl.add_marked_address(&address, protocol)?));
        if has_copy {
            self.rtnl.remove_address(&copy)?;
        }
        result.map(|()| self.note_own_change(&Change::Address(address)))
    }

    /// Returns the addresses that [`Self::add_vip`] has marked, in this run or an earlier one.
    pub(super) fn marked_addresses(&mut self) -> Result<Vec<IpAddr>, HostError> {
        Ok(self.rtnl.marked_addresses(IpLine::PROTOCOL)?.iter().map(|address| address.prefix.addr).collect())
    }

    /// Returns true if a configured address is on its interface.
    pub fn has_vip(&self, vip: &Vip) -> bool {
        AddressId::of(vip).exists(&self.host)
    }

    /// Updates the snapshot at once, so that the kernel's notification of our own change is not taken for a foreign one.
    fn note_own_change(&mut self, change: &Change) {
        self.has_changed_addresses |= self.host.apply(change);
    }
}

fn protocol(mark: bool) -> u8 {
    if mark { IpLine::PROTOCOL } else { 0 }
}
