//! Prints instances, sync groups, and the `garp_group`, `track_group` and `static_*` blocks.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::IpAddr;

use super::addresses_and_routes::{address, route_or_rule, track_group_suffix};
use super::global_defs::version;
use super::{Writer, quote, seconds};
use crate::addr::Family;
use crate::conf::At;
use crate::conf::model::{
    Address, AuthHmac, Config, DEFAULT_STATIC_INTERFACE, DEFAULT_UNICAST_TTL, Garp, GarpGroup, Global,
    InitialState, Instance, LinkDelay, Notify, Peer, Reference, SyncGroup, Tracking, Unicast, Vmac,
    VrrpVersion, Weight,
};
use crate::conf::schema::top_level_keywords::GARP_GROUP_ROWS;
use crate::conf::schema::vrrp_instance_keywords::{INSTANCE_ROWS, MISC_INSTANCE_ROWS, NOTIFY_ROWS};

/// Prints the instances, sync groups, link delays, GARP and track groups, and static addresses, routes and rules.
pub(super) fn print(out: &mut Writer, config: &Config) {
    for i in &config.instances {
        instance(out, i, config);
    }
    config.sync_groups.iter().for_each(|g| sync_group(out, g, config));

    let delay = |d: &LinkDelay| format!("{} {} {}", quote(&d.interface), seconds(*d.down), seconds(*d.up));
    let delays: Vec<String> = config.link_delays.iter().map(delay).collect();
    list(out, "interface_up_down_delays", &delays);
    for g in &config.garp_groups {
        out.block("garp_group", |out| {
            out.rows(GARP_GROUP_ROWS, g, &GarpGroup::default(), |out, key| {
                let names: Vec<_> = g.interfaces.iter().map(|name| quote(name)).collect();
                list(out, key, if key == "interfaces" { &names } else { &[] });
            });
        });
    }

    for g in &config.track_groups {
        out.block(format_args!("track_group {}", quote(&g.name)), |out| members(out, &g.members));
    }
    if !config.static_addresses.is_empty() {
        let dev = config.global.default_interface.as_ref().map_or(DEFAULT_STATIC_INTERFACE, |d| d.as_str());
        out.block("static_ipaddress", |out| {
            for a in &config.static_addresses {
                out.line(address(&a.address, dev) + &track_group_suffix(a.track_group.as_ref()));
            }
        });
    }

    let routes: Vec<_> = config
        .static_routes
        .iter()
        .map(|r| route_or_rule(&r.words, r.family, r.no_track, r.track_group.as_ref()))
        .collect();
    list(out, "static_routes", &routes);
    let rules: Vec<_> = config
        .static_rules
        .iter()
        .map(|r| route_or_rule(&r.words, r.family, r.no_track, r.track_group.as_ref()))
        .collect();
    list(out, "static_rules", &rules);
}

/// Prints a block of lines; an empty block is not printed.
fn list(out: &mut Writer, title: &str, lines: &[String]) {
    if !lines.is_empty() {
        out.block(title, |out| lines.iter().for_each(|l| out.line(l)));
    }
}

/// Formats a weight as `N [reverse]`.
pub(super) fn weight(w: Weight) -> String {
    format!("{}{}", w.value, if w.reverse { " reverse" } else { "" })
}

/// Prints the `[all] SECONDS` of `garp_extra_if`.
pub(super) fn extra_if(out: &mut Writer, key: &str, g: &Garp, defaults: &Garp) {
    if (*g.extra_if, g.extra_all) != (*defaults.extra_if, defaults.extra_all) {
        let all = if g.extra_all { "all " } else { "" };
        out.line(format_args!("{key} {all}{}", seconds(*g.extra_if)));
    }
}

fn instance(out: &mut Writer, i: &Instance, config: &Config) {
    let global = &config.global;
    let mut defaults = Instance::new(i.name.clone(), global);
    if i.strict.value {
        // These instances never reply to a lower-priority advertisement, regardless of the setting.
        defaults.lower_prio_no_advert = At::assumed(true);
        defaults.garp.lower_prio_delay = i.garp.lower_prio_delay;
        defaults.garp.lower_prio_repeat = i.garp.lower_prio_repeat;
    }
    out.block(format_args!("vrrp_instance {}", quote(&i.name)), |out| {
        out.rows(INSTANCE_ROWS, i, &defaults, |out, key| {
            election_keyword(out, key, i, global);
            transport_keyword(out, key, i, global);
        });
        if let Some(auth) = &i.auth_hmac {
            print_auth_hmac(out, auth);
        }
        tracking(out, &i.track, config);
        notify(out, &i.notify, global);
        out.rows(MISC_INSTANCE_ROWS, i, &defaults, |_, _| ());
    });
}

