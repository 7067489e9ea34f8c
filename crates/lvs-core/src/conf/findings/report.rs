//! The output and exit status of every tool's `check` subcommand.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::str::FromStr;

use super::blocks_without_effect::describe_blocks_without_effect;
use crate::conf::model::Config;
use crate::conf::schema::Tool;
use crate::conf::{Diag, Excerpt, Severity};
use crate::ipvs::sysctl_advice::EXPIRE_NODEST_CONN_RULE;
use crate::shell;
use crate::text::pluralize;
use crate::text::sanitize::plain;

/// The tool whose `check` explains every finding in full.
pub(crate) const ALL: Tool = Tool::Tcpcheck;

/// The output format of `check`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// Text with source excerpts and a summary line.
    #[default]
    Text,
    /// One JSON object per finding, each on its own line.
    Json,
}

impl FromStr for Format {
    type Err = String;

    fn from_str(s: &str) -> Result<Self, String> {
        match s {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            _ => Err("write text or json".to_owned()),
        }
    }
}

/// The output and exit status of `check`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The text for standard output, including the final newline.
    pub text: String,
    /// The exit status: 2 for errors, 1 for warnings with `strict` or for a block without effect, and 0 otherwise.
    pub status: u8,
}

/// Reports the findings of the file `name`, or why it could not be read. With `strict`, warnings cause status 1.
pub fn run(name: &str, read: Result<(Config, Vec<Diag>), String>, format: Format, strict: bool) -> Report {
    run_for(None, name, read, format, strict)
}

/// Reports like [`run`], from the viewpoint of `tool`. The status is at least 1 if one of the tool's blocks has no
/// effect: an instance that nothing depends on, or a virtual server without health checks.
pub fn run_for(
    tool: Option<Tool>,
    name: &str,
    read: Result<(Config, Vec<Diag>), String>,
    format: Format,
    strict: bool,
) -> Report {
    let is_unreadable = read.is_err();
    let (config, findings) = read.unwrap_or_else(|why| (Config::default(), vec![unreadable(name, &why)]));
    let mut contents = match tool {
        Some(_) if is_unreadable => String::new(),
        // The routers of such a host are usually defined by vrrpd's options.
        Some(_) if config.instances.is_empty() && !config.virtual_servers.is_empty() => services(&config),
        _ => contents(&config),
    };
    let failed = tool.and_then(|tool| describe_blocks_without_effect(&config, tool));
    failed.iter().for_each(|why| contents.extend(["; failed: ", &plain(why.clone())]));
    // An instance without effect is mentioned here, but fails only vrrpd's check.
    let other = (tool == Some(ALL)).then(|| describe_blocks_without_effect(&config, Tool::Vrrpd)).flatten();
    other.into_iter().for_each(|why| contents.extend(["; vrrpd: ", &plain(why)]));
    let mut report = report(tool, name, &findings, &contents, format, strict);
    report.status = report.status.max(u8::from(failed.is_some()));
    report
}

/// Formats `findings`. `contents` describes the configuration for the summary line.
///
/// In text format, only a finding's [`Diag::teller`] and tcpcheck print it in full. Other tools print one line
/// for each error that stops them and refer to tcpcheck for the rest. The exit status and JSON output cover all findings.
pub fn report(
    tool: Option<Tool>,
    name: &str,
    findings: &[Diag],
    contents: &str,
    format: Format,
    strict: bool,
) -> Report {
    let text = match format {
        Format::Text => {
            let shown: Vec<_> = findings.iter().filter(|d| !confirms_default(d)).cloned().collect();
            text(tool, name, contents, &shown)
        }
        Format::Json => findings.iter().map(|d| json(name, d) + "\n").collect(),
    };
    let status = match findings.iter().map(|d| d.severity).max() {
        Some(Severity::Error) => 2,
        Some(Severity::Warning) if strict => 1,
        _ => 0,
    };
    Report { text, status }
}

/// Returns true if `findings` has a warning whose code is not in `accepted`. Such a warning fails `--strict`.
pub fn has_unaccepted_warning(findings: &[Diag], accepted: &[String]) -> bool {
    findings.iter().any(|d| d.severity == Severity::Warning && !accepted.iter().any(|code| code == d.code))
}

/// Returns true for the note that advises most sites to leave `expire_nodest_conn` as it is. Only the JSON has it.
fn confirms_default(finding: &Diag) -> bool {
    finding.code == "setting" && finding.message.ends_with(EXPIRE_NODEST_CONN_RULE)
}

fn unreadable(name: &str, why: &str) -> Diag {
    Diag::new(Severity::Error, "unreadable", None, format!("{name}: {why}"))
}

