//! Decides whether `--fix` must leave an address on its NIC because the host or the cluster depends on it.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::shell::word;
use lvs_core::sys::sysctl::Key;

use crate::cluster::expected::Expected;
use crate::firewall::MarkRule;
use crate::host::{Address, HostState, Nic, Route};
use crate::observe::Observed;

/// Why `--fix` leaves an address on its NIC.
pub(super) struct KeepReason {
    pub(super) why: String,
    /// A command that the administrator must run before removing the address manually.
    pub(super) before: Option<String>,
    /// True if this host is the VIP's master, so the address must not be removed even manually.
    pub(super) master: bool,
}

/// Returns why `held` must not be removed automatically, or `None` if nothing depends on it.
pub(super) fn reason(
    host: &HostState,
    expected: &Expected,
    observed: &Observed,
    held: &Address,
) -> Option<KeepReason> {
    let (device, prefix) = (&held.device, held.prefix);
    if let Some(evidence) = director(host, observed, held) {
        let master = host.is_master_for(prefix.addr, &expected.director_vips);
        let also = if master { "too" } else { "after all" };
        let why = format!("{evidence}, so this host looks like a director; if it is a real server {also}");
        return Some(KeepReason { why, before: None, master });
    }

    let keep = |why, before| Some(KeepReason { why, before, master: false });
    let nic_address = NicAddress::of(host, expected, held);
    if let Some(other) = nic_address.dependent_secondary() {
        let why = format!(
            "{} would be removed with it, because promote_secondaries is 0 for {device}",
            other.prefix
        );
        let set = word(&format!("{}=1", Key::conf(Family::Inet, device, "promote_secondaries"))).into_owned();
        return keep(why, Some(format!("sysctl -w {set}")));
    }

    if nic_address.is_only() {
        let why = format!(
            "it is the only address or network of {device} (is it a VIP at all?), so first give {device} another one"
        );
        return keep(why, Some(format!("ip address add RIP/{} dev {}", prefix.len, word(device))));
    }

    if let Some(route) = nic_address.dependent_route() {
        let why = format!(
            "the route to {} through {device} would be removed with it, so replace that route first",
            route.to
        );
        let replace = format!("ip route replace {} via ROUTER dev {} src RIP", route.to, word(device));
        return keep(why, Some(replace));
    }

    let why = format!("it is the main address of {device}, the sender of this host's own connections");
    nic_address.is_first().then(|| keep(why, None)).flatten()
}

/// Returns the evidence, if any, that this host is a director for the address.
fn director(host: &HostState, observed: &Observed, held: &Address) -> Option<String> {
    if let Some(daemon) = host.director_daemons.first() {
        return Some(format!("{daemon} runs here"));
    }
    let addr = held.prefix.addr;
    if host.addresses_of(addr).any(|held| host.lacks_arp(&held.device)) {
        return None;
    }
    if observed.ipvs_error.is_some() {
        return Some("IPVS is loaded here, with a table that cannot be read".to_owned());
    }
    observed.ipvs_table.services.keys().find_map(|key| match *key {
        ServiceKey::Addr { vip, .. } => {
            (vip.addr == addr).then(|| format!("IPVS here has a service for {addr}"))
        }
        ServiceKey::Mark { mark, family } => (family == Family::of(addr)
            && may_get_mark(observed, addr, mark))
        .then(|| format!("IPVS here has a service by firewall mark {mark}")),
    })
}

/// Returns true if packets for `addr` may get `mark`. Unlistable rules and named sets count as a match.
fn may_get_mark(observed: &Observed, addr: IpAddr, mark: u32) -> bool {
    let sets_mark = |marking: &MarkRule| marking.mark == mark && marking.applies_to(addr) != Some(false);
    observed.rules.as_ref().is_none_or(|rules| rules.marks.iter().any(sets_mark))
}

/// An address on a NIC, with the NIC's other addresses of the same family that are not VIPs or link-local.
struct NicAddress<'a> {
    host: &'a HostState,
    held: &'a Address,
    others: Vec<&'a Address>,
}

impl<'a> NicAddress<'a> {
    fn of(host: &'a HostState, expected: &Expected, held: &'a Address) -> Self {
        let is_own_address = |other: &&Address| {
            other.device == held.device
                && other.prefix.addr.is_ipv4() == held.prefix.addr.is_ipv4()
                && !is_link_local(other.prefix.addr)
                && !expected.vips.iter().any(|vip| vip.addr == other.prefix.addr)
        };
        Self { host, held, others: host.addresses.iter().filter(is_own_address).collect() }
    }

    /// Returns true if removing the address leaves the NIC without an address or without a subnet.
    fn is_only(&self) -> bool {
        let network = |held: &Address| !held.prefix.is_host();
        self.others.is_empty() || (network(self.held) && !self.others.iter().any(|other| network(other)))
    }

    /// Returns true if this is the NIC's first IPv4 address, the default source. IPv6 uses RFC 6724 instead.
    fn is_first(&self) -> bool {
        let is_on_device = |other: &&Address| other.device == self.held.device && other.prefix.addr.is_ipv4();
        self.host.addresses.iter().find(is_on_device) == Some(self.held)
    }

    /// Returns a secondary address that the kernel would remove along with this one.
    fn dependent_secondary(&self) -> Option<&Address> {
        // Either `all` or the interface can enable promotion (IN_DEV_PROMOTE_SECONDARIES).
        let promotes =
            |nic: &Nic| nic.settings.promotes_secondaries.max(self.host.all.promotes_secondaries) != 0;
        if self.held.secondary || self.host.nic(&self.held.device).is_some_and(promotes) {
            return None;
        }
        let same = |other: &&&Address| {
            other.secondary
                && other.prefix.len == self.held.prefix.len
                && other.prefix.contains(self.held.prefix.addr)
        };
        self.others.iter().find(same).copied()
    }

    /// Returns a route that uses this address as its source, or whose gateway is reachable only through its subnet.
    fn dependent_route(&self) -> Option<&Route> {
        let held = self.held;
        self.host.routes.iter().filter(|route| route.device == held.device && !route.by_kernel).find(
            |route| {
                let only_via_subnet = |gateway| {
                    held.prefix.contains(gateway)
                        && !self.others.iter().any(|other| other.prefix.contains(gateway))
                };
                route.source == Some(held.prefix.addr) || route.gateway.is_some_and(only_via_subnet)
            },
        )
    }
}

fn is_link_local(addr: IpAddr) -> bool {
    matches!(addr, IpAddr::V6(addr) if addr.segments()[0] & 0xffc0 == 0xfe80)
}
