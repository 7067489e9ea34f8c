//! The installed files keep their attributes, and are either both old or both new, or else the next run says so.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, bin};

use crate::cluster::Cluster;
use crate::files::{BOOT_FILES, BOTH_CANDIDATES, CANDIDATES, INSTALLED, NEW_VIP, Setup, read_both};
use crate::run::{lvs_apply, with_status};

/// Returns a running cluster whose [`CANDIDATES`] both differ from the installed files.
fn cluster_with_a_change() -> Cluster {
    let cluster = Cluster::running(Setup::Recommended);
    cluster.prepare_servers(NEW_VIP);
    cluster.files.with_new_site().write_to(&cluster.master.host, CANDIDATES);
    cluster
}

#[track_caller]
fn assert_old_files(host: &Host) {
    assert_eq!(read_both(host, INSTALLED), read_both(host, BOOT_FILES));
    lvs_apply(host, "", "unchanged");
}

#[test]
fn link_owner_and_mode_stay_and_the_printed_command_goes_back() {
    let cluster = cluster_with_a_change();
    let host = &cluster.master.host;
    host.ok(&format!("mv {RULES_FILE} /etc/lvs/site"));
    host.ok(&format!("ln -s site {RULES_FILE}"));
    host.ok(&format!("chown root:adm /etc/lvs/site {OPTIONS_FILE}"));
    host.ok(&format!("chmod 640 /etc/lvs/site {OPTIONS_FILE}"));
    let attributes = || host.ok(&format!("stat -c %N,%a,%U,%G {RULES_FILE} /etc/lvs/site {OPTIONS_FILE}"));
    let before = attributes();

    let run = lvs_apply(host, BOTH_CANDIDATES, "applied");
    assert_eq!(read_both(host, INSTALLED), read_both(host, CANDIDATES));
    assert_eq!(attributes(), before);
    assert_eq!(host.ok(&format!("stat -c %a {RULES_FILE}~ {OPTIONS_FILE}~")), "600\n600\n");

    with_status(host.sh(&format!("{} --yes --json", run.undo_command())), "applied");
    assert_old_files(host);
}

#[test]
fn full_disk_leaves_both_old_files() {
    let cluster = cluster_with_a_change();
    let host = &cluster.master.host;
    // Only the second file is on that disk, so the first one must be restored.
    host.ok("mkdir /etc/disk");
    host.ok("mount -t tmpfs -o size=4k,mode=755 none /etc/disk");
    host.ok(&format!("mv {OPTIONS_FILE} /etc/disk/options"));
    host.ok(&format!("ln -s /etc/disk/options {OPTIONS_FILE}"));

    let output = host.run(&format!("lvs-apply {BOTH_CANDIDATES}"));
    assert!(output.status == 1 && output.stderr.contains("No space left"), "{output}");
    assert_eq!(host.ok(&format!("cat {RULES_FILE} {OPTIONS_FILE}")), read_both(host, BOOT_FILES).concat());
    lvs_apply(host, "", "unchanged");
}

#[test]
fn failed_reload_restores_both_files() {
    let cluster = cluster_with_a_change();
    let host = &cluster.master.host;
    // lvs-apply prefers the commands in its own directory.
    host.ok("mkdir /run/bin");
    host.ok(&format!("cp {} /run/bin", bin("lvs-apply").display()));
    let vrrpd = bin("vrrpd");
    host.script("/run/bin/vrrpd", &format!(r#"[ "$1" != reload ] && exec {} "$@""#, vrrpd.display()));

    let output = host.run(&format!("/run/bin/lvs-apply {BOTH_CANDIDATES}"));
    assert!(output.status == 1 && output.stdout.contains("the old files are back"), "{output}");
    assert_old_files(host);
}

#[test]
fn sigkill_at_any_step_leaves_a_state_that_the_next_run_explains() {
    let cluster = cluster_with_a_change();
    let host = &cluster.master.host;
    let (old, new) = (read_both(host, BOOT_FILES), read_both(host, CANDIDATES));

    for step in 1.. {
        let calls = "rename,renameat,renameat2";
        let strace =
            format!("strace -o /dev/null -e trace={calls} -e inject={calls}:signal=KILL:when={step}");
        let output = host.sh(&format!("{strace} lvs-apply {BOTH_CANDIDATES}"));
        assert!(output.status != 0, "no run was killed between the two files: {output}");

        if read_both(host, INSTALLED) != old {
            break;
        }
    }

    assert_eq!(read_both(host, INSTALLED), [new[0].as_str(), old[1].as_str()]);
    let output = host.run("lvs-apply -n");
    let command = output.stdout.lines().find_map(|line| Some(line.split_once("to finish it, run: ")?.1));
    host.ok(command.unwrap_or_else(|| panic!("no missing step: {output}")));

    assert_eq!(read_both(host, INSTALLED), new);
    let text = host.ok("lvs-apply");
    assert!(text.starts_with("Diagnosis\n") && text.ends_with("\nNothing has changed.\n"), "{text}");
}

#[test]
fn failed_restore_names_both_errors_and_keeps_the_copies() {
    let cluster = cluster_with_a_change();
    let host = &cluster.master.host;
    host.ok("mkdir /run/bin");
    host.ok(&format!("cp {} /run/bin", bin("lvs-apply").display()));
    let fail = "mount -o bind,ro /etc/lvs /etc/lvs; echo no reload >&2; exit 1";
    let vrrpd = bin("vrrpd");
    host.script("/run/bin/vrrpd", &format!(r#"[ "$1" != reload ] && exec {} "$@"; {fail}"#, vrrpd.display()));

    let output = host.run(&format!("/run/bin/lvs-apply {BOTH_CANDIDATES}"));
    assert!(output.stderr.contains("no reload") && output.stderr.contains("cannot restore"), "{output}");

    host.ok("umount /etc/lvs");
    let output = host.run("lvs-apply -n");
    let command = output.stdout.lines().find_map(|line| Some(line.split_once("to finish it, run: ")?.1));
    host.ok(command.unwrap_or_else(|| panic!("no missing step: {output}")));
    assert_eq!(read_both(host, INSTALLED), read_both(host, CANDIDATES));
}
