//! The scripts of examples/scripts, with live clients.

use lab::fixtures::example_cluster::{CLIENTS, ExampleCluster, FILE, RealServer, Side, VIP};
use lab::fixtures::systemd;
use lab::fixtures::{manual, readme_setup};
use lab::tools::traffic::Traffic;
use lab::{Daemon, Host, Lab, SECONDS, bin, pause, source, wait};

const WATCH: &str = "tcpcheck watch --ipvs --config /etc/rules --interval 2 --timeout 1 --retries 1";

fn script(line: &str) -> String {
    source(&format!("examples/scripts/{line}"))
}

fn real_server(cluster: &ExampleCluster, last: u8) -> RealServer {
    let server = cluster.real_server(last);
    server.host.ok(&format!("rm {FILE}"));
    server.host.ok(&script(&format!("setup-real-server.sh {VIP}")));
    server
}

/// Starts a director without a keepalived.conf. Its service on `port` has the real servers .102 and .103.
fn director(cluster: &ExampleCluster, last: u8, port: u16, options: &str) -> (Host, [Daemon; 2]) {
    let host = cluster.director(last).host;
    host.ok(&format!("rm {FILE}"));
    let servers = [102, 103].map(|n| format!("-a -t {VIP}:{port} -r 192.168.15.{n}\n")).concat();
    host.write("/etc/rules", &format!("-A -t {VIP}:{port} {options}\n{servers}"));
    let tcpcheck = host.spawn(WATCH);
    tcpcheck.wait_for_line("watching", 10 * SECONDS);
    let vrrpd =
        host.spawn(&format!("vrrpd --interface ens192 --vrid 51 --vip {VIP} --priority {}", 200 - last));
    (host, [tcpcheck, vrrpd])
}

/// Waits until the client's next requests all succeed, and reach exactly these servers.
#[track_caller]
pub(crate) fn expect_servers(client: &Daemon, names: &[&str]) {
    let known = client.lines().len();
    wait(60 * SECONDS, &format!("responses from {names:?}"), || {
        let lines = client.lines_after(known);
        let latest = Traffic::read(&lines[lines.len().saturating_sub(16)..]);
        latest.ok() == 16 && latest.by_server().keys().eq(names)
    });
}

#[track_caller]
pub(crate) fn assert_lossless(client: &Daemon) {
    let traffic = Traffic::read(&client.lines());
    assert!(traffic.ok() > 0 && traffic.failed() == 0, "{:?}", traffic.reasons());
}

fn rolling_deployment(options: &str, script_options: &str) {
    let cluster = ExampleCluster::new(Side::Ours);
    let mut servers = [102, 103].map(|last| real_server(&cluster, last));
    let (host, _daemons) = director(&cluster, 100, 443, options);
    // Like a busy proxy, the client reuses ports for which the director still has entries.
    cluster.client.ok(&["sysctl", "-w", "net.ipv4.ip_local_port_range=40000 40015"]);
    // An evacuation waits for the closed connections, by default for two minutes.
    host.ok("ipvsctl --set 0 10 0");
    host.ok("vrrpd is-master --wait 20s");
    let client = cluster.start_client(443, 10);
    expect_servers(&client, &["r102", "r103"]);
    host.ok("mkfifo /run/stopped");
    host.script("/etc/update", "echo \"updating $1\"; cat /run/stopped");
    let line =
        script(&format!("rolling-deploy.sh {script_options} /etc/update 192.168.15.102 192.168.15.103"));
    let stop = |deploy: &Daemon, server: &mut RealServer| {
        deploy.wait_for_line(&format!("updating 192.168.15.{}", &server.host.name()[1..]), 30 * SECONDS);
        server.kill_service();
        host.sh(": >/run/stopped");
    };

    // The first server returns before it counts as down, and the second one afterwards.
    let deploy = host.spawn(&line);
    for (server, downtime) in servers.iter_mut().zip([SECONDS / 2, 5 * SECONDS]) {
        stop(&deploy, server);
        pause(downtime);
        server.serve();
    }
    assert_eq!(deploy.wait_for_exit(30 * SECONDS), 0, "{}", deploy.log());
    host.ok("ipvsctl diff /etc/rules");

    let deploy = host.spawn(&format!("env START_TIMEOUT=5s {line}"));
    stop(&deploy, &mut servers[0]);
    assert_eq!(deploy.wait_for_exit(30 * SECONDS), 1, "{}", deploy.log());
    deploy.wait_for_line("connection refused", SECONDS);
    expect_servers(&client, &["r103"]);
    assert_lossless(&client);
    // The script writes 1. While a sticky server is down, tcpcheck may have its own 2 there.
    assert_ne!(host.ok("sysctl -n net.ipv4.vs.expire_quiescent_template"), "1\n");
}

