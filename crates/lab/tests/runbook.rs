//! The commands in doc/runbook.md, operating.md, vip.md and migration.md have the documented results.

use std::io::{Read, Write};

use lab::fixtures::example_cluster::{Director, ExampleCluster, FILE, Side, VIP};
use lab::tools::failover_clients::ClientLoad;
use lab::tools::traffic::connect;
use lab::{Daemon, Host, Lab, SECONDS, bin, wait};

const RUNBOOK: &str = include_str!("../../../doc/runbook.md");
const OPERATING: &str = include_str!("../../../doc/operating.md");

/// Returns the commands in a section of a page.
fn commands(page: &'static str, section: &str) -> Vec<&'static str> {
    let text = page.split(&format!("\n## {section}\n")).nth(1).expect("the section exists");
    commands_of(text.split("\n## ").next().unwrap_or_default())
}

/// Returns the lines of all bash blocks in `text`.
fn commands_of(text: &str) -> Vec<&str> {
    let blocks = text.split("```bash\n").skip(1).map(|rest| rest.split("\n```").next().unwrap_or_default());
    let lines: Vec<_> = blocks.flat_map(str::lines).collect();
    assert!(!lines.is_empty(), "no commands found in: {text}");
    lines
}

fn run_line(host: &Host, line: &str) {
    let output = host.sh(line);
    assert_eq!(output.status, 0, "{line}\n{output}");
}

/// Runs what keepalived.service of the drop-in package runs, because these hosts have no systemd.
fn start_drop_in(host: &Host) -> Daemon {
    host.ok("mkdir -p /run/bin");
    host.ok(&["ln", "-s", &bin("vrrpd").display().to_string(), "/run/bin/keepalived"]);
    host.spawn("/run/bin/keepalived --dont-fork --log-console")
}

#[test]
fn runbook_sets_up_and_operates_cluster() {
    let cluster = ExampleCluster::new(Side::Ours);
    let servers = [102, 103, 109, 110].map(|last| cluster.real_server(last));
    // The hosts already have the example, which the first command copies.
    let (on_server, on_director): (Vec<_>, Vec<_>) =
        commands(RUNBOOK, "Use a keepalived.conf").into_iter().partition(|line| line.starts_with("rs-prep"));
    for line in on_server {
        servers.iter().for_each(|server| run_line(&server.host, line));
    }
    // Start the lower-priority director first, as the runbook says.
    let directors = [101, 100].map(|last| cluster.director(last));
    let mut services = Vec::new();
    for director in &directors {
        for line in &on_director {
            if line.starts_with("systemctl enable --now keepalived") {
                services.push(start_drop_in(&director.host));
            } else {
                run_line(&director.host, line);
            }
        }
    }
    let [backup, master] = &directors;
    master.wait_for_vip(20 * SECONDS);
    wait(20 * SECONDS, "only the master holds the VIP", || !backup.holds_vip());

    for line in commands(RUNBOOK, "Verify the cluster") {
        if line.starts_with("curl") {
            run_line(&cluster.client, &format!("bash -c 'exec 3<>/dev/tcp/{VIP}/7885'"));
        } else {
            run_line(&master.host, line);
        }
    }
    for section in ["Fail over manually", "Drain a real server", "Change the configuration"] {
        commands(OPERATING, section).into_iter().for_each(|line| run_line(&master.host, line));
    }
    assert!(
        master.host.ok(&format!("ipvsctl diff {FILE}")).is_empty(),
        "the table matches the configuration again"
    );
    drop(services);
}

#[test]
fn vip_guide_fails_over_when_service_dies() {
    let page = include_str!("../../../doc/vip.md");
    let file = page.split("```\n").nth(1).expect("the guide contains a configuration");
    // The lab's binaries are not in their installed locations.
    let file = file.replace("\"tcpcheck", &format!("\"{}", bin("tcpcheck").display()));
    let lab = Lab::new();
    let boot = |last: u8, priority: &str| {
        let host = lab.host(&format!("d{last}"), &[&format!("192.168.15.{last}/21")]);
        host.write(FILE, &file.replace("priority 100", priority));
        let mut programs = vec![host.serve("lab server web 443")];
        for line in commands_of(page) {
            if line.starts_with("systemctl enable --now keepalived") {
                programs.push(start_drop_in(&host));
            } else {
                wait(10 * SECONDS, line, || host.sh(line).status == 0);
            }
        }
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
    assert_eq!(host.input("ipvsctl -R", &rules).status, 0);
    let mut watch = None;
    for line in commands(RUNBOOK, "Add health checks to an ipvsadm table") {
        if line.starts_with("systemctl enable --now tcpcheck") {
            watch = Some(host.spawn(&[
                "sh",
                "-c",
                ". /etc/default/lvs-tools; exec tcpcheck watch --ipvs $TCPCHECK_OPTIONS",
            ]));
        } else {
            wait(10 * SECONDS, line, || host.sh(line).status == 0);
        }
    }
    assert_eq!(host.ok("ipvsctl -Sn"), rules, "the table is unchanged");
    failing.kill();
    wait(60 * SECONDS, "the failed server is removed", || !host.ok("ipvsctl -Ln").contains("10.0.0.1:82"));
    assert_eq!(host.ok("ipvsctl -Sn"), rules, "a save keeps the failed server");
    drop((surviving, watch));
}

/// A stand-in for systemctl, because these hosts run no systemd.
const SYSTEMCTL: &str = r#"file=/etc/keepalived/keepalived.conf
stop() { kill "$1"; while [ -e "/proc/$1/exe" ]; do sleep 0.05; done; }
case "$*" in
"enable --now keepalived") keepalived -G -f $file -p /run/k.pid -r /run/kv.pid -c /run/kc.pid;;
"disable --now keepalived") stop "$(cat /run/k.pid)";;
"enable lvs-director.target") ;;
"start lvs-director.target tcpcheck vrrpd")
  setsid tcpcheck watch --ipvs --config $file >/run/tcpcheck.log 2>&1 &
  until grep -q watching /run/tcpcheck.log; do sleep 0.05; done
  setsid vrrpd --config $file >/run/vrrpd.log 2>&1 &
  until vrrpd status >/run/status 2>&1; do sleep 0.05; done;;
