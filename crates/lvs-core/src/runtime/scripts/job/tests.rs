use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

use super::*;
use crate::conf::At;
use crate::runtime::scripts::shebang::check_interpreter;
use crate::sys::poll::{Interest, Poll};

fn command(words: &[&str]) -> Command {
    let argv = words.iter().map(|w| (*w).to_owned()).collect();
    Command { argv: At::assumed(argv), user: None, group: None }
}

/// Returns a policy that runs scripts as the current user, even if the host has a user keepalived_script.
fn current_user_policy() -> ScriptPolicy {
    ScriptPolicy { user: Some(geteuid().to_string()), ..ScriptPolicy::default() }
}

/// Prepares a program that runs as the current user.
pub(crate) fn job(words: &[&str]) -> Job {
    current_user_policy().prepare(&command(words), &mut Accounts::default()).unwrap().0
}

#[test]
fn arguments_are_passed_without_a_shell() {
    let run = |words: &[&str], more: &[&str]| {
        let job = job(words).with(more.iter().map(|m| (*m).to_owned()));
        job.start().unwrap().wait().unwrap().code()
    };
    assert_eq!(run(&["/usr/bin/test", "a b"], &["=", "a b"]), Some(0));
    assert_eq!(run(&["/usr/bin/test", "$HOME"], &["=", "$HOME"]), Some(0));
    assert_eq!(run(&["/bin/false"], &[]), Some(1));
}

#[test]
fn redirection_runs_in_a_shell() {
    let run = |words: &[&str]| job(words).start().unwrap().wait().unwrap().code();
    assert_eq!(run(&["</etc/passwd"]), Some(0));
    assert_ne!(run(&["</no/such/file"]), Some(0));
    // The arguments are quoted.
    assert_eq!(run(&["</etc/passwd", "test", "it's; false", "=", "it's; false"]), Some(0));
}

#[test]
fn standard_streams_are_dev_null() {
    let is_dev_null = |fd: u8| {
        let fd = format!("/proc/self/fd/{fd}");
        job(&["/usr/bin/test", &fd, "-ef", "/dev/null"]).start().unwrap().wait().unwrap().success()
    };
    assert!([0, 1, 2].into_iter().all(is_dev_null), "an inherited stream could block");
}

#[test]
fn job_can_be_killed_and_its_exit_observed() {
    let mut child = job(&["/bin/sleep", "100"]).start().unwrap();
    let fd = child::exit_descriptor(child.id()).unwrap();
    let mut poll = Poll::new().unwrap();
    poll.add(&fd, 5, Interest::Read).unwrap();
    signal(&child, Signal::SIGKILL);
    let mut events = Vec::new();
    poll.wait(None, &mut events).unwrap();
    assert_eq!(events[0].token, 5);
    assert_eq!(child.wait().unwrap().code(), None);
}

#[test]
fn prepare_resolves_user_and_program() {
    let mut c = command(&["true"]);
    c.user = Some(At::assumed("no-such-user-here".to_owned()));
    let error = current_user_policy().prepare(&c, &mut Accounts::default()).unwrap_err().to_string();
    assert!(error.contains("no user 'no-such-user-here'") && error.contains("useradd"), "{error}");
    let error = current_user_policy()
        .prepare(&command(&["/no/such/script"]), &mut Accounts::default())
        .unwrap_err()
        .to_string();
    assert!(error.starts_with("/no/such/script: cannot be run: "), "{error}");
    let error = current_user_policy()
        .prepare(&command(&["/nonexistent"]), &mut Accounts::default())
        .unwrap_err()
        .to_string();
    assert!(error.starts_with("/nonexistent: cannot be run: "), "{error}");
    assert!(job(&["true", "x"]).line().ends_with("/true x"));
    assert!(job(&["true"]).with(["INSTANCE".to_owned()]).line().ends_with("/true INSTANCE"));
}

#[test]
fn user_lookups_are_cached() {
    let mut accounts = Accounts::default();
    current_user_policy().prepare(&command(&["true"]), &mut accounts).unwrap();
    let known = accounts.users.values_mut().next().unwrap().as_mut().unwrap();
    known.uid = 4242.into();
    let (job, _) = current_user_policy().prepare(&command(&["true", "x"]), &mut accounts).unwrap();
    assert_eq!(job.run_as.unwrap().uid, 4242);
    // A missing user is cached too.
    let secure = ScriptPolicy { security: true, ..ScriptPolicy::default() };
    accounts.users.insert(DEFAULT_USER.to_owned(), None);
    assert_eq!(secure.prepare(&command(&["true"]), &mut accounts).is_err(), geteuid().is_root());
}

#[test]
fn relative_path_is_made_absolute() {
    let cwd = std::env::current_dir().unwrap();
    let relative = format!("{}bin/true", "../".repeat(cwd.components().count()));
    let job = job(&[&relative]);
    assert_eq!(job.line(), format!("{}/{relative}", cwd.display()));
    assert!(job.start().unwrap().wait().unwrap().success());
}

