//! The options and entry point of `export`.

use clap::ValueHint;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::cli::ConfigId;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::table_file::to_json;
use lvs_protocol::running_table::rule_text;

use super::keepalived::{self, ExportError};
use crate::error::Failure;
use crate::formats::{self, Content};
use crate::output::Results;
use crate::running_table;

/// The output format of `export`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Format {
    /// keepalived.conf; a configuration is printed with definitions and includes expanded, a table as virtual_server
    /// blocks without health checks
    Keepalived,
    /// Rule lines for 'ipvsctl -R'
    Rules,
    /// The JSON of 'list --json', without counters
    Json,
}

/// The options of `export`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Output format
    #[arg(short, long, value_enum)]
    format: Format,
    #[command(flatten)]
    id: ConfigId,
    /// keepalived.conf, the JSON of 'list --json', or rule lines; - is standard input [default: the running table]
    #[arg(value_hint = ValueHint::FilePath)]
    file: Option<String>,
    /// Alternative to the FILE argument
    #[arg(long, value_name = "FILE", conflicts_with = "file", value_hint = ValueHint::FilePath)]
    config: Option<String>,
}

/// Prints the kernel's or a file's table in the requested format.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    args.id.apply();
    let table = match args.file.as_ref().or(args.config.as_ref()) {
        Some(file) if args.format == Format::Keepalived => match formats::read(file)? {
            // Keep the parts that are not in the table, such as VRRP instances, health checks and scripts.
            Content::Config(parsed) => {
                Results::print(&lvs_core::conf::print::print_parsed(&parsed));
                return Ok(0);
            }
            Content::Table(file) => file.table,
        },
        Some(file) => formats::table_of(file)?,
        None => running_table::read(&mut Client::open()?)?,
    };
    Results::print(&render(&table, args.format).map_err(|e| Failure::Refused(e.to_string()))?);
    Ok(0)
}

/// Formats a table. Fails if the format cannot express it.
pub(super) fn render(table: &Table, format: Format) -> Result<String, ExportError> {
    match format {
        Format::Keepalived => keepalived::render(table),
        Format::Rules => Ok(rule_text(table)),
        Format::Json => {
            let text = serde_json::to_string_pretty(&to_json(table))?;
            Ok(text + "\n")
        }
    }
}

#[cfg(test)]
mod tests;
