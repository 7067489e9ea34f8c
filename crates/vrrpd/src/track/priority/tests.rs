use lvs_core::conf::At;
use proptest::prelude::*;

use super::*;

fn reference(name: &str, value: i32, reverse: bool) -> Reference {
    Reference {
        name: At::assumed(name.to_owned()),
        weight: At::assumed(Weight { value, reverse }),
        is_provisional: false,
    }
}

fn scripts(lines: &[(&str, i32, bool)]) -> Tracking {
    Tracking {
        scripts: lines.iter().map(|tracker| reference(tracker.0, tracker.1, tracker.2)).collect(),
        ..Tracking::default()
    }
}

fn tracking(base: u8, lines: &[(&str, i32, bool)]) -> TrackedPriority {
    TrackedPriority::new(base, &scripts(lines), &Tracking::default(), &[])
}

fn healthy(priority: u8) -> Tracked {
    Tracked::new(priority, 0)
}

#[test]
fn positive_weight_applies_while_up_and_negative_while_down() {
    let mut tracker = tracking(100, &[("plus", 7, false), ("minus", -20, false)]);
    assert_eq!(
        (tracker.tracked(), tracker.is_pending()),
        (healthy(100), false),
        "an unknown state does not affect the priority"
    );
    assert!(tracker.set(Kind::Script, "plus", TrackState::Up));
    assert!(!tracker.set(Kind::Script, "plus", TrackState::Up), "the state is unchanged");
    assert_eq!(tracker.tracked(), healthy(107));
    tracker.set(Kind::Script, "minus", TrackState::Up);
    assert_eq!(tracker.tracked(), healthy(107));
    tracker.set(Kind::Script, "minus", TrackState::Down);
    assert_eq!(tracker.tracked(), healthy(87));
    tracker.set(Kind::Script, "plus", TrackState::Down);
    assert_eq!(tracker.tracked(), healthy(80));
}

#[test]
fn reverse_negates_the_weight() {
    let mut tracker = tracking(100, &[("a", 19, true), ("b", -20, true)]);
    tracker.set(Kind::Script, "a", TrackState::Up);
    tracker.set(Kind::Script, "b", TrackState::Up);
    assert_eq!(tracker.tracked(), healthy(81));
    tracker.set(Kind::Script, "a", TrackState::Down);
    tracker.set(Kind::Script, "b", TrackState::Down);
    assert_eq!(tracker.tracked(), healthy(120));
}

#[test]
fn weight_zero_waits_for_a_result_and_faults_on_failure() {
    let mut tracker = tracking(100, &[("chk", 0, false)]);
    assert_eq!((tracker.tracked(), tracker.is_pending()), (healthy(100), true));
    tracker.set(Kind::Script, "chk", TrackState::Down);
    assert_eq!((tracker.tracked().faults, tracker.is_pending()), (Kind::Script.bit(), false));
    assert_eq!(tracker.failures(), "script chk");
    tracker.set(Kind::Script, "chk", TrackState::Up);
    assert_eq!(tracker.tracked(), healthy(100));
}

#[test]
fn file_adds_its_value_times_the_weight() {
    let tracking = Tracking { files: vec![reference("f", 2, false)], ..Tracking::default() };
    let mut tracker = TrackedPriority::new(100, &tracking, &Tracking::default(), &[]);
    for (number, priority) in
        [(10, 120), (-5, 90), (0, 100), (7, 114), (200, 254), (-126, 1), (i64::MAX, 254)]
    {
        tracker.set(Kind::File, "f", TrackState::Value(number));
        assert_eq!(tracker.tracked(), healthy(priority), "{number}");
    }
    for number in [-127, -200, i64::MIN] {
        tracker.set(Kind::File, "f", TrackState::Value(number));
        assert_eq!(tracker.tracked().faults, Kind::File.bit(), "{number}");
    }
}

#[test]
fn file_with_weight_zero_faults_on_a_nonzero_value() {
    let tracking = Tracking { files: vec![reference("f", 0, false)], ..Tracking::default() };
    let mut tracker = TrackedPriority::new(100, &tracking, &Tracking::default(), &[]);
    for (number, faults) in [(0, 0), (5, Kind::File.bit()), (-1, Kind::File.bit())] {
        tracker.set(Kind::File, "f", TrackState::Value(number));
        assert_eq!(tracker.tracked().faults, faults, "{number}");
    }
}

#[test]
fn owner_keeps_255_but_can_fault() {
    let mut tracker = tracking(255, &[("minus", -20, false), ("chk", 0, false)]);
    tracker.set(Kind::Script, "minus", TrackState::Down);
    assert_eq!(tracker.tracked(), healthy(255));
    tracker.set(Kind::Script, "chk", TrackState::Down);
    assert_ne!(tracker.tracked().faults, 0);
}