#[test]
fn rolling_deployment_loses_no_request_with_rr() {
    rolling_deployment("-s rr", "");
}

#[test]
fn rolling_deployment_loses_no_request_with_sh_and_persistence() {
    rolling_deployment("-s sh -p 3600", "");
}

#[test]
fn rolling_deployment_loses_no_request_with_evacuations() {
    rolling_deployment("-s rr -p 3600", "--evacuate");
}

#[test]
fn rolling_deployment_keeps_the_hash_order() {
    let cluster = ExampleCluster::new(Side::Ours);
    let _servers = [102, 103].map(|last| real_server(&cluster, last));
    let (host, _daemons) = director(&cluster, 100, 443, "-s sh -p 3600");
    host.ok("vrrpd is-master --wait 20s");
    let before = host.read("/proc/net/ip_vs");

    host.ok(&script("rolling-deploy.sh true 192.168.15.103 192.168.15.102"));

    let servers =
        |table: &str| Vec::from_iter(table.lines().filter(|line| line.contains("Route")).map(str::to_owned));
    assert_eq!(servers(&host.read("/proc/net/ip_vs")), servers(&before));
}

#[test]
fn maintenance_keeps_connections_and_jobs_follow_the_master() {
    let cluster = ExampleCluster::new(Side::Ours);
    let servers = [102, 103].map(|last| real_server(&cluster, last));
    let _echoes = servers.each_ref().map(|server| server.host.serve("lab echo echo 7"));
    let [(master, _first), (backup, [_tcpcheck, vrrpd])] =
        [100, 101].map(|last| director(&cluster, last, 7, "-s rr"));
    master.ok("vrrpd is-master --wait 20s");
    backup.ok("vrrpd resume --wait 20s");
    assert_eq!(backup.run("vrrpd is-master --wait 1s").status, 1);
    let client = cluster.client.spawn(&format!("lab echo-client {VIP}:7"));
    client.wait_for_line("echo 1", 10 * SECONDS);

    let job = script("on-master.sh echo job");
    let maintenance = script("director-maintenance.sh vrrpd status");
    assert!(master.ok(&maintenance).contains("RELEASED"));
    assert_eq!([master.ok(&job), backup.ok(&job)], ["job\n", ""]);
    client.wait_for_line(&format!("echo {}", client.lines().len() + 50), 20 * SECONDS);

    vrrpd.stop(10 * SECONDS);
    assert_eq!(backup.run(&job).status, 2);
    let alone = master.run(&maintenance);
    assert!(alone.status == 1 && !alone.stdout.contains("RELEASED"), "{alone}");
}

#[test]
fn canary_shifts_clients_and_the_report_shows_it() {
    let cluster = ExampleCluster::new(Side::Ours);
    let _servers = [102, 103].map(|last| real_server(&cluster, last));
    let (host, _daemons) = director(&cluster, 100, 443, "-s wrr");
    host.ok("vrrpd is-master --wait 20s");
    let client = cluster.start_client(443, 10);
    host.ok("tcpcheck drain 192.168.15.103");
    for (test, status, server) in [("false", 1, "r102"), ("sleep 1", 0, "r103")] {
        let output = host.run(&script(&format!("canary.sh {VIP}:443 192.168.15.102 192.168.15.103 {test}")));
        assert_eq!(output.status, status, "{output}");
        expect_servers(&client, &[server]);
    }
    assert_lossless(&client);
    let report = host.ok(&script("report.sh"));
    for part in CLIENTS.split(',').chain(["vrid-51 MASTER", "192.168.15.103:443 up weight 100"]) {
        assert!(report.contains(part), "{part}: {report}");
    }
}

