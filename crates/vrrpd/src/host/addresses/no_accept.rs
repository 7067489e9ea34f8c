//! Implements `no_accept` and `vrrp_strict` with nftables: a master that is not the address owner drops packets for its
//! VIPs (RFC 9568 6.1, Accept_Mode).

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::nft::{self, Filter};

use crate::host::error::HostError;

/// The nftables table that drops packets for the VIPs of `no_accept` instances.
pub struct AcceptFilter {
    table: String,
    /// `None` until an instance needs the table.
    filter: Option<Filter>,
    addresses: BTreeSet<IpAddr>,
}

impl AcceptFilter {
    /// Creates a filter for the table with this name, without changing the host.
    pub fn new(table: &str) -> Self {
        Self { table: table.to_owned(), filter: None, addresses: BTreeSet::new() }
    }

    /// Creates the table if `is_needed`, so that missing nftables support is reported before a takeover. Otherwise
    /// removes a table that a killed daemon left behind.
    ///
    /// # Errors
    /// The kernel rejects the nftables request.
    pub fn prepare(&mut self, is_needed: bool) -> Result<(), HostError> {
        if self.filter.is_some() {
            return Ok(());
        }
        if !is_needed {
            return self.remove_leftover();
        }
        let mut filter = Filter::open(&self.table).map_err(install_error)?;
        filter.install().map_err(install_error)?;
        self.filter = Some(filter);
        Ok(())
    }

    /// Adds addresses to the filter. Call this before setting them on an interface.
    ///
    /// # Errors
    /// The kernel rejects the nftables request.
    pub fn add(&mut self, wanted: &BTreeSet<IpAddr>) -> Result<(), HostError> {
        self.change(&wanted.difference(&self.addresses).copied().collect::<Vec<_>>(), &[])
    }

    /// Makes the filter contain exactly these addresses. Call this after the others were removed from their interfaces.
    ///
    /// # Errors
    /// The kernel rejects the nftables request.
    pub fn set_to(&mut self, wanted: &BTreeSet<IpAddr>) -> Result<(), HostError> {
        let add: Vec<_> = wanted.difference(&self.addresses).copied().collect();
        let remove: Vec<_> = self.addresses.difference(wanted).copied().collect();
        self.change(&add, &remove)
    }

    fn change(&mut self, add: &[IpAddr], remove: &[IpAddr]) -> Result<(), HostError> {
        let Some(filter) = self.filter.as_mut().filter(|_| !(add.is_empty() && remove.is_empty())) else {
            return Ok(());
        };
        let outcome = if add.is_empty() { HostError::FilterRemove } else { HostError::FilterInstall };
        filter.change(add, remove).map_err(outcome)?;
        self.addresses.extend(add);
        self.addresses.retain(|a| !remove.contains(a));
        Ok(())
    }

    /// Removes the table.
    ///
    /// # Errors
    /// The kernel rejects the nftables request.
    pub fn remove_table(&mut self) -> Result<(), HostError> {
        let Some(mut filter) = self.filter.take() else { return Ok(()) };
        filter.remove().map_err(HostError::FilterRemove)
    }

    /// Removes the table of a killed daemon, if there is one.
    ///
    /// # Errors
    /// The kernel rejects the nftables request.
    pub fn remove_leftover(&mut self) -> Result<(), HostError> {
        // If nftables is not loaded there is no table, and a request would load the module.
        if self.filter.is_some() || !nft::is_loaded() {
            return Ok(());
        }
        // A kernel without nftables holds no table.
        let Ok(mut filter) = Filter::open(&self.table) else { return Ok(()) };
        match filter.remove() {
            Err(e) if e.is_unsupported() => Ok(()),
            outcome => outcome.map_err(HostError::FilterRemove),
        }
    }
}

fn install_error(cause: impl Into<NetlinkError>) -> HostError {
    HostError::FilterInstall(cause.into())
}
