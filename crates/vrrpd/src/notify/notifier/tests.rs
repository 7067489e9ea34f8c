mod fifo_line;
mod mail_text;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use lvs_core::conf::At;
use lvs_core::conf::model::Global;
use lvs_core::sys::clock;
use nix::unistd::{User, geteuid};

use super::*;

/// A temporary directory with a script that logs its arguments. The argument `slow` delays it.
struct Dir(tempfile::TempDir);

impl Dir {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path();
        let text =
            format!("#!/bin/sh\n[ \"$1\" != slow ] || sleep 0.3\necho \"$@\" >> {}/log\n", path.display());
        fs::write(path.join("note"), text).unwrap();
        fs::set_permissions(path.join("note"), fs::Permissions::from_mode(0o755)).unwrap();
        Self(dir)
    }

    fn command(&self, word: &str) -> Command {
        let argv = vec![self.0.path().join("note").display().to_string(), word.to_owned()];
        Command { argv: At::assumed(argv), user: None, group: None }
    }

    fn log(&self) -> String {
        fs::read_to_string(self.0.path().join("log")).unwrap_or_default()
    }
}

fn global() -> Global {
    let me = User::from_uid(geteuid()).unwrap().unwrap().name;
    Global { script_user: Some(At::assumed(me)), ..Global::default() }
}

/// Runs all queued scripts. The notifier's time stays at `now`, so that scripts keep their order on a loaded machine.
fn run(notifier: &mut Notifier, now: Time) {
    let end = clock::now() + Duration::from_secs(10);
    let mut poll = Poll::new().unwrap();
    poll.add(&*notifier, 1, Interest::Read).unwrap();
    while notifier.progress() != Progress::Done {
        assert!(clock::now() < end, "the scripts must finish within ten seconds");
        poll.wait(Some(end), &mut Vec::new()).unwrap();
        notifier.process_events(now);
    }
}

#[test]
fn scripts_run_in_order_and_duplicates_are_suppressed() {
    let dir = Dir::new();
    let notify = Notify {
        master: Some(dir.command("slow")),
        backup: Some(dir.command("backup")),
        any: Some(dir.command("any")),
        ..Notify::default()
    };
    let scripts = NotifyConfig {
        notify: vec![(SubjectKind::Instance, "VI_1".to_owned(), notify)],
        global: global(),
        ..NotifyConfig::default()
    };
    let mut notifier = Notifier::new().unwrap();
    notifier.configure(&scripts);
    let now = clock::now();
    notifier.notify(SubjectKind::Instance, "VI_1", Event::Master, 100, now);
    notifier.notify(SubjectKind::Instance, "VI_1", Event::Backup, 90, now);
    notifier.notify(SubjectKind::Instance, "VI_1", Event::Backup, 90, now);
    notifier.notify(SubjectKind::Instance, "other", Event::Backup, 90, now);
    run(&mut notifier, now);
    let wanted = "slow\nany INSTANCE VI_1 MASTER 100\nbackup\nany INSTANCE VI_1 BACKUP 90\n";
    assert_eq!(dir.log(), wanted);
}

#[test]
fn fifo_reader_receives_its_path_and_every_line() {
    let dir = Dir::new();
    let path = dir.0.path().join("pipe").display().to_string();
    let reader = format!(
        "#!/bin/sh\nwhile read -r line; do echo \"$1 $line\" >> {}/log; done < \"$2\"\n",
        dir.0.path().display()
    );
    fs::write(dir.0.path().join("reader"), reader).unwrap();
    fs::set_permissions(dir.0.path().join("reader"), fs::Permissions::from_mode(0o755)).unwrap();
    let argv = vec![dir.0.path().join("reader").display().to_string(), "got".to_owned()];
    let script = Some(Command { argv: At::assumed(argv), user: None, group: None });
    let mut global = global();
    global.vrrp_fifo = Some(Fifo { path: At::assumed(path.clone()), user: None, group: None, script });
    let notify = Notify { priority_changes: At::assumed(true), ..Notify::default() };
    let scripts = NotifyConfig {
        notify: vec![(SubjectKind::Group, "G".to_owned(), notify)],
        global,
        ..NotifyConfig::default()
    };
    let mut notifier = Notifier::new().unwrap();
    notifier.configure(&scripts);
    notifier.configure(&scripts);
    let now = clock::now();
    notifier.notify(SubjectKind::Group, "G", Event::Backup, 0, now);
    notifier.notify(SubjectKind::Group, "G", Event::Priority(false), 90, now);
    let end = now + Duration::from_secs(10);
    let wanted = "got GROUP \"G\" BACKUP 0\ngot GROUP \"G\" BACKUP_PRIORITY 90\n";
    while dir.log() != wanted {
        assert!(clock::now() < end, "{}", dir.log());
        notifier.process_events(clock::now());
    }
    drop(notifier);
    assert!(fs::metadata(path).is_ok(), "the FIFO must stay, because tcpcheck may share it");
}
