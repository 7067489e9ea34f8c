//! The rtnetlink client, which reads and changes links, addresses, routes, rules and neighbours.

use std::io;

use neli::consts::nl::NlmF;
use neli::consts::rtnl::Rtm;

use super::{Address, Flow, Link, MacvlanMode, Mute, Neighbour, Proxy, Route};
use crate::addr::{Family, Mac};
use crate::sys::netlink::{DumpEnd, Message, Netlink, NetlinkError, Request};

/// The limit on attempts of a netlink dump, which is repeated if the list changed while it was read.
const MAX_DUMP_ATTEMPTS: usize = 8;
/// Requests per write. A receive queue of the default size can hold an error for each of them.
const BATCH_SIZE: usize = 128;

/// An rtnetlink connection for reading and changing links, addresses, routes and rules.
pub struct Rtnl {
    pub(super) netlink: Netlink,
}

impl Rtnl {
    /// Opens the socket. Reading needs no privileges; changes need CAP_NET_ADMIN.
    pub fn open() -> io::Result<Self> {
        Ok(Self { netlink: Netlink::route()? })
    }

    /// Returns all interfaces of this network namespace.
    pub fn links(&mut self) -> Result<Vec<Link>, NetlinkError> {
        self.list(Rtm::Getlink, &Link::at(0), |m| Link::decode(m.body))
    }

    /// Returns the interface with this name, if it exists.
    pub fn link(&mut self, name: &str) -> Result<Option<Link>, NetlinkError> {
        Ok(self.links()?.into_iter().find(|l| l.name == name))
    }

    /// Returns the interface with this index.
    ///
    /// # Errors
    /// ENODEV if it does not exist.
    pub fn link_at(&mut self, index: u32) -> Result<Option<Link>, NetlinkError> {
        let response = self.netlink.request(u16::from(Rtm::Getlink), NlmF::empty(), &Link::at(index))?;
        Ok(response.and_then(|body| Link::decode(&body)))
    }

    /// Sets an interface up or down.
    pub fn set_up(&mut self, link: u32, up: bool) -> Result<(), NetlinkError> {
        self.change(Rtm::Newlink, NlmF::empty(), &Link::switch(link, up))
    }

    /// Changes a sysctl of an interface without /proc/sys. Returns false if netlink cannot change that sysctl.
    pub(crate) fn set_sysctl(&mut self, interface: &str, family: Family, name: &str, value: i32) -> bool {
        Link::sysctl(interface, family, name, value)
            .is_some_and(|b| self.change(Rtm::Setlink, NlmF::empty(), &b).is_ok())
    }

    /// Creates a virtual interface of a kind such as `ipip` or `dummy`; the kernel loads its module. Fails with EEXIST
    /// if loading the module created an interface of this name, as tunnel modules do.
    pub fn add_link(&mut self, name: &str, kind: &str) -> Result<(), NetlinkError> {
        self.change(Rtm::Newlink, NlmF::CREATE | NlmF::EXCL, &Link::create(name, kind))
    }

    /// Creates a macvlan with this MAC address, link group and mode on the interface `parent`.
    pub fn create_macvlan(
        &mut self,
        name: &str,
        parent: u32,
        mac: Mac,
        group: u32,
        mode: MacvlanMode,
    ) -> Result<(), NetlinkError> {
        self.change(Rtm::Newlink, NlmF::CREATE | NlmF::EXCL, &Link::macvlan(name, parent, mac, group, mode))
    }

    /// Installs a root qdisc that drops all outgoing packets of an interface, including those that the kernel
    /// generates. The interface still receives packets.
    pub fn silence(&mut self, link: u32) -> Result<(), NetlinkError> {
        self.change(Rtm::Newqdisc, NlmF::CREATE | NlmF::REPLACE, &Link::blackhole(link))
    }

    /// Undoes [`Rtnl::silence`]. Fails with EINVAL if the interface was not silenced.
    pub fn unsilence(&mut self, link: u32) -> Result<(), NetlinkError> {
        self.change(Rtm::Delqdisc, NlmF::empty(), &Link::blackhole(link))
    }

    /// Removes a virtual link.
    pub fn remove_link(&mut self, link: u32) -> Result<(), NetlinkError> {
        self.change(Rtm::Dellink, NlmF::empty(), &Link::at(link))
    }

    /// Returns all IPv4 and IPv6 addresses.
    pub fn addresses(&mut self) -> Result<Vec<Address>, NetlinkError> {
        self.list(Rtm::Getaddr, &Address::query(), |m| Address::decode(m.body))
    }

    /// Returns the routes of a family from all tables. A multipath route appears once for each next hop.
    pub fn routes(&mut self, family: Family) -> Result<Vec<Route>, NetlinkError> {
        self.list(Rtm::Getroute, &Route::query(family), |m| Route::decode_each(m.body))
    }

    /// Adds an address. Fails with EEXIST if the interface already has it.
    pub fn add_address(&mut self, address: &Address) -> Result<(), NetlinkError> {
        self.change(Rtm::Newaddr, NlmF::CREATE | NlmF::EXCL, &address.encode())
    }

    /// Like [`Self::add_address`], and marks the address with a protocol number unless that is 0. Linux before 5.18 ignores
    /// the number.
    pub fn add_marked_address(&mut self, address: &Address, protocol: u8) -> Result<(), NetlinkError> {
        self.change(Rtm::Newaddr, NlmF::CREATE | NlmF::EXCL, &address.encode_with_protocol(Some(protocol)))
    }

    /// Returns the addresses that are marked with this protocol number.
    pub fn marked_addresses(&mut self, protocol: u8) -> Result<Vec<Address>, NetlinkError> {
        self.list(Rtm::Getaddr, &Address::query(), |m| {
            if Address::decode_protocol(m.body)? == protocol { Address::decode(m.body) } else { None }
        })
    }

