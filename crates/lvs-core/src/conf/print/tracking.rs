//! Prints tracked scripts, files, processes and BFD sessions.

use super::quoting::{command_line, owner, quote};
use super::writer::Writer;
use crate::conf::At;
use crate::conf::model::{BfdSession, Script, TrackFile, TrackProcess};
use crate::conf::schema::tracking_keywords::{BFD_ROWS, FILE_ROWS, PROCESS_ROWS, SCRIPT_ROWS};

pub(super) fn script(out: &mut Writer, s: &Script) {
    let defaults = Script { timeout: s.interval, ..Script::new(At::default()) };
    out.block(format_args!("vrrp_script {}", quote(&s.name)), |out| {
        out.rows(SCRIPT_ROWS, s, &defaults, |out, key| match (key, &s.command.user) {
            ("script", _) => out.line(format_args!("{key} {}", command_line(&s.command.argv))),
            (_, Some(user)) => out.line(format_args!("{key}{}", owner(Some(user), s.command.group.as_ref()))),
            _ => {}
        });
    });
}

pub(super) fn track_file(out: &mut Writer, f: &TrackFile) {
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

pub(super) fn track_process(out: &mut Writer, p: &TrackProcess) {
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

pub(super) fn bfd_session(out: &mut Writer, b: &BfdSession) {
    let defaults = BfdSession { weight: At::default(), ..b.clone() };
    out.block(format_args!("bfd_instance {}", quote(&b.name)), |out| {
        out.rows(BFD_ROWS, b, &defaults, |out, key| out.line(format_args!("{key} {}", b.neighbour.value)));
    });
}
