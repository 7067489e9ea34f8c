//! `ipvsctl apply` and `ipvsctl diff`: the minimal changes that make the kernel's table match a file.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::io::BufWriter;

use lvs_core::ipvs::load::{Loaded, Ops, Stop};
use lvs_core::ipvs::op_list::OpList;
use lvs_core::ipvs::plan::{Op, Scope, changes};
use lvs_core::ipvs::table::Table;
use lvs_core::ipvs::{Ipvs, IpvsError};
use lvs_core::runtime::cli::ConfigId;
use lvs_core::runtime::ownership::table_owner::OwnerError;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::poll::Signals;
use lvs_core::table_file::{TableFile, change_to_json};
use nix::sys::signal::Signal;

use crate::drain_saved_weights::SavedWeights;
use crate::error::Failure;
use crate::formats::{self, FileArg, PruneArgs};
use crate::output::{Results, json_line, print_error, written};
use crate::running_table::{self, EditedTables, views};
use crate::table_lock::TableLock;

// The options and entry points of `apply` and `diff`.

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
    #[arg(long)]
    dry_run: bool,
    /// Restore the previous table if any change fails
    #[arg(long)]
    rollback: bool,
}

impl WantedArgs {
    /// Returns the file's table and the scope of services that may be changed.
    fn read(&self) -> Result<(TableFile, Scope), Failure> {
        if let Some(text) = self.file.unused_stdin_hint() {
            return Err(Failure::Usage(text.to_owned()));
        }
        self.id.apply();
        let scope = if self.prune_args.prune { Scope::Everything } else { Scope::wanted() };
        Ok((formats::table(self.file.name(), self.prune_args)?, scope))
    }
}

fn lines(ops: impl Iterator<Item = Op>) -> String {
    ops.fold(String::new(), |mut text, op| {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{op}");
        text
    })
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
    let (want, scope) = args.wanted.read()?;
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
    let (want, scope) = args.wanted.read()?;
    let mut client = Client::open()?;
    warn(&want, &mut client)?;
    if args.dry_run {
        let now = views::for_diff(&mut client, &want.table)?;
        print_lines(changes(&now, &want.table, &scope));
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
            let ops = commit(&mut tables, &want.table, &scope, args.rollback, stop)?;
            tables.warn_if_withheld();
            ops
        }
        None => commit(&mut client, &want.table, &scope, args.rollback, stop)?,
    };
    forget_drains(&ops);
    // A slow reader of the output must not hold up other changes.
    drop(lock);
    if ops.is_empty() {
        Results::print("nothing to do\n");
    }
    print_lines(ops.iter());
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

// Reports the timeouts and sync daemons of a file, which `apply` does not set.

/// Prints a warning with a command for each setting in which the kernel differs from the file.
fn warn(file: &TableFile, client: &mut Client) -> Result<(), IpvsError> {
    if let Some(wanted) = file.timeouts {
        let now = client.timeouts()?;
        let pairs = [(wanted.tcp, now.tcp), (wanted.tcp_fin, now.tcp_fin), (wanted.udp, now.udp)];
        // A timeout of 0 leaves the kernel's value unchanged.
        if pairs.iter().any(|(wanted, now)| *wanted != 0 && wanted != now) {
            print_warning("set the file's timeouts", &Op::SetTimeouts(wanted));
        }
    }
    for daemon in &file.daemons {
        if !client.daemons()?.contains(daemon) {
            print_warning("start the file's sync daemon", &Op::StartDaemon(daemon.clone()));
        }
    }
    Ok(())
}

fn print_warning(action: &str, op: &Op) {
    print_error("ipvsctl", format_args!("warning: apply does not {action}; run: ipvsctl {op}"));
}

// Writes a diff to the kernel in batches, verifies the result, and optionally rolls back on failure.

/// Changes the kernel's table to `want` and reads it back to verify. Returns the applied operations.
fn commit(
    kernel: &mut impl Ipvs,
    want: &Table,
    scope: &Scope,
    rollback: bool,
    stop: Stop<'_>,
) -> Result<OpList, Failure> {
    let before = kernel.read()?;
    let ops: OpList = changes(&before, want, scope).collect();
    // A stop takes effect only between batches, so the status of each operation is known.
    let loaded = kernel.load(&ops, stop);
    if loaded != Loaded::default() {
        let (mut text, done) = outcome(&ops, &loaded);
        if rollback {
            text.push_str(&roll_back(kernel, &before, want, stop)?);
        } else if done > 0 {
            text.push_str(
                "\ncompleted changes were kept; use --rollback to restore the table after a failure",
            );
        }
        return Err(Failure::Refused(text));
    }
    let rest = if ops.is_empty() { String::new() } else { lines(changes(&kernel.read()?, want, scope)) };
    if rest.is_empty() {
        return Ok(ops);
    }
    let text = "the kernel accepted every operation, but its table differs from the file; still missing:\n";
    let mut text = text.to_owned() + rest.trim_end();
    if rollback {
        text.push_str(&roll_back(kernel, &before, want, stop)?);
    }
    Err(Failure::Refused(text))
}

/// Returns a report with the status of each operation, and the number that succeeded.
fn outcome(ops: &OpList, loaded: &Loaded) -> (String, usize) {
    let refused: BTreeMap<usize, &IpvsError> = loaded.refused.iter().map(|(i, e)| (*i, e)).collect();
    let (left, why) = loaded.stopped.as_ref().map_or((&[][..], None), |(left, why)| (left, Some(why)));
    let done = ops.count() - refused.len() - left.len();
    let mut text = match why {
        Some(why) => format!("{why}: {done} of {} operations were done", ops.count()),
        None => format!("{} of {} operations failed", refused.len(), ops.count()),
    };
    for (i, op) in ops.iter().enumerate() {
        // Writing to a String cannot fail.
        let _ = match refused.get(&i) {
            Some(e) => write!(text, "\n  FAILED    {op}: {e}"),
            None if left.binary_search(&i).is_ok() => write!(text, "\n  not done  {op}"),
            None => write!(text, "\n  done      {op}"),
        };
    }
    (text, done)
}

/// Restores the table to `before` and returns a report. A first signal does not interrupt the rollback, but `stop` is
/// still called so that a second one terminates the program.
fn roll_back(
    kernel: &mut impl Ipvs,
    before: &Table,
    want: &Table,
    stop: Stop<'_>,
) -> Result<String, Failure> {
    let ours = Scope::Services(want.services.keys().copied().collect());
    let ops: OpList = changes(&kernel.read()?, before, &ours).collect();
    let loaded = kernel.load(&ops, &mut || {
        stop();
        None
    });
    let rest = lines(changes(&kernel.read()?, before, &ours));
    Ok(if rest.is_empty() {
        "\nrolled back: the table is as it was".to_owned()
    } else {
        let (report, _) = outcome(&ops, &loaded);
        format!("\nNOT rolled back: {report}\nstill different:\n{}", rest.trim_end())
    })
}

#[cfg(test)]
mod tests;
