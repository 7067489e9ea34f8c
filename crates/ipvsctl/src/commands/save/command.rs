//! The options and the I/O of `save`.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use clap::ValueHint;
use lvs_core::ipvs::Ipvs;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::runtime::ownership::service_owner;
use lvs_core::shell::word;
use lvs_core::sys::file;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::process::discovery;
use lvs_core::sys::process::permission_hint::permission_hint;
use lvs_core::sys::resolver::Lookups;
use lvs_core::text::pluralize;
use lvs_protocol::config_source::DEFAULT_RULES_FILE;
use lvs_protocol::kubernetes::Proxy;
use lvs_protocol::options_file::{self, Daemon};
use lvs_protocol::tcpcheck;

use super::encoding::Encoding;
use super::merge::Merged;
use super::old_file::{OldFile, Refusal};
use super::selection::Selection;
use crate::error::Failure;
use crate::output::{Results, print_error};
use crate::{running_table, table_lock};

const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// The copy may have fewer readers than the file, but never more.
const BACKUP_MODE: u32 = 0o600;

/// The options of `save`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The file to write [default: that of 'tcpcheck watch --rules', else /etc/lvs/rules]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    output: Option<String>,
    /// Give the file exactly the running table, and drop its changes that are not applied yet
    #[arg(long)]
    force: bool,
}

/// Saves the running table, or the kernel's if there is none.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    if args.output.as_deref() == Some("-") {
        return Err(Failure::Usage("'save' needs a file; 'ipvsctl -Sn' prints the table".to_owned()));
    }
    let mut kernel = Client::open()?;
    // A slow save must not overwrite a later one. An unusable /run is no reason not to save, though.
    let turn = table_lock::wait_for_turn().ok();
    let in_kernel = kernel.read()?;
    let running = running_table::views::read_current().map_err(|e| {
        Failure::Refused(format!("nothing is saved: {e}; restart tcpcheck to recreate the running table"))
    })?;
    let (selection, default_path) = match &running {
        Some(running) => (Selection::of_running(running.table(), &in_kernel), running.file.clone()),
        None => {
            check_for_health_checkers()?;
            let configured = options_file::value(Daemon::Tcpcheck, "--rules");
            let path = configured.unwrap_or_else(|| DEFAULT_RULES_FILE.to_owned());
            (Selection::of_kernel(in_kernel, &Proxy::on_this_host()), path)
        }
    };

    let path = args.output.as_deref().unwrap_or(&default_path);
    let is_rules_file = is_same_file(Path::new(path), Path::new(&default_path));
    let of_file = running.as_ref().filter(|_| is_rules_file);

    let old_bytes = read_if_present(path).map_err(|e| cannot_save(path, &e))?;
    let (text, encoding) = Encoding::decode(old_bytes.as_deref().unwrap_or_default());
    let names = if of_file.is_some() { Lookups::as_loaded() } else { Lookups::default() };
    let old = OldFile::parse(&text, &names);
    let loaded = of_file.filter(|_| !args.force && old.has_services()).map(|running| {
        if running.has_unsaved_edits() { running.saved_table() } else { selection.table.clone() }
    });

    let refuse = |refusal: Refusal| Failure::Refused(format!("{path} is not replaced: {refusal}"));
    old.check_replacement(&selection.table, is_rules_file).map_err(refuse)?;
    let merged = old.updated(loaded.as_ref(), &selection.table).map_err(refuse)?;

    write(path, old_bytes.as_deref(), &encoding.encode(&merged.text))?;
    of_file.into_iter().for_each(running_table::record_save);
    drop(turn);

    let is_complete = merged.unapplied.is_empty();
    let saved = if is_complete { selection.summary() } else { "the table's edits".to_owned() };
    Results::print(&format!("saved {saved} to {path}\n"));
    if let Some(note) = selection.note_on_omitted(path) {
        print_error("ipvsctl", note);
    }
    let mut warnings = Vec::from_iter(old.lost_timeouts());
    if is_rules_file && loaded.is_none() {
        warnings.extend(old.lost_rules(&selection.table));
    }
    for warning in warnings.into_iter().chain(differences(&merged)) {
        print_error("ipvsctl", format!("warning: {path} {warning}"));
    }
    Ok(0)
}

