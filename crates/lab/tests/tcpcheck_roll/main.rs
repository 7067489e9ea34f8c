//! `tcpcheck roll`, evacuations and restart-real-server.sh: what clients see during a deployment,
//! and how it refuses, stops and continues.

mod dual_stack;
mod evacuation;
mod failures;
mod late_failures;
mod replicas;
mod self_drain;
mod site;
mod temporary_sysctls;
mod traffic;
mod web;

use lab::{Daemon, Host, SECONDS, wait};

/// Installs /etc/update, which prints its arguments and then waits for [`finish_update`].
fn install_update(host: &Host) {
    host.ok("mkfifo /run/updated");
    host.script("/etc/update", "echo \"updating $*\"; read -r status </run/updated; exit \"$status\"");
}

fn finish_update(host: &Host, status: u8) {
    host.sh(&format!("echo {status} >/run/updated"));
}

#[track_caller]
fn expect_exit(roll: &Daemon, status: i32, messages: &[&str]) {
    assert_eq!(roll.wait_for_exit(60 * SECONDS), status, "{}", roll.log());
    for message in messages {
        roll.wait_for_line(message, SECONDS);
    }
}

fn sysctls(host: &Host) -> String {
    host.ok("sysctl -n net.ipv4.vs.expire_nodest_conn net.ipv4.vs.expire_quiescent_template")
}

/// Waits for the values of [`sysctls`], which the daemon writes only after a command has ended.
#[track_caller]
fn expect_sysctls(host: &Host, values: &str) {
    wait(10 * SECONDS, &format!("the sysctls {values:?}"), || sysctls(host) == values);
}
