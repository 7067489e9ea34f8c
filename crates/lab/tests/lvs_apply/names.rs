//! The host names in the rules are resolved at each load.

use std::net::Ipv4Addr;

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, SECONDS, wait};

use crate::cluster::Cluster;
use crate::editor::edit_with;
use crate::files::{Files, Setup, VIP, append, edit};
use crate::name_server::NameServer;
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
fn reload_takes_a_new_address_and_keeps_that_of_a_name_that_fails() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n10.0.0.2 web2.example\n");
    cluster.add_server(3, &[VIP]);
    cluster.start();

    host.write("/etc/hosts", "10.0.0.3 web2.example\n");
    let output = host.run("tcpcheck reload");
    assert!(output.status == 0 && output.to_string().contains("'web1.example' does not resolve"), "{output}");
    wait_for_table(&host, &cluster.files.with_servers(&[1, 3]).rules());

    host.write("/etc/hosts", "10.0.0.1 web1.example\n10.0.0.3 web2.example\n");
    host.ok("tcpcheck reload");
    host.write("/etc/hosts", "10.0.0.1 web1.example\n10.0.0.2 web2.example\n");
    lvs_apply(&host, "--yes", "applied");
    wait_for_table(&host, &cluster.files.rules());
}

#[test]
fn reload_refuses_a_name_that_has_never_had_an_address() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n10.0.0.2 web2.example\n");
    cluster.start();

    edit(&host, RULES_FILE, "web2", "web9");
    let output = host.run("tcpcheck reload");

    assert!(output.status != 0 && output.stderr.contains("'web9.example'"), "{output}");
    assert_eq!(host.ok("ipvsadm -Sn"), cluster.files.rules());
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

#[test]
fn drain_follows_the_name_through_a_reload_a_restart_and_a_boot() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n10.0.0.2 web2.example\n");
    cluster.add_server(3, &[VIP]);
    cluster.start();
    host.ok("tcpcheck drain 10.0.0.2");
    let move_to =
        |last: u8| host.write("/etc/hosts", &format!("10.0.0.1 web1.example\n10.0.0.{last} web2.example\n"));
    let drained =
        |last| cluster.files.with_servers(&[1, last]).rules().strip_suffix("1\n").unwrap().to_owned() + "0\n";
    let (at_2, at_3) = (drained(2), drained(3));

    move_to(3);
    lvs_apply(&host, "--yes", "applied");
    assert_eq!(host.ok("ipvsadm -Sn"), at_3);

    cluster.master.daemons.clear();
    move_to(2);
    cluster.master.start(Setup::Recommended);
    wait_for_table(&host, &at_2);

    wait(10 * SECONDS, "the stored drain", || host.read("/var/lib/lvs/drains.json").contains("10.0.0.2"));
    cluster.master.daemons.clear();
    assert_eq!(host.sh("rm -r /run/lvs && ipvsadm -C").status, 0);
    move_to(3);
    cluster.master.start(Setup::Recommended);
    wait_for_table(&host, &at_3);

    host.ok("tcpcheck resume 10.0.0.3");
    move_to(2);
    host.ok("tcpcheck reload");
    wait_for_table(&host, &cluster.files.rules());
}

#[test]
fn name_gets_the_first_ipv4_address_as_with_ipvsadm() {
    let (_cluster, host) = with_names("");
    let dns = NameServer::start(&host, "timeout:1");
    // The second address is nearer to the director.
    let addresses = vec![Ipv4Addr::new(192, 0, 2, 1), Ipv4Addr::new(10, 0, 0, 1)];
    dns.zone().addresses.insert("web1.example".to_owned(), addresses);
    host.write(RULES_FILE, "-A -t 10.0.0.111:80 -s rr\n-a -t 10.0.0.111:80 -r web1.example -g\n");

    for load in ["ipvsadm -R <", "ipvsctl -R <", "ipvsctl apply"] {
        let output = host.sh(&format!("ipvsadm -C; {load} {RULES_FILE} && ipvsadm -Sn"));
        assert!(output.stdout.contains("-r 192.0.2.1:80"), "{load}: {output}");
    }
    assert_eq!(dns.zone().other_questions, 0);
}

