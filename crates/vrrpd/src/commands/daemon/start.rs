//! Runs the daemon with the configuration that the command line selects.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use log::LevelFilter;
use lvs_core::runtime::config::enter_namespace;
use lvs_core::runtime::daemon::{events, start_failure};
use lvs_core::sys::process::pid1_init;
use lvs_protocol::options_file::{DaemonOptions, RunningOptions, Scope, arguments};

use super::option_notes::ignored_options;
use super::single_router::RouterArgs;
use crate::commands::args::DaemonArgs;
use crate::commands::flush::flush;
use crate::commands::output::print_error;
use crate::config::load_file::ConfigFile;
use crate::config::split_brain_mode::Mode;
use crate::config::{Choice, ConfigSource, DaemonConfig, Safeguards};
use crate::daemon::{Daemon, StartError};

/// The source of the configuration, with the options that override it.
#[derive(Clone)]
struct CliConfigSource {
    origin: Origin,
    /// `None` unless the daemon was started from the options file.
    options: Option<RunningOptions>,
    follow_checks: Choice,
    split_brain: Option<Mode>,
    no_connection_handover: bool,
    no_template_repair: bool,
    bird_socket: Option<PathBuf>,
}

#[derive(Clone)]
enum Origin {
    ConfigFile(ConfigFile),
    Options(Box<RouterArgs>),
}

impl ConfigSource for CliConfigSource {
    fn read(&mut self) -> anyhow::Result<DaemonConfig> {
        let mut config = match &mut self.origin {
            Origin::ConfigFile(file) => file.read(),
            Origin::Options(options) => {
                let chosen =
                    Safeguards { sync_connections: options.sync_choice(), follow_checks: self.follow_checks };
                options.config().map(|config| DaemonConfig { safeguards: Some(chosen), ..config })
            }
        }?;
        if self.follow_checks == Choice::On
            || self.follow_checks == Choice::Default && config.safeguards.is_some()
        {
            config.follow_checks();
        }
        config.split_brain = self.split_brain.map_or_else(Mode::from_env, Ok)?;
        config.no_connection_handover = self.no_connection_handover || is_set("VRRPD_NO_CONNECTION_HANDOVER");
        config.no_template_repair = self.no_template_repair || is_set("VRRPD_NO_TEMPLATE_REPAIR");
        config.tracked.bird_socket.clone_from(&self.bird_socket);
        Ok(config)
    }

    fn reload_options(&mut self, scope: Scope) -> anyhow::Result<String> {
        let Some(running) = &mut self.options else { return Ok(String::new()) };
        let reloaded = running.reload::<DaemonArgs>(scope)?;
        if let Some((args, next)) = reloaded.new {
            *running = next;
            if let Origin::Options(router) = &mut self.origin {
                **router = args.router;
            }
        }
        Ok(reloaded.response)
    }

    fn running_options(&self) -> Option<&RunningOptions> {
        self.options.as_ref()
    }
}

/// Returns true if an environment variable has the value 1.
fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| value == "1")
}

pub(in crate::commands) fn daemon(run: DaemonArgs) -> ExitCode {
    if let Some(status) = pid1_init::start() {
        return ExitCode::from(status);
    }

    run.id.apply();
    let compatibility = run.braces.compatibility();
    let path = run.config_path().map(Path::to_owned);
    let origin = match &path {
        Some(path) => Origin::ConfigFile(ConfigFile::new(path.clone()).with_braces(run.braces)),
        None => Origin::Options(Box::new(run.router)),
    };
    let source = CliConfigSource {
        origin,
        options: RunningOptions::of_this_process(DaemonArgs::DAEMON, compatibility),
        follow_checks: Choice::of(run.follow_checks, run.no_follow_checks),
        split_brain: run.split_brain,
        no_connection_handover: run.no_connection_handover,
        no_template_repair: run.no_template_repair,
        bird_socket: run.bird_socket,
    };

    // Entering the namespace needs a capability that is dropped next.
    let entered = path.as_deref().and_then(Path::to_str).map_or(Ok(()), enter_namespace);
    if run.cleanup {
        return flush(Some(source), &run.target.socket);
    }

    let level = if run.verbose > 0 { LevelFilter::Debug } else { LevelFilter::Info };
    if let Err(e) = events::init_process(compatibility, "vrrpd", level) {
        print_error(&e);
        return ExitCode::FAILURE;
    }

    if let Err(e) = entered {
        log::error!("{e}");
    }
    if let Some(config) = &path {
        let words: Vec<_> =
            arguments(DaemonArgs::DAEMON).iter().map(|word| word.to_string_lossy().into_owned()).collect();
        for (_, warning) in ignored_options(&words, config) {
            log::warn!("{warning}");
        }
    }

    let status = serve(source, &run.target.socket, run.record.as_deref(), run.metrics_listen);
    log::logger().flush();
    status
}

fn serve(
    source: CliConfigSource,
    name: &str,
    record: Option<&Path>,
    metrics: Option<SocketAddr>,
) -> ExitCode {
    let mut daemon = match Daemon::start(source, name, record) {
        Ok(daemon) => daemon,
        Err(e) => {
            print_error(&e);
            start_failure::record(&e);
            // The systemd unit does not restart the daemon after exit status 2.
            return ExitCode::from(if matches!(e, StartError::Transient(_)) { 1 } else { 2 });
        }
    };
    start_failure::clear();
    metrics.into_iter().for_each(|address| daemon.runtime.listen_for_metrics(address));
    let result = daemon.run();
    // A second daemon may have been refused meanwhile.
    start_failure::clear();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            log::error!("cannot wait for events: {e}");
            ExitCode::FAILURE
        }
    }
}
