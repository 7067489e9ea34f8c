//! `--rules` and `--options` give the verdicts of `--strict`, and install only what has passed.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, SECONDS, wait};

use crate::cluster::Cluster;
use crate::files::{
    BOOT_FILES, BOTH_CANDIDATES, CANDIDATES, Files, INSTALLED, Paths, Setup, VIP, edit, leaves_etc_alone,
    read_both,
};
use crate::run::{Run, lvs_apply, repeat_tests, with_status};

/// If this variable is set, [`lvs_apply`] passes the files that a test has edited in place to `--rules` and `--options`.
pub(crate) const VARIABLE: &str = "LVS_LAB_APPLY_CANDIDATES";

fn copy_both(host: &Host, from: Paths, to: Paths) {
    for (from, to) in from.into_iter().zip(to) {
        host.write(to, &host.read(from));
    }
}

/// Takes the edited files out of /etc, and gives them to the new forms. Afterwards, /etc has them again.
///
/// Returns `None` if the caller must still do its own run.
#[track_caller]
pub(crate) fn repeat_run(host: &Host, options: &str, status: &str) -> Option<Run> {
    if status == "unchanged" || host.try_read(RULES_FILE).is_none() {
        return None;
    }

    // Candidates need more confirmations, so each run has that option.
    let options = options.replace("--yes", "");
    copy_both(host, INSTALLED, CANDIDATES);
    copy_both(host, BOOT_FILES, INSTALLED);

    let run =
        || with_status(host.run(&format!("lvs-apply --json {BOTH_CANDIDATES} --yes {options}")), status);
    if status == "applied" {
        let run = run();
        assert_eq!(read_both(host, INSTALLED), read_both(host, CANDIDATES));
        return Some(run);
    }

    let run = leaves_etc_alone(host, run);
    copy_both(host, CANDIDATES, INSTALLED);
    Some(run)
}

/// The first of the skipped tests needs a kernel with iptables. The others use a keepalived.conf.
#[test]
fn every_correct_change_passes() {
    let skipped = ["nat_firewall_marks", "drop_in", "tests_that_cannot_run", "active_active"];
    repeat_tests(VARIABLE, &["correct_changes::"], &skipped);
}

#[test]
fn every_slip_is_refused() {
    repeat_tests(VARIABLE, &["slips::recommended_setup", "slips::ipv6", "obstacles::force_does_not"], &[]);
}

#[test]
fn truncated_or_empty_input_installs_nothing() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    let pipe = |option: &str, text: &str, status: &str| {
        with_status(host.input(&format!("lvs-apply --json {option} -"), text), status)
    };
    let (rules, options) = (cluster.files.rules(), cluster.files.options());
    let before_last_line = &rules[..rules.rfind("-a").expect("a server")];

    leaves_etc_alone(host, || {
        pipe("--rules", "", "invalid").lists("errors", &["empty"]);
        pipe("--options", "\n", "invalid").lists("errors", &["empty"]);
        pipe("--rules", before_last_line, "refused").has_test("failed", "removal", "is it complete?");
        // What remains of the last line is valid, and means the same.
        pipe("--rules", &rules[..rules.len() - " -w 1\n".len()], "refused")
            .has_test("failed", "removal", "newline");
        pipe("--rules", &rules[..rules.len() - 2], "invalid");
        pipe("--options", &options[..options.len() - 3], "refused").has_test("failed", "removal", "newline");
    });

    pipe("--rules", &rules.replace("-w 1", "-w 2"), "applied");
    assert_eq!(host.read(RULES_FILE), rules.replace("-w 1", "-w 2"));
}

#[test]
fn deleting_a_busy_server_needs_confirmation_also_on_the_backup() {
    let cluster = Cluster::running(Setup::Recommended);
    let backup = cluster.start_backup();
    let _connections = cluster.open_connections();
    wait(30 * SECONDS, "synchronized entries", || {
        backup.host.ok("ipvsctl -Lnc").matches("ESTABLISHED").count() >= 2
    });

    for host in [&backup.host, &cluster.master.host] {
        cluster.files.with_servers(&[1]).write_to(host, CANDIDATES);
        leaves_etc_alone(host, || {
            let run = lvs_apply(host, "--rules /run/new-rules", "refused");
            run.has_test("failed", "removal", "tcpcheck drain 10.0.0.2:80 --evacuate");
        });
    }

    lvs_apply(&backup.host, "--rules /run/new-rules --strict --yes", "applied");
    assert!(!backup.host.ok("ipvsctl -Sn").contains("10.0.0.2:80"));
}

