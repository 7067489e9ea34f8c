//! Repeats the lookups that have failed in a start or reload. That adds the rules that a boot without DNS has skipped, and
//! updates the addresses that names have kept.
//!
//! Each attempt runs on a background thread. The attempts end when all names have resolved, here or in a reload.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use lvs_core::conf::schema::Tool;
use lvs_core::conf::{self, Diag, Severity};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::file;
use lvs_core::sys::poll::Interest;
use lvs_core::sys::process::background_task::Background;
use lvs_core::sys::resolver::Lookups;
use lvs_core::table_file::NAME_NOT_RESOLVED;
use lvs_core::time::Time;
use lvs_protocol::running_table::Store;

use crate::daemon::NAMES;
use crate::daemon::source::Source;
use crate::engine::Engine;
use crate::kernel::Kernel;
use crate::rules::Resolved;

const STACK_BYTES: usize = 1 << 20;
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Returns the warning about the host names that have kept their addresses in a load.
pub(in crate::daemon) fn kept_addresses(findings: &[Diag]) -> Option<&Diag> {
    findings.iter().find(|finding| finding.code == NAME_NOT_RESOLVED)
}

/// The state of the attempts.
#[derive(Default)]
pub(in crate::daemon) enum NameRetry {
    #[default]
    Idle,
    Due(Time),
    Running(Background<Outcome>),
}

/// The result of one attempt.
pub(in crate::daemon) enum Outcome {
    /// A name has failed again, or the file could not be used.
    Incomplete,
    /// The file has no errors any longer.
    Complete,
    /// The errors that remain have another cause.
    OtherErrors,
}

impl NameRetry {
    pub(in crate::daemon) fn deadline(&self) -> Option<Time> {
        let Self::Due(due) = self else { return None };
        Some(*due)
    }

    /// Starts an attempt.
    pub(in crate::daemon) fn start(
        &mut self,
        source: &Source,
        kernel: Option<&Kernel>,
        engine: &Engine,
        now: Time,
    ) {
        let attempt = Attempt {
            path: source.args.config.clone(),
            loaded: source.loaded.clone(),
            has_running_table: source.args.rules.is_some(),
            services_of_others: kernel.map(|kernel| kernel.owner.services_of_others()).unwrap_or_default(),
        };

        let work =
            Background::spawn("names", STACK_BYTES, move || attempt.run().unwrap_or(Outcome::Incomplete));
        let watched = work.and_then(|work| engine.watch(&work, NAMES, Interest::Read).map(|()| work));
        *self = watched.map_or(Self::Due(now + RETRY_INTERVAL), Self::Running);
    }

    /// Takes the result of an attempt, and schedules the next one. Returns true if the file has no errors any longer.
    pub(in crate::daemon) fn finish(&mut self, now: Time) -> bool {
        let Self::Running(work) = self else { return false };
        let outcome = work.value();
        *self = match outcome {
            Err(TryRecvError::Empty) => return false,
            Err(TryRecvError::Disconnected) | Ok(Outcome::Incomplete) => Self::Due(now + RETRY_INTERVAL),
            Ok(Outcome::OtherErrors | Outcome::Complete) => Self::Idle,
        };
        matches!(outcome, Ok(Outcome::Complete))
    }
}

struct Attempt {
    path: String,
    /// The file as the daemon has loaded it. An edit that nobody has applied must not be loaded here.
    loaded: Option<LoadedConfig>,
    has_running_table: bool,
    services_of_others: BTreeSet<ServiceKey>,
}

impl Attempt {
    fn run(&self) -> Option<Outcome> {
        let path = Path::new(&self.path);
        if !path.is_file() {
            return Some(Outcome::OtherErrors);
        }
        let before = if self.has_running_table { Some(Store::read_existing().ok()??) } else { None };
        let text = conf::decode(&file::read(path).ok()?);
        if self.loaded != Some(LoadedConfig::read(path, Tool::Tcpcheck)) {
            return None;
        }

        let Resolved { file: mut parsed, hosts, has_failed_name } =
            Resolved::parse(&self.path, &text, &Lookups::retrying());
        parsed.table.services.retain(|key, _| !self.services_of_others.contains(key));

        if let Some(before) = before {
            let mut is_usable = false;
            let edited = Store::create().ok()?.edit(|running| {
                is_usable = running.has_same_save_as(&before) && !running.is_cleared();
                if is_usable {
                    running.follow_hosts(&parsed.table, &hosts);
                    running.add_skipped_rules(parsed.table);
                }
            });
            if edited.is_err() || !is_usable {
                return None;
            }
        }

        if has_failed_name {
            return None;
        }
        let has_errors = parsed.findings.iter().any(|finding| finding.severity == Severity::Error);
        Some(if has_errors { Outcome::OtherErrors } else { Outcome::Complete })
    }
}
