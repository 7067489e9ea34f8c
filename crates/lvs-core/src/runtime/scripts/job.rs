//! Resolves, validates and runs the programs that a configuration names.
//!
//! Programs run without a shell. The exception, as in keepalived, is a redirection such as `"</dev/tcp/127.0.0.1/80"`,
//! which succeeds if the file can be opened.
//!
//! If root would run a program that another user can modify, `enable_script_security` rejects it; otherwise it causes a
//! warning.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Process, Stdio};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::{Pid, geteuid};

use crate::compatibility::Compatibility;
use crate::conf::findings::redact_secrets::MASK;
use crate::conf::model::{Command, Global};
use crate::runtime::scripts::accounts::Accounts;
use crate::runtime::scripts::script_user::{DEFAULT_USER, RunAs};
use crate::runtime::scripts::security::{self as script_security, ProgramError, ResolvedProgram};
use crate::runtime::scripts::shebang;
use crate::shell;
use crate::sys::process::child;

/// The reason why a program is rejected.
#[derive(Debug, thiserror::Error)]
pub enum ScriptError {
    /// The program is missing, not executable or unsafe.
    #[error(transparent)]
    Program(#[from] ProgramError),
    /// No such user.
    #[error("there is no user '{0}'; {advice}", advice = advice("useradd", .0))]
    User(String),
    /// No such group.
    #[error("there is no group '{0}'; {advice}", advice = advice("groupadd", .0))]
    Group(String),
    /// `enable_script_security` is set, but there is no user to run the script as.
    #[error(
        "enable_script_security lets no script run as root by default: set script_user, or try: useradd --system {DEFAULT_USER}"
    )]
    NoDefaultUser,
}

fn advice(tool: &str, name: &str) -> String {
    if name == MASK {
        return "a script's arguments belong inside its quotes".to_owned();
    }
    format!("try: {tool} --system {}", shell::word(name))
}

/// The policy for running scripts, from `script_user` and `enable_script_security`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ScriptPolicy {
    pub(super) user: Option<String>,
    pub(super) group: Option<String>,
    pub(super) security: bool,
    pub(super) all_groups: bool,
    compatibility: Compatibility,
}

impl ScriptPolicy {
    /// Builds the script policy from `global_defs`.
    pub fn new(global: &Global) -> Self {
        Self {
            user: global.script_user.as_ref().map(|u| u.value.clone()),
            group: global.script_group.as_ref().map(|g| g.value.clone()),
            security: *global.script_security,
            all_groups: *global.all_groups,
            compatibility: Compatibility::Native,
        }
    }

    /// Returns the policy for daemons that run with `compatibility`.
    pub fn with_compatibility(self, compatibility: Compatibility) -> Self {
        Self { compatibility, ..self }
    }

    /// Finds the program, validates its path and looks up its user. The second value is a warning if root will run a
    /// program that another user can modify.
    ///
    /// # Errors
    /// Returns the reason why the program is rejected.
    pub fn prepare(
        &self,
        command: &Command,
        accounts: &mut Accounts,
    ) -> Result<(Job, Option<String>), ScriptError> {
        let run_as = self.resolve_user(command, accounts)?;
        let mut argv = for_shell(&command.argv);
        let written = script_security::find(argv.first().map_or("", String::as_str))?;
        let written =
            std::path::absolute(&written).map_err(|error| ProgramError::Missing { path: written, error })?;
        let ResolvedProgram { program, parts } = script_security::resolve(&written)?;

        script_security::check_executable(&parts)?;
        run_as.iter().try_for_each(|user| script_security::check_permissions(&parts, user))?;
        let root = run_as.as_ref().map_or_else(|| geteuid().is_root(), |user| user.uid == 0);
        let writable = script_security::first_writable(&parts).filter(|_| root);

        let is_from_path = argv.first().is_some_and(|name| !name.contains('/'));
        let is_provisional = self.compatibility.has_provisional_checks()
            && (is_from_path && !root || shebang::is_missing(&program));
        let is_pinned = self.security
            && self.compatibility.allows_unsafe_links()
            && writable.is_some()
            && is_safe(&program);
        if let Some(first) = argv.first_mut() {
            // An interpreter may find its libraries through its name, so that must not lead through an unsafe link either.
            *first = if is_pinned { &program } else { &written }.display().to_string();
        }

        let remark = if self.security { "" } else { " (enable_script_security would refuse it)" };
        match writable {
            Some(writable) if self.security && !is_pinned => Err(ProgramError::Writable(writable).into()),
            writable => Ok((
                Job {
                    program,
                    argv,
                    run_as,
                    is_provisional,
                    must_be_secure: root && self.security,
                    ends_with_daemon: false,
                },
                writable.map(|component| format!("{component}{remark}")),
            )),
        }
    }
}

