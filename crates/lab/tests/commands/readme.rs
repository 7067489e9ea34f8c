//! The commands of the README, with live clients.

use lab::fixtures::example_cluster::{ExampleCluster, FILE, Side};
use lab::{SECONDS, wait};

use crate::example_scripts::{assert_lossless, expect_servers};

pub(crate) fn blocks() -> Vec<&'static str> {
    let parts = include_str!("../../../../README.md").split("```");
    parts.filter_map(|part| part.strip_prefix("bash\n")).collect()
}

/// Runs the daemons as their units do, because these hosts have no systemd.
pub(crate) const SYSTEMCTL: &str = "systemctl() {
    [ $1 = start ] || return 0
    . /etc/default/lvs-tools
    tcpcheck watch --ipvs $TCPCHECK_OPTIONS &
    vrrpd $VRRPD_OPTIONS
}";

#[test]
fn readme_builds_a_cluster_and_deploys_without_loss() {
    let [_build, on_server, on_director, _verify, add_server, deploy, list_failed] =
        blocks().try_into().expect("seven blocks");
    let cluster = ExampleCluster::new(Side::Ours);
    let mut servers = [108, 109, 110].map(|last| cluster.real_server(last));
    for server in &servers {
        server.host.ok(&["bash", "-ec", &format!("rm {FILE}\n{on_server}")]);
    }
    let [master, backup] = [100, 101].map(|last| cluster.director(last));
    // The lab's servers have no TLS. packaging/tests/recommended runs the check against nginx.
    let on_director = on_director.replace("--check https://192.168.15.111/healthz", "");
    let script = format!("rm {FILE}\n{SYSTEMCTL}\n{on_director}");
    let _on_master = master.host.spawn(&["bash", "-ec", &script]);
    master.wait_for_vip(20 * SECONDS);
    let _on_backup = backup.host.spawn(&["bash", "-ec", &script]);
    let client = cluster.start_client(443, 10);
    expect_servers(&client, &["r109", "r110"]);

    for director in [&backup, &master] {
        director.host.ok(&["bash", "-ec", add_server]);
    }
    expect_servers(&client, &["r108", "r109", "r110"]);

    master.host.ok("mkfifo /run/stopped");
    master.host.script("/etc/update", "echo updating $1; cat /run/stopped");
    let deployment = master.host.spawn(&["bash", "-ec", &format!("PATH=$PATH:/etc\n{deploy}")]);
    for (server, address) in servers.iter_mut().zip(["192.168.15.108", "192.168.15.109", "192.168.15.110"]) {
        deployment.wait_for_line(&format!("updating {address}"), 30 * SECONDS);
        server.kill_service();
        master.host.sh(": >/run/stopped");
        wait(60 * SECONDS, "jq to list the server", || {
            lab::pause(SECONDS);
            master.host.sh(list_failed).stdout == format!("{address}:443\n")
        });
        server.serve();
    }
    assert_eq!(deployment.wait_for_exit(30 * SECONDS), 0, "{}", deployment.log());
    expect_servers(&client, &["r108", "r109", "r110"]);
    assert_lossless(&client);

    master.host.power_off();
    backup.wait_for_vip(20 * SECONDS);
    expect_servers(&client, &["r108", "r109", "r110"]);
}