"disable --now lvs-director.target vrrpd tcpcheck") stop "$(pidof vrrpd)"; stop "$(pidof tcpcheck)";;
*) exit 1;;
esac"#;

#[test]
fn migration_and_rollback_break_no_connection() {
    let page = include_str!("../../../doc/migration.md");
    let blocks = |section: &str| -> Vec<Vec<&str>> {
        let text = page.split(&format!("\n## {section}\n")).nth(1).expect("the section exists");
        let text = text.split("\n## ").next().unwrap_or_default();
        let blocks = text.split("```bash\n").skip(1);
        blocks.map(|rest| rest.split("\n```").next().unwrap_or_default().lines().collect()).collect()
    };
    let cluster = ExampleCluster::new(Side::Peer);
    let others = [109, 110].map(|last| cluster.real_server(last));
    let echoes = [102, 103].map(|last| {
        let mut server = cluster.real_server(last);
        server.kill_service();
        server.host.ok(&format!("rs-prep up {VIP}"));
        (server.host.serve(&format!("lab echo r{last} 7885")), server)
    });
    let [backup, master] = [101, 100].map(|last| cluster.director(last));
    let run_lines = |director: &Director, lines: &[&str]| {
        for line in lines {
            // Retry, because the health checks need a few seconds to settle.
            wait(20 * SECONDS, line, || {
                director.host.sh(&format!("PATH=/run/bin:$PATH; {line}")).status == 0
            });
        }
    };
    for director in [&backup, &master] {
        director.host.ok("mkdir /run/bin");
        director.host.script("/run/bin/systemctl", SYSTEMCTL);
        run_lines(director, &["systemctl enable --now keepalived"]);
    }
    let wait_for_single_master =
        || wait(30 * SECONDS, "only the master holds the VIP", || master.holds_vip() && !backup.holds_vip());
    wait_for_single_master();

    let service = format!("{VIP}:7885").parse().expect("an address");
    let mut idle = cluster.client.on_net(|| connect(service, None, 10 * SECONDS)).expect("a connection");
    let mut send_one_request = move || {
        let mut response = [0; 64];
        idle.write_all(b"?\n").and_then(|()| idle.read(&mut response)).is_ok_and(|bytes| bytes > 0)
    };
    assert!(send_one_request());
    let clients = ClientLoad::start(&cluster.client, service, 20);
    let steps = blocks("Migrate to the separate units");
    run_lines(&backup, &steps[0]);
    run_lines(&master, &steps[1]);
    wait_for_single_master();
    assert!(send_one_request(), "the idle connection survives the migration");
    // The rollback shares its first step with that of the drop-in packages.
    let drop_in_steps = blocks("Migrate with the drop-in packages");
    for (director, lines) in [(&backup, &drop_in_steps[2]), (&master, &steps[2]), (&backup, &steps[3])] {
        run_lines(director, lines);
        wait_for_single_master();
    }
    assert!(send_one_request(), "the idle connection survives the rollback");
    let impact = clients.finish();
    assert!(impact.broken.is_empty(), "{impact}");
    drop((others, echoes));
}
