//! The layout of the commands' help, where clap has no setting for it.

use std::convert::identity;

use clap::Command;
use lvs_core::text::wrap;
use terminal_size::{Width, terminal_size};

/// The width of the help in a pipe and on a wide terminal.
pub const MAX_COLUMNS: usize = 100;

/// A heading, and the names of the subcommands below it.
pub type Group = (&'static str, &'static [&'static str]);

/// Lists the subcommands under headings, after the command's `before_help`. `usage` has one line for each form of the command.
/// The subcommands in `rare` appear only in `--help`.
///
/// Call this from [`Command::defer`], so that [`for_completion`] can undo it.
pub fn group_subcommands(command: Command, usage: &'static str, groups: &[Group], rare: &[&str]) -> Command {
    let short = subcommand_sections(&command, groups, rare);
    let long = subcommand_sections(&command, groups, &[]);
    command
        .before_help(short)
        .before_long_help(long)
        // clap would list the visible subcommands a second time.
        .mut_subcommands(|sub| sub.hide(true))
        .override_usage(usage)
        .help_template("{about}\n\nUsage: {usage}\n\n{before-help}{all-args}{after-help}")
}

/// Formats the command's `before_help` and its groups, without the `omitted` subcommands.
fn subcommand_sections(command: &Command, groups: &[Group], omitted: &[&str]) -> String {
    let name_width = command.get_subcommands().map(|sub| sub.get_name().len()).max().unwrap_or(0);
    let mut sections = Vec::from_iter(command.get_before_help().map(ToString::to_string));
    for (heading, names) in groups {
        let mut rows = Vec::new();
        for name in names.iter().filter(|name| !omitted.contains(name)) {
            let about = command.find_subcommand(name).and_then(Command::get_about);
            rows.push((*name, about.map(ToString::to_string).unwrap_or_default()));
        }
        if !rows.is_empty() {
            sections.push(section(heading, &rows, name_width));
        }
    }
    sections.join("\n\n")
}

/// Returns the command without its deferred layout, which would hide the subcommands from shell completion.
pub fn for_completion(command: Command) -> Command {
    command.defer(identity)
}

/// Formats names and their descriptions below a heading, without a final newline.
pub fn section(heading: &str, rows: &[(&str, impl AsRef<str>)], name_width: usize) -> String {
    let columns = columns();
    let mut lines = wrap(&format!("{heading}:"), columns, 0);
    for (name, about) in rows {
        lines.extend(wrap(&format!("  {name:name_width$}  {}", about.as_ref()), columns, name_width + 4));
    }
    lines.join("\n")
}

/// Hides global options in the help of the subcommand `name`, which still accepts them.
pub fn hide_globals(command: Command, name: &str, ids: &[&str]) -> Command {
    let mut hidden = Vec::new();
    for option in command.get_arguments() {
        if ids.contains(&option.get_id().as_str()) {
            hidden.push(option.clone().hide(true));
        }
    }
    // clap does not pass a global option on to a subcommand that has its own copy.
    command.mut_subcommands(|sub| if sub.get_name() == name { sub.args(&hidden) } else { sub })
}

/// Returns the width at which clap wraps the rest of the help.
fn columns() -> usize {
    let columns = match terminal_size() {
        Some((Width(columns), _)) => Some(usize::from(columns)),
        None => std::env::var("COLUMNS").ok().and_then(|text| text.parse().ok()),
    };
    columns.unwrap_or(MAX_COLUMNS).min(MAX_COLUMNS)
}
