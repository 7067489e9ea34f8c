//! Checks that an instance has a VRID, an interface and a usable VIP, and completes it.

use super::address_family::select_family;
use super::auth_hmac;
use super::auth_pass::authentication;
use super::block::Draft;
use super::unicast_peer::require_unicast_peer;
use super::use_vmac::make_vmac;
use super::version_and_advert_int::select_version;
use super::virtual_ipaddress::read_vips;
use crate::conf::At;
use crate::conf::model::Instance;
use crate::conf::parse::context::Context;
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