#[test]
fn canary_that_crashes_stays_drained_and_is_never_the_only_server() {
    let cluster = ExampleCluster::new(Side::Ours);
    let [_stable, mut canary] = [102, 103].map(|last| real_server(&cluster, last));
    let (host, _daemons) = director(&cluster, 100, 443, "-s wrr");
    host.ok("vrrpd is-master --wait 20s");
    host.script("/etc/test", "while tcpcheck status; do sleep 1; done");
    let run = host.spawn(&script(&format!("canary.sh {VIP}:443 192.168.15.102 192.168.15.103 /etc/test")));
    run.wait_for_line("gets 10%", 20 * SECONDS);
    canary.kill_service();
    assert_eq!(run.wait_for_exit(30 * SECONDS), 1, "{}", run.log());
    canary.serve();
    wait(20 * SECONDS, "the canary is up", || host.run("tcpcheck status").status == 0);
    let table = host.ok("ipvsadm -Sn");
    assert!(table.contains("102:443 -g -w 100") && table.contains("103:443 -g -w 0"), "{table}");

    let swapped = host.run(&script(&format!("canary.sh {VIP}:443 192.168.15.103 192.168.15.102 false")));
    assert!(swapped.status == 1 && swapped.stderr.contains("103:443 is not serving"), "{swapped}");
    assert_eq!(host.ok("ipvsadm -Sn"), table);
}

/// Installs the units, and returns a function that runs a command under the host's systemd.
fn install(host: &Host) -> impl Fn(&str) -> String {
    systemd::prepare(host);
    host.ok("mkdir -p /etc/bin /etc/lvs");
    host.ok(&format!("cp {} /etc/bin", script("setup-director.sh")));
    // The lab's servers have no TLS.
    host.ok(&["sed", "-i", "s|--check [^ ]*/healthz||", "/etc/bin/setup-director.sh"]);
    host.write("/etc/lvs/password", "your_password\n");
    for name in ["vrrpd", "tcpcheck"] {
        host.ok(&format!("ln -s {} /etc/bin", bin(name).display()));
    }
    for name in ["vrrpd.service", "tcpcheck.service", "lvs-director.target"] {
        let unit = host.read(&source(&format!("systemd/{name}")));
        host.write(&format!("/etc/systemd/system/{name}"), &systemd::installed(&unit));
    }
    move |line| {
        let output = systemd::run(host, line);
        assert_eq!(output.status, 0, "{output}");
        output.stdout
    }
}

