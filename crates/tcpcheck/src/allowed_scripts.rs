//! Resolves and validates the scripts of a configuration once, when it is loaded.

use std::collections::{BTreeSet, HashMap};

use log::Level;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{CheckKind, Command, Fifo};
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{At, Config, Files};
use lvs_core::runtime::scripts::accounts::Accounts;
use lvs_core::runtime::scripts::job::{Job, ScriptPolicy};
use lvs_core::runtime::scripts::script_warnings;

use crate::log_lines::LogLines;

/// The programs that may be run, keyed by name, user and group.
#[derive(Debug, Default)]
pub(crate) struct Programs {
    /// The reasons for which programs of health checks were rejected.
    pub disabled_checks: BTreeSet<String>,
    allowed: HashMap<Command, Job>,
    /// The cached accounts for scripts and FIFOs, so that no lookup blocks the event loop.
    accounts: Accounts,
    compatibility: Compatibility,
}

impl Programs {
    /// Resolves and validates the programs of a configuration. The notes report rejected programs and those that non-root users
    /// can modify. As in keepalived, a MISC_CHECK with a rejected program is removed, so its server counts as up.
    pub(crate) fn prepare(config: &mut Config, compatibility: Compatibility) -> (Self, LogLines) {
        let scripts = ScriptPolicy::new(&config.global).with_compatibility(compatibility);
        let programs = Self { compatibility, ..Self::default() };
        let mut validator =
            Validator { programs, scripts, files: &config.files, refused: HashMap::new(), notes: Vec::new() };
        for vs in &mut config.virtual_servers {
            for command in vs.notifiers() {
                validator.allow(command, "this notify script is skipped");
            }
            for server in &mut vs.real_servers {
                server.checks.retain(|check| {
                    let CheckKind::Misc(misc) = &check.kind else { return true };
                    let is_allowed = validator
                        .allow(&misc.command, "this health check is disabled and treats its server as up");
                    let reason = validator.refused.get(&program(&misc.command));
                    validator.programs.disabled_checks.extend(reason.cloned());
                    is_allowed
                });
            }
        }
        for fifo in pipes(config) {
            if let Some(command) = &fifo.script {
                validator.allow(command, "no reader is started for the FIFO");
            }
            validator.scripts.cache_owner(&fifo, &mut validator.programs.accounts);
        }
        for line in script_warnings::startup_warnings(compatibility, config, Tool::Tcpcheck) {
            validator.notes.push((Level::Warn, line));
        }
        (validator.programs, validator.notes)
    }

    /// Returns the job for a command, or `None` if its program was rejected.
    pub(crate) fn job(&self, command: &Command) -> Option<Job> {
        let job = self.allowed.get(&program(command))?;
        Some(job.with(command.argv.iter().skip(1).cloned()))
    }

    /// Returns the compatibility for which the programs were prepared.
    pub(crate) fn compatibility(&self) -> Compatibility {
        self.compatibility
    }

    /// Returns a copy of the account cache.
    pub(crate) fn accounts(&self) -> Accounts {
        self.accounts.clone()
    }
}

/// Returns the notification FIFOs of a configuration, each with the reader script that this process starts for it.
pub(crate) fn pipes(config: &Config) -> impl Iterator<Item = Fifo> {
    let global = &config.global;
    let both = global.notify_fifo.clone().map(|fifo| {
        // If the file has VRRP instances, vrrpd writes to the same pipe and starts its one reader.
        let script = fifo.script.filter(|_| config.instances.is_empty());
        Fifo { script, ..fifo }
    });
    both.into_iter().chain(global.lvs_fifo.clone())
}

/// Strips the arguments from a command, because [`Validator`] validates only the program.
fn program(command: &Command) -> Command {
    let argv = command.argv.first().cloned().into_iter().collect();
    Command { argv: At::new(argv, command.argv.place), ..command.clone() }
}

/// Validates each distinct program once.
struct Validator<'c> {
    programs: Programs,
    scripts: ScriptPolicy,
    files: &'c Files,
    refused: HashMap<Command, String>,
    notes: LogLines,
}

impl Validator<'_> {
    /// Returns true if a command may be run. Problems are recorded once per program. `otherwise` is appended to the
    /// error message and describes the effect of a rejection.
    fn allow(&mut self, command: &Command, otherwise: &str) -> bool {
        let program = program(command);
        let Programs { allowed, accounts, compatibility, .. } = &mut self.programs;
        if allowed.contains_key(&program) || self.refused.contains_key(&program) {
            return allowed.contains_key(&program);
        }
        let place = self.files.show(command.argv.place);
        match self.scripts.prepare(&program, accounts) {
            Ok((job, weakness)) => {
                self.notes.extend(weakness.map(|text| (Level::Warn, format!("{place}: {text}"))));
                // On its own, tcpcheck leaves the table in place when it stops, and lets its notify scripts finish.
                let job =
                    if compatibility.terminates_scripts_at_stop() { job.ending_with_daemon() } else { job };
                allowed.insert(program, job);
                true
            }
            Err(why) => {
                self.notes.push((Level::Error, format!("{place}: {why}: {otherwise}")));
                self.refused.insert(program, why.to_string());
                false
            }
        }
    }
}

#[cfg(test)]
mod tests;