/// Prints the election and address keywords that have custom syntax.
fn election_keyword(out: &mut Writer, key: &'static str, i: &Instance, global: &Global) {
    let dev = i.interface.as_ref().map_or("", |d| d.as_str());
    let addresses = |list: &[Address]| list.iter().map(|a| address(a, dev)).collect::<Vec<_>>();

    match key {
        "state" => out.word(key, if i.state.value == InitialState::Master { "MASTER" } else { "BACKUP" }),
        "virtual_router_id" => out.line(format_args!("{key} {}", i.vrid.value)),
        "priority" => out.line(format_args!("{key} {}", i.priority.value)),
        "advert_int" => out.line(format_args!("{key} {}", seconds(*i.advert_interval))),
        "native_ipv6" => {
            let is_needed = i.addresses.len() + i.unicast.as_ref().map_or(0, |u| u.peers.len()) > 0;
            out.flag(key, *i.family == Family::Inet6 && !is_needed);
        }
        "version" => {
            // IPv6 defaults to version 3.
            let defaults = if *i.family == Family::Inet6 { VrrpVersion::V3 } else { *global.version };
            out.value(key, version(*i.version), version(defaults));
        }
        "authentication" => {
            if let Some(auth) = &i.authentication {
                out.block(key, |out| {
                    out.line(if auth.ah { "auth_type AH" } else { "auth_type PASS" });
                    out.word("auth_pass", &String::from_utf8_lossy(&auth.password));
                });
            }
        }
        // `accept` is off by default in strict mode.
        "accept" => out.flag(key, *i.accept && *i.strict),
        "no_accept" => out.flag(key, !*i.accept && !*i.strict),
        "virtual_ipaddress" => list(out, key, &addresses(&i.addresses)),
        "virtual_ipaddress_excluded" => list(out, key, &addresses(&i.excluded)),
        "virtual_routes" => {
            let routes = i.routes.iter().map(|r| route_or_rule(&r.words, r.family, r.no_track, None));
            list(out, key, &routes.collect::<Vec<_>>());
        }
        "virtual_rules" => {
            let rules = i.rules.iter().map(|r| route_or_rule(&r.words, r.family, r.no_track, None));
            list(out, key, &rules.collect::<Vec<_>>());
        }
        _ => {}
    }
}

/// Prints the transport keywords that have custom syntax.
fn transport_keyword(out: &mut Writer, key: &'static str, i: &Instance, global: &Global) {
    match (key, &i.unicast) {
        ("unicast_src_ip", Some(_)) | ("mcast_src_ip", None) => {
            i.source.iter().for_each(|source| out.line(format_args!("{key} {}", source.value)));
        }
        ("mcast_dst_ip", _) => {
            let group: IpAddr = match *i.family {
                Family::Inet => (*global.mcast_group4).into(),
                Family::Inet6 => (*global.mcast_group6).into(),
            };
            out.value(key, *i.mcast_group, group);
        }
        ("use_vmac", _) => i.vmac.iter().for_each(|v| vmac(out, v)),
        ("vmac_xmit_base", _) => out.flag(key, i.vmac.as_ref().is_some_and(|v| *v.xmit_base)),
        ("garp_extra_if", _) => extra_if(out, key, &i.garp, &global.garp),
        (_, Some(u)) => unicast(out, key, u, *global.check_unicast_src),
        _ => {}
    }
}

fn vmac(out: &mut Writer, v: &Vmac) {
    // A generated name is derived again on parsing, but a MAC address can be printed only after a name.
    let mac = v.mac.is_written().then(|| v.mac.value.to_string());
    let name = (mac.is_some() || v.name.is_written()).then(|| quote(&v.name).to_string());
    let group = v.group.as_ref().map(|g| format!("group {}", quote(g)));
    let words = ["use_vmac".to_owned()].into_iter().chain(name).chain(mac).chain(group);
    out.line(words.collect::<Vec<String>>().join(" "));
}

