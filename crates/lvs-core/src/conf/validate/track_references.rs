//! Resolves the items that instances and groups track. A line without a weight inherits the item's own.

use std::collections::HashMap;

use crate::compatibility::Compatibility;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, Reference, Tracking, Weight};
use crate::conf::schema::block_names::{BFD, SCRIPT, TRACK_FILE, TRACK_PROCESS};
use crate::conf::{At, Place};

/// Placeholder for the tracked item's own weight, until references are resolved.
pub(in crate::conf) const INHERITED_WEIGHT: Weight = Weight { value: i32::MAX, reverse: false };

/// Added to the weight of a `track_*` line without `reverse` or `noreverse`, to mark that it inherits that setting from
/// the tracked item's block.
pub(in crate::conf) const INHERITED_REVERSE: i32 = 1 << 16;

/// Explains the effect of a tracker that keepalived ignores.
pub(in crate::conf) const PROVISIONAL: &str = "under the keepalived command, it makes this host the last choice instead of causing FAULT, unless it begins to fail on the master";

/// Resolves every tracking line, and drops those with unknown names. One that refers to a later block may be provisional.
pub(super) fn resolve(findings: &mut Findings, config: &mut Config, compatibility: Compatibility) {
    let known = Names::of(config);
    for i in &mut config.instances {
        let own = i.interface.as_ref().map(|i| i.value.clone());
        tracking(findings, &i.name.value, &mut i.track, &known, own.as_deref(), compatibility);
    }
    for g in &mut config.sync_groups {
        tracking(findings, &g.name.value, &mut g.track, &known, None, compatibility);
    }
}

/// The scripts, files, processes and BFD sessions that a `track_*` line can refer to.
struct Names {
    scripts: TrackedItems,
    files: TrackedItems,
    processes: TrackedItems,
    bfd: TrackedItems,
}

/// The trackable blocks of one kind, each with its weight and location.
type TrackedItems = HashMap<String, (Weight, Place)>;

impl Names {
    fn of(config: &Config) -> Self {
        let scripts = config.scripts.iter().map(|s| (s.name.value.clone(), (s.weight.value, s.name.place)));
        let files = config.track_files.iter().map(|f| (f.name.value.clone(), (f.weight.value, f.name.place)));
        let processes = config.track_processes.iter();
        let processes = processes.map(|p| (p.name.value.clone(), (p.weight.value, p.name.place)));
        let bfd = config.bfd_sessions.iter().map(|b| (b.name.value.clone(), (b.weight.value, b.name.place)));
        Self {
            scripts: scripts.collect(),
            files: files.collect(),
            processes: processes.collect(),
            bfd: bfd.collect(),
        }
    }
}

fn tracking(
    findings: &mut Findings,
    owner: &str,
    track: &mut Tracking,
    known: &Names,
    own: Option<&str>,
    compatibility: Compatibility,
) {
    for r in &mut track.interfaces {
        if r.weight.value == INHERITED_WEIGHT {
            r.weight.value = Weight::default();
        }
        inherit_reverse(r, false);
    }
    track.interfaces.retain(|r| {
        if own != Some(r.name.as_str()) {
            return true;
        }
        let message =
            format!("{owner} always tracks its own interface {}; the line has no effect", r.name.value);
        findings.warning("own-interface", r.name.place, message).help("remove the line");
        false
    });
    references(findings, owner, SCRIPT, &mut track.scripts, &known.scripts, compatibility);
    references(findings, owner, TRACK_FILE, &mut track.files, &known.files, compatibility);
    references(findings, owner, TRACK_PROCESS, &mut track.processes, &known.processes, compatibility);
    references(findings, owner, BFD, &mut track.bfd, &known.bfd, compatibility);
}

/// Resolves the weight of a line that has neither `reverse` nor `noreverse`.
fn inherit_reverse(r: &mut Reference, reverse: bool) {
    let weight = &mut r.weight.value;
    if weight.value > INHERITED_REVERSE / 2 && *weight != INHERITED_WEIGHT {
        *weight = Weight { value: weight.value - INHERITED_REVERSE, reverse };
    }
}

fn references(
    findings: &mut Findings,
    owner: &str,
    what: &str,
    list: &mut Vec<Reference>,
    known: &TrackedItems,
    compatibility: Compatibility,
) {
    list.retain_mut(|r| {
        let Some((weight, place)) = known.get(&r.name.value) else {
            let message = format!(
                "{owner} tracks {}, but there is no valid {what} of this name; the line is skipped",
                r.name.value
            );
            let near = crate::text::nearest(&r.name, known.keys().map(String::as_str));
            let help = near
                .map_or(format!("add {what} {} {{ ... }}", r.name.value), |n| format!("did you mean '{n}'?"));
            findings.warning("unknown-name", r.name.place, message).help(help);
            return false;
        };
        if r.weight.value == INHERITED_WEIGHT {
            r.weight = At::assumed(*weight);
        }
        inherit_reverse(r, weight.reverse);
        if place.file == r.name.place.file && place.line > r.name.place.line {
            let message = format!(
                "{} is defined below, so keepalived ignores it. It is tracked here; {PROVISIONAL}",
                r.name.value
            );
            findings
                .warning("defined-later", r.name.place, message)
                .help(format!("move the {what} above {owner}"))
                .related_location("defined here", *place);
            r.is_provisional = compatibility.has_provisional_checks();
        }
        true
    });
}
