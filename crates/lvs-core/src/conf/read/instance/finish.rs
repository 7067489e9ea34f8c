//! Derives and validates the instance settings that depend on several lines.

use super::{Draft, auth_hmac, strict};
use crate::addr::Family;
use crate::conf::model::{InitialState, Instance, Vmac, VrrpVersion};
use crate::conf::read::instance::value::authentication;
use crate::conf::read::{At, Context};
use crate::conf::syntax::Stmt;

/// Completes an instance. Returns `None` if an error makes it unusable.
pub(super) fn finish(cx: &mut Context<'_>, mut d: Draft<'_>, stmt: Stmt<'_>) -> Option<Instance> {
    let title = format!("vrrp_instance {}", d.out.name.value);
    let Some(vrid) = d.vrid else {
        let message = format!("{title} has no valid virtual_router_id; it is left out");
        cx.block_error(
            "missing-vrid",
            stmt,
            stmt.place(0),
            message,
            "add a line: virtual_router_id N (1 to 255, the same on all routers of the instance)",
        );
        return None;
    };
    d.out.vrid = vrid;
    if !d.unicast.peers.is_empty() && d.out.interface.is_none() {
        d.out.interface = interface_of_vips(cx, &d, &title);
    }
    if d.out.interface.is_none() {
        let message = format!("{title} has no interface; it is left out");
        cx.block_error("missing-interface", stmt, stmt.place(0), message, "add a line: interface NAME");
        return None;
    }
    read_vips(cx, &mut d);
    select_family(cx, &mut d);
    if d.out.addresses.is_empty() && !d.vips.is_empty() {
        // A master without VIPs would keep the other router from serving them.
        let message = format!("{title} has no address that can be set; it is left out");
        let help = "fix the lines in its virtual_ipaddress";
        cx.block_error("no-address", stmt, d.vips[0].place(0), message, help);
        return None;
    }
    require_unicast_peer(cx, &d, &title);
    select_version(cx, &mut d);
    auth_hmac::read(cx, stmt, &mut d);
    authentication(cx, &mut d);
    default_master_priority(cx, &mut d);
    d.out.accept = d.accept.unwrap_or(At::assumed(true));
    strict::enforce(cx, &mut d);
    preemption(cx, &mut d);
    make_vmac(cx, &mut d);
    if !d.unicast.peers.is_empty() || d.unicast.fault_no_peer.value {
        d.out.unicast = Some(d.unicast);
    }
    Some(d.out)
}

/// Returns the first `dev` of the VIPs. Since keepalived 2.3, a unicast instance may omit `interface`.
fn interface_of_vips(cx: &mut Context<'_>, d: &Draft<'_>, title: &str) -> Option<At<String>> {
    let dev =
        |s: &Stmt<'_>| (1..s.len()).find(|n| s.get(n - 1) == Some("dev")).and_then(|n| Context::text(*s, n));
    let found = d.vips.iter().chain(&d.excluded).find_map(dev)?;
    let message = format!("{title} has no interface: it receives advertisements only on {}", found.value);
    cx.findings.warning("no-interface", found.place, message).help("add a line: interface NAME");
    Some(found)
}

fn read_vips(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let dev = At::assumed(d.out.interface.as_ref().map(|i| i.value.clone()).unwrap_or_default());
    d.out.addresses = d.vips.iter().filter_map(|s| cx.vip(*s, &dev, |_, _| None)).collect();
    d.out.excluded = d.excluded.iter().filter_map(|s| cx.vip(*s, &dev, |_, _| None)).collect();
    let mut seen = std::collections::HashMap::new();
    for a in &d.out.addresses {
        if let Some(first) = seen.insert(a.prefix.addr, a.prefix.place) {
            // Duplicates are kept, because other routers reject an advertisement whose address list differs from
            // theirs.
            let message = format!("{} is listed twice, and advertised twice", a.prefix.addr);
            let finding = cx.findings.warning("duplicate-vip", a.prefix.place, message);
            finding.related_location("first here", first).help("remove the line on all routers at once");
        }
    }
}

