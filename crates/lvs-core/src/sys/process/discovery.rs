//! Finds other processes, such as keepalived, in this network namespace.

use std::fs;
use std::os::unix::fs::MetadataExt;

use caps::Capability;

use super::deployment::Deployment;
use super::proc_fs::ProcFs;

/// Returns the name and PID of each process that may configure this network and whose name starts with one of `names`, as
/// `keepalived_vrrp` does. Unprivileged processes are ignored, because any user can choose a process name.
pub fn running(names: &[&'static str]) -> Vec<(&'static str, u32)> {
    let proc = ProcFs::default();
    let mut found: Vec<_> =
        proc.pids().into_iter().filter_map(|pid| Some((matching_name(&proc, pid, names)?, pid))).collect();
    found.sort_unstable();
    found
}

/// Returns true if root runs a process with exactly this name in this network namespace.
pub(super) fn runs_as_root(name: &str) -> bool {
    let proc = ProcFs::default();
    proc.pids().into_iter().any(|pid| {
        proc.read(pid, "comm").trim_ascii_end() == name.as_bytes()
            && status(&proc, pid).contains("\nUid:\t0\t0\t")
            && shares_netns(pid)
    })
}

/// Returns a hint on starting the daemon `unit` in the way that this host uses; see [`Deployment`].
pub fn how_to_start(unit: &str) -> String {
    Deployment::detect().start_hint(unit)
}

/// Returns the matching name of a privileged process in this network namespace.
fn matching_name(proc: &ProcFs, pid: u32, names: &[&'static str]) -> Option<&'static str> {
    let comm = proc.read(pid, "comm");
    let name = *names.iter().find(|name| comm.starts_with(name.as_bytes()))?;
    (shares_netns(pid) && is_privileged(proc, pid)).then_some(name)
}

fn is_privileged(proc: &ProcFs, pid: u32) -> bool {
    // Capabilities in another user namespace give no control over this network.
    proc.read(pid, "uid_map") == fs::read("/proc/self/uid_map").unwrap_or_default()
        && has_net_admin(&status(proc, pid))
}

fn status(proc: &ProcFs, pid: u32) -> String {
    String::from_utf8_lossy(&proc.read(pid, "status")).into_owned()
}

/// Returns true if `/proc/PID/status` shows CAP_NET_ADMIN. Setuid programs do not count: users can start them under any name.
fn has_net_admin(status: &str) -> bool {
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    let mut uids = field("Uid:").split_whitespace();
    let (real, effective) = (uids.next(), uids.next());
    let permitted = u64::from_str_radix(field("CapPrm:").trim(), 16).unwrap_or(0);
    real == effective && permitted & Capability::CAP_NET_ADMIN.bitmask() != 0
}

/// Returns true if the process is in this network namespace. An exited process has no namespace.
///
/// The files below `net` have their own inodes in each namespace. Unlike `ns/net`, they need no right to trace the process.
fn shares_netns(pid: u32) -> bool {
    let inode = |path: &str| fs::metadata(path).map(|meta| meta.ino()).ok();
    inode(&format!("/proc/{pid}/net/dev")).is_some_and(|its| Some(its) == inode("/proc/self/net/dev"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_net_admin_without_setuid_counts_as_privileged() {
        for (uids, permitted, expected) in [
            ("0 0 0 0", "000001ffffffffff", true),
            ("990 990 990 990", "0000000000003000", true),
            ("1000 1000 1000 1000", "0000000000000000", false),
            ("1000 0 0 0", "000001ffffffffff", false),
        ] {
            let status = format!("Name:\tkeepalived\nUid:\t{uids}\nCapPrm:\t{permitted}\n");
            assert_eq!(has_net_admin(&status), expected, "{status}");
        }
    }
}
