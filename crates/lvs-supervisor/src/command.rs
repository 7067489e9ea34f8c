//! The `keepalived` command: version, signal numbers, configuration test and daemon start.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use log::LevelFilter;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::Global;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::{log as logger, start_failure};
use lvs_core::sys::file::{self, Open};
use lvs_core::sys::netns;
use lvs_core::sys::output::{print, print_error, stderr, usage};
use lvs_core::sys::process::daemonize::{Detached, Starter, detach};
use lvs_core::sys::process::sibling;
use lvs_core::sys::process::{capabilities, pid1_init};
use lvs_core::sys::run_dir::Fallback;
use nix::libc;
use nix::sys::stat::{Mode, umask};

use super::options::{NAME, Options};
use super::pid_file::{PidFile, is_locked, running};
use super::supervised;
use super::supervisor::Supervisor;
use super::syslog::Syslog;
use super::{config_test, genhash, parent_socket};

/// The output of `keepalived --version`. Other programs split the first line at spaces to compare versions, so do not
/// add spaces to it.
pub const VERSION: &str = concat!(
    "Keepalived v2.2.7 (lvs-tools-",
    env!("CARGO_PKG_VERSION"),
    ")\n\nvrrpd and tcpcheck, which run as keepalived 2.2.7 does\n\nconfigure options: --enable-snmp --enable-json\n"
);

/// keepalived's file creation mask, which its scripts inherit.
const DEFAULT_UMASK: u32 = 0o177;

// keepalived's exit statuses.
const EXIT_USAGE: u8 = 1;
const EXIT_MISSING_CONFIG: u8 = 6;

/// Returns true if `program`, the first command-line argument, has the file name `keepalived` or `genhash`.
pub fn is_invoked_as_keepalived(program: Option<&OsString>) -> bool {
    program.and_then(|p| Path::new(p).file_name()).is_some_and(|name| name == NAME || name == genhash::NAME)
}

/// Runs the `keepalived` command with these arguments, including the program name.
pub fn run(args: Vec<OsString>) -> ExitCode {
    if let Some(arguments) = genhash::arguments(&args) {
        return genhash::run(arguments);
    }
    let options = match Options::read(args) {
        Ok(options) => options,
        Err(e) => {
            usage(NAME, &e.to_string(), e.use_stderr());
            return ExitCode::from(if e.use_stderr() { EXIT_USAGE } else { 0 });
        }
    };
    ExitCode::from(execute(options).unwrap_or_else(|e| {
        print_error(NAME, e);
        EXIT_USAGE
    }))
}

fn execute(mut options: Options) -> io::Result<u8> {
    if options.version {
        stderr().write_all(VERSION.as_bytes())?;
        return Ok(0);
    }
    if let Some(word) = &options.signum {
        return signum(word);
    }

    options.read_environment(std::env::var_os)?;
    config::set_config_id(options.config_id.clone());
    if let Some(name) = &options.namespace {
        netns::enter(name).map_err(|e| io::Error::new(e.kind(), format!("network namespace {name}: {e}")))?;
    }

    if let Some(log) = &options.config_test {
        return config_test::run(&options, log.as_deref());
    }
    if options.cleanup {
        return flush(&options);
    }

    if let Err(e) = Open::read().allow_streams().open(&options.file) {
        let reason = format!("{}: {e}", options.file.display());
        print_error(NAME, &reason);
        start_failure::record(reason);
        return Ok(EXIT_MISSING_CONFIG);
    }

    let (namespace, global) = namespace_and_global(&options);
    let pid_directory = options.place_pid_files(namespace.as_deref(), &global);
    let _run_dir = Fallback::if_needed(options.fallback_run_dir()?);
    // This query makes the running parents restore their pid files, in case those were just deleted.
    let _ = parent_socket::running(None);
    if is_locked(&options.pid_file) || running(&options.pid_file, NAME, &options.file).is_some() {
        return Ok(already_running(&options.pid_file));
    }
    if let Some(pid_file) = supervised::pid_file_in_use(&options) {
        return Ok(already_running(&pid_file));
    }

    let starter = if options.dont_fork {
        None
    } else {
        options.make_paths_absolute()?;
        match detach()? {
            Detached::Starter(status) => return Ok(status),
            Detached::Daemon(starter) => Some(starter),
        }
    };
    if let Some(status) = pid1_init::start() {
        return Ok(status);
    }

    // A security policy may forbid this. The daemons report that.
    let _ = capabilities::keep_for_supervisor();
    if let Some(directory) = &pid_directory {
        let created = file::create_dirs(directory);
        created.map_err(|e| io::Error::new(e.kind(), format!("{}: {e}", directory.display())))?;
    }
    umask(Mode::from_bits_truncate(
        options.umask.or(global.umask.map(|mask| *mask)).unwrap_or(DEFAULT_UMASK),
    ));

    let status = serve(&options, starter);
    // Another daemon in the same namespace may still have files there.
    let _ = pid_directory.map(file::remove_dir);
    status
}

