//! The edits that commands have made in the running table end only with a confirmation.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::{Host, SECONDS, wait};

use crate::cluster::Cluster;
use crate::editor::{EDIT, answer, edit_with};
use crate::files::{CANDIDATES, Setup, leaves_etc_alone};
use crate::run::{lvs_apply, with_status};

const MAINTENANCE: &str = "-e -t 10.0.0.111:80 -r 10.0.0.1:80 -g -w 0";
const NEW_SCHEDULER: &str = r#"sed -i 's/-s rr/-s wrr/' "$1""#;

fn kernel_table(host: &Host) -> String {
    host.ok("ipvsadm -Sn")
}

#[test]
fn edit_shows_a_weight_of_0_and_keeps_it_on_request() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    // The daemon has not yet seen this edit of the original ipvsadm.
    host.ok(&format!("ipvsadm {MAINTENANCE}"));

    leaves_etc_alone(host, || {
        let run = edit_with(host, &format!(r#"cp "$1" /run/shown; {NEW_SCHEDULER}"#), "", "refused");
        run.has_test("failed", "removal", MAINTENANCE);
        lvs_apply(host, &format!("--rules {}", run.kept_copy()), "refused");
        edit_with(host, "true", "", "unchanged");
    });
    assert!(host.read("/run/shown").ends_with(&format!("#unsaved: {MAINTENANCE}\n")));

    edit_with(host, &format!(r#"{NEW_SCHEDULER}; sed -i 's/^#unsaved: -/-/' "$1""#), "", "applied");
    assert_eq!(
        host.read(RULES_FILE),
        format!("{}{MAINTENANCE}\n", cluster.files.rules().replace("rr", "wrr"))
    );
    assert!(kernel_table(host).contains("10.0.0.1:80 -g -w 0"));
}

#[test]
fn terminal_offers_to_apply_edit_or_quit() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.ok(&format!("ipvsctl {MAINTENANCE}"));
    host.script("/run/editor", NEW_SCHEDULER);

    let output = leaves_etc_alone(host, || answer(host, "y e q"));
    assert!(output.status == 1 && output.stdout.matches("CONFIRM").count() == 2, "{output}");

    let output = answer(host, "a");
    assert!(output.status == 0 && output.stdout.contains("Apply anyway, edit or quit?"), "{output}");
    assert_eq!(
        [host.read(RULES_FILE), kernel_table(host)],
        [(); 2].map(|()| cluster.files.rules().replace("rr", "wrr"))
    );
}

#[test]
fn answer_does_not_confirm_an_edit_that_came_after_the_question() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.ok("ipvsctl -e -t 10.0.0.111:80 -r 10.0.0.2:80 -g -w 5");
    host.script("/run/editor", NEW_SCHEDULER);

    let admin = format!(
        "until grep -qs anyway /run/screen; do sleep 0.2; done; ipvsctl {MAINTENANCE}; echo a; sleep 20"
    );
    let script = format!("({admin}) | script -qfec '{EDIT}' /run/screen");
    let output = leaves_etc_alone(host, || host.run_for(&["sh", "-c", &script], 60 * SECONDS));

    assert!(output.status == 1 && output.stdout.contains("has changed during the tests"), "{output}");
    assert!(kernel_table(host).contains("10.0.0.1:80 -g -w 0"));
}

#[test]
fn unchanged_file_restores_the_table_once_confirmed() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    cluster.files.write_to(host, CANDIDATES);
    host.ok("ipvsctl -d -t 10.0.0.111:80 -r 10.0.0.2:80");
    host.ok("ipvsctl -e -t 10.0.0.111:80 -r 10.0.0.1:80 -g -w 5");
    let edited = kernel_table(host);

    leaves_etc_alone(host, || {
        lvs_apply(host, "--rules /run/new-rules", "refused").has_test("failed", "removal", "2 unsaved edits");
        lvs_apply(host, "--options /run/new-options", "unchanged");
        lvs_apply(host, "--strict", "unchanged");
        assert_eq!(kernel_table(host), edited);

        lvs_apply(host, "--rules /run/new-rules --yes", "applied");
    });
    assert_eq!(kernel_table(host), cluster.files.rules());
    assert_eq!(host.tcpcheck_status().unsaved_changes, Some(0));
}

