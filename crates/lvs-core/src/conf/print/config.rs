//! Prints a whole configuration or one virtual server.

use super::quoting::{command_line, owner, quote};
use super::writer::Writer;
use super::{global_defs, virtual_servers, vrrp_instances};
use crate::conf::At;
use crate::conf::model::{BfdSession, Config, Global, Script, Ssl, TrackFile, TrackProcess, VirtualServer};
use crate::conf::schema::global_defs::TOP_LEVEL_ROWS;
use crate::conf::schema::health_check_keywords::SSL_ROWS;
use crate::conf::schema::tracking_keywords::{BFD_ROWS, FILE_ROWS, PROCESS_ROWS, SCRIPT_ROWS};

/// Prints a whole configuration as a file. `auth_hmac` keys that are not in a file are replaced by an invalid placeholder.
pub fn print(config: &Config) -> String {
    let mut out = Writer::default();
    out.optional("net_namespace", config.global.net_namespace.as_ref());
    out.rows(TOP_LEVEL_ROWS, &config.global, &Global::default(), |_, _| {});
    global_defs::print(&mut out, &config.global);
    config.scripts.iter().for_each(|s| script(&mut out, s));
    config.track_files.iter().for_each(|f| track_file(&mut out, f));
    config.track_processes.iter().for_each(|p| track_process(&mut out, p));
    config.bfd_sessions.iter().for_each(|b| bfd_session(&mut out, b));
    vrrp_instances::print(&mut out, config);
    if config.ssl != Ssl::default() {
        out.block("SSL", |out| out.rows(SSL_ROWS, &config.ssl, &Ssl::default(), |_, _| {}));
    }
    virtual_servers::print(&mut out, config);
    if out.text.is_empty() {
        // An empty file would be rejected as truncated.
        out.block("global_defs", |_| {});
    }
    out.text
}

/// Prints one `virtual_server` block in the same form as [`print()`].
pub fn virtual_server(server: &VirtualServer) -> String {
    let mut out = Writer::default();
    virtual_servers::virtual_server(&mut out, server, &Global::default());
    out.text
}

fn script(out: &mut Writer, s: &Script) {
    let defaults = Script { timeout: s.interval, ..Script::new(At::default()) };
    out.block(format_args!("vrrp_script {}", quote(&s.name)), |out| {
        out.rows(SCRIPT_ROWS, s, &defaults, |out, key| match (key, &s.command.user) {
            ("script", _) => out.line(format_args!("{key} {}", command_line(&s.command.argv))),
            (_, Some(user)) => out.line(format_args!("{key}{}", owner(Some(user), s.command.group.as_ref()))),
            _ => {}
        });
    });
}

fn track_file(out: &mut Writer, f: &TrackFile) {
    out.block(format_args!("track_file {}", quote(&f.name)), |out| {
        out.rows(FILE_ROWS, f, &TrackFile::new(At::default()), |out, key| match (key, f.init) {
            ("file", _) => out.word(key, &f.path),
            (_, Some(At { value: (number, overwrite), .. })) => {
                out.line(format_args!("{key} {number}{}", if overwrite { " overwrite" } else { "" }));
            }
            _ => {}
        });
    });
}

fn track_process(out: &mut Writer, p: &TrackProcess) {
    out.block(format_args!("vrrp_track_process {}", quote(&p.name)), |out| {
        out.rows(PROCESS_ROWS, p, &TrackProcess::new(At::default()), |out, key| match key {
            "process" => {
                let words: Vec<String> = p.process.iter().map(|w| quote(w)).collect();
                out.line(format_args!("{key} {}", words.join(" ")));
            }
            "param_match" => out.optional(key, p.param_match.as_ref()),
            // `delay` is printed as `fork_delay` and `terminate_delay`.
            _ => {}
        });
    });
}

fn bfd_session(out: &mut Writer, b: &BfdSession) {
    let defaults = BfdSession { weight: At::default(), ..b.clone() };
    out.block(format_args!("bfd_instance {}", quote(&b.name)), |out| {
        out.rows(BFD_ROWS, b, &defaults, |out, key| out.line(format_args!("{key} {}", b.neighbour.value)));
    });
}
