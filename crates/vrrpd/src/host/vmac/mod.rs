//! Manages the macvlans for `use_vmac`. They carry the virtual MAC address (RFC 9568 7.3), so that a failover does not
//! invalidate ARP caches.

pub mod sysctls;

use lvs_core::addr::{Family, Mac};
use lvs_core::sys::file;
use lvs_core::sys::rtnl::{Link, MacvlanMode, Rtnl};
use nix::errno::Errno;

use crate::config::{Spec, Vip, Vmac};
use crate::host::error::HostError;
use crate::host::snapshot::HostSnapshot;

/// The VMACs of one host never need to exchange frames.
const MACVLAN_MODE: MacvlanMode = MacvlanMode::Private;

/// Returns the interface that `vip` belongs on. If that is one of `vmacs`, an unrelated interface with the same name
/// does not count.
pub fn vip_link<'v, 'h>(
    vip: &Vip,
    vmacs: impl IntoIterator<Item = &'v Vmac>,
    host: &'h HostSnapshot,
) -> Option<&'h Link> {
    let vmac = vmacs.into_iter().find(|vmac| vmac.name == vip.dev);
    vmac.map_or_else(|| host.link(&vip.dev), |vmac| vmac.link(host))
}

impl Spec {
    /// Returns the interface of one of the instance's VIPs, if it exists.
    pub fn vip_link<'h>(&self, vip: &Vip, host: &'h HostSnapshot) -> Option<&'h Link> {
        vip_link(vip, self.vmacs(), host)
    }
}

/// Returns the macvlan with this name and MAC address.
pub fn find<'h>(host: &'h HostSnapshot, name: &str, mac: Mac) -> Option<&'h Link> {
    host.link(name).filter(|link| is_macvlan(link) && link.mac == Some(mac))
}

impl Vmac {
    /// Returns true if [`Vmac::create`] would create the interface or bring it up.
    pub fn needs_setup(&self, host: &HostSnapshot) -> bool {
        self.parent_link(host).is_some_and(|base| self.link(host).is_none_or(|link| base.up && !link.up))
    }

    /// Creates the macvlan and brings it up, as far as its parent allows. Returns true if anything changed.
    ///
    /// # Errors
    /// A netlink request fails.
    pub fn create(&self, host: &HostSnapshot, rtnl: &mut Rtnl) -> Result<bool, HostError> {
        let Some(base) = self.parent_link(host) else { return Ok(false) };
        let fits = |l: &Link| l.parent == Some(base.index) && l.mac == Some(self.mac);
        let index = match self.link(host) {
            // A macvlan cannot be brought up before its parent.
            Some(link) if link.up || !base.up => return Ok(false),
            Some(link) => link.index,
            None => {
                // Left by another configuration. Two macvlans with one MAC address cannot both be up.
                let conflicts = |l: &&Link| self.has_taken_name(l) || is_macvlan(l) && fits(l);
                host.links().iter().filter(conflicts).try_for_each(|l| remove(l, rtnl))?;
                self.add(base, rtnl)?
            }
        };
        if base.up {
            rtnl.set_up(index, true).map_err(|e| self.creation_error(e))?;
        }
        Ok(true)
    }

    /// Returns true if `link` has this VMAC's name and is a VMAC itself. A macvlan with an unrelated MAC address is not vrrpd's.
    fn has_taken_name(&self, link: &Link) -> bool {
        let is_virtual =
            |mac: Mac| [Family::Inet, Family::Inet6].map(|f| Mac::virtual_router(f, mac.0[5])).contains(&mac);
        link.name == self.name
            && is_macvlan(link)
            && link.mac.is_some_and(|mac| mac == self.mac || is_virtual(mac))
    }

