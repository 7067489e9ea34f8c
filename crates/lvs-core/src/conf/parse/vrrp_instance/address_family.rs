//! Selects IPv4 or IPv6 for an instance.

use super::block::Draft;
use crate::addr::Family;
use crate::conf::At;
use crate::conf::parse::context::Context;

/// Takes the address family from the first VIP, and drops advertised addresses and peers of the other family.
pub(super) fn select_family(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let peer = d.unicast.peers.first().map(|p| At::new(Family::of(p.addr.value), p.addr.place));
    let vip = d.out.addresses.first().map(|a| At::new(Family::of(a.prefix.addr), a.prefix.place));
    // Without an IPv6 address there would be nothing to advertise.
    let only_v4 = vip.is_some() && d.out.addresses.iter().all(|a| a.prefix.addr.is_ipv4());
    let native = d.native.filter(|_| !only_v4).map(|place| At::new(Family::Inet6, place));
    let family = native.or(vip).or(peer).unwrap_or(At::assumed(Family::Inet));
    d.out.family = family;
    let other = match family.value {
        Family::Inet => "IPv4",
        Family::Inet6 => "IPv6",
    };
    d.out.addresses.retain(|a| {
        let fits = Family::of(a.prefix.addr) == family.value;
        if !fits {
            let message =
                format!("the instance uses {other}: {} cannot be advertised and is skipped", a.prefix.addr);
            let help = "move it to virtual_ipaddress_excluded, or into an instance of its own";
            cx.findings
                .warning("mixed-families", a.prefix.place, message)
                .help(help)
                .related_location("the family comes from here", family.place);
        }
        fits
    });
    d.unicast.peers.retain(|p| {
        let fits = Family::of(p.addr.value) == family.value;
        if !fits {
            let message = format!("the instance uses {other}: the peer {} is skipped", p.addr.value);
            let finding = cx.findings.warning("mixed-families", p.addr.place, message);
            finding
                .help("write the peer's address of that family")
                .related_location("the family comes from here", family.place);
        }
        fits
    });
    d.out.mcast_group = match d.group {
        Some(group) if Family::of(group.value) == family.value => group,
        _ => At::assumed(match family.value {
            Family::Inet => cx.global.mcast_group4.value.into(),
            Family::Inet6 => cx.global.mcast_group6.value.into(),
        }),
    };
}
