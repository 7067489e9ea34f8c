//! Finds out by ARP or neighbor discovery whether another host has the VIPs of a router.
//!
//! A router cannot hear its successor if a firewall drops VRRP, or if the two have a split brain.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::{Family, Mac, Prefix};
use lvs_core::sys::clock::sleep;
use lvs_core::sys::ethernet::channel::{Arp, ProbeChannel};
use lvs_core::sys::ethernet::{self, ParsedFrame};
use lvs_core::sys::rtnl::{Link, Rtnl};
use lvs_protocol::vrrpd::{Router, State};

use crate::commands::output::print_error;
use crate::host::snapshot::HostSnapshot;

/// The time that one search takes.
pub(super) const SEARCH_TIME: Duration = Duration::from_millis(100);
/// How often a search asks for each VIP.
const ROUNDS: u32 = 2;
/// The first VIPs of a large router stand for all, because switches limit the rate of ARP.
const MAX_VIPS_PER_ROUTER: usize = 16;

/// A VIP, and the interface on which to ask for it.
struct Target<'a> {
    vip: IpAddr,
    link: &'a Link,
    /// The virtual MAC address of the VIP, which a successor has too.
    virtual_mac: Option<Mac>,
}

/// A VIP, and the MAC address that an answer gives for it.
type Claim = (IpAddr, Mac);

/// Searches for other hosts that have the VIPs.
#[derive(Default)]
pub(super) struct OtherHolders {
    /// The channels by interface index. They stay open, because closing one is slow and would delay the undoing of a release.
    channels: BTreeMap<u32, ProbeChannel>,
    /// The answers that a switch gives on behalf of this host's virtual MAC addresses.
    echoes: BTreeSet<Claim>,
    /// True once a search has been impossible, as it is without CAP_NET_RAW.
    has_failed: bool,
}

impl OtherHolders {
    /// Prepares for the release of `routers`. An answer that a virtual MAC address gets already now proves no successor,
    /// unless the daemon has traced it to another master.
    pub(super) fn before_release(routers: &[Router]) -> Self {
        let mut holders = Self::default();
        let masters =
            routers.iter().filter(|router| router.state == State::Master && router.rivals.is_empty());
        let echoes = read_host().and_then(|host| {
            let mut targets: Vec<_> = masters.flat_map(|router| targets(router, &host)).collect();
            targets.retain(|target| target.virtual_mac.is_some());
            let mut claims = holders.ask(&targets, &host)?;
            claims.retain(|(_, mac)| targets.iter().any(|target| target.virtual_mac == Some(*mac)));
            Ok(claims)
        });
        // A later search reports the error, if one is needed.
        holders.echoes = echoes.unwrap_or_default();
        holders
    }

    /// Returns the `routers` that have a VIP for which no other host answers.
    pub(super) fn missing_for<'a>(&mut self, routers: Vec<&'a Router>) -> Vec<&'a Router> {
        if routers.is_empty() || self.has_failed {
            return routers;
        }
        self.search(&routers).unwrap_or_else(|e| {
            print_error(format!("warning: cannot ask whether another host has the VIPs: {e:#}"));
            self.has_failed = true;
            routers
        })
    }

    fn search<'a>(&mut self, routers: &[&'a Router]) -> Result<Vec<&'a Router>> {
        let host = read_host()?;
        let all: Vec<_> = routers.iter().flat_map(|router| targets(router, &host)).collect();
        let claims = &self.ask(&all, &host)? - &self.echoes;
        let own_macs = host.links().iter().filter_map(|link| link.mac).collect();

        let is_held = |router: &Router| are_held_elsewhere(&targets(router, &host), &claims, &own_macs);
        Ok(routers.iter().copied().filter(|router| !is_held(router)).collect())
    }

    /// Asks for each target, and returns the answers. This takes [`SEARCH_TIME`] unless there is no target.
    fn ask(&mut self, targets: &[Target<'_>], host: &HostSnapshot) -> Result<BTreeSet<Claim>> {
        if targets.is_empty() {
            return Ok(BTreeSet::new());
        }
        for Target { link, .. } in targets {
            if let Entry::Vacant(entry) = self.channels.entry(link.index) {
                if let Some(channel) = ProbeChannel::open(link, Arp::Replies)? {
                    entry.insert(channel);
                }
            }
        }
        // Earlier frames say nothing about who has the VIPs now.
        while self.channels.values().any(|channel| channel.receive().is_ok_and(|frames| !frames.is_empty())) {
        }

        let mut claims = BTreeSet::new();
        for _ in 0..ROUNDS {
            for target in targets {
                if let Some(channel) = self.channels.get(&target.link.index) {
                    // A query that cannot be sent, as on a link that is down, is one without an answer.
                    _ = channel.send(&query(channel, target.vip, host));
                }
            }
            sleep(SEARCH_TIME / ROUNDS);
            for frame in self.channels.values().flat_map(|channel| channel.receive().unwrap_or_default()) {
                if let ParsedFrame::Claim { addr, mac, .. } = frame {
                    claims.insert((addr, mac));
                }
            }
        }
        Ok(claims)
    }
}

fn read_host() -> Result<HostSnapshot> {
    Ok(HostSnapshot::read(&mut Rtnl::open()?)?)
}

/// Returns the VIPs of a router that are on an interface with ARP. The answers for those on a macvlan arrive on its parent.
fn targets<'a>(router: &Router, host: &'a HostSnapshot) -> Vec<Target<'a>> {
    let targets = router.addresses.iter().filter_map(|address| {
        let (vip, link) = (address.address.parse::<Prefix>().ok()?.addr, host.link(&address.interface)?);
        let parent = link.parent.filter(|_| link.kind.as_deref() == Some("macvlan"));
        Some(match parent.and_then(|index| host.link_at(index)) {
            Some(parent) => Target { vip, link: parent, virtual_mac: link.mac },
            None => Target { vip, link, virtual_mac: None },
        })
    });
    targets.filter(|target| target.link.arp).take(MAX_VIPS_PER_ROUTER).collect()
}

/// Builds a query that changes no neighbor's entry for the VIP.
fn query(channel: &ProbeChannel, vip: IpAddr, host: &HostSnapshot) -> Vec<u8> {
    // A router with proxy ARP ignores an IPv4 probe. An IPv6 probe would make a successor give up an address that it still tests.
    match host.primary(channel.link, Family::Inet6, |address| address == vip) {
        Some(source) if vip.is_ipv6() => ethernet::cache_update_request(channel.mac, source, vip),
        _ => ethernet::address_probe(channel.mac, vip),
    }
}

/// Returns true if there are targets, and another host has answered for each of them.
fn are_held_elsewhere(targets: &[Target<'_>], claims: &BTreeSet<Claim>, own_macs: &BTreeSet<Mac>) -> bool {
    let is_held = |target: &Target<'_>| {
        let is_foreign = |mac: &Mac| !own_macs.contains(mac) || target.virtual_mac == Some(*mac);
        claims.iter().any(|(vip, mac)| *vip == target.vip && is_foreign(mac))
    };
    !targets.is_empty() && targets.iter().all(is_held)
}
