use std::fs;
use std::time::Duration;

use super::*;
use crate::runtime::scripts::job::tests::job;
use crate::script_queue::MAX_DELAY;
use crate::sys::clock;
use crate::sys::poll::{Interest, Poll};

/// A directory in which scripts append to a log and wait for a file called `gate`.
struct ScriptDir(tempfile::TempDir);

impl ScriptDir {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Returns a script that logs `word` and then waits for the gate.
    fn job(&self, word: &str) -> Job {
        let dir = self.0.path().display();
        job(&[
            "/bin/sh",
            "-c",
            &format!("echo {word} >>{dir}/log; while ! test -e {dir}/gate; do sleep 0.02; done"),
        ])
    }

    fn lines(&self) -> Vec<String> {
        let text = fs::read_to_string(self.0.path().join("log")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn open_the_gate(&self) {
        fs::write(self.0.path().join("gate"), "").unwrap();
    }
}

#[track_caller]
fn until<K: Ord + Display>(scripts: &mut NotifyScripts<K>, condition: impl Fn(&NotifyScripts<K>) -> bool) {
    let mut poll = Poll::new().unwrap();
    poll.add(&*scripts, 0, Interest::Read).unwrap();
    let end = clock::now() + Duration::from_secs(10);
    while !condition(scripts) {
        assert!(clock::now() < end, "timed out");
        poll.wait(Some(clock::now() + Duration::from_millis(20)), &mut Vec::new()).unwrap();
        // The queues' time is frozen, so that scripts keep their order on a loaded machine.
        scripts.process_events(Time::ZERO);
    }
}

#[test]
fn scripts_of_one_subject_run_in_order() {
    let dir = ScriptDir::new();
    let mut scripts = NotifyScripts::new(32).unwrap();
    for word in ["down", "up", "down", "up"] {
        scripts.push("web1", "notify", dir.job(word), Time::ZERO);
    }
    scripts.push("web2", "notify", dir.job("other"), Time::ZERO);
    until(&mut scripts, |_| dir.lines().len() == 2);
    assert!(!scripts.has_started_all());
    dir.open_the_gate();
    until(&mut scripts, NotifyScripts::is_idle);
    let lines: Vec<_> = dir.lines().into_iter().filter(|line| line != "other").collect();
    assert_eq!(lines, ["down", "up", "down", "up"]);
}

#[test]
fn concurrency_is_limited_and_all_scripts_run() {
    let dir = ScriptDir::new();
    let mut scripts = NotifyScripts::new(4).unwrap();
    (0..10).for_each(|n| scripts.push(n, "notify", dir.job("begun"), Time::ZERO));
    until(&mut scripts, |_| dir.lines().len() == 4);
    assert_eq!(scripts.queues.values().filter(|q| q.is_waiting()).count(), 6);
    dir.open_the_gate();
    until(&mut scripts, NotifyScripts::is_idle);
    assert_eq!(dir.lines().len(), 10);
}

#[test]
fn failure_is_recorded_after_the_queue_has_stopped_waiting_for_the_script() {
    let dir = ScriptDir::new();
    let text =
        format!("until test -e {}/gate; do sleep 0.02; done; echo late >&2; exit 4", dir.0.path().display());
    let mut scripts = NotifyScripts::new(4).unwrap();
    scripts.push("VI", "notify_master", job(&["/bin/sh", "-c", &text]), Time::ZERO);
    scripts.process_events(Time::ZERO + SCRIPT_TIMEOUT);
    assert!(scripts.is_idle());
    dir.open_the_gate();
    until(&mut scripts, |scripts| scripts.status().notify_failures_total == 1);
    assert_eq!(
        scripts.status().to_string(),
        "VI: notify_master script /bin/sh failed: exit status 4: late\n"
    );
}

#[test]
fn hung_script_is_overtaken_even_at_the_concurrency_limit() {
    let dir = ScriptDir::new();
    let mut scripts = NotifyScripts::new(1).unwrap();
    scripts.push("VI_2", "notify", dir.job("backup"), Time::ZERO);
    scripts.push("VI_1", "notify", dir.job("other"), Time::ZERO);
    scripts.push("VI_2", "notify", dir.job("master"), Time::ZERO);
    until(&mut scripts, |_| dir.lines() == ["backup"]);
    assert_eq!(scripts.deadline(), Some(Time::ZERO + MAX_DELAY));
    scripts.process_events(Time::ZERO + MAX_DELAY);
    until(&mut scripts, |_| dir.lines() == ["backup", "master"]);
    // Shutdown still waits for a script that has no successor.
    assert_eq!(scripts.deadline(), Some(Time::ZERO + MAX_DELAY + SCRIPT_TIMEOUT));
    dir.open_the_gate();
    until(&mut scripts, |scripts| scripts.is_idle() && scripts.running.is_empty());
}
