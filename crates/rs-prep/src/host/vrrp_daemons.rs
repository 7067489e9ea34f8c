//! Detects VRRP daemons, which indicate that this host is a director.

use lvs_core::sys::process::discovery;

/// Returns the names of the VRRP daemons that run in this network namespace.
pub(crate) fn running() -> Vec<String> {
    let mut found: Vec<_> =
        discovery::running(&["vrrpd", "keepalived"]).into_iter().map(|p| p.0.to_owned()).collect();
    found.dedup();
    found
}
