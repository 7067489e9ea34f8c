//! Fuzzes the IPVS parsers: netlink messages, ipvsadm rules and the connection table.

use lvs_core::addr::Family;
use lvs_core::ipvs::connection;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::wire::{decode, encode};
use lvs_core::rule::{Command, NoNames, parse};

/// Decodes an IPVS netlink message body, and checks that a decoded service round-trips.
pub fn netlink(body: &[u8]) {
    if let Some(state) = decode::service(body) {
        let sent = Op::AddService(state.key, state.service);
        assert_eq!(read_service(&sent), Some(sent.clone()));
        let _ = sent.to_string();
    }
    for family in [Family::Inet, Family::Inet6] {
        let _ = decode::server(body, family);
    }
    let _ = (decode::daemon(body), decode::timeouts(body), decode::info(body));
}

fn read_service(op: &Op) -> Option<Op> {
    decode::service(&encode::op(op)).map(|s| Op::AddService(s.key, s.service))
}

/// Parses `ipvsadm -S` lines, and checks that each operation round-trips as text and can be encoded for netlink.
pub fn rule_lines(text: &[u8]) {
    let text = String::from_utf8_lossy(text);
    for line in text.lines() {
        match parse(line.split_ascii_whitespace(), &NoNames) {
            Ok(Command::Op(op)) => assert_round_trip(&op),
            Ok(_) => (),
            Err(error) => assert!(!error.text.is_empty() && error.status > 0),
        }
    }
}

fn assert_round_trip(op: &Op) {
    let line = op.to_string();
    match parse(line.split_ascii_whitespace(), &NoNames) {
        // Compare as text, because a netmask without persistence has no effect and is not printed.
        Ok(Command::Op(read)) => assert_eq!(read.to_string(), line),
        other => panic!("{line}: {other:?}"),
    }
    let _ = encode::op(op);
    if matches!(op, Op::AddService(..)) {
        assert_eq!(read_service(op).as_ref(), Some(op), "{line}");
    }
}

/// Parses lines of /proc/net/ip_vs_conn and checks the ports.
pub fn ip_vs_conn(text: &[u8]) {
    let text = String::from_utf8_lossy(text);
    for line in text.lines() {
        if let Some(c) = connection::parse(line) {
            let ports = [c.client.port, c.virtual_service.port, c.server.port].map(|p| format!("{p:04X}"));
            let words: Vec<String> = line.split_ascii_whitespace().map(str::to_ascii_uppercase).collect();
            let hex = |w: &String| w.trim_start_matches(['0', '+']).to_owned();
            assert_eq!(ports.each_ref().map(hex), [2, 4, 6].map(|n: usize| hex(&words[n])), "{line}");
        }
    }
}