#[test]
fn changed_file_replaces_an_edit_only_after_a_confirmation() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.ok(&format!("ipvsctl {MAINTENANCE}"));
    let rules = cluster.files.rules().replace("rr", "wrr");

    with_status(host.input("lvs-apply --json --rules -", &rules), "refused").has_test(
        "failed",
        "removal",
        MAINTENANCE,
    );
    with_status(host.input("lvs-apply --json --yes --rules -", &rules), "applied");
    wait(5 * SECONDS, "the new table", || kernel_table(host) == rules);
}

#[test]
fn file_that_was_edited_in_place_drops_an_edit_after_a_confirmation() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.ok(&format!("ipvsctl {MAINTENANCE}"));
    let rules = cluster.files.rules().replace("rr", "wrr");
    host.write(RULES_FILE, &rules);

    with_status(host.run("lvs-apply --json --yes"), "applied");
    wait(5 * SECONDS, "the new table", || kernel_table(host) == rules);
}

#[test]
fn file_that_was_edited_in_place_is_applied_after_a_save() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.ok(&format!("ipvsctl {MAINTENANCE}"));
    host.write(RULES_FILE, &cluster.files.rules().replace("rr", "wrr"));

    lvs_apply(host, "--strict", "refused").has_test("failed", "removal", MAINTENANCE);

    host.ok("ipvsctl save");
    lvs_apply(host, "--strict", "applied");
    let table = kernel_table(host);
    assert!(table.contains("-s wrr") && table.contains("10.0.0.1:80 -g -w 0"), "{table}");
}

#[test]
fn editor_without_a_change_applies_an_edit_in_place_only_once_confirmed() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.write(RULES_FILE, &cluster.files.rules().replace("rr", "wrr"));

    edit_with(host, "true", "", "refused");

    // The reload for new options would load that file too.
    host.ok(&format!("ipvsctl {MAINTENANCE}"));
    let run = edit_with(host, r#"sed -i s/healthz/ready/ "$1""#, "options", "refused");
    run.has_test("failed", "removal", MAINTENANCE);

    for flags in ["both --yes", "--force"] {
        edit_with(host, "true", flags, "refused");
    }
    assert!(kernel_table(host).contains("10.0.0.1:80 -g -w 0"));

    let output = answer(host, "a");
    assert!(output.status == 0 && kernel_table(host).contains("-s wrr"), "{output}");
}

#[test]
fn editor_keeps_the_unsaved_edits_unless_it_changes_a_rule() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.ok(&format!("ipvsctl {MAINTENANCE}"));

    for (editor, status) in [
        ("true", "unchanged"),
        (r#"echo '# web' >>"$1""#, "unchanged"),
        (r#"sed -i s/healthz/ready/ "$2""#, "applied"),
    ] {
        edit_with(host, editor, "both --yes", status);
        assert!(kernel_table(host).contains("10.0.0.1:80 -g -w 0"), "{editor}");
    }
}

#[test]
fn edit_is_shown_although_an_overridden_line_has_its_text() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    let overridden = format!("{MAINTENANCE}\n{}\n", MAINTENANCE.replace("-w 0", "-w 1"));
    host.write(RULES_FILE, &(cluster.files.rules() + &overridden));
    host.ok(&format!("ipvsctl {MAINTENANCE}"));

    edit_with(host, r#"cp "$1" /run/shown"#, "", "unchanged");

    assert!(host.read("/run/shown").ends_with(&format!("#unsaved: {MAINTENANCE}\n")));
}

#[test]
fn options_are_edited_while_a_script_sets_weights() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    // A copy of lvs-apply finds this doctor, which it runs between its tests and the installation.
    let doctor = host.sh("command -v lvs-doctor").stdout;
    host.ok("mkdir /run/bin");
    host.script("/run/bin/lvs-doctor", &format!("ipvsctl {MAINTENANCE}; exec {} \"$@\"", doctor.trim()));
    host.script("/run/editor", r#"sed -i s/healthz/ready/ "$1""#);
    host.sh("cp $(command -v lvs-apply) /run/bin");

    let output = host.sh("PATH=/run/bin:$PATH EDITOR=/run/editor lvs-apply --json --edit options --yes");

    with_status(output, "applied");
    assert!(kernel_table(host).contains("10.0.0.1:80 -g -w 0"));
}