/// Reports a second start, and returns keepalived's exit status for it.
fn already_running(pid_file: &Path) -> u8 {
    print_error(NAME, format_args!("daemon is already running according to {}", pid_file.display()));
    0
}

/// Replaces this process with `vrrpd flush` for the vrrpd that these options start.
fn flush(options: &Options) -> io::Result<u8> {
    namespace_and_global(options).0.map_or(Ok(()), |name| netns::enter(&name))?;
    let _run_dir = Fallback::if_needed(options.fallback_run_dir()?);
    let mut command = Command::new(sibling::program("vrrpd"));
    command.args(["flush", "--as-keepalived", "--socket", &options.socket]);
    // With --check alone, the configured addresses belong to another daemon.
    if options.vrrp || !options.check {
        command.arg("--config").arg(&options.file);
        command.args(options.config_id.iter().flat_map(|id| ["--config-id", id]));
    }
    Fallback::pass_to(&mut command);
    Err(command.exec())
}

/// Returns the network namespace that the command line or the configuration names, and the configuration's global settings.
fn namespace_and_global(options: &Options) -> (Option<String>, Global) {
    let path = options.file.to_str().filter(|_| options.file.is_file());
    let parsed =
        path.and_then(|path| config::load(Compatibility::Keepalived, path, Tool::Tcpcheck, None).ok());
    let global = parsed.map(|parsed| parsed.config.global).unwrap_or_default();
    let configured = global.net_namespace.as_deref().cloned();
    (options.namespace.clone().or(configured), global)
}

/// Writes the pid file, sets up logging, and supervises vrrpd and tcpcheck until shutdown. Returns the exit status.
fn serve(options: &Options, starter: Option<Starter>) -> io::Result<u8> {
    let mut parent = Supervisor::new(options)?;
    let mut pid_file = match PidFile::create(&options.pid_file, std::process::id()) {
        Ok(pid_file) => pid_file,
        Err(e) if e.kind() == io::ErrorKind::AlreadyExists => return Ok(already_running(&options.pid_file)),
        Err(e) => return Err(io::Error::new(e.kind(), format!("{}: {e}", options.pid_file.display()))),
    };
    let facility = (!options.no_syslog).then_some(options.log_facility);
    // A background daemon must release standard error, because its caller may read until end of file.
    let syslog =
        if options.log_console && options.dont_fork { None } else { Some(Syslog::take_stderr(facility)?) };
    logger::init(Compatibility::Keepalived, NAME, LevelFilter::Info)?;
    options.without_effect.iter().for_each(|line| log::warn!("{line}"));
    starter.map_or(Ok(()), Starter::ready)?;
    let status = parent.run(&mut pid_file);
    drop(pid_file);
    log::logger().flush();
    syslog.into_iter().for_each(Syslog::end);
    status
}

/// Prints a signal number for `--signum`. The numbers of real-time signals depend on the C library.
fn signum(word: &str) -> io::Result<u8> {
    let number = match word {
        "STOP" => libc::SIGTERM,
        "RELOAD" => libc::SIGHUP,
        "DATA" => libc::SIGUSR1,
        "STATS" => libc::SIGUSR2,
        "STATS_CLEAR" => libc::SIGRTMAX() - 1,
        "JSON" => libc::SIGRTMIN() + 2,
        _ => {
            print_error(NAME, format_args!("Unknown sigfunc {word}"));
            return Ok(EXIT_USAGE);
        }
    };
    print(&format!("{number}\n"))?;
    Ok(0)
}
