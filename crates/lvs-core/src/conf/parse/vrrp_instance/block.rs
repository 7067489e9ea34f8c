//! Reads the lines of a `vrrp_instance` block into a [`Draft`].

use std::net::IpAddr;

use super::required_settings;
use crate::conf::model::{DEFAULT_UNICAST_TTL, InitialState, Instance, SyncDaemon, Unicast, VrrpVersion};
use crate::conf::parse::context::Context;
use crate::conf::parse::fallback::Fallback;
use crate::conf::parse::values::{byte, name, off, on};
use crate::conf::schema::vrrp_instance_keywords::{INSTANCE_ROWS, MISC_INSTANCE_ROWS};
use crate::conf::schema::{Block, block_names};
use crate::conf::syntax::Stmt;
use crate::conf::{At, Place};

/// A partly read instance, with the values that depend on other lines.
pub(super) struct Draft<'t> {
    pub(super) out: Instance,
    pub(super) vrid: Option<At<u8>>,
    /// Whether there is a `priority` line, even an invalid one.
    pub(super) has_priority: bool,
    pub(super) auth: Option<Stmt<'t>>,
    pub(super) vips: Vec<Stmt<'t>>,
    pub(super) excluded: Vec<Stmt<'t>>,
    pub(super) unicast: Unicast,
    /// The first line of `unicast_peer`.
    pub(super) peer: Option<Place>,
    pub(super) unicast_src: Option<Place>,
    pub(super) accept: Option<At<bool>>,
    pub(super) group: Option<At<IpAddr>>,
    pub(super) vmac: Option<Stmt<'t>>,
    pub(super) xmit_base: At<bool>,
    pub(super) version: Option<At<VrrpVersion>>,
    /// True if IPv6 was selected by `native_ipv6` or before the `version 2` line. The instance then uses version 3.
    pub(super) no_version_2: bool,
    /// The location of a `native_ipv6` that precedes all addresses and peers, and so forces IPv6.
    pub(super) native: Option<Place>,
}

/// Reads a `vrrp_instance` block.
pub(in crate::conf::parse) fn read(cx: &mut Context<'_>, stmt: Stmt<'_>) -> Option<Instance> {
    let keywords = block_names::keywords(block_names::INSTANCE);
    let mut draft = Draft::new(cx, stmt);
    for s in cx.statements(stmt, keywords) {
        line(cx, s.key, s.stmt, &mut draft, keywords);
    }
    required_settings::finish(cx, draft, stmt)
}

fn line<'t>(cx: &mut Context<'_>, key: &str, s: Stmt<'t>, d: &mut Draft<'t>, keywords: &Block) {
    let read = cx.row(INSTANCE_ROWS, key, s, &mut d.out)
        || cx.row(MISC_INSTANCE_ROWS, key, s, &mut d.out)
        || election_keyword(cx, key, s, d)
        || transport_keyword(cx, key, s, d)
        || cx.tracking(key, s, &mut d.out.track)
        || cx.notify(key, s, &mut d.out.notify)
        || misc_keyword(cx, key, s, &mut d.out);
    if !read {
        cx.assert_unused(key, keywords);
    }
}

fn election_keyword<'t>(cx: &mut Context<'_>, key: &str, s: Stmt<'t>, d: &mut Draft<'t>) -> bool {
    match key {
        "state" => {
            let states = [("MASTER", InitialState::Master), ("BACKUP", InitialState::Backup)];
            cx.set_choice(s, &states, &mut d.out.state);
        }
        "virtual_router_id" => {
            d.vrid = cx.count(s, 1, 1..=255, Fallback::Clause("it has no default")).map(byte);
        }
        "priority" => {
            d.has_priority = true;
            let fallback = Fallback::number(d.out.priority);
            d.out.priority = cx.count(s, 1, 1..=255, fallback).map_or(d.out.priority, byte);
        }
        "advert_int" => cx.advert_interval(s, &mut d.out.advert_interval),
        "native_ipv6" => {
            d.no_version_2 = true;
            d.native = Some(s.place(0)).filter(|_| d.vips.is_empty() && d.peer.is_none());
        }
        "version" if d.version.is_some() => cx.warn_repeated(s),
        "version" => {
            let fallback = Fallback::Named("the value of vrrp_version (for IPv6, 3)");
            d.version = cx.choice(s, 1, &[("2", VrrpVersion::V2), ("3", VrrpVersion::V3)], fallback);
            d.no_version_2 |= !d.vips.is_empty() || d.peer.is_some() || d.out.source.is_some();
        }
        "authentication" => d.auth = Some(s),
        "accept" => d.accept = Some(on(s)),
        "no_accept" => d.accept = Some(off(s)),
        "virtual_ipaddress" => d.vips.extend(s.children()),
        "virtual_ipaddress_excluded" => d.excluded.extend(s.children()),
        "virtual_routes" => d.out.routes.extend(s.children().filter_map(|s| cx.route(s))),
        "virtual_rules" => d.out.rules.extend(s.children().filter_map(|s| cx.rule(s))),
        _ => return false,
    }
    true
}