    /// Adds addresses in batches, and calls `on_error` with the index of each that fails.
    pub fn add_addresses(
        &mut self,
        all: &[Address],
        on_error: impl FnMut(usize, NetlinkError),
    ) -> Result<(), NetlinkError> {
        self.change_each(Rtm::Newaddr, NlmF::CREATE | NlmF::EXCL, all, Address::encode, on_error)
    }

    /// Removes an address. Fails with EADDRNOTAVAIL if the interface does not have it.
    pub fn remove_address(&mut self, address: &Address) -> Result<(), NetlinkError> {
        self.change(Rtm::Deladdr, NlmF::empty(), &address.encode())
    }

    /// Adds a route. Fails with EEXIST if it already exists.
    pub fn add_route(&mut self, route: &Route) -> Result<(), NetlinkError> {
        self.change(Rtm::Newroute, NlmF::CREATE | NlmF::EXCL, &route.encode())
    }

    /// Removes a route. Fails with ESRCH if it does not exist.
    pub fn remove_route(&mut self, route: &Route) -> Result<(), NetlinkError> {
        self.change(Rtm::Delroute, NlmF::empty(), &route.encode())
    }

    /// Removes routes in batches, and ignores errors for individual routes.
    pub fn remove_routes(&mut self, all: &[Route]) -> Result<(), NetlinkError> {
        self.change_each(Rtm::Delroute, NlmF::empty(), all, Route::encode, |_, _| {})
    }

    /// Adds a routing rule that drops the TCP packets that this host sends from an address and port. Fails with EEXIST
    /// if the rule already exists.
    pub fn mute(&mut self, rule: &Mute) -> Result<(), NetlinkError> {
        self.change(Rtm::Newrule, NlmF::CREATE | NlmF::EXCL, &rule.encode())
    }

    /// Removes a routing rule that drops this host's TCP packets from an address and port. Fails with ENOENT if the
    /// rule does not exist.
    pub fn unmute(&mut self, rule: &Mute) -> Result<(), NetlinkError> {
        self.change(Rtm::Delrule, NlmF::empty(), &rule.encode())
    }

    /// Returns the rules that [`Rtnl::mute`] has added, in this process or another.
    pub fn mutes(&mut self, family: Family) -> Result<Vec<Mute>, NetlinkError> {
        self.list(Rtm::Getrule, &Mute::query(family), |m| Mute::decode(m.body))
    }

    /// Returns the neighbour table entries that have a MAC address.
    pub fn neighbours(&mut self, family: Family) -> Result<Vec<Neighbour>, NetlinkError> {
        self.list(Rtm::Getneigh, &Neighbour::query(family), |m| Neighbour::decode(m.body))
    }

    /// Returns the proxy ARP or proxy NDP entries.
    pub fn proxies(&mut self, family: Family) -> Result<Vec<Proxy>, NetlinkError> {
        self.list(Rtm::Getneigh, &Proxy::query(family), |m| Proxy::decode(m.body))
    }

    /// Removes a proxy entry. Fails with ENOENT if it does not exist.
    pub fn remove_proxy(&mut self, proxy: &Proxy) -> Result<(), NetlinkError> {
        self.change(Rtm::Delneigh, NlmF::empty(), &proxy.encode())
    }

    /// Returns the route that the kernel would use to reach an address.
    pub fn route_to(&mut self, to: std::net::IpAddr) -> Result<Option<Route>, NetlinkError> {
        self.lookup_route(&Flow { to, from: None, on: None })
    }

    /// Returns the route that the kernel would choose for a packet, like `ip route get`.
    ///
    /// If the reverse path filter would drop the packet, Linux 6.12 fails with EXDEV, and logs and counts it as a
    /// martian. Linux 7.2 fails with EINVAL for every incoming packet that it would not accept.
    pub fn lookup_route(&mut self, flow: &Flow) -> Result<Option<Route>, NetlinkError> {
        let response = self.netlink.request(u16::from(Rtm::Getroute), NlmF::empty(), &flow.query())?;
        Ok(response.and_then(|body| Route::decode(&body)))
    }

    /// Sends a change request and waits for its acknowledgement.
    fn change(&mut self, kind: Rtm, flags: NlmF, body: &[u8]) -> Result<(), NetlinkError> {
        self.netlink.request(u16::from(kind), flags, body).map(|_| ())
    }

    /// Sends one request per item, in batches. After an `Err`, it is unknown which were applied.
    fn change_each<T>(
        &mut self,
        kind: Rtm,
        flags: NlmF,
        all: &[T],
        encode: impl Fn(&T) -> Vec<u8>,
        mut on_error: impl FnMut(usize, NetlinkError),
    ) -> Result<(), NetlinkError> {
        let request = |one| Request { kind: kind.into(), flags, body: encode(one) };
        for (n, some) in all.chunks(BATCH_SIZE).enumerate() {
            let batch: Vec<Request> = some.iter().map(request).collect();
            self.netlink.send_batch(&batch, |at, why| on_error(n * BATCH_SIZE + at, why))?;
        }
        Ok(())
    }

    pub(super) fn list<T, I: IntoIterator<Item = T>>(
        &mut self,
        kind: Rtm,
        body: &[u8],
        decode: impl Fn(Message<'_>) -> I,
    ) -> Result<Vec<T>, NetlinkError> {
        let mut found = Vec::new();
        for _ in 0..MAX_DUMP_ATTEMPTS {
            found.clear();
            let end = self.netlink.dump(u16::from(kind), body, |m| found.extend(decode(m)))?;
            if end == DumpEnd::Complete {
                break;
            }
        }
        Ok(found)
    }
}
