//! Reloads the configuration: parses it on a background thread, then applies it in the event loop.
//!
//! What a reload does in the daemon belongs here. The monitor carries its own state over.

mod change_log;
mod validate_options;

use std::sync::Arc;

use log::Level;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag, Parsed, Severity};
use lvs_core::desired;
use lvs_core::ipvs::table::Table;
use lvs_core::runtime::daemon::dump_files::DumpFiles;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::process::background_task::Background;
use lvs_core::sys::process::memory;
use lvs_core::time::Time;
use lvs_protocol::options_file::{Reloaded, RunningOptions, Scope};
use lvs_protocol::plan::KnownFindings;
use lvs_protocol::running_table::Store;

use super::Daemon;
use super::rules::checksums::ChecksumPublisher;
use super::rules::retry_names::{NameRetry, kept_addresses};
use crate::allowed_scripts::Programs;
use crate::config::notices;
use crate::config::options::Options;
use crate::daemon::args::WatchArgs;
use crate::daemon::reload::change_log::differences;
use crate::drain::drain_file::DrainFile;
use crate::kernel::scheduler_probe::require_schedulers;
use crate::log_lines::{LogLines, log_all, shortened};
use crate::monitor::{CurrentConfig, NextConfig};
use crate::rules::{HostServices, RulesReload};

/// The stack size of the cleanup thread. It is small because `mlockall` would lock all of it.
const CLEANUP_STACK_BYTES: usize = 128 << 10;

/// What a reload reads apart from the configuration itself. An edit of the running table reads none of it.
pub(super) struct ReloadInput {
    loaded: LoadedConfig,
    drain_file: Option<DrainFile>,
    /// The validated options that replace the running ones.
    new_options: Option<Box<(WatchArgs, RunningOptions)>>,
}

impl ReloadInput {
    fn new_args(&self) -> Option<&WatchArgs> {
        self.new_options.as_deref().map(|(args, _)| args)
    }
}

/// A parsed configuration with everything that can be prepared before it is applied.
pub(super) struct PreparedReload {
    next: NextConfig,
    input: Option<ReloadInput>,
    findings: KnownFindings,
    dump_files: DumpFiles,
    programs: Programs,
    notes: LogLines,
    changes: Vec<String>,
    /// The configuration that is being replaced.
    old: CurrentConfig,
}

/// What a reload has read outside the event loop.
pub(super) struct Reload {
    services: Services,
    /// The lines of the response that concern the options.
    response: String,
}

enum Services {
    Config(Box<PreparedReload>),
    Rules(Box<RulesReload>, Box<ReloadInput>),
}

fn read(
    mut args: WatchArgs,
    options: Option<&RunningOptions>,
    scope: Scope,
    is_forced: bool,
    old: CurrentConfig,
) -> anyhow::Result<Reload> {
    let Reloaded { new, response } = match options {
        Some(options) => options.reload::<WatchArgs>(scope)?,
        None => Reloaded::default(),
    };
    let mut new_options = None;
    if let Some((new_args, options)) = new {
        (args.checks, args.fail_open) = (new_args.checks, new_args.fail_open);
        (args.reset_after, args.share_drains) = (new_args.reset_after, new_args.share_drains);
        (args.suspect_after, args.no_share_drains) = (new_args.suspect_after, new_args.no_share_drains);
        new_options = Some(Box::new((args.clone(), options)));
    }
    let loaded = LoadedConfig::read(args.config.as_ref(), Tool::Tcpcheck);
    let drain_file = args.drain_file.as_deref().map(DrainFile::read_valid).transpose()?;
    let input = ReloadInput { loaded, drain_file, new_options };
    if args.rules.is_some() {
        let reload = RulesReload::read(Store::create()?, &args.config, is_forced)?;
        require_schedulers(&mut Client::open()?, reload.table())?;
        return Ok(Reload { services: Services::Rules(reload.into(), input.into()), response });
    }
    let parsed = args.load(false)?;
    // As in keepalived, the reload of a keepalived.conf succeeds although the kernel refuses one of its services.
    if args.ipvs && parsed.is_table {
        require_schedulers(&mut Client::open()?, &desired::with_all_alive(&parsed.config))?;
    }
    Ok(Reload { services: Services::Config(prepare(&args, old, parsed, Some(input)).into()), response })
}

