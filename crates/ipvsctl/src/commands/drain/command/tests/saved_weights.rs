//! Tests of saving weights and of restoring them with `resume`.

use super::*;

#[test]
fn resume_restores_only_saved_weights() {
    let busy = one()[0].clone();
    let drained = Target { server: Server { weight: 0, ..busy.server }, ..busy.clone() };
    let record = busy.to_save();
    assert_eq!(resume_action(&drained, Some(&record)), ResumeAction::Restore(5));
    assert_eq!(resume_action(&drained, None), ResumeAction::Unknown);
    assert_eq!(resume_action(&busy, Some(&record)), ResumeAction::NotDrained(5));
}

#[test]
fn resume_skips_replaced_server() {
    let busy = Target { connections: 7, ..one()[0].clone() };
    let record = busy.to_save();
    let now = |connections, forward| Target {
        connections,
        server: Server { weight: 0, forward, ..busy.server },
        ..busy.clone()
    };
    assert_eq!(resume_action(&now(9, Forward::Route), Some(&record)), ResumeAction::Restore(5));
    assert_eq!(resume_action(&now(0, Forward::Route), Some(&record)), ResumeAction::Replaced(5));
    assert_eq!(resume_action(&now(9, Forward::Masq), Some(&record)), ResumeAction::Replaced(5));
}

#[test]
fn saved_weight_round_trips() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().join("drain");
    let saved = SavedWeights::below(&dir, "net-1");
    let target = &one()[0];
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap(), None);
    saved.save(&target.key, target.endpoint, &target.to_save()).unwrap();
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap().map(|r| r.weight), Some(5));
    // A second drain must not overwrite the weight that the first one saved.
    let drained = Target { server: Server { weight: 0, ..target.server }, ..target.clone() };
    saved.save(&target.key, target.endpoint, &drained.to_save()).unwrap();
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap().map(|r| r.weight), Some(5));
    assert!(saved.forget(&target.key, target.endpoint).unwrap());
    assert!(!saved.forget(&target.key, target.endpoint).unwrap());
    assert_eq!(saved.get(&target.key, target.endpoint).unwrap(), None);
}

#[test]
fn table_changes_discard_saved_weight() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().join("after");
    let saved = SavedWeights::below(&dir, "net-1");
    let target = &one()[0];
    let (key, server) = (target.key, target.endpoint);
    assert_eq!(saved.discard_obsolete(&[Op::Flush]).unwrap(), [], "nothing was ever drained");
    for (op, back) in [
        (target.set_weight(7), true),
        (Op::DelServer(key, server), false),
        (Op::AddServer(key, server, target.server), false),
        (Op::DelService(key), false),
        (Op::Flush, false),
    ] {
        saved.save(&target.key, target.endpoint, &target.to_save()).unwrap();
        assert_eq!(
            saved.discard_obsolete(&[target.set_weight(0), Op::DelService(super::key(78))]).unwrap(),
            []
        );
        assert!(saved.get(&target.key, target.endpoint).unwrap().is_some());
        assert_eq!(
            saved.discard_obsolete(std::slice::from_ref(&op)).unwrap().len(),
            usize::from(back),
            "{op}"
        );
        assert_eq!(saved.get(&target.key, target.endpoint).unwrap(), None, "{op}");
    }
}
