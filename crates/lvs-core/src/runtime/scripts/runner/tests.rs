use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use crate::runtime::scripts::job::tests::job;
use crate::sys::clock;

use super::*;

/// Waits up to ten seconds for the next programs to end.
fn next(children: &mut Children) -> Vec<(u64, RunResult)> {
    let mut poll = Poll::new().unwrap();
    poll.add(&*children, 1, Interest::Read).unwrap();
    let end = clock::now() + Duration::from_secs(10);
    while clock::now() < end {
        poll.wait(Some(end), &mut Vec::new()).unwrap();
        let ended = children.ended();
        if !ended.is_empty() {
            return ended;
        }
    }
    panic!("no program exited within ten seconds");
}

#[test]
fn exit_is_reported_with_program_number() {
    let mut children = Children::new().unwrap();
    let number = children.start(job(&["sh", "-c", "exit 7"])).unwrap();
    assert!(!children.is_idle());
    assert_eq!(next(&mut children), [(number, RunResult::Status(7))]);
    assert!(children.is_idle());
    let number = children.start(job(&["sh", "-c", "kill -9 $$"])).unwrap();
    assert_eq!(next(&mut children), [(number, RunResult::Signal(9))]);
}

#[test]
fn program_reaped_elsewhere_is_reported() {
    let mut children = Children::new().unwrap();
    let number = children.start(job(&["sh", "-c", "read line < /dev/zero"])).unwrap();
    let end = clock::now() + Duration::from_secs(10);
    while !children.running.contains_key(&number) {
        assert!(clock::now() < end);
        children.ended();
    }
    let pid = nix::unistd::Pid::from_raw(children.running[&number].child.id().try_into().unwrap());
    nix::sys::signal::kill(pid, Signal::SIGKILL).unwrap();
    nix::sys::wait::waitpid(pid, None).unwrap();
    let ended = next(&mut children);
    assert!(matches!(&ended[..], [(n, RunResult::Unknown(_))] if *n == number), "{ended:?}");
    assert!(children.is_idle());
}

#[test]
fn signal_kills_the_whole_process_group() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().to_owned();
    let file = dir.join("pid");
    // The child of the script ignores SIGTERM; the script itself does not.
    let script = format!(
        "sh -c 'trap \"\" TERM; echo $$ > {0}.new; mv {0}.new {0}; sleep 100' & wait",
        file.display()
    );
    let mut children = Children::new().unwrap();
    let number = children.start(job(&["sh", "-c", &script])).unwrap();
    let end = clock::now() + Duration::from_secs(10);
    while !file.exists() {
        assert!(clock::now() < end);
        children.ended();
    }
    children.signal(number, Signal::SIGTERM);
    assert_eq!(next(&mut children), [(number, RunResult::Signal(15))]);
    let pid = fs::read_to_string(&file).unwrap();
    let stat = PathBuf::from(format!("/proc/{}/stat", pid.trim()));
    // The killed process may remain a zombie until its new parent reaps it.
    let gone = || fs::read_to_string(&stat).map_or(true, |s| s.contains(") Z "));
    while !gone() {
        assert!(clock::now() < end, "the grandchild must be killed");
    }
}

#[test]
fn start_failure_reports_errno() {
    let mut children = Children::new().unwrap();
    let temp = tempfile::tempdir().unwrap();
    let script = temp.path().join("children-bad");
    fs::write(&script, "#!/bin/sh\n").unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    let job = job(&[&script.display().to_string()]);
    // The script was valid when the job was prepared.
    fs::write(&script, "#!/no/such/interpreter\n").unwrap();
    let number = children.start(job).unwrap();
    let ended = next(&mut children);
    assert_eq!(ended[0].0, number);
    assert_eq!(ended[0].1.to_string(), "not started: No such file or directory (os error 2)");
}

/// Runs a shell command with captured standard error, and waits for it.
fn run_captured(children: &mut Children, script: &str) -> Exit {
    children.start_captured(job(&["sh", "-c", script])).unwrap();
    let mut poll = Poll::new().unwrap();
    poll.add(&*children, 1, Interest::Read).unwrap();
    let deadline = clock::now() + Duration::from_secs(30);
    loop {
        assert!(clock::now() < deadline, "still running: {script}");
        poll.wait(Some(deadline), &mut Vec::new()).unwrap();
        if let Some(exit) = children.exits().pop() {
            return exit;
        }
    }
}

#[test]
fn captures_the_last_line_of_more_output_than_a_pipe_holds() {
    let script = "seq 100000 >&2; echo disk full >/dev/stderr; echo ignored; exit 2";
    let exit = run_captured(&mut Children::new().unwrap(), script);
    assert_eq!((exit.end, exit.stderr.as_deref()), (RunResult::Status(2), Some("disk full")));
}

#[test]
fn background_process_can_write_to_stderr_after_script_and_daemon_are_gone() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().to_owned();
    let service = "timeout 30 sh -c 'until test -e go; do sleep 0.02; done' && seq 100000 >&2 && touch done";
    let mut children = Children::new().unwrap();
    let exit = run_captured(&mut children, &format!("cd {}; ({service}) &", dir.display()));
    assert_eq!(exit.end, RunResult::Status(0));
    drop(children);
    fs::write(dir.join("go"), "").unwrap();
    let deadline = clock::now() + Duration::from_secs(30);
    while !dir.join("done").exists() {
        assert!(clock::now() < deadline, "the service was killed or is blocked");
        Poll::new().unwrap().wait(Some(clock::now() + Duration::from_millis(20)), &mut Vec::new()).unwrap();
    }
}
