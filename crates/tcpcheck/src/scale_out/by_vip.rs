//! `--by-vip`: for two nodes that are both directors and real servers, each holding different VIPs.
//!
//! A service has all its real servers only on the node that holds its VIP. On the other node it has only the local server,
//! because packets would otherwise loop between the two directors.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{ServiceEntry, ServiceKey, Table};
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::Time;

/// The addresses of this node, and which VIPs it holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LocalVips {
    /// All local addresses.
    own: BTreeSet<IpAddr>,
    /// The addresses on interfaces that use ARP, which excludes `lo`.
    held: BTreeSet<IpAddr>,
    /// VIPs that recently arrived or left, each with the end of its transition period.
    moving: BTreeMap<IpAddr, Time>,
}

/// How long the previous holder may still have a VIP after it arrives here.
const ARRIVAL_PERIOD: Duration = Duration::from_secs(1);
/// How long clients may keep sending to this node after a VIP has left.
const DEPARTURE_PERIOD: Duration = Duration::from_millis(400);

impl LocalVips {
    /// Creates the state of a node with the addresses `own`, of which `held` are on interfaces that use ARP.
    pub(crate) fn new(own: BTreeSet<IpAddr>, held: BTreeSet<IpAddr>) -> Self {
        Self { own, held, moving: BTreeMap::new() }
    }

    /// Reads the current addresses from the kernel.
    pub(crate) fn read() -> anyhow::Result<Self> {
        let mut rtnl = Rtnl::open()?;
        let links = rtnl.links()?;
        let all = rtnl.addresses()?;
        let uses_arp = |link: u32| links.iter().any(|l| l.index == link && l.arp);
        let held = all.iter().filter(|a| uses_arp(a.link)).map(|a| a.prefix.addr).collect();
        Ok(Self::new(all.iter().map(|a| a.prefix.addr).collect(), held))
    }

    /// Applies newly read addresses. Returns true if they changed.
    pub(crate) fn update(&mut self, new: Self, now: Time) -> bool {
        let arrived = new.held.difference(&self.held).map(|vip| (*vip, now + ARRIVAL_PERIOD));
        let gone = self.held.difference(&new.held).map(|vip| (*vip, now + DEPARTURE_PERIOD));
        let mut moving = std::mem::take(&mut self.moving);
        moving.extend(arrived.chain(gone));
        let is_new = (&self.own, &self.held) != (&new.own, &new.held);
        *self = Self { moving, ..new };
        is_new
    }

    /// Returns when the next transition period ends.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.moving.values().min().copied()
    }

    /// Ends the transition periods that have expired. Returns true if there were any.
    pub(crate) fn tick(&mut self, now: Time) -> bool {
        let before = self.moving.len();
        self.moving.retain(|_, until| *until > now);
        self.moving.len() < before
    }

    /// Returns true if this node is the director for a VIP. A node that is one of `real_servers` always has the VIP on `lo`.
    pub(crate) fn directs(&self, vip: IpAddr, real_servers: &BTreeSet<IpAddr>) -> bool {
        self.held.contains(&vip) || self.own.contains(&vip) && self.own.is_disjoint(real_servers)
    }

    /// Returns all addresses of this node.
    pub(crate) fn addresses(&self) -> &BTreeSet<IpAddr> {
        &self.own
    }

    fn has(&self, vip: &Endpoint) -> bool {
        self.held.contains(&vip.addr)
    }

    fn is_own(&self, server: &Endpoint) -> bool {
        self.own.contains(&server.addr)
    }

    /// Returns true if [`Self::restrict`] leaves a real server in a service.
    pub(crate) fn admits(&self, key: &ServiceKey, server: &Endpoint) -> bool {
        let ServiceKey::Addr { vip, .. } = key else { return true };
        self.has(vip) || self.moving.contains_key(&vip.addr) || self.is_own(server)
    }

    /// Removes remote real servers from the services whose VIPs this node does not hold.
    ///
    /// A service left without servers is removed, because it would reject packets that the local stack can serve. While a VIP
    /// moves, both nodes send new clients to its new holder, because neither knows the other's newest connections. Fwmark
    /// services have no known VIP and are left to their firewall rules.
    pub(crate) fn restrict(&self, want: &mut Table, gone: &mut BTreeSet<ServiceKey>) {
        want.services.retain(|key, entry| {
            let ServiceKey::Addr { vip, .. } = key else { return true };
            match (self.moving.contains_key(&vip.addr), self.has(vip)) {
                (true, true) => prefer(entry, |server| self.is_own(server)),
                (true, false) => prefer(entry, |server| !self.is_own(server)),
                (false, true) => {}
                (false, false) => {
                    entry.servers.retain(|server, _| self.admits(key, server));
                    // The holder of the VIP has already chosen this node, and weight 0 would refuse its clients.
                    for server in entry.servers.values_mut() {
                        server.weight = server.weight.max(1);
                    }
                }
            }
            if entry.servers.is_empty() && !self.has(vip) {
                gone.insert(*key);
            }
            !gone.contains(key)
        });
    }

    /// Returns the services of `found` that reflect server health. Where the VIP is not held, a missing server may be up.
    pub(crate) fn conclusive(&self, found: &Table) -> Table {
        let is_here = |key: &ServiceKey| !matches!(key, ServiceKey::Addr { vip, .. } if !self.has(vip));
        let here = found.services.iter().filter(|(key, _)| is_here(key));
        Table { services: here.map(|(key, entry)| (*key, entry.clone())).collect() }
    }

    /// Prepares the table for shutdown, after which the VIPs may move. New clients go only to the local real server, if there is
    /// one. Existing connections continue.
    pub(crate) fn prepare_shutdown(&self, want: &mut Table) {
        let by_address = want.services.iter_mut().filter(|(key, _)| matches!(key, ServiceKey::Addr { .. }));
        by_address.for_each(|(_, entry)| prefer(entry, |server| self.is_own(server)));
    }
}