    /// Returns the parent interface. If `base` is itself a macvlan, the kernel attaches the VMAC to that one's parent.
    fn parent_link<'h>(&self, host: &'h HostSnapshot) -> Option<&'h Link> {
        let base = host.link(&self.base)?;
        base.parent.filter(|_| is_macvlan(base)).and_then(|p| host.link_at(p)).or(Some(base))
    }

    /// Returns the VMAC's interface, if it exists. The VMAC of a retiring instance may have the same name and is ignored.
    pub fn link<'h>(&self, host: &'h HostSnapshot) -> Option<&'h Link> {
        let base = self.parent_link(host)?.index;
        host.link(&self.name).filter(|l| l.parent == Some(base) && l.mac == Some(self.mac))
    }

    /// Returns true if two different VMACs conflict, because they have the same name or the same MAC address and parent.
    pub fn excludes(&self, other: &Self) -> bool {
        (self.name == other.name) != ((&self.base, self.mac) == (&other.base, other.mac))
    }

    fn add(&self, base: &Link, rtnl: &mut Rtnl) -> Result<u32, HostError> {
        let group = self.group.as_ref().map_or(Some(base.group), |g| group_number(g));
        let group = group.unwrap_or_else(|| {
            log::warn!(
                "{}: its link group is not defined in /etc/iproute2/group: using the group of {}",
                self.name,
                base.name
            );
            base.group
        });
        rtnl.create_macvlan(&self.name, base.index, self.mac, group, MACVLAN_MODE)
            .map_err(|e| self.creation_error(e))?;
        let created = rtnl.link(&self.name).map_err(|e| self.creation_error(e))?;
        let index = created.map(|l| l.index).ok_or_else(|| HostError::NoInterface(self.name.clone()))?;
        self.enforce_sysctls(index, true, rtnl);
        // This must precede link-up, when the kernel starts sending multicast membership reports.
        if let Err(e) = rtnl.silence(index) {
            log::warn!("{} may transmit while its instance is not master: cannot silence it: {e}", self.name);
        }
        Ok(index)
    }

    fn creation_error(&self, e: impl Into<HostError>) -> HostError {
        HostError::during(format_args!("make {} on {}", self.name, self.base), e)
    }

    /// Allows packets to leave the interface, or drops them.
    ///
    /// # Errors
    /// A netlink request fails.
    pub fn allow_transmit(&self, on: bool, host: &HostSnapshot, rtnl: &mut Rtnl) -> Result<(), HostError> {
        let Some(link) = self.link(host).map(|l| l.index) else { return Ok(()) };
        match if on { rtnl.unsilence(link) } else { rtnl.silence(link) } {
            // EINVAL: the interface was not silenced. ENODEV: it has been deleted.
            Err(e) if !matches!(e.errno, Errno::EINVAL | Errno::ENODEV) => {
                let action = if on { "enable transmission on" } else { "silence" };
                Err(HostError::during(format_args!("{action} {}", self.name), e))
            }
            _ => Ok(()),
        }
    }
}

/// Resolves a link group given by number or by its iproute2 name.
fn group_number(group: &str) -> Option<u32> {
    let files = ["/etc/iproute2/group", "/usr/share/iproute2/group"];
    let named = |text: String| {
        let mut lines = text.lines().map(str::split_ascii_whitespace);
        lines.find_map(|mut line| line.next().filter(|_| line.next() == Some(group))?.parse().ok())
    };
    group.parse().ok().or_else(|| files.iter().find_map(|f| file::read_to_string(f).ok().and_then(named)))
}

/// Returns true if the interface is a macvlan.
pub fn is_macvlan(link: &Link) -> bool {
    link.kind.as_deref() == Some("macvlan")
}

/// Deletes an interface. It is no error if the interface is already gone.
///
/// # Errors
/// A netlink request fails.
pub fn remove(link: &Link, rtnl: &mut Rtnl) -> Result<(), HostError> {
    match rtnl.remove_link(link.index) {
        Err(e) if e.errno != Errno::ENODEV => Err(HostError::during(format_args!("remove {}", link.name), e)),
        _ => Ok(()),
    }
}

