//! `--edit` installs only an edit that has passed, and loses none.

use lab::fixtures::manual::block;
use lab::fixtures::readme_setup::{DIRECTOR_BLOCK, RULES_FILE};
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, Output, SECONDS, wait};

use crate::cluster::Cluster;
use crate::files::{
    BOTH_CANDIDATES, CANDIDATES, Files, INSTALLED, NEW_VIP, Setup, edit, leaves_etc_alone, read_both,
};
use crate::run::{Run, lvs_apply, with_status};

pub(crate) const NEW_WEIGHT: &str = r#"sed -i 's/-w 1/-w 2/' "$1""#;
const WRONG_SERVERS: &str = r#"sed -i 's/-r 10.0.0./&9/' "$1""#;
pub(crate) const EDIT: &str = "env EDITOR=/run/editor lvs-apply --edit";

/// Runs `--edit` without a terminal, with a shell script as the editor.
#[track_caller]
pub(crate) fn edit_with(host: &Host, script: &str, options: &str, status: &str) -> Run {
    host.script("/run/editor", script);
    with_status(host.run(&format!("{EDIT} {options} --json")), status)
}

/// Runs `--edit` on a terminal, and answers its prompts with one line of `keys` each.
pub(crate) fn answer(host: &Host, keys: &str) -> Output {
    let script = format!(
        "rm -f /run/keys; mkfifo /run/keys; exec 8<>/run/keys; printf '%s\\n' {keys} >&8; script -qec '{EDIT}' /dev/null <&8"
    );
    host.run_for(&["sh", "-c", &script], 60 * SECONDS)
}

fn copies(host: &Host) -> String {
    host.ok("find /var/tmp -path */lvs-apply.*/*")
}

#[test]
fn edit_is_applied_and_an_unchanged_file_does_nothing() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    leaves_etc_alone(host, || edit_with(host, "true", "", "unchanged"));

    cluster.prepare_servers(NEW_VIP);
    cluster.files.with_new_site().write_to(host, CANDIDATES);
    cluster.without_failed_request(|| {
        edit_with(host, r#"cp /run/new-rules "$1" && cp /run/new-options "$2""#, "both", "applied");
    });

    cluster.wait_for_service(NEW_VIP);
    assert_eq!(read_both(host, INSTALLED), read_both(host, CANDIDATES));
    assert_eq!(copies(host), "");
}

#[test]
fn new_director_gets_the_readmes_files_as_templates_and_then_its_commands() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host.clone();
    let readme = block(DIRECTOR_BLOCK);
    host.ok(&format!("rm -r /etc/lvs {OPTIONS_FILE}"));
    host.write("/etc/unrelated", "");

    leaves_etc_alone(host, || {
        edit_with(host, r#"cat "$@" >/run/templates"#, "both", "failed").lists("errors", &["unchanged"]);
        assert_eq!(copies(host), "");
        edit_with(host, r#"sed -i 's/^#-/-/' "$1""#, "both", "failed").lists("copies", &["rules"]);
    });
    let templates = host.read("/run/templates");
    let examples =
        templates.lines().filter_map(|line| line.strip_prefix('#')).filter(|line| !line.starts_with(' '));
    let lines = readme.lines().map(|line| line.trim_start_matches("ipvsctl "));
    assert!(examples.eq(lines.filter(|line| line.contains("192.168."))), "{templates}");

    let to_this_site =
        "s/192.168.15.109/10.0.0.1/; s/192.168.15.110/10.0.0.2/; s/192.168.15/10.0.0/; s/:443/:80/g";
    host.script("/run/editor", &format!(r#"sed -Ei 's/^#([^ ])/\1/; {to_this_site}; s/https/http/' "$@""#));
    host.ok("mkdir -p /run/systemd/system");
    let output = host.run(&format!("{EDIT} both"));
    assert_eq!(output.status, 0, "{output}");
    let advised = output.stdout.lines().map(str::trim).filter(|line| line.starts_with("systemctl"));
    assert!(advised.eq(readme.lines().filter(|line| line.starts_with("systemctl"))), "{output}");

    host.ok("rmdir /run/systemd/system");
    cluster.start();
    lvs_apply(host, "", "unchanged");
}

#[test]
fn only_the_first_installation_succeeds_without_the_daemons() {
    let cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host;
    host.ok(&format!("rm -r /etc/lvs {OPTIONS_FILE}"));
    let install = |files: &Files, status| {
        files.write_to(host, CANDIDATES);
        lvs_apply(host, BOTH_CANDIDATES, status)
    };

    install(&cluster.files.with_health_page("/helthz"), "refused");
    assert_eq!(host.try_read(OPTIONS_FILE), None);

    install(&cluster.files, "installed").lists("obstacles", &["tcpcheck is not running"]);
    assert_eq!(read_both(host, INSTALLED), read_both(host, CANDIDATES));

    install(&cluster.files.with_health_page("/ready"), "refused");
}

#[test]
fn editor_is_selected_as_visudo_does() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.script("/run/editor", r#"echo "$1 ${2##*/}" >/run/opened"#);

    for (variables, argument, expected) in [
        ("SUDO_EDITOR='/run/editor 1' VISUAL=false EDITOR=false", "", "1 rules\n"),
        ("SUDO_EDITOR= VISUAL='/run/editor 2' EDITOR=false", "options", "2 options\n"),
        ("SUDO_EDITOR= VISUAL= EDITOR='/run/editor 3'", "rules", "3 rules\n"),
    ] {
        let output = host.sh(&format!("{variables} lvs-apply --edit {argument}"));
        assert!(output.status == 0 && host.read("/run/opened") == expected, "{output}");
    }
}

#[test]
fn refused_edit_is_kept_where_only_root_can_read_it() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;

    let run = leaves_etc_alone(host, || edit_with(host, WRONG_SERVERS, "", "refused"));
    let copy = run.kept_copy();
    assert!(host.read(copy).contains("10.0.0.91"));
    assert_eq!(host.sh(&format!("stat -c '%a %U' {copy} $(dirname {copy})")).stdout, "600 root\n700 root\n");
}

#[test]
fn failed_editor_installs_nothing_and_its_edit_can_be_applied_later() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;

    let run = leaves_etc_alone(host, || {
        edit_with(host, r#": >"$1""#, "", "invalid").lists("errors", &["empty"]);
        edit_with(host, &format!("{NEW_WEIGHT}; kill -KILL $$"), "", "failed").kept_copy();
        edit_with(host, &format!("{NEW_WEIGHT}; exit 1"), "", "failed")
    });

    lvs_apply(host, &format!("--rules {}", run.kept_copy()), "applied").lists("changes", &["weight 1 to 2"]);
}

#[test]
fn killed_run_has_printed_where_its_copy_is() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.script("/run/editor", &format!("{NEW_WEIGHT}; pkill -KILL -x lvs-apply"));

    let output = leaves_etc_alone(host, || host.sh(&format!("{EDIT}; true")));
    let copy = output.stdout.trim().strip_prefix("Working on a copy: ").expect("a path");
    assert!(host.read(copy).contains("-w 2"));
}

#[test]
fn file_that_changes_during_the_edit_is_not_overwritten() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;

    let run = edit_with(host, &format!("{NEW_WEIGHT}; echo '# theirs' >>{RULES_FILE}"), "", "failed");
    run.lists("errors", &["has changed meanwhile"]);
    assert_eq!(host.read(RULES_FILE), cluster.files.rules() + "# theirs\n");
    assert!(host.read(run.kept_copy()).contains("-w 2"));
}

