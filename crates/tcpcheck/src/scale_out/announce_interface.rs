//! Adds and removes VIPs on the `--announce` interface, whose addresses a routing daemon announces.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use anyhow::anyhow;
use lvs_core::addr::Prefix;
use lvs_core::shell;
use lvs_core::sys::netlink::NetlinkError;
use lvs_core::sys::rtnl::{Address, Change, Route, RouteKind, Rtnl};
use nix::errno::Errno;

/// Manages the VIPs on the `--announce` interface.
pub(crate) struct Announcer {
    /// The name of the interface.
    pub interface: String,
    rtnl: Rtnl,
    link: u32,
    /// All addresses on the interface, including those added by other programs.
    found: BTreeMap<IpAddr, Address>,
    /// The announced VIPs. If one is missing from the interface, another program has removed it.
    wanted: BTreeSet<IpAddr>,
    /// VIPs that have a quorum but still wait for check outcomes.
    awaited: Awaited,
    /// True if all checks that some VIP waited for have had an outcome.
    complete: bool,
}

/// VIPs with the numbers of the checks that they wait for.
pub(crate) type Awaited = BTreeMap<IpAddr, BTreeSet<u32>>;

/// Removes VIPs from an interface that a previous daemon used, and returns those that were present.
pub(crate) fn withdraw_from(interface: &str, vips: &BTreeSet<IpAddr>) -> Result<Vec<IpAddr>, NetlinkError> {
    let mut rtnl = Rtnl::open()?;
    let found = addresses_on(&mut rtnl, interface)?.into_iter().filter(|a| vips.contains(&a.prefix.addr));
    found.map(|a| rtnl.remove_address(&a).map(|()| a.prefix.addr)).collect()
}

/// Returns the VIPs that are announced on an interface. Unlike [`Announcer::open`], it changes nothing.
pub(crate) fn announced_on(interface: &str) -> Result<BTreeSet<IpAddr>, NetlinkError> {
    Ok(addresses_on(&mut Rtnl::open()?, interface)?.iter().map(|a| a.prefix.addr).collect())
}

fn addresses_on(rtnl: &mut Rtnl, interface: &str) -> Result<Vec<Address>, NetlinkError> {
    let Some(link) = rtnl.link(interface)? else { return Ok(Vec::new()) };
    Ok(rtnl.addresses()?.into_iter().filter(|a| a.link == link.index).collect())
}

impl Announcer {
    /// Opens the interface, and creates it if it is missing. Existing addresses stay.
    pub(crate) fn open(interface: &str) -> anyhow::Result<Self> {
        let rtnl = Rtnl::open()?;
        let mut this = Self {
            interface: interface.to_owned(),
            rtnl,
            link: 0,
            found: BTreeMap::new(),
            wanted: BTreeSet::new(),
            awaited: Awaited::new(),
            complete: false,
        };
        this.prepare().map_err(|e| {
            anyhow!(
                "--announce {interface}: {e}; create the interface manually: ip link add {} type dummy",
                shell::word(interface)
            )
        })?;
        Ok(this)
    }

    /// Creates the interface if needed, brings it up, and reads its addresses. Addresses on a down interface are not announced.
    fn prepare(&mut self) -> Result<(), NetlinkError> {
        let mut link = self.rtnl.link(&self.interface)?;
        if link.is_none() {
            match self.rtnl.add_link(&self.interface, "dummy") {
                // Loading the dummy module may itself have created an interface with this name.
                Err(e) if e.errno != Errno::EEXIST => return Err(e),
                _ => link = self.rtnl.link(&self.interface)?,
            }
        }
        let link = link.ok_or(io::Error::from(Errno::ENODEV))?;
        if !link.up {
            if self.link == link.index {
                log::warn!("{} was taken down by another program: brought it up again", self.interface);
            }
            self.rtnl.set_up(link.index, true)?;
        }
        self.link = link.index;
        let here = self.rtnl.addresses()?.into_iter().filter(|a| a.link == link.index);
        self.found = here.map(|a| (a.prefix.addr, a)).collect();
        Ok(())
    }

    /// Removes these VIPs from the interface, and returns those that were removed.
    pub(crate) fn withdraw(&mut self, vips: &BTreeSet<IpAddr>) -> Vec<IpAddr> {
        let mut gone = Vec::new();
        for vip in vips {
            self.wanted.remove(vip);
            self.awaited.remove(vip);
            let Some(address) = self.found.get(vip) else { continue };
            match self.rtnl.remove_address(address) {
                Err(e) if !matches!(e.errno, Errno::EADDRNOTAVAIL | Errno::ENODEV) => {
                    log::error!("{vip} cannot be withdrawn from {}: {e}", self.interface);
                }
                _ => {
                    self.found.remove(vip);
                    gone.push(*vip);
                }
            }
        }
        gone
    }