fn transport_keyword<'t>(cx: &mut Context<'_>, key: &str, s: Stmt<'t>, d: &mut Draft<'t>) -> bool {
    match key {
        "unicast_peer" => {
            for peer in s.children() {
                d.peer = d.peer.or(Some(peer.place(0)));
                let Some(peer) = cx.peer(peer) else { continue };
                // Measured with keepalived: TTL limits on any peer also reject senders that are not peers.
                if peer.min_ttl.or(peer.max_ttl).is_some() {
                    d.unicast.check_src = At::new(true, peer.addr.place);
                }
                d.unicast.peers.push(peer);
            }
        }
        "unicast_src_ip" | "mcast_src_ip" => {
            if let Some(addr) = cx.address(s, 1) {
                d.out.source = Some(addr);
            }
            if key == "unicast_src_ip" {
                d.unicast_src = Some(s.place(0));
            }
        }
        "unicast_ttl" => {
            let fallback = Fallback::number(d.unicast.ttl);
            d.unicast.ttl = cx.count(s, 1, 0..=255, fallback).map_or(d.unicast.ttl, byte);
        }
        "check_unicast_src" => cx.set_switch(s, &mut d.unicast.check_src),
        "unicast_fault_no_peer" => d.unicast.fault_no_peer = on(s),
        "old_unicast_checksum" => {
            d.unicast.old_checksum = Some(At::new(s.get(1) != Some("never"), s.place(0)));
        }
        "mcast_dst_ip" => d.group = cx.address(s, 1),
        // A later line without a name keeps the name of the one before.
        "use_vmac" if s.len() > 1 || d.vmac.is_none() => d.vmac = Some(s),
        "use_vmac" => {}
        "vmac_xmit_base" => d.xmit_base = on(s),
        "garp_extra_if" => cx.extra_if(s, &mut d.out.garp),
        _ => return false,
    }
    true
}

/// Reads the obsolete `lvs_sync_daemon_interface`, and skips `auth_hmac`.
fn misc_keyword(cx: &mut Context<'_>, key: &str, s: Stmt<'_>, out: &mut Instance) -> bool {
    match key {
        "lvs_sync_daemon_interface" => {
            // keepalived 2.2.7 uses sync ID 0 here, and a receiver with another ID would ignore it.
            let daemon = Context::text(s, 1).map(|interface| SyncDaemon {
                id: At::assumed(0),
                ..SyncDaemon::new(interface, out.name.clone())
            });
            let help = format!("write lvs_sync_daemon INTERFACE {} in global_defs", out.name.value);
            let message = match s.key() {
                "lvs_sync_daemon_interface" => "lvs_sync_daemon_interface is the old form of lvs_sync_daemon",
                _ => {
                    "keepalived does not know this misspelling of lvs_sync_daemon_interface; vrrpd does what was meant"
                }
            };
            cx.findings.note("old-keyword", s.place(0), message.to_owned()).help(help);
            let mut all = cx.global.sync_daemon.take();
            cx.set_sync_daemon(daemon, s, &mut all);
            cx.global.sync_daemon = all;
        }
        // Read once the rest of the instance is known.
        "auth_hmac" => {}
        _ => return false,
    }
    true
}

impl Draft<'_> {
    pub(in crate::conf) fn new(cx: &Context<'_>, stmt: Stmt<'_>) -> Self {
        let g = &cx.global;
        let unicast = Unicast {
            peers: Vec::new(),
            ttl: At::assumed(DEFAULT_UNICAST_TTL),
            check_src: At::assumed(g.check_unicast_src.value),
            fault_no_peer: At::default(),
            old_checksum: None,
        };
        Self {
            out: Instance::new(name(stmt), g),
            vrid: None,
            has_priority: false,
            auth: None,
            vips: Vec::new(),
            excluded: Vec::new(),
            unicast,
            peer: None,
            unicast_src: None,
            accept: None,
            group: None,
            vmac: None,
            xmit_base: At::default(),
            version: None,
            no_version_2: false,
            native: None,
        }
    }
}
