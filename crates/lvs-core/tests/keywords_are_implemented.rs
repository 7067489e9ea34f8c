//! Checks that every keyword declared as used is read by a tool.
//!
//! A unit test ensures that the parser stores each used keyword in a field of the model. This test searches the tools'
//! sources for each field. The keywords of a field that no tool reads must not be declared as used.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use lvs_core::conf::schema::{Status, blocks};

/// Fields that no tool reads, with the keywords that fill them.
const UNREAD: [(&str, &[&str]); 4] = [
    ("debug", &["debug"]),
    ("higher_prio_send_advert", &["higher_prio_send_advert", "vrrp_higher_prio_send_advert"]),
    ("fast_recovery", &["fast_recovery"]),
    ("skip_check_adv_addr", &["skip_check_adv_addr", "vrrp_skip_check_adv_addr"]),
];

/// Fields that the tools use indirectly: those that the parser converts into others, parts of the `UNREAD` fields, the
/// FIFO that tcpcheck opens together with `notify_fifo`, the error count of an invalid block, and the settings for this
/// crate's email alerts. `vrf` is only printed.
const USED_INDIRECTLY: [&str; 21] = [
    "checker",
    "check_unicast_src",
    "default_interface",
    "delay_loop",
    "errors",
    "key_files",
    "lvs_fifo",
    "mcast_group4",
    "mcast_group6",
    "notify_priority_changes",
    "router_id",
    "strict",
    "track_group",
    "tracking_weight",
    "use_vmac",
    "vmac_addr_prefix",
    "vmac_addresses",
    "vmac_prefix",
    "vrf",
    "vrrp",
    "written_port",
];

fn crates() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Reading a field in these files does not implement its keyword: they only test it, or copy it into a dump.
const IGNORED_FILES: [&str; 2] = ["tests.rs", "dumped_settings.rs"];

/// Appends the text of every other source file below a directory.
fn sources(directory: &Path, to: &mut String) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            sources(&path, to);
        } else if path.extension().is_some_and(|e| e == "rs")
            && !IGNORED_FILES.iter().any(|name| path.ends_with(name))
        {
            *to += &fs::read_to_string(&path).unwrap();
        }
    }
}

fn fields() -> BTreeSet<String> {
    let mut text = String::new();
    sources(&crates().join("lvs-core/src/conf/model"), &mut text);
    text += &fs::read_to_string(crates().join("lvs-core/src/conf/model/mod.rs")).unwrap();
    let names = text.lines().filter_map(|l| l.strip_prefix("    pub ")?.split_once(':'));
    names
        .map(|(name, _)| name.to_owned())
        .filter(|n| n.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'_'))
        .collect()
}

#[test]
fn every_field_of_the_model_is_read_by_a_tool() {
    let mut tools = String::new();
    sources(&crates().join("lvs-core/src/desired"), &mut tools);
    sources(&crates().join("lvs-core/src/runtime"), &mut tools);
    sources(&crates().join("lvs-core/src/sys"), &mut tools);
    for tool in ["ipvsctl", "lvs-supervisor", "rs-prep", "tcpcheck", "vrrpd"] {
        sources(&crates().join(tool).join("src"), &mut tools);
    }
    let end = |rest: &str| !rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');
    let read = |field: &str| {
        tools.match_indices(&format!(".{field}")).any(|(at, found)| end(&tools[at + found.len()..]))
    };
    let unread: BTreeSet<String> = fields().into_iter().filter(|f| !read(f)).collect();
    let known: BTreeSet<String> =
        UNREAD.iter().map(|(field, _)| *field).chain(USED_INDIRECTLY).map(str::to_owned).collect();
    let unexpected: Vec<&String> = unread.difference(&known).collect();
    assert!(unexpected.is_empty(), "no tool reads {unexpected:?}");
    let read_now: Vec<&str> = UNREAD.iter().map(|(f, _)| *f).filter(|f| !unread.contains(*f)).collect();
    assert!(read_now.is_empty(), "a tool reads {read_now:?}: their keywords are used now");
}

#[test]
fn unread_keywords_are_not_declared_as_used() {
    let unread: BTreeSet<&str> = UNREAD.iter().flat_map(|(_, keywords)| *keywords).copied().collect();
    let mut wrong = Vec::new();
    blocks(&mut |path, block| {
        let of_that_name = block.iter().filter(|k| unread.contains(k.name));
        wrong.extend(
            of_that_name
                .filter(|k| matches!(k.status, Status::Used(_)))
                .map(|k| format!("{path:?} {}", k.name)),
        );
    });
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn unsupported_keywords_explain_the_difference() {
    let mut seen = 0;
    blocks(&mut |path, block| {
        for keyword in block.iter() {
            if let Status::Unsupported(differs) = keyword.status {
                assert!(differs.len() > 10, "{path:?} {}", keyword.name);
                seen += 1;
            }
        }
    });
    assert!(seen > 5, "{seen}");
}
