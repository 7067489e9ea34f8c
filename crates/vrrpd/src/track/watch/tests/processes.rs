use std::process::{Child, Command as Process};

use lvs_core::conf::model::TrackProcess;

use lvs_core::sys::process::proc_fs::ProcFs;

use super::*;

/// A child process that is killed on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

fn run(program: &str) -> Running {
    Running(Process::new(program).arg("1000").spawn().unwrap())
}

#[test]
fn process_starts_and_exits_are_counted() {
    let dir = Dir::new();
    let program = dir.path(&format!("trk{}", std::process::id() % 100_000));
    fs::copy("/bin/sleep", &program).unwrap();
    let process = TrackProcess {
        name: at("p".to_owned()),
        process: at(vec![program.rsplit('/').next().unwrap().to_owned()]),
        param_match: None,
        weight: at(Weight::default()),
        quorum: at(2),
        quorum_max: None,
        fork_delay: at(Duration::ZERO),
        terminate_delay: at(Duration::ZERO),
        full_command: at(false),
    };
    let first = run(&program);
    let mut watch = TrackWatcher::new().unwrap();
    watch.configure(&TrackedBlocks { processes: vec![process], ..TrackedBlocks::default() }, clock::now());
    until(&mut watch, "p", TrackState::Down);
    let second = run(&program);
    until(&mut watch, "p", TrackState::Up);
    let third = run(&program);
    drop(first);
    until(&mut watch, "p", TrackState::Up);
    drop((second, third));
    let killed = clock::now();
    until(&mut watch, "p", TrackState::Down);
    assert!(clock::now() - killed < SECOND, "an exit must be detected immediately");
}

/// Uses a fake /proc with a real PID, because opening a pidfd needs an existing process.
#[test]
fn blocked_cmdline_read_does_not_block_the_watch() {
    let dir = Dir::new();
    let pid = std::process::id();
    fs::create_dir(dir.path(&pid.to_string())).unwrap();
    fs::write(dir.path(&format!("{pid}/stat")), format!("{pid} (stuck) S 1")).unwrap();
    let line = dir.path(&format!("{pid}/cmdline"));
    assert!(Process::new("mkfifo").arg(&line).status().unwrap().success());
    let process = TrackProcess {
        name: at("p".to_owned()),
        process: at(vec!["stuck".to_owned()]),
        param_match: None,
        weight: at(Weight::default()),
        quorum: at(1),
        quorum_max: None,
        fork_delay: at(Duration::ZERO),
        terminate_delay: at(Duration::ZERO),
        full_command: at(true),
    };
    let mut watch = TrackWatcher::new().unwrap();
    watch.processes = process_monitor::ProcessMonitor::new(ProcFs::at(dir.0.path()));
    watch.configure(&TrackedBlocks { processes: vec![process], ..TrackedBlocks::default() }, clock::now());
    watch.process_events(clock::now(), &mut Vec::new());
    assert_eq!(watch.deadline(), None, "no second scan may be scheduled");
    assert_eq!(watch.all()[0].state, TrackState::Unknown);
    fs::write(&line, "/usr/bin/stuck\0").unwrap();
    until(&mut watch, "p", TrackState::Up);
}

#[test]
fn met_quorum_needs_only_infrequent_verification() {
    let mut watch = TrackWatcher::new().unwrap();
    assert_eq!(watch.deadline(), None);
    let now = clock::now();
    let myself = fs::read_to_string("/proc/self/comm").unwrap();
    let process = TrackProcess {
        name: at("p".to_owned()),
        process: at(vec![myself.trim().to_owned()]),
        param_match: None,
        weight: at(Weight::default()),
        quorum: at(1),
        quorum_max: None,
        fork_delay: at(Duration::ZERO),
        terminate_delay: at(Duration::ZERO),
        full_command: at(false),
    };
    watch.configure(&TrackedBlocks { processes: vec![process], ..TrackedBlocks::default() }, now);
    until(&mut watch, "p", TrackState::Up);
    watch.process_events(now, &mut Vec::new());
    assert!(watch.deadline().unwrap() - now >= 4 * SECOND);
}
