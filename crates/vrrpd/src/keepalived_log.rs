//! The lines that keepalived 2.2.7 logs for state changes of instances, sync groups and scripts.

use lvs_core::runtime::daemon::log::keepalived_line;

/// Logs that an instance has entered `state`: MASTER, BACKUP or FAULT.
pub(crate) fn instance_state(name: &str, state: &str, is_first: bool) {
    let init = if is_first && state == "BACKUP" { " (init)" } else { "" };
    keepalived_line(format_args!("({name}) Entering {state} STATE{init}"));
}

pub(crate) fn group_state(name: &str, state: &str) {
    keepalived_line(format_args!("VRRP_Group({name}) Syncing instances to {state} state"));
}

pub(crate) fn priority(name: &str, from: u8, to: u8) {
    keepalived_line(format_args!("({name}) Changing effective priority from {from} to {to}"));
}

/// Logs that a script's exit status differs from that of its previous run.
pub(crate) fn script_status(name: &str, status: i32) {
    keepalived_line(format_args!("Script `{name}` now returning {status}"));
}

/// Logs that a script has gone up or down with this `result`.
pub(crate) fn script_state(name: &str, result: &str) {
    keepalived_line(format_args!("VRRP_Script({name}) {result}"));
}
