//! Resolves and validates the scripts of a configuration once, when it is loaded.

use std::collections::{BTreeSet, HashMap};

use log::Level;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{CheckKind, Command, Fifo};
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{At, Config};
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
        let mut validator = Validator { scripts, compatibility, ..Validator::default() };
        let mut disabled_checks = BTreeSet::new();
        for vs in &mut config.virtual_servers {
            for command in vs.notifiers() {
                validator.allow(command, "this notify script is skipped");
            }
            for server in &mut vs.real_servers {
                server.checks.retain(|check| {
                    let CheckKind::Misc(misc) = &check.kind else { return true };
                    let is_allowed = validator
                        .allow(&misc.command, "this health check is disabled and treats its server as up");
                    disabled_checks.extend(validator.refused.get(&program(&misc.command)).cloned());
                    is_allowed
                });
            }
        }
        for fifo in pipes(config) {
            if let Some(command) = &fifo.script {
                validator.allow(command, "no reader is started for the FIFO");
            }
            validator.scripts.cache_owner(&fifo, &mut validator.accounts);
        }
        let place = |messages: LocatedMessage| {
            (messages.level, format!("{}: {}", config.files.show(messages.place), messages.text))
        };
        let audit = script_warnings::startup_warnings_as(compatibility, config, Tool::Tcpcheck)
            .into_iter()
            .map(|line| (Level::Warn, line));
        (
            Self { disabled_checks, allowed: validator.allowed, accounts: validator.accounts, compatibility },
            validator.messages.into_iter().map(place).chain(audit).collect(),
        )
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
#[derive(Default)]
struct Validator {
    scripts: ScriptPolicy,
    accounts: Accounts,
    compatibility: Compatibility,
    allowed: HashMap<Command, Job>,
    refused: HashMap<Command, String>,
    messages: Vec<LocatedMessage>,
}

/// A log message with its location in the configuration.
struct LocatedMessage {
    level: Level,
    place: lvs_core::conf::Place,
    text: String,
}

impl Validator {
    /// Returns true if a command may be run. Problems are recorded once per program. `otherwise` is appended to the
    /// error message and describes the effect of a rejection.
    fn allow(&mut self, command: &Command, otherwise: &str) -> bool {
        let program = program(command);
        if self.allowed.contains_key(&program) || self.refused.contains_key(&program) {
            return self.allowed.contains_key(&program);
        }
        let place = command.argv.place;
        match self.scripts.prepare_with_accounts(&program, &mut self.accounts) {
            Ok((job, weakness)) => {
                self.messages.extend(weakness.map(|text| LocatedMessage { level: Level::Warn, place, text }));
                // On its own, tcpcheck leaves the table in place when it stops, and lets its notify scripts finish.
                let job = if self.compatibility.terminates_scripts_at_stop() {
                    job.ending_with_daemon()
                } else {
                    job
                };
                self.allowed.insert(program, job);
                true
            }
            Err(why) => {
                self.messages.push(LocatedMessage {
                    level: Level::Error,
                    place,
                    text: format!("{why}: {otherwise}"),
                });
                self.refused.insert(program, why.to_string());
                false
            }
        }
    }
}

#[cfg(test)]
mod tests;
