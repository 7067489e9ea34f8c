//! Operating tcpcheck: reloads, drains, missing files, full disks, permissions and the messages about them.

mod control_socket;
mod drain;
mod invalid_config;
mod reload;
mod reload_and_restart;
mod table_ownership;

use lab::Daemon;
use lab::fixtures::tcpcheck_director::Director;

/// Returns a virtual server with two real servers that have no health checks.
fn service(port: u32, more: &str) -> String {
    let server = |n: u8| format!("real_server 10.0.0.{n} 80 {{\nweight 1\n}}\n");
    format!(
        "virtual_server 10.0.0.100 {port} {{\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n{more}\n{}{}}}\n",
        server(1),
        server(2)
    )
}

/// Returns true if the real server is in the table with this weight.
fn has_weight(director: &Director, server: &str, weight: u32) -> bool {
    director.table().contains(&format!("-r {server} -m -w {weight}\n"))
}

/// Returns the number of rules in the table.
fn lines(director: &Director) -> usize {
    director.table().lines().count()
}

#[track_caller]
fn assert_logged(watch: &Daemon, parts: &[&str]) {
    let log = watch.log();
    for part in parts {
        assert!(log.contains(part), "'{part}' is missing:\n{log}");
    }
}
