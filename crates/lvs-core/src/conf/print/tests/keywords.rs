//! Checks that every keyword in the tables survives a print and parse round trip.

use super::*;
use crate::conf::schema::{Keyword, Status, TOP, blocks};

/// Keywords that change nothing on their own, with the reason.
const WITHOUT_EFFECT: [(&str, &str); 9] = [
    ("accept", "the default"),
    ("preempt", "the default"),
    ("auth_hmac", "needs a key; tested with its reader"),
    ("auth_type", "already set in the test block"),
    ("process", "already set in the test block"),
    ("file", "already set in the test block"),
    ("notify_fifo", "already set in the test block"),
    ("vrrp_notify_fifo", "already set in the test block"),
    ("lvs_notify_fifo", "already set in the test block"),
];

/// Sample arguments for each synopsis. At least one of them must change the configuration.
fn samples(keyword: &Keyword) -> Vec<String> {
    let own: &[&str] = match keyword.name {
        "virtual_ipaddress" | "virtual_ipaddress_excluded" => &["{\n10.0.0.4/24 dev e2 label e2:1\n}"],
        "virtual_routes" | "static_routes" => &["{\n10.8.0.0/16 via 10.0.0.9 dev e\n}"],
        "virtual_rules" | "static_rules" => &["{\nfrom 10.8.0.0/16 table 5 preference 7\n}"],
        "static_ipaddress" => &["{\n10.0.0.4/24 dev e2\n}"],
        "interface_up_down_delays" => &["{\neth1 3 0.5\n}"],
        "unicast_peer" => &["{\n10.0.0.9 min_ttl 250\n}"],
        "authentication" => &["{\nauth_type PASS\nauth_pass abc\n}"],
        "auth_pass" => &["other"],
        "auth_type" => &["PASS"],
        "state" => &["MASTER"],
        "name" => &["B2"],
        "status_code" => &["200 300-399"],
        "vrrp_garp_extra_if" | "garp_extra_if" => &["all 30"],
        "group" => &["{\nW\n}"],
        "track_interface" => &["{\ne5 weight 10\n}"],
        "track_script" => &["{\nS\n}"],
        "track_process" if keyword.block.is_some_and(|b| b.keywords.is_empty()) => &["{\nP weight 3\n}"],
        "track_bfd" => &["{\nB\n}"],
        "track_file" if keyword.block.is_some_and(|b| b.keywords.is_empty()) => &["{\nF weight 3\n}"],
        "track_file" if keyword.block.is_none() => &["F2"],
        "notification_email" => &["{\na@example.org\n}"],
        "url" => &["{\npath /b\n}"],
        "interfaces" => &["{\ne5\ne6\n}"],
        "virtual_server_group" => &["x {\n10.0.0.1-9 80\n}"],
        "lvs_sync_daemon" => &["e V id 7"],
        "lvs_timeouts" => &["tcp 9"],
        "persistence_granularity" => &["255.255.255.0"],
        "digest" => &["0123456789abcdef0123456789abcdef"],
        "vrrp_mcast_group4" | "mcast_dst_ip" => &["224.0.0.9"],
        "vrrp_mcast_group6" => &["ff02::9"],
        "payload" | "require_reply" => &["01 ab"],
        "sorry_server_lvs_method" | "lvs_method" => &["TUN type gue port 9 csum"],
        "umask" => &["IWGRP | IWOTH"],
        "use_vmac" => &["name v1 group g1"],
        _ => &[],
    };
    if !own.is_empty() {
        return own.iter().map(|&words| words.to_owned()).collect();
    }
    let words = keyword.takes.replace(['[', ']'], "");
    let alternatives = words.split(' ').next().unwrap_or_default().split('|');
    let mut all: Vec<String> = alternatives.map(|word| sample(word).to_owned()).collect();
    if keyword.takes.starts_with('[') {
        all.push(String::new());
    }
    all
}

/// Returns an argument that differs from the default of every keyword with this placeholder.
fn sample(word: &str) -> &str {
    match word {
        "SECONDS" | "N" | "MICROSECONDS" | "BYTES" => "4",
        "IP" | "ADDRESS" => "10.0.0.9",
        "COMMAND" => "\"/bin/x 'a b'\" nobody nogroup",
        "PATH" => "/tmp/x",
        "USER" => "nobody nogroup",
        "PORT" => "99",
        "..." => "",
        word if word.bytes().all(|b| b.is_ascii_uppercase()) && word.len() < 5 => word,
        word if word.bytes().all(|b| b.is_ascii_uppercase()) => "x1",
        word => word,
    }
}

