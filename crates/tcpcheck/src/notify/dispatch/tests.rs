use std::fs;
use std::time::Duration;

use lvs_core::conf::{Env, NoFiles, parse};

use super::*;
use crate::checks::outcome::Reason;
use crate::config::build_checks::ServerId;
use crate::monitor::event::EventKind;

/// Returns a virtual server whose real servers run the shell command `down` as `notify_down`, as the current user.
fn config(servers: u8, down: &str) -> Config {
    let user = nix::unistd::User::from_uid(nix::unistd::Uid::effective()).unwrap().unwrap().name;
    let server = |n: u8| format!("real_server 10.0.0.{n} 80 {{\nnotify_down \"/bin/sh -c '{down}'\"\n}}\n");
    let text = format!(
        "global_defs {{\nscript_user {user}\n}}\nvirtual_server 10.0.0.100 80 {{\nprotocol TCP\nomega\n{}}}\n",
        (1..=servers).map(server).collect::<String>()
    );
    parse("file", text.as_bytes(), &mut NoFiles, &Env::default()).0
}

#[test]
fn script_subject_names_the_server() {
    let config = config(1, "true");
    let (id, endpoint) = (ServerId { vs: 0, rs: 0 }, "10.0.0.1:80".parse().unwrap());
    let about = |kind| {
        let event = Event { vs: 0, service: "10.0.0.100:80".to_owned(), kind };
        scripts::of_event(&config, &event).filter(|call| call.command.is_some()).map(|call| call.subject)
    };
    let down = about(EventKind::Down(id, endpoint, Reason::TimedOut));
    assert_eq!(down.as_deref(), Some("10.0.0.100:80: real server 10.0.0.1:80"));
    assert_eq!(about(EventKind::Up(id, endpoint)), None, "it has no notify_up");
    assert_eq!(about(EventKind::QuorumGained), None);
}

#[test]
fn queued_scripts_start_before_shutdown() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path().to_owned();
    let begun = || fs::read_to_string(dir.join("begun")).unwrap_or_default().lines().count();
    let mut config = config(40, &format!("echo begun >>{}/begun", dir.display()));
    let mut notify = Notifications::new(None, true).unwrap();
    notify.set_programs(Arc::new(Programs::prepare(&mut config, Default::default()).0));
    let monitor = crate::monitor::tests::started(config);
    notify.run_omega(monitor.config(), monitor.services(), clock::now());
    notify.finish();
    drop(notify);
    let end = clock::now() + Duration::from_secs(10);
    while begun() < 40 {
        assert!(clock::now() < end, "{} of 40 scripts have started", begun());
        Poll::new().unwrap().wait(Some(clock::now() + Duration::from_millis(20)), &mut Vec::new()).unwrap();
    }
}
