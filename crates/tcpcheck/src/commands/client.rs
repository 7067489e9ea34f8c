//! The subcommands that use the daemon's control socket: `status`, `metrics` and `reload`.

use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::cli::{Candidate, typed_option_value};
use lvs_core::sys::clock::sleep;
use lvs_core::sys::output::{Results, print_error, stdout, use_color};
use lvs_protocol::tcpcheck::{Client, Request, Server, WARNING_PREFIX};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::commands::status::{plain, terminal};

/// The option that selects the daemon's control socket.
#[derive(Clone, Debug, Args)]
pub(crate) struct SocketArgs {
    /// Control socket of the daemon, if it was started with --socket
    #[arg(long, value_name = "PATH", display_order = 100, hide_short_help = true)]
    pub socket: Option<PathBuf>,
}

impl SocketArgs {
    pub(crate) fn client(&self) -> io::Result<Client> {
        Client::new(self.socket.as_deref())
    }
}

/// The arguments of `tcpcheck reload`.
#[derive(Debug, Args)]
pub(crate) struct ReloadArgs {
    /// Load a changed rules file even if that drops unsaved edits of the table
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    target: SocketArgs,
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
    /// Print nothing; only set the exit status
    #[arg(long, short, conflicts_with_all = ["json", "watch"])]
    pub quiet: bool,
    /// The daemon to query
    #[command(flatten)]
    pub daemon: SocketArgs,
}

/// Returns the daemon's real servers for shell completion, or nothing if the daemon does not respond.
pub(crate) fn real_servers() -> Vec<Candidate> {
    let socket = typed_option_value("--socket").map(PathBuf::from);
    let status = Client::new(socket.as_deref()).ok().and_then(|daemon| daemon.status().ok());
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

/// Runs `tcpcheck status`. Returns 0 if the status is healthy, otherwise 1.
///
/// # Errors
/// Fails if the daemon does not respond.
pub(crate) fn status(args: &StatusArgs) -> anyhow::Result<u8> {
    let daemon = args.daemon.client()?;
    if args.quiet {
        return Ok(u8::from(!daemon.status()?.is_healthy()));
    }
    let on_terminal = !args.json && stdout().as_fd().is_terminal();
    loop {
        let mut status = if on_terminal { daemon.status_with_connections()? } else { daemon.status()? };
        if args.watch {
            // Moves the cursor home and clears below it, which does not flicker.
            Results::draw("\x1b[H\x1b[J");
        }
        if args.json {
            status.config.iter_mut().for_each(|config| config.compare_with_disk(Tool::Tcpcheck));
            Results::print(&(serde_json::to_string_pretty(&status)? + "\n"));
        } else if on_terminal {
            // `print` would escape the color codes. The renderer escapes the text itself.
            Results::draw(&terminal::render(&status, use_color()));
        } else {
            Results::print(&plain::render(&status));
        }
        if !args.watch || Results::is_closed() {
            return Ok(u8::from(!status.is_healthy()));
        }
        sleep(Duration::from_secs(1));
    }
}

/// Runs `tcpcheck metrics`.
///
/// # Errors
/// Fails if the daemon does not respond.
pub(crate) fn metrics(args: &SocketArgs) -> anyhow::Result<u8> {
    Results::print(&args.client()?.send(&Request::Metrics)?);
    Ok(0)
}

/// Runs `tcpcheck reload` and waits until the configuration is applied. If systemd runs it for a daemon that does not use
/// the default socket, it sends SIGHUP instead.
///
/// # Errors
/// Fails if the daemon does not respond or refuses the configuration.
pub(crate) fn reload(ReloadArgs { force, target }: &ReloadArgs) -> anyhow::Result<u8> {
    let main = std::env::var("MAINPID").ok().and_then(|pid| pid.parse().ok());
    let daemon = target.client()?;
    if let Some(main) = main.filter(|_| !force && target.socket.is_none() && !daemon.socket.exists()) {
        kill(Pid::from_raw(main), Signal::SIGHUP)?;
        Results::print(&format!("sent SIGHUP to process {main}; see its log for the result of the reload\n"));
        return Ok(0);
    }
    print_response(&daemon.reload(*force)?);
    Ok(0)
}

/// Prints a response, with its warnings on standard error.
pub(super) fn print_response(body: &str) {
    for line in body.lines() {
        if line.starts_with(WARNING_PREFIX) {
            print_error("tcpcheck", line);
        } else {
            Results::print(&format!("{line}\n"));
        }
    }
}

/// Prints a warning on standard error.
pub(super) fn warn(text: &str) {
    print_error("tcpcheck", format_args!("{WARNING_PREFIX}{text}"));
}
