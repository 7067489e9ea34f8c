//! The commands in doc/keepalived.md, operating.md, vip.md, ipvsadm.md and migration.md have the documented results.

use std::io::{Read, Write};

use lab::fixtures::example_cluster::{Director, ExampleCluster, FILE, Side, VIP};
use lab::fixtures::manual::{block, follow};
use lab::fixtures::units;
use lab::fixtures::vrrp_routers::wait_for_master;
use lab::tools::failover_clients::ClientLoad;
use lab::tools::traffic::connect;
use lab::{Host, Lab, SECONDS, bin, wait};

#[test]
fn runbook_sets_up_and_operates_cluster() {
    let cluster = ExampleCluster::new(Side::Ours);
    let servers = [102, 103, 109, 110].map(|last| cluster.real_server(last));
    let [copy_example, on_server, on_director] =
        [1, 2, 3].map(|number| block(&format!("keepalived#build-a-cluster:{number}")));
    for server in &servers {
        follow(&server.host, &on_server);
    }
    // Start the lower-priority director first, as the runbook says.
    let directors = [101, 100].map(|last| cluster.director(last));
    // The hosts already have the example, which the first command copies.
    let on_director = copy_example + &on_director;
    let services = directors.each_ref().map(|director| follow(&director.host, &on_director));
    let [backup, master] = &directors;
    master.wait_for_vip(20 * SECONDS);
    wait(20 * SECONDS, "only the master holds the VIP", || !backup.holds_vip());

    for line in block("runbook#verify-the-cluster:1").lines() {
        if line.starts_with("curl") {
            follow(&cluster.client, &format!("bash -c 'exec 3<>/dev/tcp/{VIP}/7885'"));
        } else {
            follow(&master.host, line);
        }
    }
    for name in [
        "operating#fail-over-manually:1",
        "operating#drain-a-real-server:1",
        "keepalived#change-the-configuration:1",
        "keepalived#maintain-the-cluster:1",
    ] {
        follow(&master.host, &block(name));
    }
    assert!(
        master.host.ok(&format!("ipvsctl diff {FILE}")).is_empty(),
        "the table matches the configuration again"
    );
    drop(services);
}

#[test]
fn vip_guide_fails_over_when_service_dies() {
    let file = block("vip#configure-both-machines:1");
    // The lab's binaries are not in their installed locations.
    let file = file.replace("\"tcpcheck", &format!("\"{}", bin("tcpcheck").display()));
    let lab = Lab::new();
    let boot = |last: u8, priority: &str| {
        let host = lab.host(&format!("d{last}"), &[&format!("192.168.15.{last}/21")]);
        host.write(FILE, &file.replace("priority 100", priority));
        let mut programs = vec![host.serve("lab server web 443")];
        programs.extend(follow(&host, &block("vip#start-the-service:1")));
        (host, programs)
    };
    let (first, second) = (boot(100, "priority 100"), boot(101, "priority 90"));
    let holds = |host: &Host| host.ok("ip -o address show dev ens192").contains("192.168.15.50/32");
    wait(20 * SECONDS, "only the first host holds the VIP", || holds(&first.0) && !holds(&second.0));
    first.1[0].kill();
    wait(20 * SECONDS, "only the second host holds the VIP", || !holds(&first.0) && holds(&second.0));
}

#[test]
fn ipvsadm_guide_adds_health_checks() {
    let director = lab::fixtures::tcpcheck_director::Director::new("");
    let [surviving, failing] = [81, 82].map(|port| director.serve(port));
    let servers = [81, 82].map(|port| format!("-a -t 10.0.0.100:80 -r 10.0.0.1:{port} -m -w 1\n"));
    let rules = format!("-A -t 10.0.0.100:80 -s rr\n{}", servers.concat());
    let host = &director.host;
    host.load_rules(&rules);
    let watch = follow(host, &block("ipvsadm#add-health-checks-to-an-ipvsadm-table:1"));
    assert_eq!(host.ok("ipvsctl -Sn"), rules, "the table is unchanged");
    failing.kill();
    wait(60 * SECONDS, "the failed server is removed", || !host.ok("ipvsctl -Ln").contains("10.0.0.1:82"));
    assert_eq!(host.ok("ipvsctl -Sn"), rules, "a save keeps the failed server");
    drop((surviving, watch));
}