/// Prepares a configuration. `input` is `None` for an edit of the running table, which reads no file and repeats no warning.
fn prepare(
    args: &WatchArgs,
    mut old: CurrentConfig,
    parsed: Parsed,
    input: Option<ReloadInput>,
) -> PreparedReload {
    // The addresses of this host may have changed.
    old.options = args.options();
    let mut notes = Vec::new();
    if input.is_some() {
        notes.extend(args.warnings(&parsed).into_iter().map(|line| (Level::Warn, line)));
    }
    let Parsed { mut config, findings, compatibility, .. } = parsed;
    let dump_files = DumpFiles::of(&config.global, compatibility);
    if let Some(input) = &input {
        notes.extend(warnings(&findings, &config, &old.options));
        notes.extend(input.drain_file.iter().flat_map(|file| file.notes(&config)));
    }
    let (programs, more) = Programs::prepare(&mut config, args.compatibility());
    notes.extend(more);
    let mut next = NextConfig::new(&old, config);
    next.is_edit = input.is_none();
    let changes = shortened(differences(&old, &next)).collect();
    PreparedReload {
        next,
        input,
        findings: KnownFindings::of(&findings),
        dump_files,
        programs,
        notes,
        changes,
        old,
    }
}

impl Daemon {
    /// Starts reading the configuration in the background.
    pub(super) fn start_reload(&mut self) {
        self.adopt_outside_edits_now(clock::now());
        let (args, current) = (self.source.args.clone(), self.monitor.current());
        let (options, scope) = (self.source.options.clone(), std::mem::take(&mut self.source.reload_scope));
        let is_forced = std::mem::take(&mut self.source.is_reload_forced);
        self.runtime.load_config(clock::now(), move || {
            read(args, options.as_ref(), scope, is_forced, current).map_err(|e| e.to_string())
        });
    }

    /// Applies a configuration that was read successfully. Returns the response for the control client.
    pub(super) fn reload(&mut self, read: Result<Reload, String>, now: Time) -> Result<String, String> {
        let refusal = |why: String| format!("{why}\nthe old configuration stays active");
        let Reload { services, mut response } = read.map_err(refusal)?;
        let result = match services {
            Services::Config(prepared) => {
                // A notify script must find the table that its event describes.
                self.cycle(now);
                let result = self.configure(*prepared, now);
                self.cycle(now);
                result.map(|()| Vec::new())
            }
            Services::Rules(mut reload, input) => {
                let result = self.load_rules(&mut reload, *input, now);
                self.write(now);
                result
            }
        };

        let notes = result.map_err(|why| refusal(why.to_string()))?;
        response.extend(notes.into_iter().map(|(_, line)| line + "\n"));
        let done = format!("{} reloaded", self.source.args.config);
        log::info!("{done}");
        Ok(response + &done)
    }

    /// Adopts all edits, and then loads the rules file. Returns messages for the admin. An error loads nothing of the file.
    fn load_rules(
        &mut self,
        reload: &mut RulesReload,
        input: ReloadInput,
        now: Time,
    ) -> anyhow::Result<LogLines> {
        self.kernel.iter_mut().for_each(|kernel| kernel.resync.require_by(now));
        self.adopt_all(reload.access(), now);

        let (Some(rules), Some(kernel)) = (&mut self.rules, &self.kernel) else { return Ok(Vec::new()) };
        let claim = |table: Table| Ok(kernel.owner.change(table.services.into_keys().collect())?);
        let host = HostServices {
            in_kernel: kernel.table().services.keys().copied().collect(),
            of_other_daemons: kernel.owner.services_of_others(),
        };
        let (parsed, mut notes) = rules.reload(reload, &host, claim)?;
        log_all(&notes);
        let kept = kept_addresses(&parsed.findings).map(Diag::headline);
        self.configure_from_rules(parsed, Some(input), now)?;
        if let Some(warning) = kept {
            notes.push((Level::Warn, format!("warning: {warning}")));
            self.name_retry = NameRetry::Due(now);
        }
        Ok(notes)
    }

