use lvs_core::conf::At;

use super::*;

fn command(program: &str) -> Command {
    Command { argv: At::assumed(vec![program.to_owned()]), user: None, group: None }
}

fn all() -> Notify {
    Notify {
        master: Some(command("master")),
        backup: Some(command("backup")),
        fault: Some(command("fault")),
        stop: Some(command("stop")),
        deleted: Some(command("deleted")),
        master_rx_lower_pri: Some(command("lower")),
        says_deleted: At::assumed(true),
        any: Some(command("any")),
        priority_changes: At::assumed(true),
        mail: None,
    }
}

fn command_lines(kind: SubjectKind, event: Event) -> Vec<String> {
    let notify = all();
    let script_calls = script_calls(&notify, kind, "VI_1", event, 157);
    let line = |call: ScriptCall<'_>| [call.command.argv.value.clone(), call.arguments].concat().join(" ");
    script_calls.into_iter().map(line).collect()
}

#[test]
fn state_script_runs_before_generic_notify() {
    for (event, own) in [
        (Event::Master, "master"),
        (Event::Backup, "backup"),
        (Event::Fault, "fault"),
        (Event::Stop, "stop"),
        (Event::Deleted, "deleted"),
    ] {
        let any = format!("any INSTANCE VI_1 {} 157", own.to_uppercase());
        assert_eq!(command_lines(SubjectKind::Instance, event), [own.to_owned(), any]);
    }
    assert_eq!(command_lines(SubjectKind::Group, Event::Master)[1], "any GROUP VI_1 MASTER 157");
}

#[test]
fn generic_notify_runs_only_for_state_changes() {
    assert_eq!(command_lines(SubjectKind::Instance, Event::LowerPriority), ["lower"]);
    assert_eq!(command_lines(SubjectKind::Instance, Event::Priority(true)), [""; 0]);
    assert_eq!(
        command_lines(SubjectKind::Instance, Event::Removed),
        ["any INSTANCE VI_1 FAULT 157"],
        "a removed instance is reported as FAULT, as in keepalived"
    );
}
