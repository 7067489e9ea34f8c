//! Asks a running daemon how it was started, so that a plan reads the files as its reload would.

use std::path::PathBuf;
use std::time::Duration;
use std::{env, io};

use lvs_core::compatibility::Compatibility;
use lvs_core::runtime::cli::BraceTolerance;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::sys::process::permission_hint::permission_hint;
use serde::{Deserialize, Serialize};

use super::reload::RunningOptions;
use crate::daemon_units::arguments::arguments;
use crate::daemon_units::unit::Daemon;
use crate::daemon_units::variable::{value, value_in};
use crate::plan::Settings;
use crate::tcpcheck::{self, Request};
use crate::vrrpd::control_protocol::{self, Command, Response};
use crate::vrrpd::run_dir;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const TIMEOUT: Duration = Duration::from_secs(10);
/// The daemons' options that name a file to read, apart from the configuration.
const INPUT_FILE_OPTIONS: [&str; 2] = ["--drain-file", "--password-file"];
/// The timeout of a query that only decides on a hint.
const HINT_TIMEOUT: Duration = Duration::from_secs(1);

/// The command line and the configuration of a running daemon.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Invocation {
    version: String,
    /// The working directory, in which relative paths start.
    pub(super) directory: Option<PathBuf>,
    /// The options with which the daemon was started.
    pub(super) arguments: Vec<String>,
    /// The options that are in effect, if the daemon follows the options file.
    pub(super) options: Option<RunningOptions>,
    config: Option<LoadedConfig>,
    settings: Settings,
}

impl Invocation {
    /// Describes this process, which is `daemon`. The result is only for trusted clients.
    pub fn of_this_process(
        daemon: Daemon,
        options: Option<&RunningOptions>,
        config: Option<&LoadedConfig>,
        settings: Settings,
    ) -> Self {
        let arguments = arguments(daemon).into_iter().skip(daemon.command().len());
        Self {
            version: VERSION.to_owned(),
            directory: env::current_dir().ok(),
            arguments: arguments.map(|word| word.to_string_lossy().into_owned()).collect(),
            options: options.cloned(),
            config: config.cloned(),
            settings,
        }
    }

    /// Returns the daemon's settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Rejects a daemon of another release. Its digests of settings differ from ours, so a plan would miss harmful changes.
    fn require_this_release(self, daemon: Daemon) -> Result<Self, QueryError> {
        if self.version == VERSION {
            return Ok(self);
        }
        Err(QueryError::OtherRelease {
            name: daemon.name(),
            version: self.version,
            deployment: Deployment::detect(),
        })
    }

    /// Returns the keepalived.conf or rules file that a reload reads.
    pub fn config_file(&self) -> Option<PathBuf> {
        self.config.as_ref().map(|config| PathBuf::from(&config.file))
    }

    /// Returns the other files that the options of `daemon` name, and that a reload reads.
    pub fn input_files(&self, daemon: Daemon) -> Vec<PathBuf> {
        let directory = self.directory.clone().unwrap_or_default();
        let mut files = Vec::new();
        for option in INPUT_FILE_OPTIONS {
            // A reload also applies the options file, which may have changed since the start.
            let in_options_file = value(daemon, option);
            let path = in_options_file.as_deref().or(value_in(&self.arguments, option));
            files.extend(path.map(|path| directory.join(path)));
        }
        files
    }

    /// Returns true if the daemon has a configuration file that has changed since it was loaded, or may have.
    pub fn has_config_changed(&self, daemon: Daemon) -> bool {
        let Some(mut config) = self.config.clone() else { return false };
        config.compare_with_disk(daemon.tool());
        config.changed_on_disk.unwrap_or(true)
    }
}

/// Whether a daemon runs in this network namespace.
#[derive(Clone, Debug)]
pub enum Presence {
    /// It does not run.
    Stopped,
    /// It runs.
    Running(Box<Invocation>),
}

