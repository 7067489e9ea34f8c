//! The host names in the rules are resolved at each load.

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, SECONDS, wait};

use crate::cluster::Cluster;
use crate::files::{Files, Setup, VIP, append, edit};
use crate::run::lvs_apply;

const RULES: &str = "-A -t 10.0.0.111:http -s rr
-a -t 10.0.0.111:http -r web1.example -g
-a -t 10.0.0.111:http -r web2.example -g
";

/// Boots a director on which only the names in `hosts` resolve.
fn with_names(hosts: &str) -> (Cluster, Host) {
    let cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = cluster.master.host.clone();
    host.write("/etc/nsswitch.conf", "hosts: files\n");
    host.write("/etc/hosts", hosts);
    host.write(RULES_FILE, RULES);
    (cluster, host)
}

#[track_caller]
fn wait_for_table(host: &Host, rules: &str) {
    wait(20 * SECONDS, rules, || host.ok("ipvsadm -Sn") == rules);
}

#[test]
fn reload_takes_a_new_address_and_refuses_a_name_that_fails() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n10.0.0.2 web2.example\n");
    cluster.add_server(3, &[VIP]);
    cluster.start();

    host.write("/etc/hosts", "10.0.0.3 web2.example\n");
    let output = host.run("tcpcheck reload");
    assert!(output.status != 0 && output.stderr.contains("'web1.example'"), "{output}");
    assert_eq!(host.ok("ipvsadm -Sn"), cluster.files.rules());

    append(&host, "/etc/hosts", "10.0.0.1 web1.example\n");
    lvs_apply(&host, "--strict", "applied");
    wait_for_table(&host, &cluster.files.with_servers(&[1, 3]).rules());
}

#[test]
fn other_spelling_of_the_table_is_no_changed_file() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n10.0.0.2 web2.example\n");
    cluster.files.write(&host);
    cluster.start();
    host.write("/run/new-rules", RULES);

    lvs_apply(&host, "--rules /run/new-rules", "unchanged");

    assert!(!host.run("lvs-doctor").stdout.contains("config-changed"));
}

#[test]
fn boot_without_dns_adds_each_server_later_and_keeps_unsaved_edits() {
    let (mut cluster, host) = with_names("");
    cluster.master.start(Setup::Recommended);

    host.write("/etc/hosts", "10.0.0.1 web1.example\n");
    wait_for_table(&host, &cluster.files.with_servers(&[1]).rules());

    host.ok("ipvsctl -e -t 10.0.0.111:80 -r 10.0.0.1:80 -g -w 5");
    append(&host, "/etc/hosts", "10.0.0.2 web2.example\n");
    wait_for_table(&host, &cluster.files.rules().replacen("-w 1", "-w 5", 1));

    assert_eq!(host.tcpcheck_status().unsaved_changes, Some(1));
    cluster.wait_for_service(VIP);
}

#[test]
fn table_without_a_running_table_is_completed_too() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n");
    edit(&host, OPTIONS_FILE, "--rules", "--config");
    cluster.start();

    append(&host, "/etc/hosts", "10.0.0.2 web2.example\n");

    wait_for_table(&host, &cluster.files.rules());
}

#[test]
fn start_without_any_resolved_rule_exits_so_that_systemd_repeats_it() {
    let (_cluster, host) = with_names("");

    for (vip, status) in [("vip.example", 1), ("10.0.0.1111", 2)] {
        host.write(RULES_FILE, &format!("-A -t {vip}:80 -s rr\n"));
        let output = host.run(&format!("tcpcheck watch --rules {RULES_FILE}"));
        assert_eq!(output.status, status, "{output}");
    }
}

#[test]
fn new_address_keeps_the_unsaved_edits_at_a_reload_and_a_restart() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n10.0.0.2 web2.example\n");
    cluster.add_server(3, &[VIP]);
    cluster.start();
    let with_edit = |servers: &[u8]| cluster.files.with_servers(servers).rules().replacen("-w 1", "-w 0", 1);
    let (moved, back) = (with_edit(&[1, 3]), with_edit(&[1, 2]));
    host.ok("ipvsctl -e -t 10.0.0.111:80 -r 10.0.0.1:80 -g -w 0");

    host.write("/etc/hosts", "10.0.0.1 web1.example\n10.0.0.3 web2.example\n");
    host.ok("tcpcheck reload");
    assert_eq!(host.ok("ipvsctl -Sn"), moved);

    host.write("/etc/hosts", "10.0.0.1 web1.example\n");
    cluster.master.daemons.clear();
    cluster.master.start(Setup::Recommended);
    assert_eq!(host.ok("ipvsctl -Sn"), moved);

    append(&host, "/etc/hosts", "10.0.0.2 web2.example\n");
    wait(20 * SECONDS, "the new address", || host.ok("ipvsctl -Sn") == back);
    assert_eq!(host.tcpcheck_status().unsaved_changes, Some(1));
}