#[test]
fn slow_name_server_does_not_hide_a_new_address() {
    let (mut cluster, host) = with_names("10.0.0.1 web1.example\n");
    let dns = NameServer::start(&host, "timeout:5");
    let move_to =
        |last| dns.zone().addresses.insert("web2.example".to_owned(), vec![Ipv4Addr::new(10, 0, 0, last)]);
    move_to(2);
    cluster.add_server(3, &[VIP]);
    cluster.start();

    dns.zone().delay = 2 * SECONDS;
    move_to(3);

    assert_eq!(host.run("ipvsctl diff /etc/lvs/rules").status, 1);
    lvs_apply(&host, "--yes", "applied");
    wait_for_table(&host, &cluster.files.with_servers(&[1, 3]).rules());
}

/// Boots a director whose rules have 100 named servers, which are all addresses of the first real server.
fn with_many_names(resolver_options: &str) -> (Cluster, Host, NameServer) {
    let (cluster, host) = with_names("");
    let dns = NameServer::start(&host, resolver_options);
    let (mut rules, mut commands) = ("-A -t 10.0.0.111:80 -s rr\n".to_owned(), String::new());
    for n in 1..=100 {
        rules += &format!("-a -t 10.0.0.111:80 -r web{n}.example -g -w 1\n");
        commands += &format!("address add 10.0.1.{n}/16 dev ens192\n");
        dns.zone().addresses.insert(format!("web{n}.example"), vec![Ipv4Addr::new(10, 0, 1, n)]);
    }
    assert_eq!(cluster.servers[0].host.input("ip -batch -", &commands).status, 0);
    host.write(RULES_FILE, &rules);
    (cluster, host, dns)
}

/// The resolver gives up on a name only after 150 seconds, so a command that waited for even one would never finish here.
#[test]
fn silent_name_server_holds_up_no_command() {
    let (mut cluster, host, dns) = with_many_names("timeout:30 attempts:5");
    cluster.start();
    let table = host.ok("ipvsctl -Sn");
    let addresses = std::mem::take(&mut dns.zone().addresses);

    let output = host.run("tcpcheck reload");
    assert!(output.status == 0 && output.stderr.contains("99 other names"), "{output}");
    cluster.master.daemons.clear();
    cluster.start();
    assert_eq!(host.ok("ipvsctl -Sn"), table);

    edit_with(&host, r#"sed -i '/web1[.]/s/-w 1/-w 2/' "$1""#, "", "applied");
    let table = table.replacen("-w 1", "-w 2", 1);
    host.ok("ipvsctl -e -t 10.0.0.111:80 -r 10.0.1.2 -g -w 3");
    host.ok("ipvsctl save");
    let table = table.replacen("-w 1", "-w 3", 1);
    assert_eq!(host.ok("ipvsctl -Sn"), table);
    for command in ["tcpcheck check", "vrrpd reload --all", "ipvsctl diff /etc/lvs/rules"] {
        host.ok(command);
    }
    let report = host.run("lvs-doctor").stdout;
    assert!(report.contains("healthy") && !report.contains("no answer in time"), "{report}");

    // The name server returns with a new address.
    dns.zone().addresses = addresses;
    dns.zone().addresses.insert("web100.example".to_owned(), vec![Ipv4Addr::new(10, 0, 0, 2)]);
    wait(200 * SECONDS, "the new address", || {
        host.tcpcheck_status().services[0]
            .servers
            .iter()
            .any(|server| server.address.to_string().starts_with("10.0.0.2"))
    });
}

#[test]
fn boot_with_a_silent_name_server_starts_with_the_other_servers() {
    let (mut cluster, host, dns) = with_many_names("timeout:30 attempts:5");
    dns.zone().addresses.retain(|name, _| name == "web100.example");

    cluster.start();

    assert_eq!(
        host.ok("ipvsctl -Sn"),
        "-A -t 10.0.0.111:80 -s rr\n-a -t 10.0.0.111:80 -r 10.0.1.100:80 -g -w 1\n"
    );
}
