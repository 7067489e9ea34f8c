//! Finds out whether a plain `up` or `down` may change the boot files, which depends on where it runs and what started it.

use std::fs;
use std::path::Path;

use nix::unistd::getppid;

/// Programs whose scripts add and remove a VIP whenever the state of an interface or a daemon changes. The kernel keeps only
/// 15 characters of a process's name.
const HOOK_RUNNERS: [&str; 8] = [
    "vrrpd",
    "tcpcheck",
    "keepalived",
    "ifup",
    "ifdown",
    "nm-dispatcher",
    "networkd-dispat",
    "pacemaker-execd",
];

/// The variables that each program sets for its hooks. They also reach a script that has left its parent.
const HOOK_VARIABLES: [(&str, &[&str]); 4] = [
    // systemd sets this one only for ExecStop and ExecStopPost.
    ("a unit", &["SERVICE_RESULT"]),
    ("ifupdown", &["IFACE", "PHASE"]),
    ("networkd-dispatcher", &["IFACE", "STATE"]),
    ("NetworkManager", &["NM_DISPATCHER_ACTION"]),
];

/// The deepest chain of parent processes that is searched.
const MAX_ANCESTORS: usize = 32;

/// Why a plain `up` or `down` changes only the running system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RuntimeOnly {
    #[error("systemd does not run here")]
    NoSystemd,
    /// The boot files would add the VIP to the host instead of this namespace or container.
    #[error("this is not systemd's network namespace")]
    OtherNamespace,
    /// That program runs the command again when it is due.
    #[error("{0} has started this command")]
    Hook(&'static str),
}

/// Returns why this process must leave the boot files alone unless it is told otherwise.
pub(crate) fn runtime_only() -> Option<RuntimeOnly> {
    if let Some(runner) = hook_runner() {
        Some(RuntimeOnly::Hook(runner))
    } else if !Path::new("/run/systemd/system").exists() {
        Some(RuntimeOnly::NoSystemd)
    } else {
        is_outside_systemd_namespace().then_some(RuntimeOnly::OtherNamespace)
    }
}

/// Returns the program that runs this process as a hook. Services such as sshd and cloud-init act for an administrator, so
/// being part of a unit is not enough.
fn hook_runner() -> Option<&'static str> {
    let is_set = |name: &&str| std::env::var_os(name).is_some();
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    if is_set(&"INVOCATION_ID") && (getppid().as_raw() == 1 || is_in_local_unit(&groups)) {
        return Some("a unit");
    }
    if let Some((runner, _)) = HOOK_VARIABLES.iter().find(|(_, names)| names.iter().all(is_set)) {
        return Some(runner);
    }

    // The last notify script of a daemon may outlive it, but stays in its unit.
    let is_in_unit = |runner: &str| groups.contains(&format!("/{runner}.service"));
    let ancestors = ancestor_names();
    HOOK_RUNNERS.into_iter().find(|runner| is_in_unit(runner) || ancestors.iter().any(|name| name == runner))
}

/// Returns true if these control groups belong to a unit that an administrator has written, and that may run a script.
fn is_in_local_unit(groups: &str) -> bool {
    let mut units = groups.split(['/', '\n']).filter(|name| name.ends_with(".service"));
    units.any(|unit| Path::new("/etc/systemd/system").join(unit).is_file())
}

fn ancestor_names() -> Vec<String> {
    let mut names = Vec::new();
    let mut process = getppid().to_string();
    for _ in 0..MAX_ANCESTORS {
        let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
        let field = |key| status.lines().find_map(|line| line.strip_prefix(key)).map(str::trim);
        let (Some(name), Some(parent)) = (field("Name:"), field("PPid:")) else { break };
        names.push(name.to_owned());
        parent.clone_into(&mut process);
    }
    names
}

/// Returns true if process 1 is systemd, and is not known to share this process's network.
fn is_outside_systemd_namespace() -> bool {
    let is_systemd = fs::read_to_string("/proc/1/comm").is_ok_and(|name| name.trim() == "systemd");
    is_systemd && fs::read_link("/proc/1/ns/net").ok() != fs::read_link("/proc/self/ns/net").ok()
}
