//! Compares tcpcheck with keepalived, given the same configuration and the same real servers.

mod check_types;
mod failure_options;
mod flush;
mod http;
mod keywords;
mod manual_changes;
mod misc_check;
mod notify;
mod wire;

use lab::fixtures::checker_pair::Pair;

/// A named health check, its virtual server's options, and the expected IPVS table. The table is `a` (the real server,
/// with any weight other than 1, as in `a=0`) or empty.
struct CheckCase {
    name: &'static str,
    service: &'static str,
    check: String,
    shown: &'static str,
}

fn check_case(name: &'static str, check: String, shown: &'static str) -> CheckCase {
    CheckCase { name, service: "", check, shown }
}

/// Builds one virtual server per check, from port 8000 up, each with one real server.
fn services(checks: &[CheckCase]) -> String {
    let service = |(n, CheckCase { service, check, .. }): (usize, &CheckCase)| {
        format!(
            "virtual_server 10.0.0.100 {port} {{\ndelay_loop 2\nlb_algo rr\nlb_kind DR\nprotocol TCP\n{service}\n\
             real_server 10.0.0.1 {port} {{\n{check}\n}}\n}}\n",
            port = 8000 + n
        )
    };
    checks.iter().enumerate().map(service).collect()
}

/// Waits until both directors show the expected tables, with the overrides in `changed`.
#[track_caller]
fn expect_tables(pair: &Pair, when: &str, checks: &[CheckCase], changed: &[(&str, &str)]) {
    let want =
        |c: &CheckCase| changed.iter().find(|(name, _)| *name == c.name).map_or(c.shown, |(_, shown)| shown);
    let all: Vec<_> = checks.iter().map(|c| (c.name, want(c))).collect();
    pair.expect(when, &all);
}
