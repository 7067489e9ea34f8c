//! Finds out what runs on this host, with which options, and what could run.

use std::fs;
use std::path::Path;

use caps::{CapSet, Capability};
use lvs_core::sys::process::discovery;
use lvs_core::sys::process::proc_fs::{ProcFs, Stat};
use lvs_protocol::options_file::Daemon;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Process {
    pub pid: u32,
    pub name: String,
    /// True if a signal has stopped the process.
    pub is_stopped: bool,
}

pub(crate) fn processes() -> Vec<Process> {
    let proc = ProcFs::default();
    let process = |pid| {
        let Stat { name, state } = proc.stat(pid)?;
        Some(Process { pid, name, is_stopped: state == 'T' })
    };
    proc.pids().into_iter().filter_map(process).collect()
}

/// The availability of CAP_NET_ADMIN and CAP_NET_RAW, which the daemons need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Privileges {
    #[default]
    ThisUser,
    OnlyRoot,
    /// This container was started without them.
    Unavailable,
}

pub(crate) fn privileges() -> Privileges {
    for (set, without) in
        [(CapSet::Bounding, Privileges::Unavailable), (CapSet::Effective, Privileges::OnlyRoot)]
    {
        for needed in [Capability::CAP_NET_ADMIN, Capability::CAP_NET_RAW] {
            if !caps::has_cap(None, set, needed).unwrap_or(true) {
                return without;
            }
        }
    }
    Privileges::ThisUser
}

/// Returns true if systemd must not start a unit.
pub(crate) fn is_masked(unit: &str) -> bool {
    fs::read_link(format!("/etc/systemd/system/{unit}.service")).is_ok_and(|to| to == Path::new("/dev/null"))
}

/// Returns true if the running kernel's modules are installed here and include IPVS. A container usually has none.
pub(crate) fn has_ipvs_module() -> bool {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    Path::new(&format!("/lib/modules/{}/kernel/net/netfilter/ipvs", release.trim())).exists()
}

/// Returns the process ID and the arguments of each running daemon of this name. Clients, such as `vrrpd status`, do not count.
pub(crate) fn daemons(name: &'static str) -> Vec<(u32, Vec<String>)> {
    let mut found = Vec::new();
    for (_, pid) in discovery::running(&[name]) {
        let args = arguments(pid);
        let first = args.first().map_or("", String::as_str);
        if name == "keepalived" || first == "watch" || name == "vrrpd" && first.starts_with('-') {
            let daemon = if name == "tcpcheck" { Daemon::Tcpcheck } else { Daemon::Vrrpd };
            found.push((pid, daemon.with_options(pid, args)));
        }
    }
    found
}

/// Returns the command line of a process, without the program.
pub(super) fn arguments(pid: u32) -> Vec<String> {
    let line = ProcFs::default().read(pid, "cmdline");
    String::from_utf8_lossy(&line).split('\0').skip(1).map(str::to_owned).collect()
}

/// Returns whether a process sees other files than this one, as in a container.
pub(crate) fn is_isolated(pid: u32) -> Option<bool> {
    Some(fs::read_link(format!("/proc/{pid}/ns/mnt")).ok()? != fs::read_link("/proc/self/ns/mnt").ok()?)
}
