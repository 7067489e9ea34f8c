//! Tests of `lvs_sync_daemon` and its old forms.

use super::{read, router};
use crate::conf::model::SyncDaemon;

fn daemon(text: &str) -> (Option<SyncDaemon>, Vec<&'static str>) {
    let (config, reported) = read(text);
    (config.global.sync_daemon, reported)
}

#[test]
fn lvs_sync_daemon_is_read_in_every_documented_form() {
    for (words, instance, id) in [
        ("", "", 0),
        ("id 5", "", 5),
        ("A", "A", 7),
        ("A 5", "A", 5),
        ("A id 5", "A", 5),
        ("inst A", "A", 7),
        ("inst A id 5 maxlen 1400 port 8849 ttl 2 group 224.0.0.82", "A", 5),
    ] {
        let global = format!("global_defs {{\nlvs_sync_daemon eth1 {words}\n}}\n");
        let (found, reported) = daemon(&(global + &router("A", "")));
        let found = found.unwrap();
        let found = (found.interface.value.as_str(), found.instance.value.as_str(), found.id.value);
        assert_eq!((found, reported.len()), (("eth1", instance, id), 0), "{words}: {reported:?}");
    }
}

#[test]
fn old_sync_daemon_keywords_work_and_the_first_line_wins() {
    for old in ["lvs_sync_daemon_interface", "lvs_sync_daemon_inteface"] {
        let (found, reported) = daemon(&router("A", &format!("{old} eth1")));
        let found = found.unwrap();
        let found = (found.interface.value.as_str(), found.instance.value.as_str(), found.id.value);
        assert_eq!((found, reported), (("eth1", "A", 0), vec!["old-keyword"]));
    }
    let global = "global_defs {\nlvs_sync_daemon eth1 A id 3\nlvs_sync_daemon eth2 A id 4\n}\n";
    let (found, reported) = daemon(&(global.to_owned() + &router("A", "lvs_sync_daemon_interface eth3")));
    assert_eq!((found.unwrap().id.value, reported), (3, vec!["no-effect", "old-keyword", "no-effect"]));
}