/// Returns true if only root can modify a file, or the directories on its path.
fn is_safe(program: &Path) -> bool {
    script_security::resolve(program)
        .is_ok_and(|found| script_security::first_writable(&found.parts).is_none())
}

/// Wraps a command that starts with `</` in `sh -c`, and leaves others unchanged. Like keepalived 2.2.7, it quotes the
/// arguments after the first.
fn for_shell(argv: &[String]) -> Vec<String> {
    match argv {
        [file, rest @ ..] if file.starts_with("</") => {
            let quoted = rest.iter().map(|word| format!(" '{}'", word.replace('\'', "'\\''")));
            vec!["/bin/sh".to_owned(), "-c".to_owned(), file.clone() + &quoted.collect::<String>()]
        }
        _ => argv.to_vec(),
    }
}

/// A validated program with its arguments and credentials, ready to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// The file that the configured path led to when the configuration was loaded.
    program: PathBuf,
    /// The arguments. The first keeps the configured name, on which multi-call programs depend.
    argv: Vec<String>,
    /// `None` to keep the daemon's credentials.
    run_as: Option<RunAs>,
    /// The `#!` line named a missing interpreter or ended in CR when the configuration was loaded.
    is_provisional: bool,
    /// Root runs the program, and `enable_script_security` is set.
    must_be_secure: bool,
    ends_with_daemon: bool,
}

impl Job {
    /// Returns a copy of the job with more arguments appended.
    pub fn with(&self, arguments: impl IntoIterator<Item = String>) -> Self {
        let mut job = self.clone();
        job.argv.extend(arguments);
        job
    }

    /// Makes the program receive SIGTERM if it is still running when the daemon exits or is killed, as under keepalived.
    /// The processes that the program has started are not signaled.
    pub fn ending_with_daemon(self) -> Self {
        Self { ends_with_daemon: true, ..self }
    }

    /// Returns true if this program is provisional as a health check: its failures count in full only after a success.
    ///
    /// keepalived 2.2.7 does not run a check without a `#!` line, or one that is found through `PATH` for another user than
    /// root. Under the `keepalived` command, such a check may therefore never have worked, like `killall -0 haproxy`.
    pub fn must_succeed_first(&self) -> bool {
        self.is_provisional
    }

    /// Returns the command line. Its arguments may contain secrets, so messages use [`Job::name`].
    pub fn line(&self) -> String {
        self.argv.join(" ")
    }

    /// Starts the program in its own process group. Its output is discarded, as in keepalived: sharing the daemon's
    /// standard error would block scripts whenever the log stalls.
    ///
    /// # Errors
    /// The process cannot be spawned.
    pub(crate) fn start(&self) -> io::Result<Child> {
        self.process().spawn()
    }

    /// Returns the program's path as the configuration names it, without the arguments, which may contain secrets.
    pub fn name(&self) -> &str {
        self.argv.first().map_or("", String::as_str)
    }

    /// Like [`Job::start`], with standard error redirected.
    pub(super) fn start_with_stderr(&self, stderr: OwnedFd) -> io::Result<Child> {
        self.process().stderr(stderr).spawn()
    }

    /// Returns the configured path if it still passes validation, and otherwise the file that it led to at first. Deployment
    /// tools replace a script by changing a symbolic link, and a script sees the path that is executed as `$0`.
    fn path_to_execute(&self) -> &Path {
        let configured = Path::new(self.name());
        let Ok(ResolvedProgram { parts, .. }) = script_security::resolve(configured) else {
            return &self.program;
        };
        let is_unsafe = self.must_be_secure && script_security::first_writable(&parts).is_some();
        if is_unsafe || script_security::check_executable(&parts).is_err() {
            return &self.program;
        }
        configured
    }

    /// Builds the command. It inherits the daemon's working directory, as in keepalived; under systemd that is `/`.
    fn process(&self) -> Process {
        let mut process = Process::new(self.path_to_execute());
        process
            .arg0(self.name())
            .args(self.argv.get(1..).unwrap_or_default())
            .process_group(0)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        if let Some(RunAs { uid, gid, groups, .. }) = &self.run_as {
            child::run_as(&mut process, *uid, *gid, groups);
        }
        child::reset_sigmask_and_scheduler(&mut process);
        if self.ends_with_daemon {
            child::terminate_with_thread(&mut process);
        }
        process
    }
}

/// Sends a signal to a command and everything that it started, unless that left its process group.
pub(crate) fn signal(child: &Child, signal: Signal) {
    if let Ok(pid) = i32::try_from(child.id()) {
        // The group may be gone already. Its ID is not reused before the child is reaped.
        let _ = killpg(Pid::from_raw(pid), signal);
    }
}

#[cfg(test)]
pub(crate) mod tests;
