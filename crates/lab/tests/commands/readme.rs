//! The commands of the README and the manual's deployment, with live clients.

use lab::fixtures::example_cluster::{ExampleCluster, FILE, Side};
use lab::fixtures::manual::{block, follow, strict_shell};
use lab::fixtures::readme_setup::{
    DIRECTOR_BLOCK, FAST_RECIPE, RULES_FILE, SERVER_BLOCK, add_server_command,
};
use lab::fixtures::units::OPTIONS_FILE;
use lab::{SECONDS, wait};

use crate::example_scripts::{assert_lossless, expect_servers};

#[test]
fn readme_builds_a_cluster_and_deploys_without_loss() {
    let deploy = block("operating#deploy-to-the-real-servers:2");
    let list_failed = block("scripting#exit-statuses-and-json:1");
    let cluster = ExampleCluster::new(Side::Ours);
    let mut servers = [108, 109, 110].map(|last| cluster.real_server(last));
    for server in &servers {
        follow(&server.host, &format!("rm {FILE}\n{}", block(SERVER_BLOCK)));
    }
    let [master, backup] = [100, 101].map(|last| cluster.director(last));
    // The lab's servers have no TLS. packaging/tests/recommended runs the check against nginx.
    let on_director = block(DIRECTOR_BLOCK).replace("--check https://192.168.15.111/healthz", "");
    let script = format!("rm {FILE}\n{on_director}");
    let _on_master = follow(&master.host, &script);
    master.wait_for_vip(20 * SECONDS);
    let _on_backup = follow(&backup.host, &script);
    let client = cluster.start_client(443, 10);
    expect_servers(&client, &["r109", "r110"]);

    for director in [&backup, &master] {
        follow(&director.host, &add_server_command());
    }
    expect_servers(&client, &["r108", "r109", "r110"]);

    master.host.ok("mkfifo /run/stopped");
    master.host.script("/etc/update", "echo updating $1; cat /run/stopped");
    let deployment = master.host.spawn(&["bash", "-ec", &format!("cd /etc\n{deploy}")]);
    for (server, address) in servers.iter_mut().zip(["192.168.15.108", "192.168.15.109", "192.168.15.110"]) {
        deployment.wait_for_line(&format!("updating {address}"), 30 * SECONDS);
        server.kill_service();
        master.host.sh(": >/run/stopped");
        wait(60 * SECONDS, "jq to list the server", || {
            lab::pause(SECONDS);
            master.host.ok(&strict_shell(&list_failed)) == format!("{address}:443\n")
        });
        server.serve();
    }
    assert_eq!(deployment.wait_for_exit(30 * SECONDS), 0, "{}", deployment.log());
    for (old, new) in [(&master, &backup), (&backup, &master)] {
        follow(&old.host, &block("README#fail-over:1"));
        assert!(new.holds_vip() && !old.holds_vip());
    }
    expect_servers(&client, &["r108", "r109", "r110"]);
    assert_lossless(&client);

    assert_ne!(servers[0].host.run(&strict_shell(&list_failed)).status, 0, "that host has no daemon");

    master.host.power_off();
    backup.wait_for_vip(20 * SECONDS);
    expect_servers(&client, &["r108", "r109", "r110"]);
}

#[test]
fn fast_recipe_stops_at_its_first_failure() {
    let host = lab::Lab::new().host("director", &["192.168.15.100/21"]);
    // `lvs-apply` fails on this edit, as it does on a kernel without mh.
    host.ok("mkdir -p /etc/lvs");
    host.write(RULES_FILE, "-A -t 192.168.15.111:443 -s rr\n");
    host.write(OPTIONS_FILE, &format!("TCPCHECK_OPTIONS=\"--rules {RULES_FILE}\"\n"));
    assert_ne!(host.sh(&format!("EDITOR='sed -i s/:443/:mistake/' {}", *FAST_RECIPE)).status, 0);
    assert_eq!(host.try_read("/etc/sysctl.d/90-lvs-director.conf"), None);
}
