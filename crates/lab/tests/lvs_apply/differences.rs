//! Every difference is shown, and only what was tested is applied.

use std::net::TcpStream;

use lab::fixtures::example_cluster::FILE;
use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units::OPTIONS_FILE;
use lab::{Host, SECONDS, wait};

use crate::cluster::Cluster;
use crate::files::{Files, Setup, VIP, edit};
use crate::run::{apply_twice, lvs_apply};

#[test]
fn settings_are_named_beside_each_other() {
    let cluster = Cluster::running(Setup::KeepalivedConf);
    let host = &cluster.master.host;
    edit(host, FILE, "vrrp_instance", "vrrp_script web {\nscript \"/bin/true secret\"\n}\nvrrp_instance");
    edit(host, FILE, "router_id 51", "router_id 15\npriority 90\ntrack_script {\nweb\n}");
    edit(host, FILE, "lb_algo rr", "lb_algo sh\npersistence_timeout 60\nsorry_server 127.0.0.1 80");
    let named = [
        "instance VI_1: VRID 51 to 15",
        "instance VI_1: priority 100 to 90",
        "instance VI_1: tracked scripts none to web (/bin/true, weight 0)",
        "service 10.0.0.111:80: scheduler rr to sh",
        "service 10.0.0.111:80: persistence off to 60 s",
        "service 10.0.0.111:80: sorry server none to 127.0.0.1:80 by direct routing",
    ];
    let run = cluster.leaves_alone("-n --yes", "passed");
    assert_eq!(run.has_test("note", "not-tested", "the new scheduler").changes(), named);

    edit(host, FILE, "nopreempt", "nopreempt\ngarp_master_delay 7");
    edit(host, FILE, "delay_loop 1", "delay_loop 1\nquorum 2");
    edit(host, FILE, "HTTP_GET {", "uthreshold 9\nHTTP_GET {");
    let run = cluster.leaves_alone("-n --yes", "passed");
    for subject in ["instance VI_1", "service 10.0.0.111:80", "server 10.0.0.1:80"] {
        let text = format!("other settings of {subject}");
        run.lists("changes", &[&text]).has_test("note", "not-tested", &text);
    }
}

#[test]
fn options_and_unsaved_edits_are_shown() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    edit(host, RULES_FILE, "-w 1", "-w 2");
    edit(host, OPTIONS_FILE, "--timeout 1s", "--timeout 1s --fail-open");
    let expected = ["server 10.0.0.1:80 of 10.0.0.111:80: weight 1 to 2", "--fail-open off to on"];
    assert_eq!(apply_twice(host).changes(), expected);

    host.ok("ipvsctl -d -t 10.0.0.111:80 -r 10.0.0.2:80");
    wait(10 * SECONDS, "the unsaved edit", || host.tcpcheck_status().unsaved_changes == Some(1));
    assert_eq!(lvs_apply(host, "", "unchanged").changes(), [""; 0]);
    let text = host.ok("lvs-apply");
    assert!(text.contains("Nothing has changed.\n") && text.contains("-r 10.0.0.2:80"), "{text}");
    host.ok(text.split_once("to drop them: ").expect("a command").1.trim());
    assert!(host.ok("lvs-apply").ends_with("\nNothing has changed.\n"));

    // Dropping an edit applies no other change.
    host.ok("ipvsctl -d -t 10.0.0.111:80 -r 10.0.0.2:80");
    edit(host, OPTIONS_FILE, " --fail-open", "");
    let text = host.ok("lvs-apply -n");
    host.ok(text.split_once("to drop them: ").expect("a command").1.lines().next().expect("a line"));
    wait(10 * SECONDS, "the saved table", || host.tcpcheck_status().unsaved_changes == Some(0));
    assert_eq!(lvs_apply(host, "-n", "passed").changes(), ["--fail-open on to off"]);
}

#[test]
fn changed_password_and_key_files_are_applied() {
    let signing = "nopreempt\nauth_hmac {\nkey 1 file:/etc/lvs/secret\nactive_key 1\n}";
    for (setup, path, old, new, instance) in [
        (
            Setup::Recommended,
            OPTIONS_FILE,
            "--vrid 51",
            "--vrid 51 --password-file /etc/lvs/secret",
            "vrid-51",
        ),
        (Setup::KeepalivedConf, FILE, "nopreempt", signing, "VI_1"),
    ] {
        let mut cluster = Cluster::boot(Files::new(setup));
        let write_secret = |host: &Host, byte: &str| {
            host.write("/etc/lvs/secret", &format!("hex:{}\n", byte.repeat(32)));
            host.ok("chmod 600 /etc/lvs/secret");
        };
        write_secret(&cluster.master.host, "a1");
        edit(&cluster.master.host, path, old, new);
        cluster.start();

        let host = &cluster.master.host;
        lvs_apply(host, "", "unchanged");
        write_secret(host, "b2");
        assert_eq!(apply_twice(host).changes(), [format!("other settings of instance {instance}")]);
    }
}

