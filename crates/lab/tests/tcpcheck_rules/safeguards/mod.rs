//! What `--rules` does without further options.

mod certificates;
mod hosts;
mod missing_vip;
mod secrets;

use lab::{Daemon, Host, SECONDS};

use crate::site::FILE;

/// Writes the rules, and starts the daemon with these options.
fn watch(director: &Host, rules: &str, options: &str) -> Daemon {
    director.write(FILE, rules);
    let daemon = director.spawn(&format!("tcpcheck watch --rules {FILE} {options}"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    daemon
}

/// Returns whether each server of the first service is up.
fn health(director: &Host) -> Vec<bool> {
    director.tcpcheck_status().services[0].servers.iter().map(|server| server.up).collect()
}

#[track_caller]
fn assert_none_failed(daemon: &Daemon) {
    assert!(!daemon.log().contains("is down"), "{}", daemon.log());
}
