//! Test helpers that compare a command line with its help examples and its manual page.

use clap::{Command, CommandFactory, Parser};

/// Returns the subcommands whose help has no example, and the examples that do not parse.
///
/// An example is a line of `after_help` that starts with the command name, after an optional `Example:`.
pub fn bad_examples<C: CommandFactory + Parser>() -> Vec<String> {
    let command = C::command();
    let subcommands = command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help");
    subcommands.flat_map(|subcommand| bad_examples_of::<C>(command.get_name(), subcommand)).collect()
}

fn bad_examples_of<C: Parser>(tool: &str, subcommand: &Command) -> Vec<String> {
    let help = subcommand.get_after_help().map(ToString::to_string).unwrap_or_default();
    let lines = help.lines().map(|line| line.strip_prefix("Example:").unwrap_or(line).trim());
    let ours = format!("{tool} {}", subcommand.get_name());
    let examples: Vec<&str> = lines.filter(|line| line.starts_with(&ours)).collect();
    if examples.is_empty() {
        return vec![format!("{ours}: no example")];
    }
    let wrong = |line: &&str| C::try_parse_from(line.split(' ')).is_err();
    examples.into_iter().filter(wrong).map(str::to_owned).collect()
}

/// Returns the subcommands and long options that the mdoc manual page does not mention.
pub fn missing_in_manual<C: CommandFactory>(page: &str) -> Vec<String> {
    let words: Vec<&str> = page.split_whitespace().collect();
    // `status | metrics` and `-interface , -vrid` list several names after one macro.
    let marks = ["Cm", ".Cm", "Fl", ".Fl", "|", ","];
    let named = |name: &str| words.windows(2).any(|w| marks.contains(&w[0]) && w[1] == name);
    let command = C::command();
    let subcommands: Vec<&Command> =
        command.get_subcommands().filter(|subcommand| subcommand.get_name() != "help").collect();
    let options = subcommands.iter().copied().chain([&command]).flat_map(Command::get_arguments);
    let options = options.filter_map(|option| option.get_long()).map(|long| format!("-{long}"));
    let names = subcommands.iter().map(|subcommand| subcommand.get_name().to_owned()).chain(options);
    names.filter(|name| !named(name)).collect()
}
