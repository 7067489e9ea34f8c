//! Prints virtual servers, their groups and their real servers.

use std::net::Ipv4Addr;

use super::health_checks::{opens_connection, print_check};
use super::{Writer, quote};
use crate::addr::{Endpoint, Family};
use crate::conf::model::{Check, Config, Global, GroupEntry, RealServer, Sorry, Target, VirtualServer};
use crate::conf::schema::virtual_server_keywords::{REAL_SERVER_ROWS, VIRTUAL_SERVER_ROWS};
use crate::ipvs::scheduler::{FLAGS, Scheduler};
use crate::ipvs::table::{Forward, Service, ServiceFlags, Tunnel, TunnelChecksum};

/// Prints all IPVS blocks.
pub(super) fn print(out: &mut Writer, config: &Config) {
    for g in &config.server_groups {
        out.block(format_args!("virtual_server_group {}", quote(&g.name)), |out| {
            g.entries.iter().for_each(|e| out.line(entry(&e.value)));
        });
    }
    config.virtual_servers.iter().for_each(|vs| virtual_server(out, vs, &config.global));
}

/// Formats ` PORT`, or nothing for port 0.
fn port(port: u16) -> String {
    if port == 0 { String::new() } else { format!(" {port}") }
}

fn family(f: Family) -> &'static str {
    match f {
        Family::Inet => "inet",
        Family::Inet6 => "inet6",
    }
}

fn entry(e: &GroupEntry) -> String {
    match e {
        GroupEntry::Range { first, last, port: p } if first == last => format!("{first}{}", port(*p)),
        GroupEntry::Range { first, last, port: p } => format!("{first}-{last}{}", port(*p)),
        GroupEntry::Mark { mark, family: Some(f) } => format!("fwmark {mark} {}", family(*f)),
        GroupEntry::Mark { mark, family: None } => format!("fwmark {mark}"),
    }
}

/// Prints a `virtual_server` block and its contents.
pub(super) fn virtual_server(out: &mut Writer, vs: &VirtualServer, global: &Global) {
    let title = match &vs.target.value {
        Target::Addr(e) => format!("{}{}", e.addr, port(e.port)),
        Target::Mark(mark) => format!("fwmark {mark}"),
        Target::Group(name) => format!("group {}", quote(name)),
    };
    out.block(format_args!("virtual_server {title}"), |out| {
        // The keywords that identify the service come before the scheduling options.
        ["protocol", "ip_family"].iter().for_each(|key| scheduling_keyword(out, key, vs));
        out.rows(VIRTUAL_SERVER_ROWS, vs, &VirtualServer::new(vs.target.clone()), |out, key| match key {
            "protocol" | "ip_family" => {}
            "real_server" => vs.real_servers.iter().for_each(|rs| real_server(out, rs, vs, global)),
            "sorry_server" => vs.sorry.iter().for_each(|s| sorry(out, s, *vs.forward)),
            _ => scheduling_keyword(out, key, vs),
        });
    });
}

fn scheduling_keyword(out: &mut Writer, key: &'static str, vs: &VirtualServer) {
    match key {
        "lb_algo" => out.word(key, &vs.scheduler),
        "lb_kind" => out.line(format_args!("{key} {}", forward(*vs.forward))),
        "protocol" if !matches!(*vs.target, Target::Mark(_)) || vs.protocol.is_written() => {
            out.line(format_args!("{key} {}", vs.protocol.value));
        }
        "ip_family" => {
            let servers = vs.real_servers.first().map_or(Family::Inet, |s| Family::of(s.endpoint.addr));
            let is_needed = match *vs.target {
                Target::Addr(_) => false,
                Target::Mark(_) => true,
                Target::Group(_) => vs.mark_family != servers,
            };
            if is_needed {
                out.word(key, family(vs.mark_family));
            }
        }
        "persistence_timeout" => vs.persistence.iter().for_each(|s| out.line(format_args!("{key} {}", **s))),
        "persistence_granularity" if *vs.granularity != Service::default_netmask(vs.family) => {
            match vs.family {
                Family::Inet => out.word(key, &Ipv4Addr::from(*vs.granularity).to_string()),
                Family::Inet6 => out.line(format_args!("{key} {}", *vs.granularity)),
            }
        }
        "ops" => out.flag(key, vs.flags.has(ServiceFlags::ONE_PACKET)),
        // The remaining keywords are scheduler flags, or defaults that are printed in each real server.
        _ => {
            let names = Scheduler::flags_of(&vs.scheduler).into_iter().zip(FLAGS);
            out.flag(key, names.into_iter().any(|(name, flag)| name == key && vs.flags.has(flag)));
        }
    }
}

fn sorry(out: &mut Writer, s: &Sorry, defaults: Forward) {
    out.line(format_args!("sorry_server {}{}", s.endpoint.addr, port(s.endpoint.port)));
    method(out, "sorry_server_lvs_method", *s.forward, defaults);
    out.flag("sorry_server_inhibit", s.inhibit.value);
}

/// Prints a forwarding method that differs from the virtual server's.
fn method(out: &mut Writer, key: &str, f: Forward, defaults: Forward) {
    if f != defaults {
        out.line(format_args!("{key} {}", forward(f)));
    }
}

fn forward(f: Forward) -> String {
    let checksum = |c| match c {
        TunnelChecksum::None => "nocsum",
        TunnelChecksum::Full => "csum",
        TunnelChecksum::Remote => "remcsum",
    };
    match f {
        Forward::Masq => "NAT".to_owned(),
        Forward::Tunnel(Tunnel::Ipip) => "TUN".to_owned(),
        Forward::Tunnel(Tunnel::Gue { port: p, checksum: c }) => {
            format!("TUN type gue port {p} {}", checksum(c))
        }
        Forward::Tunnel(Tunnel::Gre { checksum: c }) => format!("TUN type gre {}", checksum(c)),
        // The kernel's internal methods cannot be configured.
        Forward::Route | Forward::Local | Forward::Bypass => "DR".to_owned(),
    }
}

fn real_server(out: &mut Writer, rs: &RealServer, vs: &VirtualServer, global: &Global) {
    let target = Endpoint { addr: rs.endpoint.addr, port: rs.written_port };
    let defaults = RealServer { alpha: vs.alpha, ..RealServer::new(target, *vs.forward) };
    // The defaults for checks. Those without a connection have no timeout keyword, so they inherit it from here.
    let mut check = Check::new(target);
    (check.interval, check.alpha, check.log_all_failures) =
        (vs.delay_loop, rs.alpha, global.log_all_failures);
    let common = rs.checks.iter().find(|c| !opens_connection(&c.kind)).map(|c| c.probe.timeout);
    check.probe.timeout = common.unwrap_or(check.probe.timeout);
    out.block(format_args!("real_server {}{}", target.addr, port(target.port)), |out| {
        out.rows(REAL_SERVER_ROWS, rs, &defaults, |out, key| match key {
            "weight" => {
                out.line(format_args!("{key} {}", rs.weight.value));
                method(out, "lvs_method", *rs.forward, *vs.forward);
            }
            "notify_up" => out.command(key, rs.notify_up.as_deref()),
            "notify_down" => out.command(key, rs.notify_down.as_deref()),
            "connect_timeout" => out.seconds(key, *check.probe.timeout, *Check::new(target).probe.timeout),
            _ => {}
        });
        rs.checks.iter().for_each(|c| print_check(out, c, &check, vs.virtualhost.as_ref()));
    });
}
