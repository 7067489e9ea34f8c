//! Examples of spellings, and random changes of both the file and the table.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use lvs_core::ipvs::table::{Protocol, Table};
use lvs_core::rule::Names;
use lvs_core::table_file::TableFile;
use lvs_protocol::running_table::rule_text;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::{merge, overwrite};

/// Resolves `hostN` to 10.0.0.N.
struct Hosts;

impl Names for Hosts {
    fn host(&self, name: &str) -> Option<Ipv4Addr> {
        Some(Ipv4Addr::new(10, 0, 0, name.strip_prefix("host")?.parse().ok()?))
    }

    fn port(&self, name: &str, _: Protocol) -> Option<u16> {
        (name == "http").then_some(80)
    }
}

fn table(text: &str) -> Table {
    TableFile::parse("", text, &Hosts).table
}

/// Loads `text`, runs the commands `edits`, and saves.
fn save(text: &str, edits: &str) -> String {
    let running = table(&format!("{text}\n{edits}"));
    let saved = merge(text, &table(text), &running, &Hosts).unwrap().text;
    assert_eq!(rule_text(&table(&saved)), rule_text(&running), "{saved}");
    saved
}

#[test]
fn edited_line_keeps_its_spelling() {
    let service = "-A -t host100:http\n";
    for (old, settings, new) in [
        (
            "\t-a -t host100:http -r host1   -w 1  # rack -w 7",
            "-w 2",
            "\t-a -t host100:http -r host1   -w 2  # rack -w 7",
        ),
        ("ipvsadm -at host100:80 -r host1", "-w 0", "ipvsadm -at host100:80 -r host1 -w 0"),
        (
            "-a -t host100:80 --weight 3 -x 9 -r host1 -g",
            "-m -w 4",
            "-a -t host100:80 --weight 4 -r host1 -m",
        ),
        ("-a -t host100:80 -r host1 --weight=3", "-w 4", "-a -t host100:80 -r host1 -w 4"),
        ("-a -t host100:80 -r host1:81 -g # a", "-m", "-a -t 10.0.0.100:80 -r 10.0.0.1:80 -m -w 1 # a"),
    ] {
        let edit = format!("-e -t host100:80 -r host1 {settings}");
        assert_eq!(save(&format!("{service}{old}"), &edit), format!("{service}{new}"));
    }
    assert_eq!(save("-A -f 7 -p -s rr # a\n", "-E -f 7 -s wrr -p 60"), "-A -f 7 -p 60 -s wrr # a\n");
}

#[test]
fn new_server_follows_its_service_in_the_same_spelling() {
    let (web, mail) = ("-A -t host100:http\r\n  -a -t host100:http -r host1\r\n", "\r\n-A -t host100:25");
    let added = "  -a -t host100:http -r 10.0.0.2:80 -g -w 1\r\n";
    assert_eq!(
        save(&format!("{web}{mail}"), "-a -t host100:80 -r host2\n-A -f 1 -s rr"),
        format!("{web}{added}{mail}\r\n-A -f 1 -s rr\r\n")
    );
}

#[test]
fn lines_that_override_or_repeat_others_do_not_undo_an_edit() {
    let text = "-A -f 1\n-a -f 1 -r host1\n-e -f 1 -r host1 -w 2\n-a -f 1 -r host1 -w 3\n";
    assert_eq!(save(text, "-e -f 1 -r host1 -w 5"), text.replace("-w 2", "-w 5"));
    assert_eq!(save(text, "-d -f 1 -r host1"), "-A -f 1\n# -a -f 1 -r host1 -w 3\n");
}

/// The value of each line, by its service and server. Server 0 is the service's own line.
type Values = BTreeMap<(u8, u8), u8>;
/// Sets or deletes a line.
type Change = ((u8, u8), Option<u8>);

fn any_changes(count: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Change>> {
    proptest::collection::vec(((1..4u8, 0..4u8), proptest::option::weighted(0.8, 1..4u8)), count)
}

fn changed(mut values: Values, changes: &[Change]) -> Values {
    for &((service, server), value) in changes {
        if let Some(value) = value {
            values.entry((service, 0)).or_insert(1);
            values.insert((service, server), value);
        } else {
            values.retain(|key, _| key.0 != service || server != 0 && key.1 != server);
        }
    }
    values
}

fn spell((service, server): (u8, u8), value: u8, style: u8) -> String {
    let comment = format!("# note {service}.{server}");
    match (server, (style >> server).wrapping_add(service) % 3) {
        (0, 0) => format!("-A -t 10.0.0.10{service}:80 -s rr -p {value}"),
        (0, _) => format!("\n{comment}\nipvsadm -A -t host10{service}:http -p {value} --scheduler rr"),
        (_, 0) => format!("-a -t 10.0.0.10{service}:80 -r 10.0.0.{server}:80 -g -w {value}"),
        (_, 1) => format!("  -a -t host10{service}:http -r host{server} --weight  {value}  {comment}"),
        _ => format!("{comment}\n\t-at host10{service}:80 -w{value} -r host{server}"),
    }
}

fn text_of(values: &Values, style: u8) -> String {
    values.iter().map(|(key, value)| spell(*key, *value, style) + "\n").collect()
}

/// Returns the values after both sides' changes, or `None` if they contradict each other.
fn expected(loaded: &Values, running: &Values, in_file: &Values) -> Option<Values> {
    let mut merged = Values::new();
    for key in loaded.keys().chain(running.keys()).chain(in_file.keys()) {
        let (old, ours, theirs) = (loaded.get(key), running.get(key), in_file.get(key));
        if ours != old && theirs != old && ours != theirs {
            return None;
        }
        merged.extend(if ours == old { theirs } else { ours }.map(|value| (*key, *value)));
    }
    merged.keys().all(|(service, _)| merged.contains_key(&(*service, 0))).then_some(merged)
}

fn comments(text: &str) -> Vec<&str> {
    text.lines().filter_map(|line| line.find("# note").map(|start| &line[start..])).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn save_keeps_every_comment_and_unapplied_line_or_refuses(
        first in any_changes(0..16),
        edits in any_changes(0..5),
        unapplied in any_changes(0..5),
        style: u8,
    ) {
        const TYPO: &str = "-a -t host101:80 -r host9 -w one";
        let loaded = changed(Values::new(), &first);
        let (running, in_file) = (changed(loaded.clone(), &edits), changed(loaded.clone(), &unapplied));
        let text = format!("# note on top\n{}{TYPO}", text_of(&in_file, style));
        let table_of = |values| table(&text_of(values, 0));

        let forced = overwrite(&text, &table_of(&running), &Hosts).text;
        let parsed = TableFile::parse("", &forced, &Hosts);
        prop_assert!(parsed.findings.is_empty(), "{}", forced);
        prop_assert_eq!(parsed.table, table_of(&running));
        prop_assert_eq!(comments(&forced), comments(&text));

        let result = merge(&text, &table_of(&loaded), &table_of(&running), &Hosts);
        let expected = expected(&loaded, &running, &in_file);
        prop_assert_eq!(result.is_ok(), expected.is_some(), "{:?}", result);

        if let (Ok(merged), Some(expected)) = (result, &expected) {
            prop_assert_eq!(table(&merged.text), table_of(expected));
            prop_assert_eq!(comments(&merged.text), comments(&text));
            prop_assert!(merged.text.lines().any(|line| line == TYPO));
            for (key, value) in in_file.iter().filter(|(key, value)| expected.get(key) == Some(value)) {
                prop_assert!(merged.text.contains(&(spell(*key, *value, style) + "\n")), "{}", merged.text);
            }
        }
    }
}
