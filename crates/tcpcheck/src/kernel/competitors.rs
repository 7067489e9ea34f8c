//! Finds other programs that manage IPVS tables. Their changes are no edits of the admin.

use std::os::unix::process::parent_id;
use std::path::Path;

use lvs_core::sys::process::discovery;

/// Other programs that manage IPVS tables.
const COMPETING_PROGRAMS: [&str; 4] = ["keepalived", "kube-proxy", "kube-router", "ldirectord"];

/// The interface that kube-proxy creates only in IPVS mode.
const KUBE_PROXY: &str = "/sys/class/net/kube-ipvs0";

/// Returns the names and PIDs of running programs that also manage IPVS tables, if there are any.
pub(crate) fn competitors() -> Option<String> {
    let mut found = discovery::running(&COMPETING_PROGRAMS);
    found.retain(|(name, _)| *name != "kube-proxy" || Path::new(KUBE_PROXY).exists());
    // The parent process is vrrpd running under the name keepalived.
    found.retain(|(_, process)| *process != parent_id());
    // These programs fork workers, so list each name once.
    found.dedup_by_key(|(name, _)| *name);
    let found: Vec<_> = found.iter().map(|(name, process)| format!("{name} (process {process})")).collect();
    (!found.is_empty()).then(|| found.join(" and "))
}
