//! Each command that lvs-apply prints can be pasted: it ends its finding, and undoes nobody's work.
//!
//! `differences` runs those that drain, resume and drop unsaved edits, and `installation` those that go back or finish.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::{Host, Output};

use crate::cluster::Cluster;
use crate::editor::{EDIT, NEW_WEIGHT};
use crate::files::{BOTH_CANDIDATES, CANDIDATES, NEW_VIP, Setup, VIP, append, leaves_etc_alone};
use crate::run::lvs_apply;

/// Returns the command that follows `introduction` in the output.
#[track_caller]
fn hint(output: &Output, introduction: &str) -> String {
    let text = format!("{}{}", output.stdout, output.stderr);
    let command = text.lines().find_map(|line| Some(line.split_once(&format!("{introduction}: "))?.1));
    assert!(command.is_some(), "no hint '{introduction}': {output}");
    command.unwrap_or_default().to_owned()
}

#[track_caller]
fn paste(host: &Host, command: &str) -> Output {
    let output = host.sh(&format!("export EDITOR=/run/editor; {command}"));
    assert_eq!(output.status, 0, "{output}");
    output
}

#[test]
fn conflict_leads_to_a_new_edit_that_keeps_the_other_change() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.script("/run/editor", &format!("{NEW_WEIGHT}; echo '# theirs' >>{RULES_FILE}"));
    let conflict = host.run(EDIT);

    host.script("/run/editor", NEW_WEIGHT);
    paste(host, &hint(&conflict, "on the new file"));

    assert_eq!(host.read(RULES_FILE), cluster.files.rules().replace("-w 1", "-w 2") + "# theirs\n");
}

#[test]
fn kept_copy_is_applied_only_until_someone_else_changes_the_file() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.script("/run/editor", NEW_WEIGHT);
    let first = hint(&host.run(&format!("{EDIT} -n")), "to go on");
    host.script("/run/editor", r#"sed -i 's/-s rr/-s wrr/' "$1""#);
    let second = hint(&host.run(&format!("{EDIT} -n")), "to go on");

    paste(host, &first);
    paste(host, &first);
    let refusal = leaves_etc_alone(host, || host.run(&second));
    assert_eq!(refusal.status, 1, "{refusal}");

    paste(host, &hint(&refusal, "on the new file"));
    assert_eq!(host.read(RULES_FILE), cluster.files.rules().replace("-w 1", "-w 2").replace("rr", "wrr"));
}

#[test]
fn kept_copy_can_be_corrected_after_its_installation() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    host.script("/run/editor", NEW_WEIGHT);
    let dry_run = host.run(&format!("{EDIT} -n"));
    let command = hint(&dry_run, "to go on");
    paste(host, &command);

    append(host, command.split(' ').find(|word| word.ends_with("/rules")).unwrap_or_default(), "# again\n");
    paste(host, &command);

    assert_eq!(host.read(RULES_FILE), cluster.files.rules().replace("-w 1", "-w 2") + "# again\n");
}

#[test]
fn new_vip_is_prepared_applied_and_retired_with_the_printed_commands() {
    let cluster = Cluster::running(Setup::Recommended);
    let backup = cluster.start_backup();
    let (master, backup) = (&cluster.master.host, &backup.host);
    for host in [master, backup] {
        cluster.files.with_new_site().write_to(host, CANDIDATES);
    }
    let apply = format!("lvs-apply {BOTH_CANDIDATES}");

    let refusal = backup.run(&apply);
    for server in &cluster.servers {
        server.host.sh(&hint(&refusal, "run"));
    }
    let applied = paste(backup, &hint(&refusal, "once that is corrected"));
    assert!(applied.stdout.ends_with("Applied here. Now change 10.0.0.100.\n"), "{applied}");
    let halfway = backup.run("lvs-doctor");
    assert!(halfway.stdout.contains("10.0.0.100 lacks the VIP 10.0.0.112 so far"), "{halfway}");
    assert!(halfway.stdout.contains("on 10.0.0.100: lvs-apply --edit both"), "{halfway}");

    assert!(paste(master, &apply).stdout.ends_with("\nApplied.\n"));
    cluster.wait_for_service(NEW_VIP);

    cluster.files.write_to(backup, CANDIDATES);
    paste(backup, &hint(&backup.run(&apply), "what you meant"));
    assert_eq!(backup.read(RULES_FILE), cluster.files.rules());
}

#[test]
fn unsaved_edit_is_kept_without_losing_the_comments() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    append(host, RULES_FILE, "# web\n");
    host.ok("ipvsctl -e -t 10.0.0.111:80 -r 10.0.0.2:80 -g -w 5");
    host.script("/run/editor", r#"sed -i 's/^#unsaved: -/-/' "$1""#);

    paste(host, &hint(&host.run("lvs-apply"), "to keep them"));

    assert!(host.ok("lvs-apply").ends_with("\nNothing has changed.\n"));
    assert!(host.read(RULES_FILE).contains("# web") && host.ok("ipvsctl -Sn").contains("-w 5"));
}

#[test]
fn firewall_is_opened_for_all_new_ports_before_the_installation() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    if host.run("iptables-legacy -S").status != 0 {
        return lab::skip("this kernel lacks iptables");
    }
    host.ok("ln -sf /usr/sbin/iptables-legacy /etc/alternatives/iptables");
    cluster.prepare_servers(NEW_VIP);
    cluster.prepare_servers(113);
    let vips = [VIP, NEW_VIP, 113];
    cluster.files.with_vips(&vips).with_services(&vips).write_to(host, CANDIDATES);
    for rule in ["-s 203.0.113.9 -j DROP", "! -d 10.0.0.112/31 -j ACCEPT", "-j DROP"] {
        host.ok(&format!("iptables -A INPUT {rule}"));
    }

    let run = leaves_etc_alone(host, || lvs_apply(host, BOTH_CANDIDATES, "refused"));
    run.has_test("failed", "firewall", "10.0.0.112:80").has_test("failed", "firewall", "10.0.0.113:80");

    let command =
        run.advised_command().replace("TOOL", "iptables").replace("DIRECTOR...", "10.0.0.100 10.0.0.101");
    paste(host, &paste(host, &command).stdout);
    let rules = host.ok("iptables -S INPUT");
    assert!(rules.find("203.0.113.9") < rules.find("--dport 80 -j ACCEPT"), "{rules}");

    lvs_apply(host, BOTH_CANDIDATES, "applied");
    cluster.wait_for_service(NEW_VIP);
}

#[test]
fn input_without_rules_does_not_blame_the_installed_file() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;

    let output = leaves_etc_alone(host, || host.input("lvs-apply --rules -", "# from the inventory\n"));

    assert!(output.status == 2 && output.stderr.contains("/rules has no rules"), "{output}");
    assert!(!output.stderr.contains(RULES_FILE) && !output.stderr.contains("save"), "{output}");
}
