//! Tests of saves and loads.

use super::*;

fn rules(servers: &[u8]) -> String {
    let lines = servers.iter().map(|n| format!("-a -t 10.0.0.100:80 -r 10.0.0.{n}:80 -g -w 1\n"));
    format!("-A -t 10.0.0.100:80 -s rr\n{}", lines.collect::<String>())
}

/// Returns a table that was loaded with server 1, and to which the servers 2 and 3 were added.
fn edited() -> RunningTable {
    RunningTable { saved: rules(&[1]), rules: rules(&[1, 2, 3]), ..RunningTable::new("rules".into(), true) }
}

/// Merges a file, and returns the resulting rules and the dropped edits.
fn merge(running: &mut RunningTable, file: &str) -> Result<(String, Vec<String>), EmptyFile> {
    let in_kernel = parse_rules(FOREIGN).services.into_keys().collect();
    let dropped = running.merge(&TableFile::parse("rules", file, &NoNames), &in_kernel)?;
    Ok((running.rules.clone(), dropped.iter().map(Op::to_string).collect()))
}

#[test]
fn new_spelling_of_the_same_rules_keeps_the_edits() {
    let file = "# web\n-A -t 10.0.0.100:80 -s rr\n-a -t 10.0.0.100:80 -r 10.0.0.1\n";
    assert_eq!(merge(&mut edited(), file).unwrap(), (rules(&[1, 2, 3]), vec![]));
}

#[test]
fn changed_file_drops_only_the_edits_that_it_lacks() {
    let dropped = "-a -t 10.0.0.100:80 -r 10.0.0.3:80 -g -w 1".to_owned();
    assert_eq!(merge(&mut edited(), &rules(&[2, 4])).unwrap(), (rules(&[2, 4]), vec![dropped]));
}

#[test]
fn file_with_a_bad_line_removes_nothing() {
    let file = rules(&[4]) + "-a -t oops\n";
    assert_eq!(merge(&mut edited(), &file).unwrap(), (rules(&[1, 2, 3, 4]), vec![]));
}

#[test]
fn server_that_a_bad_line_has_kept_is_no_edit() {
    let mut running = RunningTable::new("rules".into(), true);
    merge(&mut running, &rules(&[1, 2])).unwrap();
    merge(&mut running, &(rules(&[1]) + "-a -t oops\n")).unwrap();

    assert_eq!(merge(&mut running, &rules(&[1, 3])).unwrap(), (rules(&[1, 3]), vec![]));
}

#[test]
fn edit_of_a_server_is_lost_only_if_the_file_has_another_value() {
    let with_server = |settings: &str| rules(&[1]) + &format!("-a -t 10.0.0.100:80 -r 10.0.0.2 {settings}\n");
    let mut running = RunningTable::new("rules".into(), true);
    merge(&mut running, &with_server("-w 1")).unwrap();
    running.set_table(&parse_rules(&with_server("-w 0")));

    for (file, lost) in [
        (with_server("-w 1 -x 9"), 1),
        (with_server("-w 2"), 1),
        (with_server("-w 0 -x 9"), 0),
        (rules(&[1]), 0),
    ] {
        assert_eq!(running.edits_missing_from(&parse_rules(&file)).len(), lost, "{file}");
    }
}

#[test]
fn file_without_rules_is_refused() {
    assert!(merge(&mut edited(), "# nothing\n").is_err());
}

#[test]
fn save_counts_after_a_later_edit_but_not_after_a_later_load() {
    let find_save = || edited().find_save(&parse_rules(&rules(&[1, 2, 3]))).unwrap();
    let mut running = edited();
    running.set_table(&parse_rules(&rules(&[1, 2, 3, 4])));
    assert!(running.record_save(find_save()));
    assert_eq!(running.unsaved_edits().len(), 1);

    let mut running = edited();
    merge(&mut running, &rules(&[5])).unwrap();
    assert!(!running.record_save(find_save()));
    assert!(!running.has_unsaved_edits());
}

const FOREIGN: &str = "-A -t 10.0.0.200:80 -s rr\n";

#[test]
fn edit_after_a_save_with_a_foreign_service_survives_its_load() {
    let (mut running, file) = (edited(), rules(&[1, 2, 3]) + FOREIGN);
    running.record_save(running.find_save(&parse_rules(&file)).unwrap());
    running.set_table(&parse_rules(&rules(&[1, 2, 3, 4])));
    assert_eq!(merge(&mut running, &file).unwrap(), (rules(&[1, 2, 3, 4]) + FOREIGN, vec![]));
    assert_eq!(running.unsaved_edits().len(), 1);
}

#[test]
fn service_that_was_added_by_hand_replaces_the_table() {
    let file = rules(&[1]) + "-A -t 10.0.0.201:80 -s rr\n";
    let (merged, dropped) = merge(&mut edited(), &file).unwrap();
    assert_eq!((merged, dropped.len()), (file, 2));
}

#[test]
fn file_that_still_has_a_deleted_service_is_no_save() {
    let running = RunningTable { saved: rules(&[1]) + FOREIGN, ..edited() };
    assert!(running.find_save(&parse_rules(&(rules(&[1, 2, 3]) + FOREIGN))).is_none());
}

#[test]
fn new_address_of_a_name_ends_only_the_edits_of_the_old_one() {
    let hosts = |lasts: [u8; 3]| -> Hosts {
        ["vip", "web1", "web2"]
            .map(str::to_owned)
            .into_iter()
            .zip(lasts.map(|n| [10, 0, 0, n].into()))
            .collect()
    };
    let first_at_0 = |servers: &[u8]| rules(servers).replacen("-w 1", "-w 0", 1);
    let on_101 = |rules: String| rules.replace(".100:", ".101:");

    for (edited, new, file, expected) in [
        (first_at_0(&[1, 2]), [100, 1, 3], rules(&[1, 3]), first_at_0(&[1, 3])),
        (first_at_0(&[1, 2]), [100, 3, 2], rules(&[2, 3]), rules(&[2, 3])),
        (first_at_0(&[1, 2]), [100, 2, 1], rules(&[1, 2]), first_at_0(&[1, 2])),
        (first_at_0(&[3, 1, 2]), [100, 1, 3], rules(&[1, 3]), first_at_0(&[3, 1])),
        (rules(&[1]), [100, 1, 3], rules(&[1, 3]), rules(&[1, 3])),
        (rules(&[1, 2, 4]), [101, 1, 3], on_101(rules(&[1, 3])), on_101(rules(&[1, 3, 4]))),
        (rules(&[1, 2]) + &on_101(rules(&[2])), [101, 1, 2], on_101(rules(&[1, 2])), on_101(rules(&[1, 2]))),
    ] {
        let empty = RunningTable::new("rules".into(), true);
        let mut running = RunningTable { saved: rules(&[1, 2]), hosts: hosts([100, 1, 2]), ..empty };
        running.set_table(&parse_rules(&edited));

        running.follow_hosts(&parse_rules(&file), &hosts(new));

        assert_eq!(merge(&mut running, &file).unwrap(), (rule_text(&parse_rules(&expected)), vec![]));
    }
}
