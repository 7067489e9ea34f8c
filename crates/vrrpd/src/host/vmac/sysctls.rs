//! Maintains the sysctls of VMAC interfaces. udev applies sysctl.d to each new interface, and admins may change them later.

use std::net::IpAddr;

use lvs_core::addr::{Family, Prefix};
use lvs_core::sys::rtnl::{Address, Rtnl};
use lvs_core::sys::sysctl::{self, Key};
use nix::errno::Errno;

use crate::config::Vmac;

impl Vmac {
    /// Corrects the sysctls of the VMAC with index `link`. Corrections are logged unless the interface `is_new`.
    pub fn enforce_sysctls(&self, link: u32, is_new: bool, rtnl: &mut Rtnl) {
        let all = sysctl::read(&Key::conf(Family::Inet, "all", "rp_filter")).ok().flatten().unwrap_or(0);
        if all != 0 && !self.is_for_v6() {
            self.add_address_for_rp_filter(link, rtnl);
        }
        for (key, good) in settings(self, all) {
            let was = match sysctl::read(&key) {
                // Without IPv6 there is nothing to set.
                Ok(None) => continue,
                Ok(Some(was)) if good.contains(&was) => continue,
                was => was,
            };
            match (sysctl::write_for_interface(&key, good[0]), was) {
                (Ok(()), Ok(Some(was))) if !is_new => {
                    log::info!(
                        "{key} was set to {was}, with which {} does not work: reset to {}",
                        self.name,
                        good[0]
                    );
                }
                (Ok(()), _) => {}
                (Err(e), _) if is_new => log::warn!("{e}"),
                // A read-only /proc/sys would be reported again at each change of the interface.
                (Err(e), _) => log::debug!("{e}"),
            }
        }
    }

    fn is_for_v6(&self) -> bool {
        self.mac.0[4] == 2
    }

    /// Adds a host-scoped address. With loose `rp_filter`, an interface without any address, like a backup's VMAC,
    /// receives nothing.
    fn add_address_for_rp_filter(&self, link: u32, rtnl: &mut Rtnl) {
        let own = Prefix::host(IpAddr::from([127, 112, 0, self.mac.0[5]]));
        let address =
            Address { scope: Address::HOST, flags: Address::NOPREFIXROUTE, ..Address::new(link, own) };
        match rtnl.add_address(&address) {
            Err(e) if e.errno != Errno::EEXIST => log::warn!("{}: cannot set {own}: {e}", self.name),
            _ => {}
        }
    }
}

/// Returns each sysctl of a VMAC with its acceptable values, the preferred one first.
///
/// - `arp_ignore`: the VMAC must not answer ARP requests for the host's other addresses.
/// - `rp_filter`: replies leave through the parent, which strict mode rejects. The kernel uses the maximum of `all` and
///   the interface's value, so loose mode is the only choice where `all` is set.
/// - `accept_local`: the VMAC must not answer the gratuitous ARP request of the next master.
/// - `addr_gen_mode`, `accept_ra`: addresses and routes from router advertisements belong on the parent.
fn settings(vmac: &Vmac, rp_filter_of_all: i32) -> [(Key, &'static [i32]); 5] {
    let v4 = |interface: &str, name| Key::conf(Family::Inet, interface, name);
    let v6 = |name| Key::conf(Family::Inet6, &vmac.name, name);
    [
        (v4(&vmac.name, "arp_ignore"), &[1]),
        (v4(&vmac.name, "rp_filter"), if rp_filter_of_all == 0 { &[0] } else { &[2] }),
        (v4(&vmac.name, "accept_local"), &[0]),
        (v6("addr_gen_mode"), &[1]),
        (v6("accept_ra"), &[0]),
    ]
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Mac;

    use super::*;

    #[test]
    fn loose_rp_filter_overrides_a_strict_global_one() {
        let (name, base) = ("vrrp.51".to_owned(), "eth0".to_owned());
        let vmac = Vmac { name, base, mac: Mac::virtual_router(Family::Inet, 51), group: None };
        let value = |all| {
            let key = Key::conf(Family::Inet, "vrrp.51", "rp_filter");
            settings(&vmac, all).into_iter().find(|(k, _)| *k == key).map(|(_, good)| good[0])
        };
        assert_eq!([0, 1, 2].map(value), [Some(0), Some(2), Some(2)]);
    }
}
