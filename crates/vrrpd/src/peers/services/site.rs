//! The facts about the configuration and the host on which a connection's future depends.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::ipvs::table::ServiceKey;

use crate::config::{Balanced, Spec};
use crate::host::snapshot::HostSnapshot;

/// A copy of the configured services and the host's addresses that a thread can own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::peers) struct Site {
    pub(in crate::peers) balanced: Balanced,
    /// The VIPs of all instances.
    pub(in crate::peers) vips: BTreeSet<IpAddr>,
    /// The VIPs that this host also has on another interface, as a real server does.
    pub(super) kept: BTreeSet<IpAddr>,
    /// The host's addresses, other than VIPs.
    pub(super) local: BTreeSet<IpAddr>,
}

impl Site {
    pub(in crate::peers) fn new<'a>(
        balanced: &Balanced,
        specs: impl IntoIterator<Item = &'a Spec>,
        host: &HostSnapshot,
    ) -> Self {
        let configured = specs.into_iter().flat_map(|spec| &spec.vips);
        let homes: BTreeSet<_> =
            configured.map(|vip| (vip.prefix.addr, host.link(&vip.dev).map(|link| link.index))).collect();
        let vips: BTreeSet<IpAddr> = homes.iter().map(|(vip, _)| *vip).collect();
        let others = host.addresses().filter(|a| !homes.contains(&(a.prefix.addr, Some(a.link))));
        let (kept, local) = others.map(|a| a.prefix.addr).partition(|address| vips.contains(address));
        Self { balanced: balanced.clone(), vips, kept, local }
    }

    /// Returns false for a service that is evidently another program's. Without any `virtual_server`, every firewall
    /// mark may be ours.
    pub(in crate::peers) fn may_own(&self, key: &ServiceKey) -> bool {
        match key {
            ServiceKey::Addr { vip, .. } => {
                self.vips.contains(&vip.addr) || self.balanced.addresses.contains(&vip.addr)
            }
            ServiceKey::Mark { mark, .. } => {
                self.balanced.marks.contains(mark) || self.balanced == Balanced::default()
            }
        }
    }

    /// Returns true if another director can forward a connection for `vip` to `server`.
    ///
    /// This host answers such packets only if they arrive unchanged for an address that it keeps. Otherwise the client
    /// would wait for minutes, whereas a director that does not know the connection resets it at once.
    pub(super) fn can_move(&self, vip: IpAddr, server: IpAddr, is_nat: bool) -> bool {
        if server.is_loopback() || self.vips.contains(&server) {
            return false;
        }
        !self.local.contains(&server) || !is_nat && (self.kept.contains(&vip) || !self.vips.contains(&vip))
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::sys::rtnl::{Address, Change, Link};

    use super::*;
    use crate::config::Vip;
    use crate::config::tests::plain;

    #[test]
    fn a_local_server_is_reachable_only_with_direct_routing_to_a_vip_that_stays() {
        let [moves, stays, own, other] = [10, 11, 1, 2].map(|last| IpAddr::from([10, 0, 0, last]));
        let prefix = |address: IpAddr| format!("{address}/32").parse().unwrap();
        let mut host = HostSnapshot::default();
        host.apply(&Change::Link(Link { index: 2, name: "eth0".to_owned(), ..Link::default() }));
        for (link, address) in [(2, own), (2, moves), (2, stays), (1, stays)] {
            host.apply(&Change::Address(Address::new(link, prefix(address))));
        }
        let spec = plain("eth0", 51, [moves, stays].map(|vip| Vip::plain("eth0", prefix(vip))).into());
        let site = Site::new(&Balanced::default(), [&spec], &host);
        assert!(site.can_move(moves, other, true) && site.can_move(stays, own, false));
        for (vip, server, is_nat) in [
            (moves, own, false),
            (stays, own, true),
            (stays, stays, false),
            (stays, [127, 0, 0, 1].into(), false),
        ] {
            assert!(!site.can_move(vip, server, is_nat), "{vip} {server} {is_nat}");
        }
    }
}
