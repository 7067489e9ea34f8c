//! The options and entry points of `apply` and `diff`.

use std::io::BufWriter;

use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::{Op, Scope, changes};
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::cli::ConfigId;
use lvs_core::runtime::ownership::table_owner::OwnerError;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::poll::Signals;
use lvs_core::table_file::{InputFormat, TableFile, change_to_json};
use nix::sys::signal::Signal;

use super::commit::{commit, lines};
use super::json_snapshot::warn_about_withheld_servers;
use super::unapplied_settings::warn;
use crate::drain_saved_weights::SavedWeights;
use crate::error::Failure;
use crate::formats::{self, FileArg, PruneArgs};
use crate::output::{Results, json_line, print_error, written};
use crate::running_table::{self, EditedTables, views};
use crate::table_lock::TableLock;

/// The options that `apply` and `diff` share.
#[derive(Debug, clap::Args)]
struct WantedArgs {
    #[command(flatten)]
    file: FileArg,
    #[command(flatten)]
    id: ConfigId,
    #[command(flatten)]
    prune_args: PruneArgs,
}

/// The options of `diff`.
#[derive(Debug, clap::Args)]
pub(crate) struct DiffArgs {
    #[command(flatten)]
    wanted: WantedArgs,
    /// Print one JSON object per change
    #[arg(long, conflicts_with = "quiet")]
    json: bool,
    /// Do not print the changes; only set the exit status
    #[arg(long, short)]
    quiet: bool,
}

/// The options of `apply`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    wanted: WantedArgs,
    /// Print the changes as rule lines without applying them
    #[arg(long, short = 'n')]
    dry_run: bool,
    /// Keep the completed changes if another one fails
    #[arg(long, overrides_with = "rollback")]
    no_rollback: bool,
    /// Restore the previous table if any change fails (the default)
    #[arg(long, hide_short_help = true)]
    rollback: bool,
}

impl WantedArgs {
    /// Returns the file's table and format, and the scope of services that may be changed.
    fn read(&self) -> Result<(TableFile, InputFormat, Scope), Failure> {
        if let Some(text) = self.file.unused_stdin_hint() {
            return Err(Failure::Usage(text.to_owned()));
        }
        self.id.apply();
        let scope = if self.prune_args.prune { Scope::Everything } else { Scope::wanted() };
        let (file, format) = formats::table(self.file.name(), self.prune_args)?;
        Ok((file, format, scope))
    }
}

/// Prints operations in chunks of 1000 lines, to bound memory use.
fn print_lines(ops: impl Iterator<Item = Op>) {
    let mut ops = ops.peekable();
    while ops.peek().is_some() {
        Results::print(&lines(ops.by_ref().take(1000)));
    }
}

/// Prints the rules that `apply` would execute, and returns 1 if there are any. Errors exit with status 2, as in
/// diff(1).
pub(crate) fn run_diff(args: &DiffArgs) -> Result<u8, Failure> {
    let (want, _, scope) = args.wanted.read()?;
    let as_usage_error = |text: String| Failure::Usage(text);
    let mut client = Client::open().map_err(|e| as_usage_error(e.to_string()))?;
    let now = views::for_diff(&mut client, &want.table).map_err(|e| as_usage_error(e.text))?;
    warn(&want, &mut client).map_err(|e| as_usage_error(e.text))?;
    let mut ops = changes(&now, &want.table, &scope).peekable();
    let differs = ops.peek().is_some();
    if args.json {
        let mut out = BufWriter::new(Results::stream());
        for change in ops.filter_map(|op| change_to_json(&op)) {
            written(json_line(&mut out, &change))?;
        }
    } else if !args.quiet {
        print_lines(ops);
    }
    Ok(if Results::error().is_some() { 2 } else { u8::from(differs) })
}

/// Applies the file to the kernel's table.
///
/// # Errors
/// Fails if the file is invalid, another program owns the table, a signal arrives, or the kernel rejects an operation.
/// In the last two cases the error lists the status of each operation.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    let (want, format, scope) = args.wanted.read()?;
    let mut client = Client::open()?;
    warn(&want, &mut client)?;

    if args.dry_run {
        let now = views::for_diff(&mut client, &want.table)?;
        print_lines(changes(&now, &want.table, &scope));
        if format == InputFormat::Json {
            warn_about_withheld_servers(changes(&now, &want.table, &scope));
        }
        return Ok(0);
    }

    let lock = claim();
    let mut tables =
        running_table::open_editor().map(|editor| EditedTables::new(editor, &mut client, &want.table));
    let lock = match (lock, &mut tables) {
        (Err(_), Some(tables)) => require_own_services(tables, &want.table, &scope).map(|()| None)?,
        (lock, _) => Some(lock?),
    };

    let signals = Signals::new(&[Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP])
        .map_err(|e| Failure::File("signals".to_owned(), e))?;
    let stop = &mut || stop_reason(&signals);
    let ops = match tables {
        Some(mut tables) => {
            let ops = commit(&mut tables, &want.table, &scope, !args.no_rollback, stop)?;
            tables.warn_if_withheld();
            ops
        }
        None => commit(&mut client, &want.table, &scope, !args.no_rollback, stop)?,
    };
    forget_drains(&ops);
    // A slow reader of the output must not hold up other changes.
    drop(lock);

    if ops.is_empty() {
        Results::print("nothing to do\n");
    }
    print_lines(ops.iter());
    if format == InputFormat::Json {
        warn_about_withheld_servers(ops.iter());
    }
    Ok(0)
}

/// Fails if the change concerns a service outside the running table, which another daemon may own.
fn require_own_services(tables: &mut EditedTables<'_>, want: &Table, scope: &Scope) -> Result<(), Failure> {
    let now = tables.read()?;
    for op in changes(&now, want, scope).filter(|op| !tables.owns(op)) {
        if let Some(key) = op.service().filter(|key| now.services.contains_key(key)) {
            return Err(Failure::Refused(format!(
                "nothing is changed, because another program has added {key}; if that is unused, run 'ipvsctl -D {key}'"
            )));
        }
    }
    Ok(())
}

/// Reports drained servers that are back in service, and deletes the saved weights of all changed servers.
fn forget_drains(ops: &OpList) {
    match SavedWeights::open().and_then(|saved| saved.discard_obsolete(ops.iter())) {
        Ok(back) => {
            for op in back {
                print_error("ipvsctl", format!("{op}: it was drained, and has the file's weight again"));
            }
        }
        Err(e) => print_error("ipvsctl", format!("saved drain weights in /run/lvs: {e}")),
    }
}

/// Returns a stop reason if a signal is pending, and unblocks signals so that the next one terminates the program.
fn stop_reason(signals: &Signals) -> Option<String> {
    let signal = signals.next().ok()??;
    // If unblocking fails, the next signal is deferred like this one.
    let _ = signals.unblock();
    Some(format!("ended by {signal}"))
}

/// Takes ownership of the table. Fails if a daemon such as `tcpcheck watch --ipvs` owns it and would undo the change.
fn claim() -> Result<TableLock, Failure> {
    TableLock::take("ipvsctl apply").map_err(|e| match e {
        OwnerError::Taken(who) => Failure::Refused(format!(
            "{who} manages this table and would undo the change: change its file instead, or stop it first"
        )),
        other @ OwnerError::File { .. } => Failure::Refused(other.to_string()),
    })
}
