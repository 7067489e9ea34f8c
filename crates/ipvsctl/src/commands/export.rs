//! `ipvsctl export`: the table, or that of a file, as keepalived.conf, rule lines or JSON.

use clap::ValueHint;
use lvs_core::conf::print;
use lvs_core::desired::table_endpoint;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::cli::ConfigId;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::table_file::{PortWithoutNat, to_json, virtual_server};
use lvs_core::text::pluralize;
use lvs_protocol::running_table::rule_text;

use crate::error::Failure;
use crate::formats::{self, Content};
use crate::output::{Results, print_error};
use crate::running_table;

/// The output format of `export`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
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
    /// Print only the services of 'tcpcheck watch --rules', without those of other programs
    #[arg(long, conflicts_with_all = ["file", "config"])]
    own: bool,
}

/// Prints the kernel's or a file's table in the requested format.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    args.id.apply();
    let mut table = match args.file.as_ref().or(args.config.as_ref()) {
        Some(file) if args.format == Format::Keepalived => match formats::read(file)? {
            // Keep the parts that are not in the table, such as VRRP instances, health checks and scripts.
            Content::Config(config) => {
                Results::print(&print::print(&config));
                return Ok(0);
            }
            Content::Table(file, _) => file.table,
        },
        Some(file) => formats::table_of(file)?,
        None if args.own => running_table::views::own_services()?,
        None => running_table::views::as_edited(&mut Client::open()?)?,
    };
    if args.format == Format::Keepalived {
        for warning in clear_mark_ports(&mut table) {
            print_error("ipvsctl", format_args!("warning: {warning}"));
        }
    }
    Results::print(&render(&table, args.format).map_err(|e| Failure::Refused(e.to_string()))?);
    Ok(0)
}

/// Formats a table. Fails if the format cannot express it.
fn render(table: &Table, format: Format) -> Result<String, ExportError> {
    match format {
        Format::Keepalived => render_keepalived(table),
        Format::Rules => Ok(rule_text(table)),
        Format::Json => {
            let text = serde_json::to_string_pretty(&to_json(table))?;
            Ok(text + "\n")
        }
    }
}

/// A table that cannot be written in the requested format.
#[derive(Debug, thiserror::Error)]
enum ExportError {
    #[error(transparent)]
    PortWithoutNat(#[from] PortWithoutNat),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// The output for an empty table. An empty file would look truncated.
const NONE: &str = "global_defs {\n}\n";

fn render_keepalived(table: &Table) -> Result<String, ExportError> {
    if table.services.is_empty() {
        return Ok(NONE.to_owned());
    }
    let blocks =
        table.services.iter().map(|(key, entry)| Ok(print::virtual_server(&virtual_server(key, entry)?)));
    blocks.collect::<Result<Vec<String>, ExportError>>().map(|blocks| blocks.join("\n"))
}

/// Gives the real servers of firewall marks the ports that a keepalived.conf can express, and returns warnings about that.
/// Without NAT the kernel does not forward to such a server's port, but it identifies the server by it.
fn clear_mark_ports(table: &mut Table) -> Vec<String> {
    let mut warnings = Vec::new();
    for (key, entry) in table.services.iter_mut().filter(|(key, _)| key.vip().is_none()) {
        let (count, mut cleared) = (entry.servers.len(), 0);
        for (endpoint, server) in std::mem::take(&mut entry.servers) {
            let exported = table_endpoint(endpoint, server.forward, key);
            cleared += usize::from(exported != endpoint);
            if entry.servers.get(&exported).is_none_or(|other| other.weight < server.weight) {
                entry.servers.insert(exported, server);
            }
        }
        if cleared > 0 {
            warnings.push(format!(
                "{key}: the port of {} is left out, because keepalived.conf allows none here; loading the file ends \
                 their open connections, and their checks need connect_port",
                pluralize(cleared, "real server")
            ));
        }
        if entry.servers.len() < count {
            warnings.push(format!(
                "{key}: of the real servers that differ only in their port, the one with the highest weight is kept"
            ));
        }
    }
    warnings
}

#[cfg(test)]
mod tests;