#[test]
fn dry_run_fails_if_the_reload_would() {
    for (setup, path, old, new, error) in [
        (Setup::Recommended, RULES_FILE, "-s rr", "-s wrrr", "wrrr"),
        (Setup::DropIn, FILE, "connect_timeout 1\n}\n", "connect_timeout 1\n", "missing-brace"),
    ] {
        let cluster = Cluster::running(setup);
        edit(&cluster.master.host, path, old, new);
        for options in ["-n", "--yes"] {
            cluster.leaves_alone(options, "failed").lists("errors", &["the reload would fail", error]);
        }
        assert_eq!(cluster.master.host.run("vrrpd reload --all").status, 1);
    }
}

#[test]
fn edit_during_the_tests_is_not_applied() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    // This server is switched off, so its tests take seconds.
    cluster.files.with_servers(&[1, 2, 9]).write(host);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            wait(10 * SECONDS, "the probe", || host.run("pgrep -x rs-prep").status == 0);
            edit(host, RULES_FILE, "-w 1", "-w 0");
        });
        cluster.leaves_alone("--force", "failed").lists("errors", &["changed during the tests"]);
    });
}

#[test]
fn open_connections_and_an_old_drain_are_named_with_their_commands() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    let service = cluster.files.setup.endpoint(VIP);
    let connect = || cluster.client.on_net(|| TcpStream::connect(service)).expect("a connection");
    let one_per_server = [connect(), connect()];

    cluster.files.with_servers(&[2]).write(host);
    let run = lvs_apply(host, "-n", "passed");
    run.has_test("note", "removal", "deleting 10.0.0.1:80 breaks 1 open connection");
    drop(one_per_server);
    // The evacuation waits until the entry of the closed connection has expired.
    let drain = host.run_for(run.advised_command(), 300 * SECONDS);
    assert_eq!(drain.status, 0, "{drain}");
    lvs_apply(host, "", "applied");

    cluster.files.write(host);
    let run = lvs_apply(host, "", "applied");
    run.has_test("note", "server-state", "10.0.0.1:80 is still drained");
    host.ok(&["sh", "-c", run.advised_command()]);
    cluster.wait_for_servers("the end of the drain", |server| !server.drained);
}

#[test]
fn removed_connection_sync_is_named() {
    let cluster = Cluster::running(Setup::Recommended);
    edit(&cluster.master.host, OPTIONS_FILE, "--vrid 51", "--vrid 51 --no-sync-connections");
    let run = cluster.leaves_alone("-n", "passed");
    run.lists("changes", &["removed", "connection sync"]).has_test("note", "removal", "connection sync");
}

#[test]
fn dropping_the_options_that_are_defaults_removes_no_safeguard() {
    let mut cluster = Cluster::boot(Files::new(Setup::Recommended));
    let host = &cluster.master.host.clone();
    edit(host, OPTIONS_FILE, "--rules", "--via vip --interval 1s --share-drains --rules");
    edit(host, OPTIONS_FILE, "--vrid 51", "--vrid 51 --nopreempt --follow-checks --sync-connections");
    cluster.start();

    cluster.files.write(host);
    let run = lvs_apply(host, "-n", "passed");

    let is_false = |change: &&str| change.contains("connection sync") || change.contains("on to off");
    assert!(!run.changes().iter().any(is_false), "{:?}", run.changes());
}

#[test]
fn suspect_after_without_effect_is_named() {
    let cluster = Cluster::running(Setup::Recommended);
    let host = &cluster.master.host;
    let is_named = || host.run("lvs-apply -n").to_string().contains("--suspect-after has no effect");
    edit(host, OPTIONS_FILE, "--rules", "--suspect-after 500ms --rules");
    let (options, rules) = (host.read(OPTIONS_FILE), host.read(RULES_FILE));
    assert!(!is_named());

    for (path, old, new) in [
        (OPTIONS_FILE, " --check http://10.0.0.111:80/healthz", ""),
        (OPTIONS_FILE, "500ms", "2s"),
        (RULES_FILE, "-s rr", "-s sh"),
        (
            RULES_FILE,
            "rr\n-a -t 10.0.0.111:80 -r 10.0.0.1:80 -g -w 1",
            "wrr\n-a -t 10.0.0.111:80 -r 10.0.0.1:80 -g -w 3",
        ),
    ] {
        edit(host, path, old, new);
        assert!(is_named(), "{old:?} to {new:?}: {}", host.run("lvs-apply -n"));
        host.write(OPTIONS_FILE, &options);
        host.write(RULES_FILE, &rules);
    }
}
