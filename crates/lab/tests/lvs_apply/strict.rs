//! Each run asks for confirmations, and diagnoses the director after a change.

use lab::fixtures::example_cluster::FILE;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, SECONDS, wait};

use crate::cluster::{Cluster, Director};
use crate::files::{Files, NEW_VIP, Setup, VIP, append, edit};
use crate::run::lvs_apply;
use crate::web_server::{Condition, WebServer};

#[track_caller]
fn needs_confirmation(host: &Host, code: &str, text: &str) {
    lvs_apply(host, "", "refused").has_test("failed", code, text);
    lvs_apply(host, "--yes -n", "passed").has_test("note", code, text);
}

fn floating_ip() -> (Cluster, Director) {
    let files = Files::new(Setup::KeepalivedConf).with_services(&[]).with_vips(&[113, 114]);
    let mut cluster = Cluster::boot(files);
    cluster.start();
    let backup = cluster.start_backup();
    (cluster, backup)
}

#[test]
fn removal_and_unreachable_server_need_confirmation() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended).with_new_site());
    cluster.prepare_servers(NEW_VIP);
    cluster.start();
    let host = &cluster.master.host;
    cluster.files.with_services(&[VIP]).write(host);
    needs_confirmation(host, "removal", "the service 10.0.0.112:80");
    cluster.files.with_servers(&[1, 2, 9]).write(host);
    needs_confirmation(host, "vip-on-servers", "10.0.0.9");
    cluster.wait_for_service(NEW_VIP);
}

#[test]
fn service_is_deleted_only_on_request() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended).with_new_site());
    cluster.prepare_servers(NEW_VIP);
    cluster.start();
    let host = &cluster.master.host;
    cluster.files.with_services(&[VIP]).with_vips(&[VIP]).write(host);

    for command in ["lvs-apply", "lvs-apply --strict"] {
        let output = host.run(command);
        for text in ["CONFIRM", "the service 10.0.0.112:80", "--force"] {
            assert!(output.status == 1 && output.stdout.contains(text), "{text}: {output}");
        }
        cluster.wait_for_service(NEW_VIP);
    }

    lvs_apply(host, "--force", "applied").lists("diagnosis", &[r#""result":"ok""#]);
    assert!(!host.ok("ipvsctl -Sn").contains("10.0.0.112"));
}

#[test]
fn check_that_times_out_needs_confirmation_until_the_servers_are_down() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    for server in &cluster.servers {
        server.set(Condition::Overloaded);
    }
    cluster.wait_for_servers("timeouts", |server| server.checks.iter().any(|check| check.failed > 0));

    cluster.files.with_health_page("/ready").write(host);
    needs_confirmation(host, "server-state", "10.0.0.1:80 and 10.0.0.2:80 would go down");
    lvs_apply(host, "--yes", "applied").lists("diagnosis", &["as confirmed", "quorum-lost"]);

    cluster.prepare_servers(NEW_VIP);
    cluster.files.with_health_page("/ready").with_new_site().write(host);
    lvs_apply(host, "", "applied");
}

#[test]
fn new_service_may_be_confirmed_only_if_its_application_does_not_run() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    cluster.prepare_servers(NEW_VIP);
    cluster.files.with_new_site().write(host);
    edit(host, OPTIONS_FILE, "112:80/healthz", "112:80/helthz");
    cluster.leaves_alone("--yes", "refused").has_test("failed", "checks", "--force");

    cluster.files.write(host);
    append(host, RULES_FILE, "-A -t 10.0.0.111:81 -s rr\n");
    append(host, RULES_FILE, "-a -t 10.0.0.111:81 -r 10.0.0.1 -g\n");
    cluster.leaves_alone("", "refused").has_test("failed", "checks", "use --yes");
    cluster.without_failed_request(|| {
        lvs_apply(host, "--yes", "applied").lists("diagnosis", &["as confirmed", "10.0.0.1:81"]);
    });
}

#[test]
fn hashing_scheduler_needs_its_fallback_for_weight_0() {
    let mut cluster = Cluster::running(Setup::Recommended);
    cluster.add_server(3, &[VIP]);
    let host = &cluster.master.host;
    edit(host, RULES_FILE, "-s rr", "-s sh");
    lvs_apply(host, "", "applied");

    append(host, RULES_FILE, "-a -t 10.0.0.111:80 -r 10.0.0.3:80 -g -w 0\n");
    cluster.leaves_alone("--yes", "refused").has_test("failed", "checks", "hash to 10.0.0.3:80");
    edit(host, RULES_FILE, "-w 1", "-w 0");
    cluster.leaves_alone("--yes", "refused").has_test("failed", "checks", "hash to 10.0.0.1:80");
    edit(host, RULES_FILE, "-s sh", "-s sh -b sh-fallback");
    cluster.leaves_alone("-n", "passed");
}

