//! Parses the arguments of `tcpcheck explain`, selects the server's checks, and runs each of them once.

use std::io::{self, Write};
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{bail, ensure};
use clap::{Args, ValueHint};
use lvs_core::addr::Endpoint;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Parsed};
use lvs_core::rule::NoNames;
use lvs_core::runtime::cli::{BraceTolerance, ConfigId, dynamic_candidates};
use lvs_core::runtime::config::{DEFAULT_PATH, enter_namespace, host_name};
use lvs_core::runtime::daemon::log::wall_clock;
use lvs_core::sys::clock;
use lvs_core::sys::file;
use lvs_core::sys::output::{Results, print_error};
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::table_file::TableFile;
use lvs_protocol::running_table::{RunningTable, Store};
use lvs_protocol::tcpcheck::{Client, Request, Status};
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use crate::allowed_scripts::Programs;
use crate::checks::Task;
use crate::checks::http::HttpCheck;
use crate::checks::outcome::{Outcome, Reason};
use crate::commands::client::real_servers;
use crate::commands::explain::advice::Setup;
use crate::commands::explain::http_trace;
use crate::commands::explain::report::{Report, Reporter};
use crate::config::build_checks::{CheckKey, ConfiguredCheck, ServerId, configured_checks, servers};
use crate::config::check_options::CheckOptions;
use crate::config::options::Options;
use crate::config::service_names::name;
use crate::config::via_vip::{all_vips, own_addresses};
use crate::config::{self, run_file};
use crate::drain::drain_list::DrainList;
use crate::engine::Engine;
use crate::error::UsageError;
use crate::kernel::state_file;

/// How long to wait for BIRD to report the state of a BFD session.
const BIRD_TIMEOUT: Duration = Duration::from_secs(1);

/// The arguments of `tcpcheck explain`.
#[derive(Debug, Args)]
pub(crate) struct ExplainArgs {
    /// The real server; an address without a port selects all of its ports
    #[arg(value_name = "ADDRESS[:PORT]", add = dynamic_candidates(real_servers))]
    pub server: Drained,
    /// The file that defines its checks [default: the running daemon's]
    #[arg(long, short = 'f', value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub config: Option<String>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub id: ConfigId,
}

/// Runs `tcpcheck explain` and returns 0 if all checks pass. Fails if the configuration is invalid or lacks the server.
pub(crate) fn run(args: &ExplainArgs) -> anyhow::Result<u8> {
    args.id.apply();
    let (path, options) = source(args.config.as_deref())?;
    let Parsed { mut config, findings, compatibility, is_table, .. } =
        load(&path, &options).map_err(|why| {
            let is_guessed = args.config.is_none() && !Path::new(&path).exists();
            UsageError(if is_guessed {
                format!("{why}; name yours with --config FILE")
            } else {
                why.to_string()
            })
        })?;

    config::disable_init_files(&mut config);
    let (programs, notes) = Programs::prepare(&mut config, compatibility);
    let programs = Arc::new(programs);

    let mut out = (!args.json).then(Results::stream);
    if let Some(out) = &mut out {
        let (version, time) = (env!("CARGO_PKG_VERSION"), wall_clock());
        writeln!(out, "tcpcheck {version} on {}, {time}: {path}", host_name())?;
    }

    let asked = DrainList::default().with(args.server, DrainMode::Graceful);
    let ours: Vec<ServerId> =
        servers(&config).filter(|(_, _, s)| asked.contains(*s.endpoint)).map(|(id, ..)| id).collect();
    if ours.is_empty() {
        bail!("{}: no virtual server of {path} has this real server", args.server);
    }

    let mut checks = configured_checks(&config, &daemon_options(&path, &options));
    checks.retain(|check| check.servers.iter().any(|id| ours.contains(id)));
    let mut report =
        Report { server: args.server.to_string(), config: path, passed: true, ..Report::default() };
    if checks.is_empty() {
        let nothing = format!("{} has no check that can run: it counts as alive", args.server);
        let findings = findings.iter().filter(|f| f.concerns(Tool::Tcpcheck)).map(ToString::to_string);
        report.notes = iter::once(nothing).chain(findings).chain(notes.into_iter().map(|(_, n)| n)).collect();
        if let Some(out) = &mut out {
            writeln!(out, "\n{}", report.notes.join("\n"))?;
        }
    }

    let setup = if is_table { Setup::Table } else { Setup::Conf };
    for check in &checks {
        let task = format!("{} {}", check.key.task, check.key.schedule);
        let mut reporter = Reporter::begin(out.as_mut(), task, services(&config, check, &ours))?;
        let has_passed = match &*check.key.task {
            Task::Http(http) => http_trace::explain(
                &as_in_daemon(http, &check.key.task),
                check.key.schedule.timeout,
                setup,
                &mut reporter,
            )?,
            _ => once(&config, &check.key, &programs, setup, &mut reporter)?,
        };
        report.passed &= has_passed || check.key.task.needs_proof() && !is_down_in_daemon(&check.key.task);
        report.checks.push(reporter.check);
    }

    conclude(&report, args.server, out)?;
    Ok(u8::from(!report.passed))
}

/// Returns the options from which the daemon of `path` derives its checks.
fn daemon_options(path: &str, checks: &CheckOptions) -> Options {
    let has_rules = running_table(path).is_some();
    let via = config::via_vip::effective(checks.via, has_rules);
    let timings = has_rules.then(|| checks.timings());
    Options { via, own_addresses: own_addresses(via, has_rules), timings, ..Options::default() }
}

/// Whether an expired certificate counts depends on the other servers, which only the daemon knows.
fn as_in_daemon(http: &HttpCheck, task: &Task) -> Arc<HttpCheck> {
    Arc::new(HttpCheck { rejects_expired: http.rejects_expired && is_down_in_daemon(task), ..http.clone() })
}