/// Returns the opening and required lines of a block, in several variants if other keywords depend on them.
fn openings(path: &[&str]) -> Vec<(String, &'static str)> {
    let of = |title: &str, body| vec![(title.to_owned(), body)];
    match path.last().copied().unwrap_or_default() {
        "global_defs" => of("global_defs", "notify_fifo /p\nvrrp_notify_fifo /q\nlvs_notify_fifo /r\n"),
        "vrrp_instance" => vec![
            ("vrrp_instance X".to_owned(), "interface e\nvirtual_router_id 5\n"),
            ("vrrp_instance X".to_owned(), "interface e\nvirtual_router_id 5\nunicast_peer {\n10.0.0.8\n}\n"),
            ("vrrp_instance X".to_owned(), "interface e\nvirtual_router_id 5\nuse_vmac\n"),
        ],
        "authentication" => of("authentication", "auth_type PASS\nauth_pass abc\n"),
        "vrrp_sync_group" => of("vrrp_sync_group X", "group {\nV\n}\n"),
        "vrrp_script" => of("vrrp_script X", "script /bin/true\n"),
        "track_file" => of("track_file X", "file /f\n"),
        "vrrp_track_process" => of("vrrp_track_process X", "process sshd\n"),
        "bfd_instance" => of("bfd_instance X", "neighbor_ip 10.0.0.7\n"),
        "track_group" => of("track_group X", ""),
        "garp_group" => of("garp_group", "interface e7\n"),
        "virtual_server" => {
            let body = "quorum 5\nsorry_server 10.0.0.7 80\nreal_server 10.0.0.2 80 {\nweight 9\n}\n\
                        real_server 10.0.0.3 80 {\nHTTP_GET {\nurl {\npath /\n}\n}\n}\n";
            vec![
                ("virtual_server 10.0.0.1 80".to_owned(), body),
                (
                    "virtual_server fwmark 3".to_owned(),
                    "lb_kind TUN\nreal_server 10.0.0.2 80 {\nweight 9\n}\n",
                ),
            ]
        }
        "real_server" => of("real_server 10.0.0.5 80", "HTTP_GET {\nurl {\npath /\n}\n}\n"),
        "HTTP_GET" => of("HTTP_GET", "url {\npath /\n}\n"),
        "SSL_GET" => of("SSL_GET", "url {\npath /\n}\n"),
        "MISC_CHECK" => of("MISC_CHECK", "misc_path /bin/true\n"),
        "BFD_CHECK" => of("BFD_CHECK", "name B\n"),
        "FILE_CHECK" => of("FILE_CHECK", "track_file F\n"),
        "SSL" => of("SSL", "certificate /c\n"),
        other => of(other, ""),
    }
}

/// Blocks that the tested lines can refer to.
const REFERENCED_BLOCKS: &str = "vrrp_instance V {\ninterface e\nvirtual_router_id 1\n}\n\
    vrrp_instance W {\ninterface e\nvirtual_router_id 2\n}\n\
    vrrp_script S {\nscript /bin/true\n}\n\
    track_file F {\nfile /f\n}\ntrack_file F2 {\nfile /g\n}\n\
    vrrp_track_process P {\nprocess sshd\n}\nbfd_instance B {\nneighbor_ip 10.0.0.6\n}\nbfd_instance B2 {\nneighbor_ip 10.0.0.5\n}\n";

/// Returns one configuration per variant of the block at `path`, each containing the line.
fn files(path: &[&str], line: &str) -> Vec<String> {
    let Some((_, outer)) = path.split_last() else { return vec![format!("{REFERENCED_BLOCKS}{line}")] };
    let inner = openings(path).into_iter().map(|(title, body)| format!("{title} {{\n{body}{line}}}\n"));
    inner.flat_map(|block| files(outer, &block)).collect()
}

/// Asserts the round trip, and returns true if the line changes the configuration.
fn changes_config(path: &[&str], line: &str) -> bool {
    let values = |text: String| Config { outline: Default::default(), ..read(&text) };
    let with = files(path, line).into_iter().inspect(|text| drop(round_trip(text))).map(values);
    let without = files(path, "").into_iter().map(values);
    with.zip(without).filter(|(with, without)| with != without).count() > 0
}

#[test]
fn every_keyword_is_printed_and_read_back() {
    let (mut lost, mut kept) = (Vec::new(), 0);
    blocks(&mut |path, block| {
        let has_samples = block.name != "auth_hmac";
        for keyword in block.iter().filter(|k| has_samples && !matches!(k.status, Status::Foreign(_))) {
            let of = match keyword.status {
                Status::Old(of) => block.find(of).unwrap(),
                _ => keyword,
            };
            let body = match (of.block, samples(of)) {
                // A nested block needs its required keywords.
                (Some(inner), _) if !inner.keywords.is_empty() && keyword.name != "url" => {
                    let title = |title: &str| title.split_once(' ').map_or("", |(_, rest)| rest).to_owned();
                    let path = [path, &[of.name]].concat();
                    let openings = openings(&path).into_iter();
                    openings.map(|(t, body)| format!("{} {{\n{body}}}", title(&t))).collect()
                }
                (_, samples) => samples,
            };
            let lines = body.iter().map(|words| format!("{} {words}\n", keyword.name));
            let has_effect = lines.filter(|line| changes_config(path, line)).count() > 0;
            let is_misplaced = block.name == "global_defs" && TOP.find(keyword.name).is_some();
            let must_have_effect =
                matches!(keyword.status, Status::Used(_) | Status::Old(_)) && !is_misplaced;
            if must_have_effect && !has_effect && WITHOUT_EFFECT.iter().all(|(name, _)| *name != keyword.name)
            {
                lost.push(format!("{path:?} {} {body:?}", keyword.name));
            }
            kept += usize::from(has_effect);
        }
    });
    assert!(lost.is_empty(), "these keywords do not change the configuration:\n{}", lost.join("\n"));
    assert!(kept > 250, "{kept}");
}