#[test]
fn leaving_the_master_and_moving_a_vip_need_confirmation() {
    let (cluster, backup) = floating_ip();
    let host = &backup.host;
    for (new, cause) in [
        ("router_id 15", "VRID"),
        ("router_id 51\nadvert_int 2", "interval"),
        ("router_id 51\nauthentication {\nauth_type PASS\nauth_pass other\n}", "authentication"),
        ("router_id 51\nunicast_peer {\n10.0.0.99\n}", "unicast_peer"),
    ] {
        cluster.files.write(host);
        edit(host, FILE, "router_id 51", new);
        lvs_apply(host, "", "refused").has_test("failed", "election", cause);
    }
    cluster.files.with_vips(&[113]).write(host);
    needs_confirmation(host, "removal", "the VIP 10.0.0.114");
    append(host, FILE, "vrrp_instance VI_2 {\ninterface ens192\nvirtual_router_id 52\n");
    append(host, FILE, "virtual_ipaddress {\n10.0.0.114\n}\n}\n");
    needs_confirmation(host, "election", "from VI_1 to VI_2");
    lvs_apply(host, "--yes", "applied");
}

#[test]
fn own_address_is_a_vip_only_for_an_address_owner() {
    let (cluster, backup) = floating_ip();
    let files = cluster.files.with_vips(&[113, 114, 100]);
    files.write(&backup.host);
    lvs_apply(&backup.host, "", "refused").has_test("failed", "vip-unused", "another host has");
    cluster.refuses(&files, "vip-unused", "this director's own address");
    edit(&cluster.master.host, FILE, "nopreempt", "priority 255");
    cluster.leaves_alone("-n", "passed");
}

#[test]
fn failing_script_stops_on_the_backup_until_it_is_corrected() {
    let (cluster, backup) = floating_ip();
    let host = &backup.host;
    let _servers = [host, &cluster.master.host].map(|host| WebServer::start(host.clone()));
    edit(host, FILE, "vrrp_instance", "vrrp_script web {\nscript /bin/flase\n}\nvrrp_instance");
    edit(host, FILE, "nopreempt", "nopreempt\ntrack_script {\nweb\n}");
    lvs_apply(host, "--yes", "refused").has_test("failed", "script", "/bin/flase");

    edit(host, FILE, "flase", "false");
    let output = host.run("lvs-apply");
    for text in ["FAILED  [vrrp-fault]", "IS APPLIED", "Do not go on"] {
        assert!(output.status == 1 && output.stdout.contains(text), "{text}: {output}");
    }
    lvs_apply(host, "--yes", "unhealthy").lists("diagnosis", &["vrrp-fault"]);
    lvs_apply(host, "--force", "unchanged").lists("diagnosis", &["vrrp-fault"]);

    // The fault is old now, as on the standby of a database, until the script changes.
    edit(host, FILE, "10.0.0.114", "10.0.0.114\n10.0.0.115");
    edit(host, FILE, "nopreempt", "nopreempt\ngarp_master_refresh 60");
    lvs_apply(host, "", "applied").lists("diagnosis", &["also before", "vrrp-fault"]);
    edit(host, FILE, "/bin/false", "/bin/false\nrise 2");
    let output = host.run("lvs-apply");
    assert!(output.stdout.contains("FAILED  [vrrp-fault]"), "{output}");

    edit(host, FILE, "/bin/false", "/bin/true\nfall 30");
    lvs_apply(host, "", "applied").lists("diagnosis", &["not tested", "30 s"]);
    lvs_apply(host, "", "unchanged");
}

#[test]
fn interrupted_diagnosis_fails_and_can_be_repeated() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    edit(host, RULES_FILE, "-w 1", "-w 2");
    std::thread::scope(|scope| {
        scope.spawn(|| {
            cluster.master.daemons[0].wait_for_line("reloaded", 20 * SECONDS);
            lab::pause(2 * SECONDS);
            wait(SECONDS, "the interruption", || host.run("pkill -TERM -x lvs-apply").status == 0);
        });
        let output = host.run("lvs-apply");
        assert!(output.status == 1 && output.stdout.contains("the result is not tested"), "{output}");
    });
    lvs_apply(host, "", "unchanged").lists("diagnosis", &[r#""result":"ok""#]);
}
