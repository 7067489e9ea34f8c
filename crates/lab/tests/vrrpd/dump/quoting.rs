//! Compares the parsing of quotes and backslashes with keepalived on a few hundred generated lines.

use std::fmt::Write as _;
use std::fs;

use lab::rng::Rng;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::model::{Command, Instance};
use lvs_core::conf::schema::Tool;
use lvs_core::runtime::config::load;

use super::dump;

/// Fragments for generated lines. Newlines are excluded because the dump is line-based.
const PIECES: [&str; 19] = [
    "g", "h", "1", ".", " ", " ", "'", "'", "\"", "\"", "\\", "\\\\", "\\\"", "\\'", "\\x4", "\\101", "\\c",
    "\\E", "#",
];
const ROUTERS: usize = 60;
/// The four script keywords of each instance, with their names in the dump.
const LINES: [(&str, &str); 4] = [
    ("notify_master", "Master state"),
    ("notify_fault", "Fault state"),
    ("notify_deleted", "Deleted state"),
    ("notify_master_rx_lower_pri", "Master rx lower pri state"),
];

fn text(rng: &mut Rng, pieces: &[&str]) -> String {
    (0..2 + rng.below(9)).map(|_| rng.pick(pieces)).collect()
}

fn ours(i: &Instance) -> [Option<&Command>; 4] {
    let n = &i.notify;
    [&n.master, &n.fault, &n.deleted, &n.master_rx_lower_pri].map(Option::as_ref)
}

#[test]
fn quoting_matches_keepalived() {
    let (mut rng, mut file) = (Rng::new(1), "global_defs {\n script_user root\n}\n".to_owned());
    let mut written = Vec::new();
    for n in 1..=ROUTERS {
        let commands = LINES.map(|(key, _)| {
            let quote = ["\"", "'"][rng.below(2)];
            format!("{key} {quote}/usr/bin/echo {}{quote}", text(&mut rng, &PIECES))
        });
        let quote = ["\"", ""][rng.below(2)];
        let password = format!("auth_pass {quote}g{}{quote}", text(&mut rng, &PIECES[..18]));
        // Writing to a String cannot fail.
        let _ = write!(
            file,
            "vrrp_instance V{n} {{\n interface eth0\n virtual_router_id {n}\n virtual_ipaddress {{\n 10.0.0.{n}\n }}\n \
             authentication {{\n auth_type PASS\n {password}\n }}\n {}\n}}\n",
            commands.join("\n ")
        );
        written.push((password, commands));
    }
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("keepalived.conf");
    fs::write(&path, file).unwrap();
    let config = load(Compatibility::Native, &path.to_string_lossy(), Tool::Tcpcheck, None).unwrap().config;
    let dumped = dump(&path, &["eth0".to_owned()].into()).unwrap();
    let theirs: Vec<&str> = dumped.split(" VRRP Instance = V").skip(1).collect();
    assert_eq!((config.instances.len(), theirs.len()), (ROUTERS, ROUTERS), "{dumped}");
    let mut different = String::new();
    for ((instance, theirs), (password, commands)) in config.instances.iter().zip(theirs).zip(&written) {
        let mut compare = |line: &str, ours: Option<String>, before: &str, after: &str| {
            let theirs = theirs.split_once(before).and_then(|(_, rest)| rest.split_once(after));
            if ours.as_deref() != theirs.map(|(text, _)| text) {
                different += &format!("{line}: {ours:?}, keepalived {theirs:?}\n");
            }
        };
        let parse_with_ours =
            |a: &lvs_core::conf::model::Authentication| String::from_utf8_lossy(&a.password).into_owned();
        compare(password, instance.authentication.as_ref().map(parse_with_ours), "Password = ", "\n");
        for ((line, command), (_, name)) in commands.iter().zip(ours(instance)).zip(LINES) {
            // A second token is a user name, and no such user exists here.
            let known = command.filter(|c| c.user.is_none());
            let words = known.map(|c| c.argv.iter().map(|w| format!("'{w}'")).collect::<Vec<_>>().join(" "));
            compare(line, words, &format!("  {name} transition script = "), ", uid:gid");
        }
    }
    assert!(different.is_empty(), "{different}");
}