#[test]
fn changed_link_is_followed_if_its_target_is_valid() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let link = dir.join("chk");
    let publish = |status: i32, mode: u32| {
        let target = dir.join(status.to_string());
        // A child writes the file, because another thread's fork could hold it open for writing during the exec.
        let write = format!("printf '#!/bin/sh\\nexit {status}\\n' >{}", target.display());
        assert!(Process::new("sh").args(["-c", &write]).status().unwrap().success());
        fs::set_permissions(&target, fs::Permissions::from_mode(mode)).unwrap();
        let _ = fs::remove_file(&link);
        symlink(target, &link).unwrap();
    };
    publish(1, 0o755);
    let job = job(&[&link.display().to_string()]);
    let run = |job: &Job| job.start().unwrap().wait().unwrap().code();
    publish(2, 0o755);
    assert_eq!(run(&job), Some(2));
    publish(3, 0o644);
    assert_eq!(run(&job), Some(1), "the new target is not executable");
    publish(4, 0o777);
    assert_eq!(run(&job), Some(4));
    assert_eq!(run(&Job { must_be_secure: true, ..job }), Some(1), "anyone can change the new target");
}

#[test]
fn script_security_turns_warning_into_error() {
    if !geteuid().is_root() {
        // An unprivileged user runs no script as root, so the security check does not apply.
        assert!(
            current_user_policy().prepare(&command(&["true"]), &mut Accounts::default()).unwrap().1.is_none()
        );
        return println!("skipped: needs root");
    }
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("chk");
    fs::write(&path, "#!/bin/sh\n").unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o777)).unwrap();
    let c = command(&[&path.display().to_string()]);
    let warning = current_user_policy().prepare(&c, &mut Accounts::default()).unwrap().1.unwrap();
    let mut secure = ScriptPolicy { security: true, ..current_user_policy() };
    let error = secure.prepare(&c, &mut Accounts::default()).unwrap_err().to_string();
    assert_eq!(warning, format!("{error} (enable_script_security would refuse it)"));
    assert!(error.contains("chmod o-w"), "{error}");
    secure.user = None;
    if Accounts::default().user(DEFAULT_USER).is_err() {
        let message = secure.prepare(&command(&["true"]), &mut Accounts::default()).unwrap_err().to_string();
        assert!(message.contains("script_user"), "{message}");
    }
}

#[test]
fn bad_shebang_is_detected_but_not_rejected() {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("chk");
    let c = command(&[&path.display().to_string()]);
    for (text, cause) in [
        ("#!/no/such/python\n", Some("asks for /no/such/python,")),
        ("#!/usr/bin/env no-such-python\n", Some("asks for no-such-python,")),
        ("#!/bin/sh\r\nexit 0\r\n", Some("the line ends of Windows")),
        ("#! /bin/sh\n", None),
        ("#!/usr/bin/env -S sh -e\n", None),
        ("exit 0\r\n", None),
    ] {
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        assert!(current_user_policy().prepare(&c, &mut Accounts::default()).is_ok(), "{text}");
        let error = check_interpreter(&path).map_err(|e| e.to_string()).err();
        assert_eq!(error.is_some(), cause.is_some(), "{text}: {error:?}");
        assert!(
            cause.is_none_or(|cause| error.as_ref().is_some_and(|s| s.contains(cause))),
            "{text}: {error:?}"
        );
    }
}

#[test]
fn colon_group_keeps_supplementary_groups() {
    if !geteuid().is_root() {
        return println!("skipped: needs root");
    }
    // The user nobody has no supplementary groups, so the list holds only the named one.
    let shell = "test $(id -un):$(id -gn) = nobody:daemon && grep -q '^Groups:.*[0-9]' /proc/self/status";
    for (group, keeps_groups) in [("daemon", false), (":daemon", true)] {
        let mut c = command(&["/bin/sh", "-c", shell]);
        (c.user, c.group) = (Some(At::assumed("nobody".to_owned())), Some(At::assumed(group.to_owned())));
        let job = ScriptPolicy::default().prepare(&c, &mut Accounts::default()).unwrap().0;
        assert_eq!(job.start().unwrap().wait().unwrap().success(), keeps_groups, "{group}");
    }
}

#[test]
fn program_that_its_user_cannot_execute_is_rejected() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let path = dir.join("chk");
    fs::write(&path, "#!/bin/sh\n").unwrap();
    let c =
        Command { user: Some(At::assumed("nobody".to_owned())), ..command(&[&path.display().to_string()]) };
    for (dir_mode, mode, fix) in [
        (0o711, 0o755, None),
        (0o755, 0o744, Some(format!("may not execute it; try: chmod o+rx {}", path.display()))),
        (0o750, 0o755, Some(format!("try: chmod o+x {}", dir.display()))),
    ] {
        fs::set_permissions(dir, fs::Permissions::from_mode(dir_mode)).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        let error =
            ScriptPolicy::default().prepare(&c, &mut Accounts::default()).err().map(|e| e.to_string());
        assert_eq!(error.is_some(), fix.is_some(), "{error:?}");
        assert!(error.iter().zip(&fix).all(|(error, fix)| error.ends_with(fix)), "{error:?}");
    }
}

#[test]
fn fifo_is_rejected_without_blocking() {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("chk");
    nix::unistd::mkfifo(&path, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let prepared =
        current_user_policy().prepare(&command(&[&path.display().to_string()]), &mut Accounts::default());
    check_interpreter(&path).unwrap();
    assert!(matches!(prepared, Err(ScriptError::Program(ProgramError::NotAFile(_)))), "{prepared:?}");
}