#[test]
fn only_one_of_two_simultaneous_edits_is_installed() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    let script = r#"sed -i "s/-w 1/-w $WEIGHT/" "$1"; echo >/run/ready-$WEIGHT; until [ -e /run/go ]; do sleep 0.1; done"#;
    host.script("/run/editor", script);

    let runs = [2, 3].map(|weight| host.spawn(&format!("env WEIGHT={weight} {EDIT}")));
    wait(10 * SECONDS, "both editors", || {
        [2, 3].iter().all(|n| host.try_read(&format!("/run/ready-{n}")).is_some())
    });
    host.write("/run/go", "");

    let (winner, loser) = match runs.each_ref().map(|run| run.wait_for_exit(60 * SECONDS)) {
        [0, 1] => (2, &runs[1]),
        [1, 0] => (3, &runs[0]),
        statuses => panic!("{statuses:?}\n{}\n{}", runs[0].log(), runs[1].log()),
    };
    loser.wait_for_line("The change is kept in /var/tmp/", SECONDS);
    assert_eq!(host.read(RULES_FILE), cluster.files.rules().replace("-w 1", &format!("-w {winner}")));
    lvs_apply(host, "", "unchanged");
}

#[test]
fn terminal_offers_to_correct_the_edit() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    let correction = format!(r#"sed -i 's/-r 10.0.0.9/-r 10.0.0./' "$1"; {NEW_WEIGHT}"#);
    host.script(
        "/run/editor",
        &format!(r#"if grep -q 10.0.0.91 "$1"; then {correction}; else {WRONG_SERVERS}; fi"#),
    );

    let output = leaves_etc_alone(host, || answer(host, "n"));
    assert!(output.status == 1 && output.stdout.contains("The change is kept in"), "{output}");

    let output = answer(host, "y");
    assert!(output.status == 0 && output.stdout.contains("Edit again?"), "{output}");
    assert_eq!(host.read(RULES_FILE), cluster.files.rules().replace("-w 1", "-w 2"));
}

#[test]
fn keyboard_signals_are_left_to_the_editor() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    // A terminal sends these to the whole process group.
    let editor = "trap 'echo >>/run/signals' INT QUIT; kill -INT 0; kill -QUIT 0";
    host.script("/run/editor", &format!("{editor}; {NEW_WEIGHT}"));

    with_status(host.run(&format!("setsid -w env --default-signal {EDIT} --json")), "applied");
    assert_eq!(host.read("/run/signals"), "\n\n");
}

#[test]
fn old_unused_check_with_a_query_blocks_no_change() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    edit(host, OPTIONS_FILE, "--rules", "--check 10.0.0.111:81=http://:81/health?full=1 --rules");
    host.ok("vrrpd reload --all");

    edit_with(host, NEW_WEIGHT, "", "applied");
}