#[test]
fn group_tracking_applies_to_members() {
    let (own, group) = (scripts(&[("a", -20, false)]), scripts(&[("g", -30, false), ("chk", 0, false)]));
    let mut tracker = TrackedPriority::new(100, &own, &group, &[]);
    for (name, state) in [("a", TrackState::Down), ("g", TrackState::Down), ("chk", TrackState::Up)] {
        tracker.set(Kind::Script, name, state);
    }
    assert_eq!(tracker.tracked(), healthy(50));
    tracker.set(Kind::Script, "chk", TrackState::Down);
    assert_eq!(tracker.tracked().faults, Kind::Script.bit());
}

#[test]
fn presumed_failure_lowers_the_priority_without_a_fault() {
    let mut tracker = tracking(100, &[("minus", -20, false), ("plus", 30, false), ("chk", 0, false)]);
    for name in ["minus", "plus", "chk"] {
        tracker.set(Kind::Script, name, TrackState::Presumed);
    }
    assert_eq!((tracker.tracked(), tracker.is_pending()), (healthy(80), true));
    tracker.set(Kind::Script, "chk", TrackState::Down);
    assert!(!tracker.is_pending() && tracker.tracked().faults != 0);
}

#[test]
fn display_explains_the_priority() {
    let mut tracker = tracking(100, &[("plus", 7, false), ("minus", -20, false), ("chk", 0, false)]);
    tracker.set(Kind::Script, "plus", TrackState::Up);
    tracker.set(Kind::Script, "minus", TrackState::Down);
    assert_eq!(tracker.to_string(), "87 = 100 + 7 (script plus) - 20 (script minus); waits for script chk");
    tracker.set(Kind::Script, "chk", TrackState::Down);
    tracker.fail(Kind::Link, true);
    assert_eq!(
        tracker.to_string(),
        "87 = 100 + 7 (script plus) - 20 (script minus); fault: link, script chk"
    );
    assert_eq!(tracker.tracked().faults, Kind::Link.bit() | Kind::Script.bit());
}

proptest! {
    #[test]
    fn priority_stays_in_range_and_keeps_no_history(
        base in 1u8..=254,
        weights in proptest::collection::vec((-253i32..=253, any::<bool>(), any::<bool>()), 0..12),
    ) {
        let names: Vec<String> = (0..weights.len()).map(|i| i.to_string()).collect();
        let lines: Vec<_> = names.iter().zip(&weights).map(|(n, w)| (n.as_str(), w.0, w.1)).collect();
        let mut tracker = tracking(base, &lines);
        let fresh = tracker.clone();
        for (name, w) in names.iter().zip(&weights) {
            tracker.set(Kind::Script, name, if w.2 { TrackState::Up } else { TrackState::Down });
            let p = tracker.tracked().priority;
            prop_assert!((1..=254).contains(&p));
        }
        prop_assert!(!tracker.is_pending());
        for name in &names {
            tracker.set(Kind::Script, name, TrackState::Unknown);
        }
        prop_assert_eq!(tracker, fresh);
    }
}

#[test]
fn vip_interface_faults_regardless_of_its_weight() {
    let mut own = Tracking::default();
    own.interfaces.push(reference("eth1", 20, false));
    let mut tracker = TrackedPriority::new(100, &own, &Tracking::default(), &["eth1".to_owned()]);
    let mut set_state = |state| {
        tracker.set(Kind::Interface, "eth1", state);
        (tracker.tracked().priority, tracker.failures())
    };
    assert_eq!(set_state(TrackState::Up), (100, String::new()));
    assert_eq!(set_state(TrackState::Down), (100, "interface eth1".to_owned()));
}

#[test]
fn failed_health_checks_demote_all_but_the_owner() {
    for (base, last) in [(150, 1), (255, 255)] {
        let mut tracker = tracking(base, &[("plus", 7, false)]);
        tracker.follow_checks("V");
        tracker.set(Kind::Script, "plus", TrackState::Up);
        let before = tracker.tracked();
        assert_eq!((tracker.is_demoted_since(healthy(255)), tracker.is_pending()), (false, false));
        tracker.set(Kind::Checks, "V", TrackState::Down);
        assert_eq!((tracker.tracked(), tracker.is_demoted_since(before)), (healthy(last), last == 1));
        tracker.set(Kind::Checks, "V", TrackState::Up);
        assert_eq!(tracker.tracked(), before);
    }
}