/// Describes how the new file differs from the running table. Each text continues the file's name.
fn differences(Merged { unapplied, invalid_lines, .. }: &Merged) -> Vec<String> {
    let mut texts = Vec::new();
    if !unapplied.is_empty() {
        let count = pluralize(unapplied.len(), "unapplied change");
        let lines: Vec<_> = unapplied.iter().map(ToString::to_string).collect();
        texts.push(format!(
            "keeps {count}, for 'lvs-apply' or the next start; --force drops that:\n{}",
            lines.join("\n")
        ));
    }
    if !invalid_lines.is_empty() {
        let count = pluralize(invalid_lines.len(), "invalid line");
        texts.push(format!("keeps {count}, on which a reload fails:\n{}", invalid_lines.join("\n")));
    }
    texts
}

fn is_same_file(first: &Path, second: &Path) -> bool {
    first == second
        || matches!((first.canonicalize(), second.canonicalize()), (Ok(first), Ok(second)) if first == second)
}

/// Fails if tcpcheck removes failed servers from the kernel's table, and warns if another program may do so.
fn check_for_health_checkers() -> Result<(), Failure> {
    if let Some(config) = config_of_tcpcheck() {
        return Err(Failure::Refused(format!(
            "nothing is saved: tcpcheck runs without --rules, so the kernel lacks the servers that are down\n\
             edit its configuration instead, or convert that with: ipvsctl export --format rules {}",
            word(&config)
        )));
    }
    if let Some((name, _)) = discovery::running(&["keepalived", "ldirectord"]).first() {
        print_error(
            "ipvsctl",
            format!("warning: {name} is running; servers that it has removed are not saved"),
        );
    }
    Ok(())
}

/// Returns the file of a tcpcheck that manages services. For one that does not respond, returns the usual file.
fn config_of_tcpcheck() -> Option<String> {
    if !service_owner::any_claimed() {
        return None;
    }
    let statuses: Vec<_> = tcpcheck::Client::all(STATUS_TIMEOUT).map(|daemon| daemon.status()).collect();
    if statuses.is_empty() || statuses.iter().any(Result::is_err) {
        return Some(DEFAULT_PATH.to_owned());
    }
    let status = statuses.into_iter().flatten().find(|status| !status.services.is_empty())?;
    Some(status.config.map_or(DEFAULT_PATH.to_owned(), |config| config.file))
}

fn read_if_present(path: &str) -> io::Result<Option<Vec<u8>>> {
    match file::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(None),
        Err(e) => Err(e),
    }
}

/// Replaces the file, and keeps its `old` contents as `FILE~`. A save that changes nothing leaves both alone.
fn write(path: &str, old: Option<&[u8]>, new: &[u8]) -> Result<(), Failure> {
    if old == Some(new) {
        return Ok(());
    }

    if let Some(old) = old.filter(|old| !old.is_empty()) {
        let backup = format!("{path}~");
        file::replace_file(Path::new(&backup), old, BACKUP_MODE).map_err(|e| cannot_save(&backup, &e))?;
    } else if let Some(directory) = Path::new(path).parent() {
        file::create_dirs(directory).map_err(|e| cannot_save(path, &e))?;
    }
    file::replace_contents(Path::new(path), new).map_err(|e| cannot_save(path, &e))
}

fn cannot_save(path: &str, error: &io::Error) -> Failure {
    let advice = match error.kind() {
        ErrorKind::PermissionDenied => permission_hint(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => "free some space, and save again",
        ErrorKind::ResourceBusy => "a mount point cannot be replaced, so mount its directory instead",
        _ => "correct that, or name another file",
    };
    Failure::Refused(format!("cannot save to {path}: {error}; {advice}"))
}
