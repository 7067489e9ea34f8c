//! The options of the daemons' `check` subcommand.

use std::path::Path;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueHint};

use super::ConfigId;
use crate::conf::RegexValidator;
use crate::conf::findings::report::Format;
use crate::conf::schema::Tool;
use crate::runtime::config::{DEFAULT_PATH, enter_namespace, run_check};
use crate::sys::process::deployment::Deployment;

/// Validate a configuration; exit with 2 on errors, with 1 on warnings under --strict, otherwise with 0
#[derive(Clone, Debug, Args)]
pub struct CheckArgs {
    /// Configuration file [default: /etc/keepalived/keepalived.conf]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    file: Option<String>,
    /// Configuration file, as an alternative to the FILE argument
    #[arg(long, short = 'f', value_name = "FILE", conflicts_with = "file", value_hint = ValueHint::FilePath)]
    config: Option<String>,
    #[command(flatten)]
    id: ConfigId,
    #[command(flatten)]
    report: ReportArgs,
}

/// The options of a `check` subcommand that select the output format and the exit status for warnings.
#[derive(Clone, Debug, Args)]
pub struct ReportArgs {
    /// Output format; json prints one object per finding
    #[arg(long, value_name = "text|json", default_value = "text", hide_possible_values = true, value_parser = formats())]
    format: Format,
    /// Same as --format json
    #[arg(long, conflicts_with = "format")]
    json: bool,
    /// Exit with status 1 if there are warnings
    #[arg(long)]
    strict: bool,
    /// With --strict, warnings with this code do not count (repeatable, or comma-separated)
    #[arg(long, value_name = "CODE", value_delimiter = ',', requires = "strict")]
    accept: Vec<String>,
}

impl ReportArgs {
    /// Returns the selected output format.
    pub fn format(&self) -> Format {
        if self.json { Format::Json } else { self.format }
    }

    /// Returns the warning codes that `--accept` exempts, or `None` without `--strict`.
    pub fn accepted_if_strict(&self) -> Option<&[String]> {
        self.strict.then_some(&self.accept)
    }
}

/// Returns the parser for the `--format` option of subcommands that print findings.
pub(crate) fn formats() -> impl TypedValueParser<Value = Format> {
    PossibleValuesParser::new(["text", "json"]).try_map(|word| word.parse::<Format>())
}

impl CheckArgs {
    /// Validates the configuration for `tool`, prints the findings and returns the exit status.
    pub fn run(&self, tool: Tool, regex: Option<RegexValidator>) -> u8 {
        self.id.apply();
        let file = self.file.as_ref().or(self.config.as_ref()).map_or(DEFAULT_PATH, String::as_str);
        // A pipe can be read only once.
        if Path::new(file).is_file() {
            // Without permission to enter the namespace, the check runs in the current one.
            let _ = enter_namespace(file);
        }
        let (format, strict) = (self.report.format(), self.report.accepted_if_strict());
        run_check(Deployment::detect().compatibility(), tool, file, format, strict, regex)
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd;

    use clap::{Command, FromArgMatches};
    use nix::fcntl::OFlag;
    use nix::unistd::{pipe2, write};

    use super::*;

    #[test]
    fn checks_configuration_from_a_pipe() {
        let (reader, writer) = pipe2(OFlag::O_CLOEXEC).unwrap();
        write(writer, b"virtual_server 10.0.0.100 80 {\nprotocol TCP\nreal_server 10.0.0.1 80 {\nTCP_CHECK {\n}\n}\n}\n")
            .unwrap();
        let args = ["check", &format!("/dev/fd/{}", reader.as_raw_fd())];
        let matches = CheckArgs::augment_args(Command::new("check")).get_matches_from(args);
        assert_eq!(CheckArgs::from_arg_matches(&matches).unwrap().run(Tool::Tcpcheck, None), 0);
    }
}