fn text(tool: Option<Tool>, name: &str, contents: &str, findings: &[Diag]) -> String {
    let mut out = String::new();
    let is_explained_by = |tool: Tool, teller: Tool| tool == teller || tool == ALL;
    let teller =
        |d: &Diag| d.teller.filter(|teller| tool.is_some_and(|tool| !is_explained_by(tool, *teller)));
    let mut repeated = repeated(tool, findings);

    for d in findings {
        let Some(lines) = repeated.remove(&group_key(tool, d)) else { continue };
        let _ = match teller(d) {
            None => writeln!(out, "{d}{}\n", format_repetitions(&lines)),
            Some(_) if tool.is_some_and(|tool| d.stops(tool, false)) => writeln!(out, "{d:#}\n"),
            Some(_) => Ok(()),
        };
    }

    let count = |s: Severity| findings.iter().filter(|d| d.severity == s).count();
    let left_to_others =
        |s: Severity| findings.iter().filter(|d| d.severity == s && teller(d).is_some()).count();
    // All errors and warnings are counted, because they decide the exit status.
    let _ = write!(
        out,
        "{name}: {}, {}, {}",
        pluralize(count(Severity::Error), "error"),
        pluralize(count(Severity::Warning), "warning"),
        pluralize(count(Severity::Note) - left_to_others(Severity::Note), "note"),
    );
    // `contents` is empty if the file could not be parsed.
    if !contents.is_empty() {
        let _ = write!(out, "; {contents}");
    }

    let mut others = Vec::new();
    for (severity, noun) in
        [(Severity::Error, "error"), (Severity::Warning, "warning"), (Severity::Note, "more note")]
    {
        if let count @ 1.. = left_to_others(severity) {
            others.push(pluralize(count, noun));
        }
    }
    if !others.is_empty() {
        let _ = write!(
            out,
            "\nhelp: for details of {}, run: {} check {}",
            others.join(" and "),
            ALL.name(),
            shell::path(name)
        );
    }
    out.push('\n');
    out
}

/// The code, the text and the file that repeated findings have in common.
type GroupKey<'a> = (&'a str, &'a str, Option<&'a str>);

/// Returns the key under which repeated findings are grouped.
fn group_key(tool: Option<Tool>, d: &Diag) -> GroupKey<'_> {
    /// The findings whose message is `SUBJECT: TEXT`, and that one cause produces for many subjects.
    const MERGED: [&str; 3] = ["no-route", "not-connected", "persistence-timeout"];
    let file = d.at.as_ref().map(|e| e.file.as_str());
    if tool.is_some() && file.is_some() && MERGED.contains(&d.code) {
        if let Some((_, text)) = d.message.split_once(": ") {
            return (d.code, text, file);
        }
    }
    (d.code, &d.message, file)
}

/// Maps each distinct finding to the lines of its repetitions.
fn repeated(tool: Option<Tool>, findings: &[Diag]) -> HashMap<GroupKey<'_>, Vec<u32>> {
    let mut lines = HashMap::new();
    for d in findings {
        lines.entry(group_key(tool, d)).and_modify(|more: &mut Vec<u32>| more.push(d.line())).or_default();
    }
    lines
}

/// Formats the "also in lines" suffix of a repeated finding.
fn format_repetitions(lines: &[u32]) -> String {
    const MAX_LINES_SHOWN: usize = 10;
    let shown: Vec<String> = lines.iter().take(MAX_LINES_SHOWN).map(u32::to_string).collect();
    match lines.len() {
        0 => String::new(),
        1 => format!("\n  also in line {}", shown[0]),
        n if n > MAX_LINES_SHOWN => {
            format!("\n  also in lines {} and {} more", shown.join(", "), n - MAX_LINES_SHOWN)
        }
        _ => format!("\n  also in lines {}", shown.join(", ")),
    }
}

/// Returns a summary of the numbers of virtual routers, virtual servers and real servers.
pub(crate) fn contents(config: &Config) -> String {
    format!("{}, {}", pluralize(config.instances.len(), "virtual router"), services(config))
}

fn services(config: &Config) -> String {
    let servers: usize = config.virtual_servers.iter().map(|vs| vs.real_servers.len()).sum();
    format!(
        "{} with {}",
        pluralize(config.virtual_servers.len(), "virtual server"),
        pluralize(servers, "real server")
    )
}

/// One finding as a JSON object. `line`, `column` and `end_line` are 0 for the file as a whole.
fn json(name: &str, d: &Diag) -> String {
    let related: Vec<_> = d
        .related
        .iter()
        .map(|(why, e)| serde_json::json!({ "why": why, "file": e.file, "line": e.place.line, "column": e.place.col }))
        .collect();
    serde_json::json!({
        "severity": d.severity,
        "file": d.at.as_ref().map_or(name, |e| &e.file),
        "line": d.line(),
        "column": d.at.as_ref().map_or(0, |e: &Excerpt| e.place.col),
        "end_line": d.until,
        "code": d.code,
        "message": d.message,
        "help": d.help,
        "related": related,
    })
    .to_string()
}

#[cfg(test)]
mod tests;
