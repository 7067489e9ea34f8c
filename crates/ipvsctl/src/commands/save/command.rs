//! The options and the I/O of `save`.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use clap::ValueHint;
use lvs_core::conf;
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::runtime::ownership::service_owner;
use lvs_core::shell::word;
use lvs_core::sys::file;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::process::discovery;
use lvs_core::sys::process::permission_hint::permission_hint;
use lvs_core::sys::resolver::System;
use lvs_protocol::config_source::DEFAULT_RULES_FILE;
use lvs_protocol::kubernetes::Proxy;
use lvs_protocol::options_file::{self, Daemon};
use lvs_protocol::running_table::rule_text;
use lvs_protocol::tcpcheck;

use super::old_file::OldFile;
use super::selection::Selection;
use crate::error::Failure;
use crate::output::{Results, print_error};
use crate::{running_table, table_lock};

const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// The options of `save`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The file to replace [default: that of 'tcpcheck watch --rules', else /etc/lvs/rules]
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    output: Option<String>,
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
    let is_default_path = Path::new(path) == Path::new(&default_path);
    let old = OldFile::parse(&read_if_present(path).map_err(|e| cannot_save(path, &e))?, &System);
    old.check_replacement(&selection.table, is_default_path)
        .map_err(|refusal| Failure::Refused(format!("{path} is not replaced: {refusal}")))?;
    write(Path::new(path), &selection.table).map_err(|e| cannot_save(path, &e))?;
    running_table::detect_save();
    drop(turn);

    Results::print(&format!("saved {} to {path}\n", selection.summary()));
    if let Some(note) = selection.note_on_omitted(path) {
        print_error("ipvsctl", note);
    }
    let mut losses = Vec::from_iter(old.lost_timeouts());
    losses.extend(old.lost_comments());
    if is_same_file(Path::new(path), Path::new(&default_path)) {
        losses.extend(old.undone_edits(&selection.table, running.as_ref()));
    }
    for loss in losses {
        print_error("ipvsctl", format!("warning: {path} {loss}"));
    }
    Ok(0)
}

fn is_same_file(first: &Path, second: &Path) -> bool {
    matches!((first.canonicalize(), second.canonicalize()), (Ok(first), Ok(second)) if first == second)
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

fn read_if_present(path: &str) -> io::Result<String> {
    match file::read(path) {
        Ok(bytes) => Ok(conf::decode(&bytes)),
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(String::new()),
        Err(e) => Err(e),
    }
}

fn write(path: &Path, table: &Table) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        file::create_dirs(directory)?;
    }
    file::replace_contents(path, rule_text(table).as_bytes())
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
