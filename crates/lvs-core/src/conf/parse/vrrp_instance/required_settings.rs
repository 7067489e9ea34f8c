//! Checks that an instance has a VRID, an interface and a usable VIP, and derives the settings that depend on several lines.

use std::time::Duration;

use super::auth_hmac;
use super::auth_pass::authentication;
use super::block::Draft;
use super::virtual_ipaddress::read_vips;
use crate::addr::{Family, Mac};
use crate::conf::At;
use crate::conf::model::{Instance, Peer, Vmac, VrrpVersion};
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::parse::values::byte;
use crate::conf::syntax::Stmt;
use crate::conf::validate::priority_and_preempt::{default_master_priority, preemption};
use crate::conf::validate::strict_mode;

/// Returns true if more than its VIPs would be lost with the instance. keepalived runs it in any case.
fn has_other_work(cx: &Context<'_>, instance: &Instance) -> bool {
    cx.grouped.contains(instance.name.as_str())
        || instance.excluded.len() + instance.routes.len() + instance.rules.len() > 0
        || instance.notify.commands().next().is_some()
}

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
    if d.out.addresses.is_empty() && !d.vips.is_empty() && !has_other_work(cx, &d.out) {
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
    default_master_priority(cx.findings, &mut d.out, d.has_priority);
    d.out.accept = d.accept.unwrap_or(At::assumed(true));
    strict_mode::enforce(cx.findings, &mut d.out, d.accept);
    preemption(cx.findings, &mut d.out);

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

impl Context<'_> {
    /// Parses a line of `unicast_peer`.
    pub(super) fn peer(&mut self, s: Stmt<'_>) -> Option<Peer> {
        let mut peer = Peer { addr: self.address(s, 0)?, min_ttl: None, max_ttl: None };
        let mut n = 1;
        while let Some(word) = s.get(n) {
            let slot = match word {
                "min_ttl" => &mut peer.min_ttl,
                "max_ttl" => &mut peer.max_ttl,
                other => {
                    let message = format!("'{other}' after a peer has no effect");
                    let help = "write one address per line, with min_ttl N and max_ttl N after it";
                    self.findings.warning("unknown-option", s.place(n), message).help(help);
                    n += 1;
                    continue;
                }
            };
            *slot = self.count(s, n + 1, 0..=255, Fallback::IGNORED).map(|v| byte(v).value);
            n += 2;
        }
        Some(peer)
    }
}

/// Reports a unicast instance without a usable peer. It uses multicast, as in keepalived.
fn require_unicast_peer(cx: &mut Context<'_>, d: &Draft<'_>, title: &str) {
    if !d.unicast.peers.is_empty() {
        return;
    }
    if let Some(peer) = d.peer {
        let message = format!(
            "{title} has unicast_peer, but no peer that it can reach: advertisements go to the multicast group"
        );
        let help = "write one address per line, in the same address family as the VIPs";
        cx.findings.recoverable_error("no-unicast-peer", peer, message).help(help);
    } else if let Some(place) = d.unicast_src {
        let message = format!("{title} has no unicast_peer: advertisements go to the multicast group");
        let help =
            "add unicast_peer { ADDRESS }, in the same address family as the VIPs, or write mcast_src_ip";
        cx.findings.warning("no-unicast-peer", place, message).help(help);
    }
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
        d.xmit_base = strict_mode::xmit_base(cx.findings, d.xmit_base);
    }
    d.out.vmac = Some(Vmac { xmit_base: d.xmit_base, ..vmac });
}

impl Context<'_> {
    /// Parses the `[[name] NAME] [MAC] [netlink_notify_msg] [group GROUP]` of `use_vmac`. keepalived before 2.3 treats
    /// `name` and `group` as interface names.
    fn vmac(&mut self, s: Stmt<'_>, family: Family, vrid: u8) -> Vmac {
        let mac = At::assumed(Mac::virtual_router(family, vrid));
        let mut out = Vmac { name: At::default(), mac, group: None, xmit_base: At::default() };
        let mut n = 1;
        while let Some(word) = s.get(n) {
            let place = s.place(n);
            match (word, parse_mac(word, vrid)) {
                ("name", _) => (out.name, n) = (Self::text(s, n + 1).unwrap_or_default(), n + 1),
                ("group", _) => (out.group, n) = (Self::text(s, n + 1), n + 1),
                // This option is meant for programs that monitor the parent interface.
                ("netlink_notify_msg", _) => {}
                (_, Some(found)) => out.mac = At::new(found, place),
                (_, None) if !out.name.is_written() => out.name = At::new(word.to_owned(), place),
                (_, None) => {
                    let message = format!("'{word}' is not a valid MAC address; the standard one is used");
                    let help =
                        "write six bytes such as 02:00:00:00:00:33, or five, to which the VRID is added";
                    self.findings.warning("bad-address", place, message).help(help);
                }
            }
            n += 1;
        }
        out
    }
}

/// Parses a MAC address of six bytes, or of five to which the VRID is appended.
fn parse_mac(text: &str, vrid: u8) -> Option<Mac> {
    let text = text.strip_suffix(':').unwrap_or(text);
    Mac::parse(text).or_else(|| Mac::parse(&format!("{text}:{vrid:x}")))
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

impl Context<'_> {
    /// Parses `advert_int`. It is rounded later, once the version is known.
    pub(super) fn advert_interval(&mut self, s: Stmt<'_>, to: &mut At<Duration>) {
        self.set_seconds(s, &(Duration::from_millis(10)..=Duration::from_secs(255)), to);
    }

    /// Rounds the interval: whole seconds for version 2, and centiseconds up to 40.95 s for version 3.
    fn round_advert_interval(&mut self, version: VrrpVersion, at: &mut At<Duration>) {
        let fitted = match version {
            VrrpVersion::V2 => Duration::from_secs((at.as_secs_f64().round() as u64).max(1)),
            VrrpVersion::V3 => {
                Duration::from_millis(((at.as_micros() as u64 + 5_000) / 10_000 * 10).min(40_950))
            }
        };
        if fitted == at.value {
            return;
        }
        let message = format!("advert_int {} becomes {} s", at.as_secs_f64(), fitted.as_secs_f64());
        let help = match version {
            VrrpVersion::V2 => {
                "version 2 supports only whole seconds; write a whole number, or use version 3"
            }
            VrrpVersion::V3 => "version 3 supports steps of 0.01 s up to 40.95 s",
        };
        self.findings.warning("advert-interval", at.place, message).help(help);
        at.value = fitted;
    }
}
