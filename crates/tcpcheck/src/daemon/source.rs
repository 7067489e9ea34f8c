//! Where the daemon's configuration has come from, for its reloads and for the commands that ask.

use lvs_core::conf::Config;
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_protocol::options_file::{DaemonOptions, Invocation, RunningOptions, Scope};
use lvs_protocol::plan::{KnownFindings, Settings};

use super::args::WatchArgs;
use crate::control::settings_json::summarize;

/// The daemon's options, and what it keeps of its files apart from the configuration.
pub(super) struct Source {
    pub args: WatchArgs,
    /// `None` unless the daemon was started from the options file.
    pub options: Option<RunningOptions>,
    /// What the next reload applies.
    pub reload_scope: Scope,
    /// True if the next reload may drop unsaved edits.
    pub is_reload_forced: bool,
    pub loaded: Option<LoadedConfig>,
    pub findings: KnownFindings,
    pub dump_files: DumpFiles,
}

impl Source {
    pub(super) fn new(args: WatchArgs) -> Self {
        Self {
            args,
            options: None,
            reload_scope: Scope::Config,
            is_reload_forced: false,
            loaded: None,
            findings: KnownFindings::default(),
            dump_files: DumpFiles::default(),
        }
    }

    /// Describes this process, which runs `config`.
    pub(super) fn invocation(&self, config: &Config) -> Invocation {
        let settings = Settings { findings: self.findings.clone(), ..summarize(config) };
        Invocation::of_this_process(WatchArgs::DAEMON, self.options.as_ref(), self.loaded.as_ref(), settings)
    }
}