/// Gives all other servers weight 0 if one of the `wanted` servers is in service.
fn prefer(entry: &mut ServiceEntry, wanted: impl Fn(&Endpoint) -> bool) {
    if entry.servers.iter().any(|(endpoint, server)| wanted(endpoint) && server.weight > 0) {
        let others = entry.servers.iter_mut().filter(|(endpoint, _)| !wanted(endpoint));
        others.for_each(|(_, server)| server.weight = 0);
        entry.service.enable_fallback();
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;
    use lvs_core::ipvs::table::{Forward, Protocol, Server, Service, ServiceFlags};

    use super::*;

    fn vip(last: u8) -> ServiceKey {
        ServiceKey::Addr { protocol: Protocol::Tcp, vip: Endpoint::new([10, 0, 0, last], 80) }
    }

    fn table(keys: &[ServiceKey], servers: &[(u8, u32)]) -> Table {
        let server = |(last, weight): &(u8, u32)| {
            (Endpoint::new([10, 0, 0, *last], 80), Server::new(Forward::Route, *weight))
        };
        let entry = || ServiceEntry {
            service: Service::new("mh", Family::Inet),
            servers: servers.iter().map(server).collect(),
        };
        Table { services: keys.iter().map(|key| (*key, entry())).collect() }
    }

    /// Returns the addresses of node .1, which holds VIP .101 and has VIP .102 only on `lo`.
    fn local_vips() -> LocalVips {
        let set = |last: &[u8]| last.iter().map(|n| IpAddr::from([10, 0, 0, *n])).collect();
        LocalVips::new(set(&[1, 101, 102]), set(&[1, 101]))
    }

    #[test]
    fn only_the_vip_holder_has_all_servers() {
        let mark = ServiceKey::Mark { mark: 7, family: Family::Inet };
        let whole = table(&[vip(101), vip(102), mark], &[(1, 1), (2, 1)]);
        let (mut want, mut gone) = (whole.clone(), BTreeSet::new());
        local_vips().restrict(&mut want, &mut gone);
        let alone = table(&[vip(102)], &[(1, 1)]);
        assert_eq!(want.services[&vip(102)], alone.services[&vip(102)]);
        for key in [vip(101), mark] {
            assert_eq!(want.services[&key], whole.services[&key]);
        }
        assert!(gone.is_empty());
        assert_eq!(
            local_vips().conclusive(&whole).services.len(),
            2,
            "the service of VIP .102 is inconclusive"
        );
    }

    #[test]
    fn new_clients_go_to_new_holder_during_move() {
        let (mut now, at) = (local_vips(), |millis: u64| Time::from_nanos(millis * 1_000_000));
        let mut new = local_vips();
        new.held = [IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 102])].into();
        assert!(now.update(new.clone(), at(5000)) && !now.update(new, at(5100)));
        let weights = |local_vips: &LocalVips, last: u8, servers: &[(u8, u32)]| {
            let mut want = table(&[vip(last)], servers);
            local_vips.restrict(&mut want, &mut BTreeSet::new());
            want.services[&vip(last)].servers.values().map(|s| s.weight).collect::<Vec<_>>()
        };
        let both = [(1, 1), (2, 1)];
        assert_eq!(weights(&now, 102, &both), [1, 0], "the VIP has arrived");
        assert_eq!(weights(&now, 101, &both), [0, 1], "the VIP has left");
        assert_eq!(weights(&now, 102, &[(1, 0), (2, 1)]), [0, 1], "the local server is out of service");
        assert!(now.deadline() == Some(at(5400)) && now.tick(at(5400)) && !now.tick(at(5500)));
        assert_eq!((weights(&now, 102, &both), weights(&now, 101, &both)), (vec![1, 0], vec![1]));
        assert!(now.tick(at(6000)));
        assert_eq!(weights(&now, 102, &both), [1, 1]);
    }

    #[test]
    fn drained_local_server_accepts_the_clients_of_a_remote_vip() {
        let drained = [(1, 0), (2, 1)];
        let mut want = table(&[vip(101), vip(102)], &drained);
        local_vips().restrict(&mut want, &mut BTreeSet::new());
        assert_eq!(want.services[&vip(101)], table(&[vip(101)], &drained).services[&vip(101)]);
        assert_eq!(want.services[&vip(102)], table(&[vip(102)], &[(1, 1)]).services[&vip(102)]);
    }

    #[test]
    fn remote_vip_without_local_server_is_removed() {
        let (mut want, mut gone) = (table(&[vip(101), vip(102)], &[(2, 1)]), BTreeSet::new());
        local_vips().restrict(&mut want, &mut gone);
        assert_eq!((want, gone), (table(&[vip(101)], &[(2, 1)]), BTreeSet::from([vip(102)])));
    }

    #[test]
    fn shutdown_sends_new_clients_to_local_server() {
        let mut left = table(&[vip(101)], &[(1, 3), (2, 1)]);
        local_vips().prepare_shutdown(&mut left);
        let mut idle = table(&[vip(101)], &[(1, 3), (2, 0)]);
        idle.services.values_mut().for_each(|e| e.service.flags = ServiceFlags::SCHED_1);
        assert_eq!(left, idle);
        for servers in [&[(2, 1)][..], &[(1, 0), (2, 1)]] {
            let mut left = table(&[vip(101)], servers);
            local_vips().prepare_shutdown(&mut left);
            assert_eq!(left, table(&[vip(101)], servers), "no local server is in service");
        }
    }
}