    /// Makes the running table the active configuration. `input` is `None` for an edit.
    pub(super) fn configure_from_rules(
        &mut self,
        mut parsed: Parsed,
        input: Option<ReloadInput>,
        now: Time,
    ) -> anyhow::Result<()> {
        let args = input.as_ref().and_then(ReloadInput::new_args).unwrap_or(&self.source.args).clone();
        args.adjust(&mut parsed)?;
        self.configure(prepare(&args, self.monitor.current(), parsed, input), now)
    }

    /// Makes a configuration active, for the cycle to write. Fails without a change if another daemon owns one of its services.
    fn configure(&mut self, reading: PreparedReload, now: Time) -> anyhow::Result<()> {
        let PreparedReload { mut next, input, findings, dump_files, programs, notes, changes, old } = reading;
        if let Some(kernel) = &self.kernel {
            kernel.owner.change(next.keys.iter().flatten().copied().collect())?;
        }

        let mut drain_file = None;
        if let Some(input) = input {
            (self.source.loaded, drain_file) = (Some(input.loaded), input.drain_file);
            self.name_retry = NameRetry::Idle;
            if let Some((args, options)) = input.new_options.map(|boxed| *boxed) {
                self.checksums = ChecksumPublisher::new(&args);
                (self.source.args, self.source.options) = (args, Some(options));
            }
        }
        (self.source.findings, self.source.dump_files) = (findings, dump_files);

        // Pending events refer to servers by their indexes in the old configuration.
        let pending = self.monitor.settle();
        self.report(pending.reports, now);
        if let Some(rules) = &mut self.rules {
            if !pending.services.is_empty() {
                rules.publish_withheld(&self.monitor, now);
            }
            next.failed = rules.failed_servers(&next.config);
        }

        log_all(&notes);
        // Only the old configuration has the notify scripts of removed servers. `changes` covers these events in the log.
        for event in self.monitor.leaving_events(&next) {
            self.notify.report(self.monitor.config(), self.monitor.services(), &event, now);
        }

        self.set_programs(programs);
        self.checks.reload(&mut self.monitor, next, &self.source.args, now);
        if let Some(file) = drain_file {
            self.monitor.set_drains(file.replace(self.monitor.drains()), now);
        }
        self.move_drains_with_names(now);
        self.configure_parts(now);

        free_in_background(old);
        changes.iter().for_each(|line| log::info!("{line}"));
        Ok(())
    }

    /// Keeps the servers drained whose host names have new addresses. A drain file selects addresses, not names.
    fn move_drains_with_names(&mut self, now: Time) {
        let Some(rules) = self.rules.as_ref().filter(|_| self.source.args.drain_file.is_none()) else {
            return;
        };
        let mut drains = self.monitor.drains().clone();
        log_all(&drains.follow_names(rules.running().hosts(), self.monitor.config()));
        if drains != *self.monitor.drains() {
            self.monitor.set_drains(drains, now);
        }
    }

    /// Sets the programs that checks and notifications may run.
    pub(super) fn set_programs(&mut self, programs: Programs) {
        let programs = Arc::new(programs);
        self.notify.set_programs(Arc::clone(&programs));
        self.checks.set_programs(programs);
    }