/// Takes the address family from the first VIP, and drops advertised addresses and peers of the other family.
fn select_family(cx: &mut Context<'_>, d: &mut Draft<'_>) {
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

fn select_version(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let is_ipv6 = d.out.family.value == Family::Inet6;
    let defaults = if is_ipv6 { VrrpVersion::V3 } else { cx.global.version.value };
    d.out.version = d.version.unwrap_or(At::assumed(defaults));
    if is_ipv6 && d.out.version.value == VrrpVersion::V2 {
        // Measured with keepalived 2.2.7 and 2.3.3: contrary to their manuals, whichever comes first wins.
        let (what, version) = if d.no_version_2 {
            ("uses version 3", VrrpVersion::V3)
        } else {
            (
                "uses it anyway, as keepalived does when the version line precedes the addresses",
                VrrpVersion::V2,
            )
        };
        let message = format!("version 2 is for IPv4: this IPv6 instance {what}");
        let help = "write version 3 on all routers of the instance at once";
        cx.findings.warning("ipv6-version", d.out.version.place, message).help(help);
        d.out.version.value = version;
    }
    cx.round_advert_interval(d.out.version.value, &mut d.out.advert_interval);
}

/// Leaves out an instance with `unicast_peer` but no usable peer. If it used multicast instead, there would be two masters:
/// the other routers send unicast.
fn require_unicast_peer(cx: &mut Context<'_>, d: &Draft<'_>, title: &str) {
    if !d.unicast.peers.is_empty() {
        return;
    }
    if let Some(peer) = d.peer {
        let message = format!("{title} has unicast_peer, but no peer that it can reach; it is left out");
        let help = "write one address per line, in the same address family as the VIPs";
        cx.findings.error("no-unicast-peer", peer, message).help(help);
    } else if let Some(place) = d.unicast_src {
        let message = format!("{title} has no unicast_peer: advertisements go to the multicast group");
        let help =
            "add unicast_peer { ADDRESS }, in the same address family as the VIPs, or write mcast_src_ip";
        cx.findings.warning("no-unicast-peer", place, message).help(help);
    }
}

/// `state MASTER` without a priority means priority 255 (measured with keepalived 2.2.7).
fn default_master_priority(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    if d.out.state.value == InitialState::Master && !d.has_priority {
        let message =
            "state MASTER without a priority means priority 255: master at once, without an election";
        let help = "write a priority from 1 to 254, higher than that of the other routers";
        cx.findings.warning("master-255", d.out.state.place, message.to_owned()).help(help);
        d.out.priority = At::assumed(255);
    }
}

fn preemption(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let master = d.out.state.value == InitialState::Master;
    if !d.out.preempt.value && (master || d.out.priority.value == 255) {
        let (why, help) = if d.out.priority.value == 255 {
            ("priority 255", "write a priority below 255")
        } else {
            ("state MASTER", "write state BACKUP on all routers of the group")
        };
        let message =
            format!("nopreempt has no effect with {why}: after a failure this router takes over again");
        cx.findings.warning("master-nopreempt", d.out.preempt.place, message).help(help);
        d.out.preempt = At::assumed(true);
    }
    if d.out.preempt_delay.is_zero() {
        return;
    }
    let place = d.out.preempt_delay.place;
    if master {
        let message = "preempt_delay has no effect with state MASTER: it takes over at once".to_owned();
        cx.findings.warning("master-preempt-delay", place, message).help("write state BACKUP");
    } else if !d.out.preempt.value {
        let message = "preempt_delay has no effect with nopreempt: it never takes over".to_owned();
        cx.findings.warning("no-effect", place, message).help("remove one of the two lines");
    } else {
        return;
    }
    d.out.preempt_delay = At::default();
}

fn make_vmac(cx: &mut Context<'_>, d: &mut Draft<'_>) {
    let Some(s) = d.vmac else {
        if d.xmit_base.value {
            let message = "vmac_xmit_base without use_vmac has no effect".to_owned();
            cx.findings.warning("no-effect", d.xmit_base.place, message).help("add use_vmac");
        }
        return;
    };
    let vmac = cx.vmac(s, d.out.family.value, d.out.vrid.value);
    // Any unicast keyword triggers this, even if advertisements end up being multicast (measured).
    let unicast = d.peer.or(d.unicast_src).is_some();
    if unicast && !d.xmit_base.value && !d.out.strict.value {
        let message = "unicast with use_vmac needs vmac_xmit_base; it is set".to_owned();
        cx.findings.warning("unicast-vmac", s.place(0), message).help("add vmac_xmit_base");
        d.xmit_base = At::assumed(true);
    }
    if d.out.strict.value && d.xmit_base.value {
        d.xmit_base = strict::xmit_base(cx, d.xmit_base);
    }
    d.out.vmac = Some(Vmac { xmit_base: d.xmit_base, ..vmac });
}
