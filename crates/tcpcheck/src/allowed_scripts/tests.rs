use lvs_core::conf::{self, Env, NoFiles};

use super::*;

/// Returns a configuration whose scripts run as the current user, since the user keepalived_script may not exist.
fn read(more: &str) -> Config {
    let user = nix::unistd::User::from_uid(nix::unistd::Uid::effective()).unwrap().unwrap().name;
    let server = |n: u8| {
        format!(
            "real_server 10.0.0.{n} 80 {{\nnotify_up \"/bin/true {n}\"\nnotify_down \"/no/notify {n}\"\n\
             MISC_CHECK {{\nmisc_path \"/no/check {n}\"\n}}\nMISC_CHECK {{\nmisc_path \"/bin/true\"\n}}\n}}\n"
        )
    };
    let text = format!(
        "global_defs {{\nscript_user {user}\n}}\nvirtual_server 10.0.0.100 80 {{\nprotocol TCP\n{more}\n{}{}}}\n",
        server(1),
        server(2)
    );
    conf::parse("file", text.as_bytes(), &mut NoFiles, &Env::default()).0
}

#[test]
fn rejected_program_is_reported_once_and_its_check_removed() {
    let mut config = read("");
    let (programs, messages) = Programs::prepare(&mut config, Default::default());
    let of = |what: &str| messages.iter().filter(|(_, text)| text.contains(what)).collect::<Vec<_>>();
    assert_eq!(messages.len(), 2, "{messages:?}");
    let [(Level::Error, check)] = of("treats its server as up")[..] else { panic!("{messages:?}") };
    assert!(check.starts_with("file:11:") && check.contains(": /no/"), "{check}");
    let [(Level::Error, notify)] = of("notify script is skipped")[..] else { panic!("{messages:?}") };
    assert!(notify.contains(": /no/") && notify.contains(" cannot be run"), "{notify}");
    for server in &config.virtual_servers[0].real_servers {
        assert_eq!(server.checks.len(), 1, "only the check that can run remains");
        let up = server.notify_up.as_deref().unwrap();
        let wanted = format!("/bin/true {}", up.argv[1]);
        assert_eq!(programs.job(up).unwrap().line(), wanted);
        assert!(programs.job(server.notify_down.as_deref().unwrap()).is_none());
    }
}

#[test]
fn fifo_scripts_are_validated() {
    let user = nix::unistd::User::from_uid(nix::unistd::Uid::effective()).unwrap().unwrap().name;
    let read = |rest: &str| {
        let text = format!(
            "global_defs {{\nscript_user {user}\nlvs_notify_fifo /no/one\nlvs_notify_fifo_script \"/no/reader 1\"\n\
             notify_fifo /no/two\nnotify_fifo_script \"/bin/true 2\"\n}}\n{rest}"
        );
        conf::parse("file", text.as_bytes(), &mut NoFiles, &Env::default()).0
    };
    let mut config = read("");
    let (programs, messages) = Programs::prepare(&mut config, Default::default());
    let [(Level::Error, text)] = &messages[..] else { panic!("{messages:?}") };
    assert!(text.starts_with("file:4:") && text.ends_with("no reader is started for the FIFO"), "{text}");
    let command = |fifo: &Option<Fifo>| fifo.clone().unwrap().script.unwrap();
    assert!(programs.job(&command(&config.global.lvs_fifo)).is_none());
    let job = programs.job(&command(&config.global.notify_fifo)).unwrap();
    assert_eq!(job.with(["/no/two".to_owned()]).line(), "/bin/true 2 /no/two");

    // With a VRRP instance, vrrpd validates and starts the reader of the shared FIFO.
    let instance = "vrrp_instance a {\ninterface lo\nvirtual_router_id 5\n}\n";
    let mut config = read(instance);
    let (programs, _) = Programs::prepare(&mut config, Default::default());
    assert!(programs.job(&command(&config.global.notify_fifo)).is_none());
}

#[test]
fn writable_script_is_reported_once() {
    use std::os::unix::fs::PermissionsExt;
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path().join("notify");
    std::fs::write(&path, "#!/bin/sh\n").unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o777)).unwrap();
    let path = path.display();
    let mut config = read(&format!("quorum_up \"{path} up\"\nquorum_down \"{path} down\""));
    let (programs, messages) = Programs::prepare(&mut config, Default::default());
    let warnings = messages.iter().filter(|(level, _)| *level == Level::Warn).count();
    assert_eq!(warnings, usize::from(nix::unistd::geteuid().is_root()), "{messages:?}");
    for command in [&config.virtual_servers[0].quorum_up, &config.virtual_servers[0].quorum_down] {
        assert!(programs.job(command.as_ref().unwrap()).is_some());
    }
}