fn unicast(out: &mut Writer, key: &'static str, u: &Unicast, check_src: bool) {
    match key {
        "unicast_peer" => list(out, key, &u.peers.iter().map(peer).collect::<Vec<_>>()),
        "unicast_ttl" => out.value(key, *u.ttl, DEFAULT_UNICAST_TTL),
        "check_unicast_src" => out.switch(key, *u.check_src, check_src),
        "unicast_fault_no_peer" => out.flag(key, *u.fault_no_peer),
        "old_unicast_checksum" => {
            if let Some(old) = u.old_checksum {
                out.line(format_args!("{key}{}", if *old { "" } else { " never" }));
            }
        }
        _ => {}
    }
}

fn peer(p: &Peer) -> String {
    let mut line = p.addr.value.to_string();
    for (key, ttl) in [("min_ttl", p.min_ttl), ("max_ttl", p.max_ttl)] {
        let _ = ttl.map(|n| write!(line, " {key} {n}"));
    }
    line
}

fn tracking(out: &mut Writer, t: &Tracking, config: &Config) {
    let script = |name: &str| config.scripts.iter().find(|s| *s.name == name).map(|s| *s.weight);
    let file = |name: &str| config.track_files.iter().find(|f| *f.name == name).map(|f| *f.weight);
    let process = |name: &str| config.track_processes.iter().find(|p| *p.name == name).map(|p| *p.weight);
    let bfd = |name: &str| config.bfd_sessions.iter().find(|b| *b.name == name).map(|b| *b.weight);
    references(out, "track_interface", &t.interfaces, |_| Some(Weight::default()));
    references(out, "track_script", &t.scripts, script);
    references(out, "track_file", &t.files, file);
    references(out, "track_process", &t.processes, process);
    references(out, "track_bfd", &t.bfd, bfd);
}

/// Prints the tracking blocks. A weight is omitted if it equals the item's own.
fn references(out: &mut Writer, title: &str, refs: &[Reference], own: impl Fn(&str) -> Option<Weight>) {
    let line = |r: &Reference| match own(&r.name) {
        Some(own) if own == *r.weight => quote(&r.name),
        Some(own) if own.reverse && !r.weight.reverse => {
            format!("{} weight {} noreverse", quote(&r.name), r.weight.value.value)
        }
        _ => format!("{} weight {}", quote(&r.name), weight(*r.weight)),
    };
    list(out, title, &refs.iter().map(line).collect::<Vec<_>>());
}

fn notify(out: &mut Writer, n: &Notify, global: &Global) {
    out.rows(NOTIFY_ROWS, n, &Notify::new(global), |out, key| match &n.deleted {
        Some(script) => out.command(key, Some(script)),
        None => out.flag(key, *n.says_deleted),
    });
}

fn members(out: &mut Writer, names: &[At<String>]) {
    list(out, "group", &names.iter().map(|n| quote(n)).collect::<Vec<_>>());
}

fn sync_group(out: &mut Writer, g: &SyncGroup, config: &Config) {
    out.block(format_args!("vrrp_sync_group {}", quote(&g.name)), |out| {
        members(out, &g.members);
        out.flag("sync_group_tracking_weight", *g.tracking_weight);
        tracking(out, &g.track, config);
        notify(out, &g.notify, &config.global);
    });
}

/// The text printed instead of an inline key. It is too short to be accepted as a key.
const PLACEHOLDER: &str = "REDACTED";

fn print_auth_hmac(out: &mut Writer, auth: &AuthHmac) {
    out.block("auth_hmac", |out| {
        for id in auth.keys.keys().chain(auth.key_files.keys()).collect::<BTreeSet<_>>() {
            let file = auth.key_files.get(id).map(|path| quote(&format!("file:{path}")));
            out.line(format_args!("key {id} {}", file.as_deref().unwrap_or(PLACEHOLDER)));
        }
        out.line(format_args!("active_key {}", auth.active_key));
        out.line(format_args!("mode {}", auth.mode.name()));
        match auth.time_window {
            Some(window) => out.line(format_args!("time_window {}", window.as_secs_f64().ceil())),
            None => out.line("anti_replay monotonic"),
        }
    });
}
