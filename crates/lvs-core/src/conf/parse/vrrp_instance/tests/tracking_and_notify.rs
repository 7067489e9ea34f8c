//! Tests of tracked items and notify scripts.

use super::{read, router};
use crate::conf::{Env, NoFiles, parse};

#[test]
fn weight_override_inherits_reverse() {
    for (own, line, reverse) in [
        ("10 reverse", "", true),
        ("10 reverse", "weight 20", true),
        ("10 reverse", "weight -20 noreverse", false),
        ("10", "weight -20", false),
        ("10", "weight 20 reverse", true),
    ] {
        let script = format!("vrrp_script S {{\nscript /bin/true\nweight {own}\n}}\n");
        let track = format!("track_script {{\nS {line}\n}}\ntrack_interface {{\neth1 {line}\n}}");
        let (config, reported) = read(&(script + &router("A", &track)));
        let track = &config.instances[0].track;
        let weight = track.scripts[0].weight.value;
        let number = line.split(' ').nth(1).unwrap_or("10").parse().unwrap();
        assert_eq!((weight.value, weight.reverse), (number, reverse), "{own}, {line}");
        assert_eq!(track.interfaces[0].weight.reverse, line.ends_with(" reverse"), "{line}");
        assert!(reported.is_empty(), "{reported:?}");
    }
}

/// keepalived silently ignores the duplicate.
#[test]
fn duplicate_tracked_item_is_only_a_warning() {
    let text =
        "vrrp_script S {\nscript /bin/true\nweight 1\n}\nvrrp_script S {\nscript /bin/false\nweight 2\n}\n";
    let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
    assert_eq!((config.scripts.len(), config.scripts[0].weight.value.value), (1, 1));
    assert_eq!(findings.iter().map(|d| d.severity).collect::<Vec<_>>(), [crate::conf::Severity::Warning]);
}

#[test]
fn first_notify_line_wins() {
    for key in ["notify_master", "notify_backup", "notify_fault", "notify_stop", "notify_deleted", "notify"] {
        let lines = format!("{key} /bin/first\n{key} /bin/second");
        let group = format!("vrrp_sync_group G {{\ngroup {{\nA\n}}\n{lines}\n}}\n");
        let (config, codes) = read(&(router("A", &lines) + &group));
        for notify in [&config.instances[0].notify, &config.sync_groups[0].notify] {
            let programs: Vec<&str> = notify.commands().map(|c| c.argv[0].as_str()).collect();
            assert_eq!(programs, ["/bin/first"], "{key}");
        }
        assert_eq!(codes, ["written-twice", "group-of-one", "written-twice"], "{key}");
    }
}