#[test]
fn scripts_build_the_example_cluster_which_survives_failures_and_a_reboot() {
    let cluster = ExampleCluster::new(Side::Ours);
    let mut servers = [102, 103, 109, 110].map(|last| real_server(&cluster, last));
    let directors = [100, 101].map(|last| cluster.director(last));
    let [master, backup] = &directors;
    let with_file = master.host.spawn("tcpcheck watch --ipvs --clear-on-exit");
    with_file.wait_for_line("watching", 10 * SECONDS);
    // The order of the servers decides where sh sends a client.
    let table = |host: &Host| host.ok("ipvsadm -Sn") + &host.ok("ipvsctl hash-check");
    let expected = table(&master.host);
    let rules = master.host.ok("ipvsadm -Sn");
    with_file.stop(10 * SECONDS);

    let [(on_master, init), (on_backup, _init)] =
        [(master, 100), (backup, 90)].map(|(director, priority)| {
            director.host.ok(&format!("rm {FILE}"));
            let run = install(&director.host);
            director.host.write("/etc/lvs/rules", &rules);
            let init = systemd::boot(&director.host, "basic.target");
            systemd::wait_until_up(&director.host);
            run("! /etc/bin/setup-director.sh ens129 50 && test ! -e /etc/default/lvs-tools");
            run("/etc/bin/setup-director.sh ens192 50");
            run(&format!("/etc/bin/setup-director.sh ens192 {priority}"));
            assert!(
                run("vrrpd status").contains(&format!("priority   {priority}")),
                "the second run sets the priority"
            );
            assert_eq!(table(&director.host), expected);
            (run, init)
        });
    master.wait_for_vip(20 * SECONDS);
    assert_eq!(on_master("systemctl show -p LoadState --value keepalived"), "masked\n");
    on_master("systemctl reload tcpcheck vrrpd && tcpcheck metrics && vrrpd metrics");
    let client = cluster.start_client(443, 4);
    expect_servers(&client, &["r109", "r110"]);
    servers[2].kill_service();
    expect_servers(&client, &["r110"]);

    // The power fails: all processes die, and the kernel's state and /run are lost.
    init.kill();
    wait(20 * SECONDS, "the daemons to die", || {
        master.host.run("pgrep -x vrrpd|tcpcheck|systemd").status == 1
    });
    master.host.ok(&format!("ip address del {VIP}/32 dev ens192"));
    master.host.ok("ipvsadm -C");
    backup.wait_for_vip(20 * SECONDS);
    expect_servers(&client, &["r110"]);

    servers[2].serve();
    let _rebooted = systemd::boot(&master.host, "multi-user.target");
    master.wait_for_vip(150 * SECONDS);
    assert_eq!(table(&master.host), expected);
    on_backup("systemctl stop vrrpd");
    expect_servers(&cluster.start_client(7885, 4), &["r102", "r103"]);

    on_master("rm /etc/lvs/password && systemctl kill --signal=KILL vrrpd");
    wait(20 * SECONDS, "the unit removes the VIP of a daemon that cannot restart", || !master.holds_vip());
}

#[test]
fn setup_without_a_priority_writes_the_readmes_options_and_keeps_an_earlier_priority() {
    let host = Lab::new().host("d100", &["192.168.15.100/21"]);
    host.ok("mkdir -p /etc/bin");
    host.script("/etc/bin/systemctl", "[ $1 != -q ]");
    let setup = |arguments: &str| {
        let output = host.sh(&format!("PATH=/etc/bin:$PATH {} {arguments}", script("setup-director.sh")));
        (output.status, host.read("/etc/default/lvs-tools"))
    };
    let (_, twin) = setup("ens192");
    assert!(
        twin.lines().count() == 2 && manual::block(readme_setup::DIRECTOR_BLOCK).contains(&twin),
        "{twin}"
    );
    for (arguments, status) in [("--fail-open ens192", 2), ("ens192", 0), ("ens192 90", 2), ("ens192 ''", 2)]
    {
        assert_eq!(setup(arguments), (status, twin.clone()), "{arguments}");
    }

    host.ok("rm /etc/default/lvs-tools");
    let failing_open = twin.replace("/healthz", "/healthz --timeout 1s --fail-open");
    for arguments in ["--fail-open ens192", "--fail-open ens192", "ens192"] {
        assert_eq!(setup(arguments), (0, failing_open.clone()), "{arguments}");
    }

    host.ok("rm /etc/default/lvs-tools");
    let (_, preferred) = setup("ens192 110");
    assert!(preferred.contains("--priority 110") && !preferred.contains("--nopreempt"), "{preferred}");
    assert_eq!(setup("ens192 90 --fail-open"), (2, preferred.clone()), "the option comes first");
    assert_eq!(setup("ens192"), (0, preferred.clone()));

    let several_lines = preferred.replace(" --", "\r\n\t--").replace("ens192", "eth9");
    host.write("/etc/default/lvs-tools", &several_lines);
    assert_eq!(setup("ens192 90"), (0, several_lines.replace("eth9", "ens192").replace("y 110", "y 90")));

    host.write("/etc/default/lvs-tools", twin.lines().next().expect("a line"));
    assert_eq!(setup("ens192"), (0, twin), "the last line had no newline");
}
