//! The shell command that a hint prints to change a sysctl, both now and at every boot.

use lvs_core::ipvs::sysctl_advice;
use lvs_core::shell::word;

/// The file for the settings that `ipvsctl settings --persist` does not store. It is read after that command's file.
const FILE: &str = "/etc/sysctl.d/91-lvs-local.conf";
/// Stores the settings of [`sysctl_advice::NAMES`], and has `ip_vs` loaded before sysctl.d is read.
const PERSIST_IPVS: &str = "ipvsctl settings --persist";
const LOAD_CONNTRACK: &str = "echo nf_conntrack >/etc/modules-load.d/lvs-conntrack.conf";

/// Returns the command that gives the sysctl `key` a lasting value.
///
/// At boot, a line in sysctl.d is ignored unless its module is already loaded, so the command also arranges for that.
pub fn set_permanently(key: &str, value: i32) -> String {
    let assignment = format!("{key}={value}");
    let set = format!("sysctl -w {}", word(&assignment));
    let store = format!("echo {} >>{FILE}", word(&assignment));
    match key.strip_prefix("net.ipv4.vs.") {
        Some(name) if sysctl_advice::NAMES.contains(&name) => format!("{set} && {PERSIST_IPVS}"),
        Some(_) => format!("{set} && {store} && {PERSIST_IPVS}"),
        None if key.starts_with("net.netfilter.nf_conntrack") => {
            format!("{set} && {store} && {LOAD_CONNTRACK}")
        }
        None => format!("{set} && {store}"),
    }
}