#[test]
fn files_that_need_a_start_or_a_restart_are_installed_once_they_pass() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host.clone();
    host.ok(&format!("rm -r /etc/lvs {OPTIONS_FILE}"));
    host.write("/etc/hostname", "director\n");
    cluster.files.with_health_page("/helthz").write_to(host, CANDIDATES);
    leaves_etc_alone(host, || lvs_apply(host, BOTH_CANDIDATES, "refused"));

    cluster.files.write_to(host, CANDIDATES);
    lvs_apply(host, BOTH_CANDIDATES, "installed").lists("obstacles", &["tcpcheck is not running"]);
    assert_eq!(read_both(host, INSTALLED), read_both(host, CANDIDATES));
    cluster.start();
    cluster.wait_for_service(VIP);

    edit(host, CANDIDATES[1], "--rules", "--metrics-listen 127.0.0.1:9100 --rules");
    cluster.leaves_alone(BOTH_CANDIDATES, "refused").lists("obstacles", &["restart tcpcheck"]);
    assert_eq!(read_both(host, INSTALLED), read_both(host, CANDIDATES));
}

#[test]
fn host_with_a_keepalived_conf_is_refused() {
    for setup in [Setup::KeepalivedConf, Setup::DropIn] {
        let cluster = Cluster::running(setup);
        let host = &cluster.master.host;
        Files::new(Setup::Recommended).write_to(host, CANDIDATES);

        for form in ["--edit", "--rules /run/new-rules", BOTH_CANDIDATES] {
            let run = leaves_etc_alone(host, || cluster.leaves_alone(form, "failed"));
            run.lists("errors", &["keepalived.conf", "run 'lvs-apply'"]);
        }
    }
}

#[test]
fn check_that_would_become_unused_is_refused_before_the_installation() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host.clone();
    edit(host, OPTIONS_FILE, "--rules", "--check 10.0.0.99:80=ping:// --rules");
    cluster.start();
    copy_both(host, INSTALLED, CANDIDATES);

    edit(host, CANDIDATES[1], ":80/healthz", ":8080/healthz");
    leaves_etc_alone(host, || cluster.leaves_alone(BOTH_CANDIDATES, "refused"))
        .has_test("failed", "checks", ":8080");

    // The check that was unused before stops nothing.
    edit(host, CANDIDATES[1], ":8080/healthz", ":80/ready");
    lvs_apply(host, BOTH_CANDIDATES, "applied");
}

#[test]
fn setting_of_one_service_is_named_and_must_have_its_service() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    copy_both(host, INSTALLED, CANDIDATES);

    edit(host, CANDIDATES[1], "--rules", "--timeout 10.0.0.111:81=8s --rules");
    leaves_etc_alone(host, || cluster.leaves_alone(BOTH_CANDIDATES, "refused")).has_test(
        "failed",
        "checks",
        "--timeout 10.0.0.111:81=8s",
    );

    edit(host, CANDIDATES[1], ":81=8s", ":80=8s --timeout 10.0.0.111:80/tcp=9s");
    leaves_etc_alone(host, || cluster.leaves_alone(BOTH_CANDIDATES, "invalid"));

    edit(host, CANDIDATES[1], "--timeout 10.0.0.111:80/tcp=9s", "--reset-after 10.0.0.111:80=0");
    lvs_apply(host, BOTH_CANDIDATES, "applied")
        .lists("changes", &["--reset-after of 10.0.0.111:80 unset to 0"]);
    let options = host.tcpcheck_status().compared.expect("the compared options").check_options;
    assert!(options.contains(&"--timeout=10.0.0.111:80=8s".to_owned()), "{options:?}");
}

#[test]
fn dry_run_names_a_file_that_differs_only_in_comments() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.write(CANDIDATES[0], &format!("# web\n{}", cluster.files.rules()));

    leaves_etc_alone(host, || lvs_apply(host, "-n --rules /run/new-rules", "unchanged"))
        .lists("would_install", &[RULES_FILE]);
}