    /// Passes the monitor's new configuration to the other parts, at the start and in a reload.
    pub(super) fn configure_parts(&mut self, now: Time) {
        self.notify.configure(self.monitor.config());
        self.addresses.watch(&self.monitor, &self.checks.engine);
        let commands = self.addresses.update(&mut self.monitor, now);
        self.checks.execute(commands, &self.monitor);

        if let Some(kernel) = &mut self.kernel {
            kernel.configure(&self.monitor, now);
            if let Some(announcement) = &mut self.announcement {
                announcement.configure(&mut self.monitor, kernel, now);
            }
        }
        self.configure_sharing(now);
        self.publish_checksums(now);
    }
}

/// Freeing a large configuration is slow, and must not delay the checks.
fn free_in_background(old: CurrentConfig) {
    let cleanup = Background::spawn("tidy", CLEANUP_STACK_BYTES, move || {
        drop(old);
        memory::trim();
        memory::drop_code_pages();
    });
    if let Err(e) = cleanup {
        log::debug!("cannot start the thread that frees the old configuration: {e}");
    }
}

/// Returns the configuration's warnings as one line each. `tcpcheck check` shows them with their source lines.
fn warnings(findings: &[Diag], config: &Config, options: &Options) -> LogLines {
    let ours = findings.iter().filter(|d| d.severity == Severity::Warning && d.concerns(Tool::Tcpcheck));
    ours.map(Diag::headline).chain(notices(config, options)).map(|line| (Level::Warn, line)).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::Duration;

    use clap::Parser;
    use lvs_core::sys::poll::Poll;

    use super::*;
    use crate::checks::outcome::{Outcome, Reason};
    use crate::commands::cli::{Action, Cli};
    use crate::daemon::source::Source;
    use crate::monitor::{Monitor, SavedState};
    use crate::notify::Notifications;

    #[test]
    fn failure_just_before_reload_runs_the_right_script() {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path().to_owned();
        let (path, log_path) = (dir.join("conf"), dir.join("log"));
        let user = nix::unistd::User::from_uid(nix::unistd::Uid::effective()).unwrap().unwrap().name;
        let write = |ports: [u16; 2]| {
            let script = |port| format!("/bin/sh -c 'echo {port} >>{}'", log_path.display());
            let service = |port| {
                format!(
                    "virtual_server 10.0.0.100 {port} {{\nprotocol TCP\nreal_server 10.0.0.1 {port} {{\n\
                     notify_down \"{}\"\nTCP_CHECK {{\n}}\n}}\n}}\n",
                    script(port)
                )
            };
            let global = format!("global_defs {{\nscript_user {user}\n}}\n");
            fs::write(&path, global + &ports.map(service).concat()).unwrap();
        };
        write([80, 81]);
        let words = ["tcpcheck", "watch", "--config", path.to_str().unwrap()];
        let Some(Action::Watch(args)) = Cli::parse_from(words).action else { unreachable!() };
        let mut config = args.load(true).unwrap().config;
        let (programs, now) = (Programs::prepare(&mut config, Default::default()).0, clock::now());
        let (table, saved_state) = (Table::default(), SavedState::default());
        let (monitor, _) = Monitor::start(config, args.options(), saved_state, &table, 1, now);
        let notify = Notifications::new(None, true).unwrap();
        let mut daemon = Daemon::new(monitor, None, None, notify, Source::new(*args), 1).unwrap();
        daemon.set_programs(programs);

        daemon.monitor.observe(0, Outcome::Fail(Reason::Refused), now);
        write([81, 80]);
        let reload =
            read(daemon.source.args.clone(), None, Scope::Config, false, daemon.monitor.current()).unwrap();
        daemon.reload(Ok(reload), now).unwrap();
        daemon.notify.finish();
        let end = clock::now() + Duration::from_secs(10);
        let logged = || fs::read_to_string(&log_path).unwrap_or_default();
        while logged().is_empty() && clock::now() < end {
            let soon = clock::now() + Duration::from_millis(5);
            Poll::new().unwrap().wait(Some(soon), &mut Vec::new()).unwrap();
        }
        assert_eq!(logged(), "80\n");
    }
}
