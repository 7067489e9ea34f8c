//! Prints `global_defs`.

use std::fmt::Write as _;

use super::{Writer, owner, quote, vrrp_instances};
use crate::conf::model::{FlushOnStop, Garp, Global, SyncDaemon, VrrpVersion};
use crate::conf::schema::global_defs::ROWS;

pub(super) fn print(out: &mut Writer, g: &Global) {
    // The lower-priority settings default to the master's.
    let Garp { master_delay: lower_prio_delay, master_repeat: lower_prio_repeat, .. } = g.garp;
    let garp = Garp { lower_prio_delay, lower_prio_repeat, ..Garp::default() };
    let defaults = Global { garp, ..Global::default() };
    let mut inside = Writer { depth: 1, ..Writer::default() };
    inside.rows(ROWS, g, &defaults, |out, key| custom_keyword(out, key, g, &defaults));
    if !inside.text.is_empty() {
        out.block("global_defs", |out| out.text.push_str(&inside.text));
    }
}

/// Prints a keyword that has custom syntax.
fn custom_keyword(out: &mut Writer, key: &'static str, g: &Global, defaults: &Global) {
    match key {
        "script_user" if g.script_user.is_some() => {
            out.line(format_args!("{key}{}", owner(g.script_user.as_ref(), g.script_group.as_ref())));
        }
        "notification_email" if !g.mail.to.is_empty() => {
            out.block(key, |out| g.mail.to.iter().for_each(|to| out.line(quote(to))));
        }
        "notification_email_from" => out.optional(key, g.mail.from.as_ref()),
        "smtp_server" => {
            if let Some(server) = &g.mail.server {
                out.line(format_args!("{key} {} {}", quote(server), *g.mail.port));
            }
        }
        "vrrp_version" => out.value(key, version(*g.version), version(*defaults.version)),
        "vrrp_mcast_group4" => out.value(key, *g.mcast_group4, *defaults.mcast_group4),
        "vrrp_mcast_group6" => out.value(key, *g.mcast_group6, *defaults.mcast_group6),
        "vrrp_garp_extra_if" => vrrp_instances::extra_if(out, key, &g.garp, &defaults.garp),
        "max_auto_priority" => out.value(key, *g.max_auto_priority, *defaults.max_auto_priority),
        "min_auto_priority_delay" => {
            let delay = |g: &Global| g.min_auto_priority_delay.as_micros();
            out.value(key, delay(g), delay(defaults));
        }
        "lvs_sync_daemon" => g.sync_daemon.iter().for_each(|d| out.line(sync_daemon(d))),
        "lvs_timeouts" => {
            if let Some(t) = g.timeouts {
                out.line(format_args!("{key} tcp {} tcpfin {} udp {}", t.tcp, t.tcp_fin, t.udp));
            }
        }
        "lvs_flush_on_stop" => match g.flush_on_stop.value {
            FlushOnStop::Nothing => {}
            FlushOnStop::Own => out.word(key, "VS"),
            FlushOnStop::All => out.line(key),
        },
        _ => {}
    }
}

pub(super) fn version(v: VrrpVersion) -> u8 {
    match v {
        VrrpVersion::V2 => 2,
        VrrpVersion::V3 => 3,
    }
}

fn sync_daemon(d: &SyncDaemon) -> String {
    let instance =
        if d.instance.is_empty() { String::new() } else { format!(" inst {}", quote(&d.instance)) };
    let mut line = format!("lvs_sync_daemon {}{instance} id {}", quote(&d.interface), d.id.value);
    let numbers = [("maxlen", d.max_len.value), ("port", d.port.value), ("ttl", u16::from(d.ttl.value))];
    for (key, value) in numbers.into_iter().filter(|(_, v)| *v > 0) {
        let _ = write!(line, " {key} {value}");
    }
    if let Some(group) = d.group {
        let _ = write!(line, " group {}", group.value);
    }
    line
}
