//! Reads what the distribution's ipvsadm.service would do to the IPVS table.

use std::collections::BTreeSet;
use std::path::Path;

use lvs_core::conf;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::sys::file;
use lvs_core::table_file::rule_lines::{is_comment, words};
use lvs_protocol::running_table::parse_rules;

use super::programs::is_masked;
use super::units;

/// The settings of Debian's init script.
pub(crate) const DEFAULTS_FILE: &str = "/etc/default/ipvsadm";
const INIT_SCRIPT: &str = "/etc/init.d/ipvsadm";
const DEBIAN_RULES: &str = "/etc/ipvsadm.rules";
const RHEL_RULES: &str = "/etc/sysconfig/ipvsadm";
const UNIT: &str = "ipvsadm.service";

/// An ipvsadm.service that clears the whole table when it stops, and loads `file` when it starts.
#[derive(Debug, Default)]
pub(crate) struct IpvsadmService {
    /// True if it is enabled or active.
    pub is_in_use: bool,
    pub file: &'static str,
    pub has_rules: bool,
    /// True if each stop writes the kernel's table to `file`, which therefore does not stay empty.
    pub saves_at_stop: bool,
    /// The services in `file` that have numeric addresses.
    pub services: BTreeSet<ServiceKey>,
    pub starts_sync_daemon: bool,
}

/// Returns `None` if there is no such service, or it leaves the table alone.
pub(crate) fn read() -> Option<IpvsadmService> {
    if is_masked("ipvsadm") {
        return None;
    }
    let is_in_use = units::is_active(UNIT) || units::is_enabled(UNIT) || has_runlevel_link();

    // RHEL's unit has no settings. Without its file it fails to start, and so never stops.
    if !Path::new(INIT_SCRIPT).exists() {
        let saves_at_stop = Path::new(RHEL_RULES).exists() || units::is_active(UNIT);
        return is_in_use.then(|| IpvsadmService { saves_at_stop, ..with_rules_of(RHEL_RULES, true) });
    }

    let defaults = read_text(DEFAULTS_FILE);
    let starts_sync_daemon = matches!(setting(&defaults, "DAEMON"), Some("master" | "backup" | "both"));
    (setting(&defaults, "AUTO") == Some("true"))
        .then(|| IpvsadmService { starts_sync_daemon, ..with_rules_of(DEBIAN_RULES, is_in_use) })
}

fn with_rules_of(file: &'static str, is_in_use: bool) -> IpvsadmService {
    let text = read_text(file);
    let has_rules = text.lines().any(|line| !is_comment(line) && words(line).next().is_some());
    let services = parse_rules(&text).services.into_keys().collect();
    IpvsadmService { is_in_use, file, has_rules, services, ..IpvsadmService::default() }
}

fn read_text(path: &str) -> String {
    conf::decode(&file::read(path).unwrap_or_default())
}

fn has_runlevel_link() -> bool {
    let mut links =
        (2..=5).flat_map(|level| file::list_dir(format!("/etc/rc{level}.d")).into_iter().flatten());
    links.any(|name| name.to_str().is_some_and(|name| name.starts_with('S') && name.ends_with("ipvsadm")))
}

/// Returns the last value that a shell script assigns to a variable.
fn setting<'a>(script: &'a str, name: &str) -> Option<&'a str> {
    let mut value = None;
    for line in script.lines() {
        let assignment = line.trim_start().trim_start_matches("export ");
        if let Some(rest) = assignment.strip_prefix(name).and_then(|rest| rest.strip_prefix('=')) {
            value = rest.split([' ', '\t', ';']).next().map(|word| word.trim_matches(['"', '\'']));
        }
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_assignment_counts() {
        for (script, expected) in [
            ("# AUTO=\"true\"\nAUTOMATIC=true\n", None),
            ("AUTO=\"true\"\t# at boot\n", Some("true")),
            ("AUTO=true\n export AUTO='false'", Some("false")),
        ] {
            assert_eq!(setting(script, "AUTO"), expected, "{script}");
        }
    }
}