/// Returns true if this check keeps a server out in the running daemon.
fn is_down_in_daemon(task: &Task) -> bool {
    let Ok(Some(status)) = Client::ask_first::<Status>(&Request::Status, Duration::from_secs(5)) else {
        return false;
    };
    let (what, servers) = (task.to_string(), status.services.iter().flat_map(|service| &service.servers));
    servers
        .filter(|server| !server.up)
        .flat_map(|server| &server.checks)
        .any(|check| check.what == what && !check.up)
}

/// Ends the text on `out` with the hints that depend on all checks. Without `out`, prints the report as JSON.
fn conclude(report: &Report, server: Drained, out: Option<impl Write>) -> io::Result<()> {
    let Some(mut out) = out else {
        return writeln!(Results::stream(), "{}", serde_json::to_string_pretty(report)?);
    };
    let (Drained::Host(addr) | Drained::Server(Endpoint { addr, .. })) = server;
    for silent in report.silent_vips(addr) {
        writeln!(out, "\n{}\n{}", silent.cause(addr), silent.remedy())?;
    }
    Ok(())
}

/// Returns the file and the options of the current or most recent daemon, unless `given` is another file.
fn source(given: Option<&str>) -> anyhow::Result<(String, CheckOptions)> {
    let state = run_file(1, ".json").ok();
    let is_private =
        |path: &PathBuf| file::open(path).is_err_and(|e| e.kind() == io::ErrorKind::PermissionDenied);
    ensure!(
        !state.as_ref().is_some_and(is_private),
        "a check of the daemon may have a secret, so run this as root"
    );
    let daemon = state.and_then(|path| state_file::load(&path).ok()).unwrap_or_default();
    let path = given.unwrap_or(if daemon.config.is_empty() { DEFAULT_PATH } else { &daemon.config });
    let is_same = state_file::full_path(path) == daemon.config;
    Ok((path.to_owned(), if is_same { daemon.checks } else { CheckOptions::default() }))
}

/// Enters the file's network namespace and loads it as the daemon does, which with `--rules` includes the unsaved edits.
fn load(path: &str, options: &CheckOptions) -> anyhow::Result<Parsed> {
    if let Err(e) = enter_namespace(path) {
        print_error("tcpcheck", e);
    }
    let braces = BraceTolerance::from(Deployment::detect().compatibility());
    let mut parsed = match running_table(path) {
        Some(running) => TableFile::parse(path, running.rules(), &NoNames).into_config(path),
        None => config::load(path, true, &braces)?,
    };
    if parsed.is_table {
        options.apply(&mut parsed)?;
    }
    Ok(parsed)
}

/// Returns the running table, if a daemon with `--rules` has loaded it from `path`.
fn running_table(path: &str) -> Option<RunningTable> {
    let running = Store::read_existing().ok()??;
    (state_file::full_path(&running.file) == state_file::full_path(path)).then_some(running)
}

/// Returns the names of the virtual servers in which a check applies to the selected real servers.
fn services(config: &Config, check: &ConfiguredCheck, ours: &[ServerId]) -> Vec<String> {
    let ours = check.servers.iter().filter(|id| ours.contains(id));
    let mut services: Vec<_> =
        ours.map(|id| name(&config.virtual_servers[id.vs as usize]).to_string()).collect();
    services.dedup();
    services
}

/// Runs a check that is reported as a single step. Returns true if it passed.
fn once(
    config: &Config,
    key: &CheckKey,
    programs: &Arc<Programs>,
    setup: Setup,
    reporter: &mut Reporter<impl Write>,
) -> io::Result<bool> {
    let mut engine = Engine::new(1)?;
    engine.set_programs(Arc::clone(programs));
    engine.set_vips(all_vips(config));
    engine.set_files(&config.track_files, programs.compatibility());
    engine.set_bfd_sessions(&config.bfd_sessions);
    engine.set_task(0, Arc::clone(&key.task), key.schedule.timeout);
    let begun = clock::now();
    // Give BIRD time to respond. Its response starts the attempt early.
    let wait = if matches!(&*key.task, Task::Bfd(_)) { BIRD_TIMEOUT } else { Duration::ZERO };
    engine.schedule(0, begun + wait);
    let (mut done, mut others) = (Vec::new(), Vec::new());
    while done.is_empty() {
        engine.run_once(None, &mut done, &mut others)?;
    }
    let ended = done.remove(0);
    let mut advice = Vec::new();
    if let (Task::Dns(dns), Outcome::Fail(Reason::Answer(why))) = (&*key.task, &ended.outcome) {
        if dns.is_refusal(why) {
            advice.push(setup.for_refused_query());
        }
    }
    reporter.end(ended.at.since(begun).as_secs_f64(), ended.outcome, advice)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;
    use std::fs;

    #[test]
    fn tracked_file_is_not_overwritten() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        let (load, file) = (dir.join("load"), dir.join("keepalived.conf"));
        fs::write(&load, "5\n").unwrap();
        let text = format!(
            "track_file load {{\nfile {}\ninit_file 0 overwrite\n}}\nvirtual_server 10.0.0.100 80 {{\nprotocol TCP\n\
             real_server 10.0.0.1 80 {{\nFILE_CHECK {{\ntrack_file load\n}}\n}}\n}}\n",
            load.display()
        );
        fs::write(&file, text).unwrap();
        let words = ["tcpcheck", "explain", "10.0.0.1:80", "--config"].map(OsString::from);
        let status = crate::main(words.into_iter().chain([file.into()]));
        assert_eq!(format!("{status:?}"), format!("{:?}", std::process::ExitCode::SUCCESS));
        assert_eq!(fs::read_to_string(&load).unwrap(), "5\n");
    }
}