/// A stand-in for systemctl that also runs the original keepalived. `$tcpcheck` and `$vrrpd` are the units' commands.
const SYSTEMCTL: &str = r#"file=/etc/keepalived/keepalived.conf
stop() { kill "$1"; while [ -e "/proc/$1/exe" ]; do sleep 0.05; done; }
case "$*" in
"enable --now keepalived") [ ! -e /run/masked ] && keepalived -G -f $file -p /run/k.pid -r /run/kv.pid -c /run/kc.pid;;
"disable --now keepalived") stop "$(cat /run/k.pid)";;
"mask --now keepalived") touch /run/masked;;
"unmask keepalived") rm /run/masked;;
"enable lvs-director.target") ;;
"start lvs-director.target tcpcheck vrrpd")
  setsid $tcpcheck >/run/tcpcheck.log 2>&1 &
  until grep -q watching /run/tcpcheck.log; do sleep 0.05; done
  setsid $vrrpd >/run/vrrpd.log 2>&1 &
  until vrrpd status >/run/status 2>&1; do sleep 0.05; done;;
"disable --now lvs-director.target vrrpd tcpcheck") stop "$(pidof vrrpd)"; stop "$(pidof tcpcheck)";;
*) exit 1;;
esac"#;

#[test]
fn migration_and_rollback_break_no_connection() {
    let [tcpcheck, vrrpd] = units::DIRECTOR.map(units::command);
    let systemctl = format!("tcpcheck='{tcpcheck}' vrrpd='{vrrpd}'\n{SYSTEMCTL}");
    let cluster = ExampleCluster::new(Side::Peer);
    let others = [109, 110].map(|last| cluster.real_server(last));
    let echoes = [102, 103].map(|last| {
        let mut server = cluster.real_server(last);
        server.kill_service();
        server.host.ok(&format!("rs-prep up {VIP}"));
        (server.host.serve(&format!("lab echo r{last} 7885")), server)
    });
    let [backup, master] = [101, 100].map(|last| cluster.director(last));
    let run_lines = |director: &Director, lines: &str| {
        for line in lines.lines() {
            // Retry, because the health checks need a few seconds to settle.
            wait(20 * SECONDS, line, || {
                director.host.sh(&format!("PATH=/run/bin:$PATH; {line}")).status == 0
            });
        }
    };
    for director in [&backup, &master] {
        director.host.ok("mkdir /run/bin");
        director.host.script("/run/bin/systemctl", &systemctl);
        run_lines(director, "systemctl enable --now keepalived");
    }
    wait_for_master([&master.host, &backup.host], 0);

    let service = format!("{VIP}:7885").parse().expect("an address");
    let mut idle = cluster.client.on_net(|| connect(service, None, 10 * SECONDS)).expect("a connection");
    let mut send_one_request = move || {
        let mut response = [0; 64];
        idle.write_all(b"?\n").and_then(|()| idle.read(&mut response)).is_ok_and(|bytes| bytes > 0)
    };
    assert!(send_one_request());
    let clients = ClientLoad::start(&cluster.client, service, 20);
    let steps =
        [1, 2, 3, 4].map(|number| block(&format!("migration#migrate-to-the-separate-units:{number}")));
    run_lines(&backup, &steps[0]);
    run_lines(&master, &steps[1]);
    wait_for_master([&master.host, &backup.host], 0);
    assert!(send_one_request(), "the idle connection survives the migration");
    // The rollback shares its first step with that of the drop-in packages.
    let first_step = block("migration#roll-back-the-drop-in-packages:1");
    for (director, lines) in [(&backup, &first_step), (&master, &steps[2]), (&backup, &steps[3])] {
        run_lines(director, lines);
        wait_for_master([&master.host, &backup.host], 0);
    }
    assert!(send_one_request(), "the idle connection survives the rollback");
    let impact = clients.finish();
    assert!(impact.broken.is_empty(), "{impact}");
    drop((others, echoes));
}
