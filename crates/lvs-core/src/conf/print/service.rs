//! Virtual servers, their groups, real servers and checks.

use std::net::Ipv4Addr;
use std::time::Duration;

use super::{Writer, command_line, owner, quote};
use crate::addr::{Endpoint, Family};
use crate::conf::At;
use crate::conf::model::{
    Check, CheckKind, Config, Dns, FileCheck, Global, GroupEntry, Http, HttpVersion, Misc, RealServer,
    ReplyByte, Sorry, Target, Udp, Url, VirtualServer,
};
use crate::conf::print::vrrp::weight;
use crate::conf::schema::check::{CHECK_ROWS, HTTP_ROWS, MISC_ROWS, UDP_ROWS, URL_ROWS};
use crate::conf::schema::service::{REAL_SERVER_ROWS, VIRTUAL_SERVER_ROWS};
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
        rs.checks.iter().for_each(|c| self::check(out, c, &check, vs.virtualhost.as_ref()));
    });
}

fn opens_connection(kind: &CheckKind) -> bool {
    !matches!(kind, CheckKind::Misc(_) | CheckKind::File(_) | CheckKind::Bfd(_))
}

/// Prints a health check, omitting the values that `defaults` and `host` supply.
fn check(out: &mut Writer, c: &Check, defaults: &Check, host: Option<&At<String>>) {
    let title = match &c.kind {
        CheckKind::Tcp => "TCP_CHECK",
        CheckKind::Http(_) => "HTTP_GET",
        CheckKind::Ssl(_) => "SSL_GET",
        CheckKind::Misc(_) => "MISC_CHECK",
        CheckKind::Smtp(_) => "SMTP_CHECK",
        CheckKind::Dns(_) => "DNS_CHECK",
        CheckKind::Udp(_) => "UDP_CHECK",
        CheckKind::Ping => "PING_CHECK",
        CheckKind::Bfd(_) => "BFD_CHECK",
        CheckKind::File(_) => "FILE_CHECK",
        CheckKind::Other(_) => return,
    };
    let mut filled = Check { kind: c.kind.clone(), interval: c.interval, ..defaults.clone() };
    filled.apply_defaults();
    let defaults = Check { interval: defaults.interval, ..filled };
    out.block(title, |out| {
        match &c.kind {
            CheckKind::Http(h) | CheckKind::Ssl(h) => http(out, h, host),
            CheckKind::Misc(m) => misc(out, m, c.interval),
            CheckKind::Udp(u) => udp(out, u),
            CheckKind::Dns(d) => dns(out, d),
            CheckKind::File(f) => file(out, f),
            CheckKind::Bfd(session) => out.word("name", session),
            CheckKind::Smtp(helo) => out.optional("helo_name", helo.as_ref()),
            CheckKind::Tcp | CheckKind::Ping | CheckKind::Other(_) => {}
        }
        let (to, from) = (*c.probe.connect_to, *defaults.probe.connect_to);
        out.rows(CHECK_ROWS, c, &defaults, |out, key| match key {
            "connect_ip" => out.value(key, to.addr, from.addr),
            "connect_port" => out.value(key, to.port, from.port),
            _ => c.probe.bind_port.iter().for_each(|port| out.line(format_args!("{key} {}", **port))),
        });
    });
}

fn misc(out: &mut Writer, m: &Misc, timeout: At<Duration>) {
    out.rows(MISC_ROWS, m, &Misc { timeout, ..Misc::default() }, |out, key| match (key, &m.command.user) {
        ("misc_path", _) => out.line(format_args!("{key} {}", command_line(&m.command.argv))),
        (_, Some(user)) => out.line(format_args!("{key}{}", owner(Some(user), m.command.group.as_ref()))),
        _ => {}
    });
}

fn udp(out: &mut Writer, u: &Udp) {
    out.rows(UDP_ROWS, u, &Udp::default(), |out, key| match (key, &u.payload, &u.reply) {
        ("payload", Some(payload), _) => out.line(format_args!("{key} {}", hex(payload))),
        ("require_reply", _, Some(reply)) => {
            let hex: String = reply.iter().map(reply_byte).collect();
            out.line(format_args!("{key} {hex}").to_string().trim_end());
        }
        _ => {}
    });
}

fn file(out: &mut Writer, f: &FileCheck) {
    out.word("track_file", &f.file);
    f.weight.iter().for_each(|w| out.line(format_args!("weight {}", weight(**w))));
}

fn dns(out: &mut Writer, d: &Dns) {
    let defaults = Dns::default();
    out.value("type", d.kind.name(), defaults.kind.name());
    if d.name != defaults.name {
        out.word("name", &d.name);
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|b| format!("{b:02x}")).collect()
}

/// Formats a byte as two hexadecimal digits, with `x` for a wildcard digit.
fn reply_byte(byte: &ReplyByte) -> String {
    let digit = |shift: u32| {
        let is_any = (byte.mask >> shift) & 0xf == 0;
        if is_any { "x".to_owned() } else { format!("{:x}", (byte.value >> shift) & 0xf) }
    };
    digit(4) + &digit(0)
}

fn http(out: &mut Writer, h: &Http, host: Option<&At<String>>) {
    out.rows(HTTP_ROWS, h, &Http::new(host.cloned()), |out, key| match (key, *h.version) {
        ("url", _) => h.urls.iter().for_each(|u| url(out, u)),
        ("http_protocol", HttpVersion::V1_0Close) => out.word(key, "1.0C"),
        ("http_protocol", HttpVersion::V1_1) => out.word(key, "1.1"),
        _ => {}
    });
}

fn url(out: &mut Writer, u: &Url) {
    let words = |key, words: Vec<String>| match words.is_empty() {
        true => String::new(),
        false => format!("{key} {}", words.join(" ")),
    };
    out.block("url", |out| {
        out.rows(URL_ROWS, u, &Url::default(), |out, key| {
            let line = match key {
                "path" => format!("{key} {}", quote(&u.path)),
                "digest" => words(key, u.digest.iter().map(|d| hex(&**d)).collect()),
                "status_code" => {
                    words(key, u.status.iter().map(|s| format!("{}-{}", s.from, s.to)).collect())
                }
                _ => words(key, u.regex_options.iter().map(|w| quote(w)).collect()),
            };
            out.flag(&line, !line.is_empty());
        });
    });
}
