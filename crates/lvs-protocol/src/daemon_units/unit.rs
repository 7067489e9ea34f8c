//! How vrrpd.service and tcpcheck.service build their daemon's command line.

use std::collections::BTreeMap;
use std::path::Path;

use lvs_core::conf::schema::Tool;
use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::sys::file;
use lvs_core::sys::process::discovery;

use super::arguments::{COMMON_VARIABLE, FROM_ENVIRONMENT, expand};
use super::syntax::split;
use super::variable::Variable;

/// The file for the options of both daemons.
pub const PATH: &str = "/etc/default/lvs-tools";

/// The units' environment files. A later one overrides an earlier one.
pub(crate) const ENVIRONMENT_FILES: [&str; 3] =
    ["/etc/default/keepalived", "/etc/sysconfig/keepalived", PATH];

/// The directories with changes to a unit. A file hides those of the same name in earlier directories.
const UNIT_DIRECTORIES: [&str; 4] =
    ["/lib/systemd/system", "/usr/local/lib/systemd/system", "/run/systemd/system", "/etc/systemd/system"];

/// A daemon that has a variable in the options file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Daemon {
    /// `vrrpd`
    Vrrpd,
    /// `tcpcheck watch`
    Tcpcheck,
}

impl Daemon {
    /// Returns the name of the program and its unit.
    pub fn name(self) -> &'static str {
        self.tool().name()
    }

    /// Returns the name of the variable that holds the options.
    pub fn variable(self) -> &'static str {
        match self {
            Self::Vrrpd => "VRRPD_OPTIONS",
            Self::Tcpcheck => "TCPCHECK_OPTIONS",
        }
    }

    /// Returns true if the daemon runs in this network namespace, whatever its control socket is.
    pub fn is_running(self) -> bool {
        !self.command_lines().is_empty()
    }

    pub(crate) fn tool(self) -> Tool {
        match self {
            Self::Vrrpd => Tool::Vrrpd,
            Self::Tcpcheck => Tool::Tcpcheck,
        }
    }

    /// Returns the words of the command line that precede all options.
    pub(crate) fn command(self) -> &'static [&'static str] {
        match self {
            Self::Vrrpd => &["vrrpd"],
            Self::Tcpcheck => &["tcpcheck", "watch"],
        }
    }

    /// Returns the command line of each running daemon. The program's other subcommands do not count.
    pub fn command_lines(self) -> Vec<Vec<String>> {
        let mut lines = Vec::new();
        for (_, pid) in discovery::running(&[self.name()]) {
            let Ok(text) = std::fs::read_to_string(format!("/proc/{pid}/cmdline")) else { continue };
            let line: Vec<String> = text.split_terminator('\0').map(str::to_owned).collect();
            let is_daemon = line.get(1).is_some_and(|first| match self {
                Self::Vrrpd => first.starts_with('-'),
                Self::Tcpcheck => first == "watch",
            });
            if is_daemon {
                lines.push(self.with_options(pid, line));
            }
        }
        lines
    }

    /// Returns the command line of a running daemon with the options that it has taken from its environment.
    pub fn with_options(self, pid: u32, line: Vec<String>) -> Vec<String> {
        expand(self, line, |name| variable_of_process(pid, name))
    }

    /// Like [`Self::command_lines`], but empty while the daemon's unit is active.
    pub(crate) fn command_lines_outside_unit(self) -> Vec<Vec<String>> {
        let active_unit = format!("/run/systemd/units/invocation:{}.service", self.name());
        if Path::new(&active_unit).is_symlink() { Vec::new() } else { self.command_lines() }
    }

    /// Returns the options that the unit always passes.
    pub(crate) fn fixed_options(self) -> &'static [&'static str] {
        match self {
            Self::Vrrpd => &["--default-config", DEFAULT_PATH],
            Self::Tcpcheck => &["--ipvs"],
        }
    }
}

/// Returns an environment variable of another process. A user who may not read it gets the value in the files.
fn variable_of_process(pid: u32, name: &'static str) -> Option<String> {
    let Ok(environment) = std::fs::read(format!("/proc/{pid}/environ")) else {
        return Some(Variable::read(name).ok()?.value.into_iter().map(|(_, c)| c).collect());
    };
    let environment = String::from_utf8_lossy(&environment);
    environment.split('\0').find_map(|entry| entry.strip_prefix(name)?.strip_prefix('=')).map(str::to_owned)
}

/// Returns the text of the daemon's unit, followed by its overrides.
pub(crate) fn read_unit(daemon: Daemon) -> String {
    let (mut unit, mut overrides) = (String::new(), BTreeMap::new());
    for directory in UNIT_DIRECTORIES {
        let path = Path::new(directory).join(format!("{}.service", daemon.name()));
        unit = file::read_to_string(&path).unwrap_or(unit);
        let drop_ins = path.with_extension("service.d");
        for name in file::list_dir(&drop_ins).into_iter().flatten() {
            if name.as_encoded_bytes().ends_with(b".conf") {
                let text = file::read_to_string(drop_ins.join(&name)).unwrap_or_default();
                overrides.insert(name, text);
            }
        }
    }
    for text in overrides.values() {
        unit.extend(["\n", text]);
    }
    unit
}

/// Returns the words of each variable that a unit sets with `Environment=`. Returns `None` if the site has changed the unit so
/// much that its command line, or the files and interfaces that it sees, are unknown.
pub(crate) fn environment(daemon: Daemon, unit: &str) -> Option<BTreeMap<String, Vec<String>>> {
    let fixed = [daemon.command(), daemon.fixed_options()].concat().join(" ");
    // A site's own unit may let systemd expand the variables.
    let standard_commands =
        [format!("{fixed} {FROM_ENVIRONMENT}"), format!("{fixed} ${COMMON_VARIABLE} ${}", daemon.variable())];
    let is_standard = |command: &str| standard_commands.iter().any(|standard| command.ends_with(standard));
    let mut variables = BTreeMap::new();
    for line in unit.replace("\\\n", " ").lines() {
        let Some((key, value)) = line.split_once('=') else { continue };
        let value = value.trim();
        match key.trim() {
            "ExecStart" if !value.is_empty() && !is_standard(value) => return None,
            "EnvironmentFile" if !ENVIRONMENT_FILES.contains(&value.trim_start_matches('-')) => return None,
            "NetworkNamespacePath" | "RootDirectory" | "WorkingDirectory" | "LoadCredential" => return None,
            "Environment" if value.contains('%') => return None,
            "Environment" if value.is_empty() => variables.clear(),
            "Environment" => {
                for assignment in split(value.char_indices()) {
                    let Some((name, value)) = assignment.text.split_once('=') else { continue };
                    let words = split(value.char_indices()).into_iter().map(|word| word.text);
                    variables.insert(name.to_owned(), words.collect());
                }
            }
            _ => {}
        }
    }
    Some(variables)
}