    /// Adds the VIPs that are missing and not waiting for checks, and returns those that were added.
    pub(crate) fn announce(&mut self, vips: BTreeSet<IpAddr>) -> Vec<IpAddr> {
        self.awaited.retain(|_, checks| !checks.is_empty());
        let vips: Vec<_> = vips.into_iter().filter(|vip| !self.awaited.contains_key(vip)).collect();
        let address = |vip: &IpAddr| {
            let mut address = Address::new(self.link, Prefix::host(*vip));
            // Skip duplicate address detection: the interface has no neighbors, and a tentative address is not announced.
            address.flags = if vip.is_ipv6() { Address::NODAD } else { 0 };
            address
        };
        let missing: Vec<_> = vips.iter().filter(|vip| !self.found.contains_key(vip)).map(address).collect();
        let mut new: BTreeMap<_, _> = missing.iter().map(|a| (a.prefix.addr, a.clone())).collect();
        let sent = self.rtnl.add_addresses(&missing, |at, e| {
            let vip = missing[at].prefix.addr;
            if e.errno != Errno::EEXIST {
                log::error!("{vip} cannot be set on {}: {e}", self.interface);
                new.remove(&vip);
            }
        });
        if let Err(e) = sent {
            // Some VIPs may have been added. Reread them so that they can be withdrawn later.
            log::error!("the VIPs cannot be set on {}: {e}", self.interface);
            self.refresh();
            new.retain(|vip, _| self.found.contains_key(vip));
        }
        let added = new.keys().copied().collect();
        self.found.extend(new);
        self.wanted.extend(vips);
        added
    }

    /// Returns the VIPs that are neither announced nor waiting for checks. A VIP that another program removed need not
    /// wait again.
    pub(crate) fn new_among(&self, vips: &BTreeSet<IpAddr>) -> BTreeSet<IpAddr> {
        vips.iter().filter(|vip| !self.has(vip) && !self.awaited.contains_key(vip)).copied().collect()
    }

    /// Returns true if a VIP is on the interface, or was until another program removed it.
    pub(crate) fn has(&self, vip: &IpAddr) -> bool {
        self.found.contains_key(vip) || self.wanted.contains(vip)
    }

    /// Delays the announcement of VIPs until the given checks have an outcome.
    pub(crate) fn wait_for(&mut self, awaited: Awaited) {
        self.awaited.extend(awaited);
    }

    /// Forgets which checks the unannounced VIPs wait for, because a reload renumbers the checks.
    pub(crate) fn cancel_waits(&mut self) {
        self.awaited.clear();
    }

    /// Returns true if any VIP is waiting for checks.
    pub(crate) fn awaits_any(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Records that a check of this VIP has an outcome.
    pub(crate) fn record_outcome(&mut self, vip: &IpAddr, check: u32) {
        if let Some(checks) = self.awaited.get_mut(vip) {
            self.complete |= checks.remove(&check) && checks.is_empty();
        }
    }

    /// Returns true if a VIP's checks have all had an outcome, so it can be announced with the next table update.
    pub(crate) fn is_complete(&self) -> bool {
        self.complete
    }

    /// Returns true if a VIP has become ready to be announced since the last call.
    pub(crate) fn take_complete(&mut self) -> bool {
        std::mem::take(&mut self.complete)
    }

    /// Returns true if these changes suggest that another program modified the interface.
    pub(crate) fn was_modified_externally(&self, changes: &[Change]) -> bool {
        changes.iter().any(|change| match change {
            Change::AddressGone(a) => a.link == self.link && self.wanted.contains(&a.prefix.addr),
            Change::LinkGone(link) => link.index == self.link,
            Change::Link(link) => link.index == self.link && !link.up,
            Change::Lost => true,
            Change::Address(_) | Change::ReversePath(_) => false,
        })
    }

    /// Rereads the interface, recreating it if needed. Returns the announced VIPs that are now missing.
    pub(crate) fn refresh(&mut self) -> Vec<IpAddr> {
        if let Err(e) = self.prepare() {
            log::error!("--announce {}: {e}", self.interface);
        }
        self.wanted.iter().filter(|vip| !self.found.contains_key(vip)).copied().collect()
    }

    /// Adds or removes local routes, with which this host keeps accepting packets for withdrawn VIPs.
    pub(crate) fn set_local_routes(&mut self, vips: &BTreeSet<IpAddr>, accept: bool) {
        let Ok(Some(lo)) = self.rtnl.link("lo") else { return };
        let route = |vip: &IpAddr| Route {
            kind: RouteKind::Local,
            table: Route::LOCAL,
            scope: if vip.is_ipv6() { 0 } else { Address::HOST },
            ..Route::on_link(Prefix::host(*vip), lo.index)
        };
        let routes: Vec<Route> = vips.iter().map(route).collect();
        // Errors are ignored. Without the routes, a few packets are lost and retransmitted.
        if accept {
            routes.iter().for_each(|route| drop(self.rtnl.add_route(route)));
        } else {
            drop(self.rtnl.remove_routes(&routes));
        }
    }
}