/// A daemon runs, but has not described itself in a form that this release can use.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The user is not root.
    #[error("only root may query the configuration of the running daemons\nhelp: {hint}", hint = permission_hint())]
    NotRoot,
    /// The daemon has not been restarted since an upgrade. The hint follows "Upgrade" in doc/install.md.
    #[error(
        "the running {name} is version {version}, so version {VERSION} cannot test a change for it\n\
         help: finish the upgrade first, on the backup and then on the master:\n  \
         1. undo any edit that is not applied yet, because a restart would load it untested\n  \
         2. correct by hand any error that 'tcpcheck check' or 'vrrpd check' reports\n  \
         3. if there is another director, run: vrrpd release\n  \
         4. {restart}\n  \
         5. when 'tcpcheck status' has a result for each real server, run: vrrpd resume\n  \
         6. repeat your edit and this command",
        restart = deployment.restart_all()
    )]
    OtherRelease {
        /// The daemon's name.
        name: &'static str,
        /// The daemon's version.
        version: String,
        /// How this host runs the daemons.
        deployment: Deployment,
    },
    /// The request to tcpcheck has failed.
    #[error(transparent)]
    Tcpcheck(#[from] tcpcheck::ClientError),
    /// The request to vrrpd has failed.
    #[error(transparent)]
    Vrrpd(#[from] control_protocol::ClientError),
    /// vrrpd has responded with this text instead.
    #[error("{0}")]
    Refused(String),
    /// The path of vrrpd's socket is unknown.
    #[error("cannot locate vrrpd's control socket: {0}")]
    NoSocket(#[from] io::Error),
}

impl Presence {
    /// Asks the daemon.
    ///
    /// # Errors
    /// The daemon runs, but does not respond to this user, or is of another release.
    pub fn query(daemon: Daemon) -> Result<Self, QueryError> {
        let response = match daemon {
            Daemon::Vrrpd => ask_vrrpd(),
            Daemon::Tcpcheck => {
                tcpcheck::Client::ask_first(&Request::Invocation, TIMEOUT).map_err(Into::into)
            }
        };
        let invocation =
            response.map_err(|e| if nix::unistd::geteuid().is_root() { e } else { QueryError::NotRoot })?;
        Ok(match invocation {
            Some(invocation) => Self::Running(invocation.require_this_release(daemon)?.into()),
            None => Self::Stopped,
        })
    }

    /// Returns the invocation of a daemon that runs.
    pub fn invocation(&self) -> Option<&Invocation> {
        match self {
            Self::Running(invocation) => Some(invocation),
            Self::Stopped => None,
        }
    }

    /// Returns true if `daemon` was started with `option`, which takes a value, or else if its next start would have it.
    pub fn has_option(&self, daemon: Daemon, option: &str) -> bool {
        match self.invocation() {
            Some(invocation) => value_in(&invocation.arguments, option).is_some(),
            None => value(daemon, option).is_some(),
        }
    }

    /// Returns the compatibility with which the daemon reads its configuration, or would read it after a start.
    pub fn compatibility(&self) -> Compatibility {
        let has_flag = |its: &Invocation| its.arguments.iter().any(|word| word == BraceTolerance::FLAG);
        // The `keepalived` command passes that flag to both daemons.
        if self.invocation().is_none_or(has_flag) {
            Deployment::detect().compatibility()
        } else {
            Compatibility::Native
        }
    }
}

/// Returns `None` if vrrpd is not running.
fn ask_vrrpd() -> Result<Option<Invocation>, QueryError> {
    let socket = run_dir::socket(run_dir::shared(), &vrrpd_socket_name())?;
    match control_protocol::send(&socket, &Command::Invocation) {
        Ok(Response::Done(json)) => {
            Ok(Some(serde_json::from_str(&json).map_err(control_protocol::ClientError::from)?))
        }
        Ok(Response::Refused(why)) => Err(QueryError::Refused(why)),
        Ok(Response::Status(_)) => Err(QueryError::Refused("invalid response from vrrpd".to_owned())),
        Err(control_protocol::ClientError::NotRunning(_)) => Ok(None),
        Err(e) => Err(e.into()),
    }
}

/// Returns true if a tcpcheck daemon of this network namespace responds, and has `--reset-after` in effect.
pub fn is_reset_after_running() -> bool {
    tcpcheck::Client::all(HINT_TIMEOUT).any(|daemon| daemon.resets_connections().unwrap_or(false))
}

/// Returns the `--socket` of this host's vrrpd.
pub fn vrrpd_socket_name() -> String {
    value(Daemon::Vrrpd, "--socket").unwrap_or_else(|| control_protocol::NAME.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_daemon_of_this_release_can_be_planned_for() {
        let own = Invocation::of_this_process(Daemon::Tcpcheck, None, None, Settings::default());
        assert!(own.require_this_release(Daemon::Tcpcheck).is_ok());

        let recorded = include_str!("../../tests/released/v0_9_0/tcpcheck-invocation.json");
        let released: Invocation = serde_json::from_str(recorded).unwrap();
        let message = released.require_this_release(Daemon::Tcpcheck).unwrap_err().to_string();
        assert!(message.starts_with("the running tcpcheck is version 0.9.0,"), "{message}");
    }

    #[test]
    fn upgrade_hint_undoes_edits_and_releases_the_vips_before_the_restart() {
        for (deployment, restart) in [
            (Deployment::SeparateUnits, "run: systemctl try-restart tcpcheck vrrpd"),
            (Deployment::KeepalivedUnit { running: true }, "run: systemctl restart keepalived"),
            (
                Deployment::KeepalivedCommand { running: true },
                "stop keepalived with SIGTERM, and start it again",
            ),
            (Deployment::SeparateCommands, "restart tcpcheck and then vrrpd, stopping each with SIGTERM"),
        ] {
            let error = QueryError::OtherRelease { name: "vrrpd", version: "0.9.0".to_owned(), deployment };
            let expected = format!(
                "the running vrrpd is version 0.9.0, so version {VERSION} cannot test a change for it
help: finish the upgrade first, on the backup and then on the master:
  1. undo any edit that is not applied yet, because a restart would load it untested
  2. correct by hand any error that 'tcpcheck check' or 'vrrpd check' reports
  3. if there is another director, run: vrrpd release
  4. {restart}
  5. when 'tcpcheck status' has a result for each real server, run: vrrpd resume
  6. repeat your edit and this command"
            );
            assert_eq!(error.to_string(), expected);
        }
    }
}
