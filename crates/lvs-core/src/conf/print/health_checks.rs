//! Prints the health checks of a real server.

use std::time::Duration;

use super::vrrp_instances::weight;
use super::{Writer, command_line, owner, quote};
use crate::conf::At;
use crate::conf::model::{Check, CheckKind, Dns, FileCheck, Http, HttpVersion, Misc, ReplyByte, Udp, Url};
use crate::conf::schema::health_check_keywords::{CHECK_ROWS, HTTP_ROWS, MISC_ROWS, UDP_ROWS, URL_ROWS};

pub(super) fn opens_connection(kind: &CheckKind) -> bool {
    !matches!(kind, CheckKind::Misc(_) | CheckKind::File(_) | CheckKind::Bfd(_))
}

/// Prints a health check, omitting the values that equal `defaults` or the inherited `virtualhost` in `host`.
pub(super) fn print_check(out: &mut Writer, c: &Check, defaults: &Check, host: Option<&At<String>>) {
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
            CheckKind::Tcp | CheckKind::Ping => {}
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
        ("payload", Some(payload), _) => out.line(format_args!("{key} {}", hex::encode(payload.as_slice()))),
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
                "digest" => words(key, u.digest.iter().map(|d| hex::encode(**d)).collect()),
                "status_code" => {
                    words(key, u.status.iter().map(|s| format!("{}-{}", s.from, s.to)).collect())
                }
                _ => words(key, u.regex_options.iter().map(|w| quote(w)).collect()),
            };
            out.flag(&line, !line.is_empty());
        });
    });
}
