//! The configuration file that a daemon runs with.

use std::path::Path;
use std::sync::LazyLock;

use lvs_core::runtime::config::DEFAULT_PATH;
use lvs_core::runtime::ownership::service_owner::watch_file;
use lvs_core::shell::word;
use lvs_core::sys::file;
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::sys::process::discovery;
use lvs_core::table_file::has_rule_lines;

use crate::daemon_units::password::is_password_option;
use crate::daemon_units::unit::Daemon;
use crate::daemon_units::variable::{Variable, value_in, words};
use crate::running_table::Store;

/// The file that `ipvsctl save` writes by default.
pub const DEFAULT_RULES_FILE: &str = "/etc/lvs/rules";

/// The command that hints advise for a changed file. A plain reload would apply it untested.
pub const APPLY_COMMAND: &str = "lvs-apply";

/// Returns the file for a command that was given none: keepalived.conf if it exists, or else the file of the current or
/// most recent `tcpcheck watch`.
pub fn default_file() -> &'static str {
    static OF_DAEMON: LazyLock<Option<String>> = LazyLock::new(tcpcheck_file);
    if lacks_keepalived_conf() { OF_DAEMON.as_deref().unwrap_or(DEFAULT_PATH) } else { DEFAULT_PATH }
}

/// Returns the file of rule lines that `tcpcheck watch --config CONFIG` runs, if it runs one.
pub fn saved_table(config: &str) -> Option<String> {
    if config == DEFAULT_PATH && lacks_keepalived_conf() {
        return Path::new(DEFAULT_RULES_FILE).is_file().then(|| DEFAULT_RULES_FILE.to_owned());
    }
    // A pipe can be read only once.
    let bytes = Path::new(config).is_file().then(|| file::read(config).ok())??;
    has_rule_lines(&bytes).then(|| config.to_owned())
}

fn lacks_keepalived_conf() -> bool {
    matches!(Path::new(DEFAULT_PATH).try_exists(), Ok(false))
}

fn tcpcheck_file() -> Option<String> {
    let state = file::read_state(&watch_file(1, ".json").ok()?).ok()?;
    let state: serde_json::Value = serde_json::from_slice(&state).ok()?;
    state["config"].as_str().filter(|file| Path::new(file).is_file()).map(str::to_owned)
}

/// Adapts the commands in `hint` that start a daemon to a director whose table is in the file `rules`.
pub fn hint_for_rules(hint: &str, rules: &str) -> String {
    hint.replace(&format!("--ipvs --config {DEFAULT_PATH}"), &format!("--rules {}", word(rules)))
        .replace(&format!("--config {DEFAULT_PATH}"), "--interface IFACE --vrid N --vip ADDRESS")
}

/// Returns the saved table if this host has one, but no keepalived.conf.
pub fn rules_without_keepalived_conf() -> Option<String> {
    if !lacks_keepalived_conf() {
        return None;
    }
    if let Ok(Some(running)) = Store::read_existing() {
        return Some(running.file);
    }
    Path::new(DEFAULT_RULES_FILE).is_file().then(|| DEFAULT_RULES_FILE.to_owned())
}

/// Returns the advice for a command that cannot read `file`, if that is the default and this host has no other
/// configuration either.
pub fn no_director_hint(file: &str) -> Option<&'static str> {
    let is_unconfigured = file == DEFAULT_PATH
        && lacks_keepalived_conf()
        && rules_without_keepalived_conf().is_none()
        && words(Daemon::Vrrpd).is_empty()
        && words(Daemon::Tcpcheck).is_empty();
    is_unconfigured.then_some(
        "this host is not configured as a director; write /etc/default/lvs-tools or a keepalived.conf, see lvs-apply(8)",
    )
}

/// Returns the command that starts `daemon` with the files that this host has. If that command has a password, this is
/// an instruction in words.
pub(crate) fn start_command(daemon: Daemon) -> String {
    let deployment = Deployment::detect();
    let command = deployment.start(daemon.name());
    if deployment != Deployment::SeparateCommands {
        return command;
    }
    let variable = Variable::read(daemon.variable()).ok();
    if let Some(command) = variable.and_then(|variable| command_with_options(daemon, &variable)) {
        return command;
    }
    if !lacks_keepalived_conf() {
        return command;
    }
    hint_for_rules(&command, rules_without_keepalived_conf().as_deref().unwrap_or("FILE"))
}

/// Returns the command line with the variable's options, if they configure the daemon without a keepalived.conf.
fn command_with_options(daemon: Daemon, variable: &Variable) -> Option<String> {
    let (command, required) = match daemon {
        Daemon::Vrrpd => ("vrrpd", "--vip"),
        Daemon::Tcpcheck => ("tcpcheck watch", "--rules"),
    };
    let options = &variable.words();
    value_in(options, required)?;
    // A placeholder could be pasted as the password, and both directors would then become master.
    if options.iter().any(|option| is_password_option(option)) {
        return Some(format!("{command} with the {} of {}", variable.name, variable.file));
    }
    let mut command = command.to_owned();
    for option in options {
        command.push(' ');
        command.push_str(&word(option));
    }
    Some(command)
}

/// Returns the advice for a user who has found that `daemon` is not running.
pub fn how_to_start(daemon: Daemon) -> String {
    let hint = discovery::how_to_start(daemon.name());
    // Where keepalived runs, the hint is a sentence instead of the bare command.
    if hint != Deployment::detect().start(daemon.name()) {
        return hint;
    }
    format!("to start {}, run: {}", daemon.name(), start_command(daemon))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_command_has_the_options_that_configure_the_daemon() {
        let command = |daemon, options: &str| {
            command_with_options(daemon, &Variable::parse("OPTIONS", "f", format!("OPTIONS={options}")))
        };
        let tcpcheck = command(Daemon::Tcpcheck, "--rules '/etc/my rules'");
        assert_eq!(tcpcheck.as_deref(), Some("tcpcheck watch --rules '/etc/my rules'"));
        assert_eq!(command(Daemon::Vrrpd, "--nopreempt"), None);
        let vrrpd = command(Daemon::Vrrpd, "--vip 10.0.0.1 --password=profile");
        assert_eq!(vrrpd.as_deref(), Some("vrrpd with the OPTIONS of f"));
    }
}
