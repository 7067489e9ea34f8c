use lvs_core::conf::model::TrackFile;

use super::*;

fn file(name: &str, path: String) -> TrackFile {
    TrackFile { name: at(name.to_owned()), path: at(path), weight: at(Weight::default()), init: None }
}

#[test]
fn file_is_tracked_through_writes_renames_and_missing_directories() {
    let dir = Dir::new("file");
    let (f, late) = (dir.path("f"), dir.path("late/g"));
    let mut made = file("made", dir.path("made"));
    made.init = Some(at((7, false)));
    let files = vec![file("f", f.clone()), file("late", late.clone()), made];
    let mut watch = TrackWatcher::new().unwrap();
    watch.configure(&TrackedBlocks { files, ..TrackedBlocks::default() }, clock::now());
    until(&mut watch, "f", TrackState::Value(0));
    until(&mut watch, "made", TrackState::Value(7));
    fs::write(&f, "5\n").unwrap();
    until(&mut watch, "f", TrackState::Value(5));
    fs::write(dir.path("new"), "-3").unwrap();
    fs::rename(dir.path("new"), &f).unwrap();
    until(&mut watch, "f", TrackState::Value(-3));
    fs::remove_file(&f).unwrap();
    until(&mut watch, "f", TrackState::Value(0));
    for number in [1, 2] {
        fs::create_dir(dir.path("late")).unwrap();
        fs::write(&late, number.to_string()).unwrap();
        until(&mut watch, "late", TrackState::Value(number));
        fs::remove_dir_all(dir.path("late")).unwrap();
        until(&mut watch, "late", TrackState::Value(0));
    }
}