/// Returns the VMACs that a killed run may have left: those of this configuration, and macvlans with the default name and the
/// MAC address of one of its virtual routers on one of that router's interfaces.
pub fn leftovers<'h>(host: &'h HostSnapshot, specs: &[&Spec]) -> Vec<&'h Link> {
    let of = |l: &Link, s: &Spec| {
        let macs = [Family::Inet, Family::Inet6].map(|f| Mac::virtual_router(f, s.vrid));
        let base = l.parent.and_then(|p| host.link_at(p));
        l.name.starts_with("vrrp")
            && l.name.ends_with(&format!(".{}", s.vrid))
            && l.mac.is_some_and(|m| macs.contains(&m))
            && base.is_some_and(|b| b.name == s.interface || s.vips.iter().any(|v| v.dev == b.name))
    };
    let all = host.links().iter().filter(|l| is_macvlan(l));
    let is_configured = |s: &Spec, l: &Link| s.vmacs().any(|v| v.has_taken_name(l));
    all.filter(|l| specs.iter().any(|s| is_configured(s, l) || of(l, s))).collect()
}

#[cfg(test)]
mod tests {
    use lvs_core::sys::rtnl::Change;

    use super::*;
    use crate::config::Vip;
    use crate::config::tests::plain;

    fn link(index: u32, name: &str, parent: Option<u32>, mac: Mac) -> Link {
        let kind = parent.map(|_| "macvlan".to_owned());
        Link { index, name: name.to_owned(), parent, kind, mac: Some(mac), ..Link::default() }
    }

    #[test]
    fn leftover_vmacs_are_identified_by_mac_and_parent() {
        let mac = |family, vrid| Mac::virtual_router(family, vrid);
        let mut host = HostSnapshot::default();
        for l in [
            link(2, "eth0", None, Mac([2, 0, 0, 0, 0, 2])),
            link(3, "eth1", None, Mac([2, 0, 0, 0, 0, 3])),
            link(4, "eth2", None, Mac([2, 0, 0, 0, 0, 4])),
            link(5, "vrrp.51", Some(2), mac(Family::Inet, 51)),
            link(6, "vrrp6.51", Some(3), mac(Family::Inet6, 51)),
            link(7, "another", Some(2), mac(Family::Inet, 52)),
            link(8, "elsewhere", Some(4), mac(Family::Inet, 51)),
            link(10, "by-hand", Some(2), mac(Family::Inet6, 51)),
            link(9, "container", Some(2), Mac([2, 0, 0, 0, 0, 9])),
        ] {
            host.apply(&Change::Link(l));
        }
        let mut spec = plain("eth0", 51, vec![Vip::plain("eth1", "10.0.1.9/32".parse().unwrap())]);
        let names =
            |spec: &Spec| leftovers(&host, &[spec]).iter().map(|l| l.name.clone()).collect::<Vec<_>>();
        assert_eq!(names(&spec), ["vrrp.51", "vrrp6.51"]);
        let (name, base) = ("another".to_owned(), "eth0".to_owned());
        let own = Vmac { name, mac: mac(Family::Inet, 51), base, group: None };
        spec.vmac = Some(own);
        assert_eq!(names(&spec), ["vrrp.51", "vrrp6.51", "another"]);
        spec.vmac.iter_mut().for_each(|vmac| vmac.name = "container".to_owned());
        assert_eq!(names(&spec), ["vrrp.51", "vrrp6.51"], "a name alone does not make it a VMAC");
    }

    #[test]
    fn vip_is_not_set_on_the_vmac_of_a_retiring_instance() {
        let (mut host, mac) = (HostSnapshot::default(), Mac::virtual_router(Family::Inet, 51));
        let other = |n| Mac([2, 0, 0, 0, 0, n]);
        for l in [link(2, "eth0", None, other(2)), link(3, "eth1", None, other(3))] {
            host.apply(&Change::Link(l));
        }
        host.apply(&Change::Link(link(4, "vrrp.51", Some(2), mac)));
        let vips = ["vrrp.51", "eth0"].map(|dev| Vip::plain(dev, "10.0.0.9/32".parse().unwrap()));
        let link_indexes = |base: &str| {
            let vmacs = [Vmac { name: "vrrp.51".to_owned(), mac, base: base.to_owned(), group: None }];
            vips.each_ref().map(|vip| vip_link(vip, &vmacs, &host).map(|l| l.index))
        };
        assert_eq!(link_indexes("eth0"), [Some(4), Some(2)]);
        assert_eq!(link_indexes("eth1"), [None, Some(2)]);
    }
}
