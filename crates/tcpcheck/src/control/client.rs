//! The subcommands that use the daemon's control socket: `status`, `metrics` and `reload`.

use std::io::{self, ErrorKind, IsTerminal};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{anyhow, bail};
use clap::Args;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::cli::{Candidate, typed_option_value};
use lvs_core::runtime::daemon::control_socket;
use lvs_core::sys::clock;
use lvs_core::sys::output::{Results, stdout};
use lvs_core::sys::poll::Poll;
use lvs_core::sys::process::discovery::how_to_start;
use lvs_core::sys::process::permission_hint::permission_hint;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::config::run_file;
use crate::control::status_json::STATUS_WITH_CONNECTIONS;
use crate::control::status_json::{Server, Status};
use crate::control::status_terminal;
use crate::monitor::event::seconds;

const TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for the result of a reload. The daemon abandons a configuration read after a minute, and an earlier
/// reload may still be in progress.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(150);

/// The daemon's error response to a request.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Rejected(String);

/// The option that selects the daemon's control socket.
#[derive(Debug, Args)]
pub(crate) struct SocketArgs {
    /// Control socket of the daemon, if it was started with --socket
    #[arg(long, value_name = "PATH")]
    pub socket: Option<PathBuf>,
}

/// The arguments of `tcpcheck status`.
#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    /// Print JSON
    #[arg(long, conflicts_with = "watch")]
    pub json: bool,
    /// Refresh the output every second
    #[arg(long)]
    pub watch: bool,
    /// The daemon to query
    #[command(flatten)]
    pub daemon: SocketArgs,
}

/// Returns the daemon's real servers for shell completion, or nothing if the daemon does not respond.
pub(crate) fn real_servers() -> Vec<Candidate> {
    let socket = typed_option_value("--socket").map(PathBuf::from);
    let response = request(socket.as_deref(), "status").ok();
    let status: Option<Status> = response.and_then(|body| serde_json::from_str(&body).ok());
    let state = |s: &Server| match (s.drained, s.up) {
        (true, _) => "drained",
        (false, true) => "up",
        (false, false) => "down",
    };
    let servers = status.into_iter().flat_map(|status| status.services).flat_map(|service| service.servers);
    let mut found: Vec<Candidate> = servers.map(|s| (s.address.clone(), state(&s).to_owned())).collect();
    found.sort();
    found.dedup_by(|one, other| one.0 == other.0);
    found
}

/// Sends a request to the daemon and returns the body of its response.
pub(super) fn request(socket: Option<&Path>, line: &str) -> anyhow::Result<String> {
    request_with_timeout(socket, line, TIMEOUT)
}

fn request_with_timeout(socket: Option<&Path>, line: &str, timeout: Duration) -> anyhow::Result<String> {
    let path = match socket {
        Some(path) => path.to_owned(),
        None => run_file(1, ".sock")?,
    };
    let response = control_socket::request(&path, line, timeout);
    let response =
        response.map_err(|e| anyhow!("{}: {}", path.display(), describe_socket_error(&e, timeout)))?;
    match response.split_once('\n') {
        Some(("ok", body)) => Ok(body.to_owned()),
        Some(_) => Err(Rejected(response.trim_end().to_owned()).into()),
        None => bail!("{}: the daemon exited before it responded", path.display()),
    }
}

/// Describes why the daemon could not be reached, with a remedy.
fn describe_socket_error(e: &io::Error, timeout: Duration) -> String {
    match e.kind() {
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => {
            format!("no 'tcpcheck watch --ipvs' answers here: {}", how_to_start("tcpcheck"))
        }
        ErrorKind::PermissionDenied => {
            format!("this user may not access the daemon's control socket: {}", permission_hint())
        }
        ErrorKind::TimedOut => {
            format!("the daemon does not answer within {}: it is stopped or hangs", seconds(timeout))
        }
        _ => e.to_string(),
    }
}

/// Runs `tcpcheck status`. Returns 0 if all real servers are up and all services have their quorum, otherwise 1.
///
/// # Errors
/// Fails if the daemon does not respond.
pub(crate) fn status(args: &StatusArgs) -> anyhow::Result<u8> {
    let socket = args.daemon.socket.as_deref();
    let on_terminal = !args.json && stdout().as_fd().is_terminal();
    loop {
        let body = match request(socket, if on_terminal { STATUS_WITH_CONNECTIONS } else { "status" }) {
            // After an upgrade, an older daemon may still be running. It does not report connections.
            Err(e) if on_terminal && e.is::<Rejected>() => request(socket, "status")?,
            response => response?,
        };
        let mut status: Status = serde_json::from_str(&body)?;
        if args.watch {
            // Moves the cursor home and clears below it, which does not flicker.
            Results::draw("\x1b[H\x1b[J");
        }
        if args.json {
            status.config.iter_mut().for_each(|config| config.compare_with_disk(Tool::Tcpcheck));
            Results::print(&(serde_json::to_string_pretty(&status)? + "\n"));
        } else if on_terminal {
            let color = status_terminal::use_color(|name| std::env::var_os(name));
            // `print` would escape the color codes. The renderer escapes the text itself.
            Results::draw(&status_terminal::render(&status, color));
        } else {
            Results::print(&status.text());
        }
        if !args.watch || Results::is_closed() {
            return Ok(u8::from(!status.is_healthy()));
        }
        Poll::new()?.wait(Some(clock::now() + Duration::from_secs(1)), &mut Vec::new())?;
    }
}

/// Runs `tcpcheck metrics`.
///
/// # Errors
/// Fails if the daemon does not respond.
pub(crate) fn metrics(args: &SocketArgs) -> anyhow::Result<u8> {
    let body = request(args.socket.as_deref(), "metrics")?;
    Results::print(&body);
    Ok(0)
}

/// Runs `tcpcheck reload` and waits until the configuration is applied. If systemd runs it for a daemon that does not use
/// the default socket, it sends SIGHUP instead.
///
/// # Errors
/// Fails if the daemon does not respond or the configuration is invalid.
pub(crate) fn reload(args: &SocketArgs) -> anyhow::Result<u8> {
    let main = std::env::var("MAINPID").ok().and_then(|pid| pid.parse().ok());
    if let Some(main) =
        main.filter(|_| args.socket.is_none() && run_file(1, ".sock").is_ok_and(|path| !path.exists()))
    {
        kill(Pid::from_raw(main), Signal::SIGHUP)?;
        Results::print(&format!("sent SIGHUP to process {main}; see its log for the result of the reload\n"));
        return Ok(0);
    }
    let body = request_with_timeout(args.socket.as_deref(), "reload", RELOAD_TIMEOUT)?;
    Results::print(&body);
    Ok(0)
}
