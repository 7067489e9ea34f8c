//! Finds other processes, such as keepalived, in this network namespace.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use caps::Capability;

use super::deployment::Deployment;

/// Returns the name and PID of each process that may configure this network and whose name starts with one of `names`, as
/// `keepalived_vrrp` does. Unprivileged processes are ignored, because any user can choose a process name.
pub fn running(names: &[&'static str]) -> Vec<(&'static str, u32)> {
    let Ok(processes) = fs::read_dir("/proc") else { return Vec::new() };
    let mut found: Vec<_> =
        processes.filter_map(|process| matching_process(&process.ok()?.path(), names)).collect();
    found.sort_unstable();
    found
}

/// Returns true if root runs a process with exactly this name in this network namespace.
pub(super) fn runs_as_root(name: &str) -> bool {
    let is_match = |process: &Path| {
        let read = |what| fs::read_to_string(process.join(what)).unwrap_or_default();
        read("comm").trim_end() == name && read("status").contains("\nUid:\t0\t0\t") && shares_netns(process)
    };
    fs::read_dir("/proc").is_ok_and(|processes| processes.flatten().any(|process| is_match(&process.path())))
}

/// Returns a hint on starting the daemon `unit` in the way that this host uses; see [`Deployment`].
pub fn how_to_start(unit: &str) -> String {
    Deployment::detect().start_hint(unit)
}

/// Returns the matching name and the PID of a privileged process in this network namespace.
fn matching_process(process: &Path, names: &[&'static str]) -> Option<(&'static str, u32)> {
    // Skip the entries of /proc that are not processes.
    let number = process.file_name().filter(|name| name.as_bytes()[0].is_ascii_digit())?;
    let comm = fs::read_to_string(process.join("comm")).ok()?;
    let name = *names.iter().find(|name| comm.starts_with(**name))?;
    Some((name, number.to_str()?.parse().ok()?)).filter(|_| shares_netns(process) && is_privileged(process))
}

fn is_privileged(process: &Path) -> bool {
    // Capabilities in another user namespace give no control over this network.
    let uid_map = |process: &Path| fs::read(process.join("uid_map")).ok();
    uid_map(process) == uid_map(Path::new("/proc/self"))
        && fs::read(process.join("status"))
            .is_ok_and(|status| has_net_admin(&String::from_utf8_lossy(&status)))
}

/// Returns true if `/proc/PID/status` shows CAP_NET_ADMIN. Setuid programs do not count: users can start them under any name.
fn has_net_admin(status: &str) -> bool {
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
    let mut uids = field("Uid:").split_whitespace();
    let (real, effective) = (uids.next(), uids.next());
    let permitted = u64::from_str_radix(field("CapPrm:").trim(), 16).unwrap_or(0);
    real == effective && permitted & Capability::CAP_NET_ADMIN.bitmask() != 0
}

/// Returns true if the process is in this network namespace, or if permissions prevent finding out. An exited process
/// has no namespace.
fn shares_netns(process: &Path) -> bool {
    let namespace =
        |process: &Path| fs::metadata(process.join("ns/net")).map(|meta| (meta.dev(), meta.ino()));
    match (namespace(process), namespace(Path::new("/proc/self"))) {
        (Ok(its), Ok(ours)) => its == ours,
        (Err(e), _) => e.kind() != ErrorKind::NotFound,
        (_, Err(_)) => true,
    }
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
