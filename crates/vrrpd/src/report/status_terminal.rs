//! Formats `vrrpd status` for a terminal: the plain text, wrapped to 80 columns and optionally colored.

use lvs_core::text::{printable, wrap};
use lvs_protocol::vrrpd::Report;

const MAX_COLUMNS: usize = 80;
/// The column of the values that follow a label such as `priority`.
const VALUE_COLUMN: usize = 13;
/// The column of the state change that follows `1m 40s ago`.
const TRANSITION_COLUMN: usize = 16;
/// The labels of lines that report a problem.
const PROBLEM_LABELS: [&str; 4] = ["not set", "rival", "trouble", "multicast"];

const RED: &str = "1;31";
const GREEN: &str = "1;32";
const YELLOW: &str = "1;33";
const CYAN: &str = "1;36";

/// Formats a report for a terminal. Control characters in names and script output are escaped.
pub fn render(report: &Report, color: bool) -> String {
    let mut out = String::new();
    for line in printable(&super::status_text::render(report)).replace('\t', " ").lines() {
        let rows = wrap(line, MAX_COLUMNS, hanging_indent(line)).join("\n");
        out += &if color { colorize(&rows) } else { rows };
        out.push('\n');
    }
    out
}

/// Returns the indentation that aligns continuation rows with the value of `line`.
fn hanging_indent(line: &str) -> usize {
    let has_label = line.starts_with("  ") && line.get(VALUE_COLUMN - 2..VALUE_COLUMN) == Some("  ");
    match line.get(TRANSITION_COLUMN - 6..TRANSITION_COLUMN) {
        Some(" ago  ") => TRANSITION_COLUMN,
        _ if has_label => VALUE_COLUMN,
        _ => 2,
    }
}

/// Highlights the state in a heading, or the label of a problem.
fn colorize(line: &str) -> String {
    let paint = |text: &str, color: &str| format!("\x1b[{color}m{text}\x1b[0m");
    if let Some(detail) = line.strip_prefix("  ") {
        let label = PROBLEM_LABELS.into_iter().find(|label| detail.starts_with(label));
        return label.map_or_else(|| line.to_owned(), |label| line.replacen(label, &paint(label, RED), 1));
    }
    let Some((subject, rest)) = line.split_once(": ") else { return line.to_owned() };
    let state = rest.split(" for ").next().and_then(|state| state.split(" (").next()).unwrap_or(rest);
    let color = match state {
        "MASTER" | "in sync" | "ready" | "equal" => GREEN,
        "different" => YELLOW,
        "BACKUP" => CYAN,
        "FAULT" | "down" => RED,
        "INIT" | "LEAVING" | "RELEASED" | "STOP" | "MIXED" | "syncing" | "unconfirmed" | "blocked" => YELLOW,
        _ => return line.to_owned(),
    };
    format!("{subject}: {}{}", paint(state, color), &rest[state.len()..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::connection_sync::{Condition, SyncStatus};
    use crate::report::tests::{after_a_takeover, report};

    fn sample() -> Report {
        let mut report = report(&after_a_takeover());
        let router = &mut report.instances[0];
        router.vips = (111..=115).map(|last| format!("192.168.15.{last}/32")).collect();
        router.peers[0].adverts = 3600;
        (router.counters.sent, router.counters.received) = (101, 3600);
        router.rejected.clear();
        let mut sync = SyncStatus::default();
        sync.condition = Condition::NoBackup;
        report.connection_sync = Some(sync.report("ens192", false));
        report
    }

    #[test]
    fn long_lines_wrap_below_their_value() {
        let expected = "\
VI_1: MASTER for 1m 40s
  VRID 51 on ens192, version 2, every 1 s
  priority   100
  addresses  192.168.15.111/32 192.168.15.112/32 192.168.15.113/32
             192.168.15.114/32 192.168.15.115/32
  peer       192.168.15.100, priority 150, last seen 1m 44s ago, 3600 packets
  packets    sent 101, received 3600
    1m 40s ago  BACKUP -> MASTER: no advertisement from 192.168.15.100 for
                3.61 s

connection sync on ens192: unconfirmed
  no backup responds (down, unreachable, keepalived or an older vrrpd); the
  table is sent periodically
";
        assert_eq!(render(&sample(), false), expected);
    }

    #[test]
    fn any_text_fits_80_columns_and_is_escaped() {
        let mut report = sample();
        report.instances[0].name = "n".repeat(200);
        report.instances[0].trouble = Some(format!("\x1b[2J\t{} {}", "x".repeat(300), "主".repeat(90)));
        let text = render(&report, false);
        for line in text.lines() {
            assert!(line.chars().count() + line.matches('主').count() <= 80, "{line}");
            assert!(!line.contains(char::is_control), "{line:?}");
        }
        assert_eq!(text.matches('主').count(), 90);
    }

    #[test]
    fn color_marks_states_and_problems_without_changing_the_text() {
        let mut report = sample();
        report.instances[0].trouble = Some("the gateway does not respond".to_owned());
        let colored = render(&report, true);
        for part in ["VI_1: \x1b[1;32mMASTER\x1b[0m for", "\x1b[1;31mtrouble\x1b[0m", "\x1b[1;33munconfirmed"]
        {
            assert!(colored.contains(part), "{part:?} in {colored:?}");
        }
        let strip = |text: String, code: &&str| text.replace(&format!("\x1b[{code}m"), "");
        assert_eq!([RED, GREEN, YELLOW, "0"].iter().fold(colored, strip), render(&report, false));
    }
}
