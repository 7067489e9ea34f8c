//! `--via vip` with `--rules`: which servers it removes, and where it must not interfere.

use std::net::{SocketAddr, TcpListener};

use lab::{Host, Lab, SECONDS, pause, wait};

use crate::site::{FILE, Site, WEB, kernel_table, web, weights};
use crate::web_site::{WATCH, WebSite};

const WARNING: &str = "ignoring --via vip";

/// Returns what each check of the first server of a service sends.
fn checks(site: &Site, service: &str) -> Vec<String> {
    let services = site.director.tcpcheck_status().services;
    let service = services.iter().find(|found| found.name == service).expect(service);
    service.servers[0].checks.iter().map(|check| check.what.clone()).collect()
}

/// Waits until a server of the first service has passed `count` more probes, at an interval of 1 s.
#[track_caller]
fn wait_for_passed_probes(director: &Host, server: &str, count: u32) {
    let passed = || {
        let servers = &director.tcpcheck_status().services[0].servers;
        servers.iter().find(|found| found.address == server).expect(server).checks[0].passed
    };
    let wanted = passed() + u64::from(count);
    wait((count + 10) * SECONDS, &format!("{server} passes its probes"), || passed() >= wanted);
}

/// The servers of a [`Site`] lack the VIP, which looks like a firewall to the director.
#[test]
fn probe_that_all_servers_fail_is_ignored() {
    let ipv6 = "-A -t [fd00::100]:80\n-a -t [fd00::100]:80 -r [fd00::3]:80 -g\n";
    let mut site = Site::new(&(web(&[(1, 1), (2, 1)]) + ipv6));
    let mut daemon = site.watch("--via vip --timeout 1");
    for is_restart in [true, false] {
        wait(20 * SECONDS, "a warning for each service", || daemon.log().matches(WARNING).count() == 2);
        assert!(!daemon.log().contains("is down"), "{}", daemon.log());
        if is_restart {
            daemon.kill();
            daemon = site.watch("--via vip --timeout 1");
        }
    }
    let ignored = "timed out; this probe is ignored (ask for 10.0.0.100:80 on 10.0.0.1)";
    assert!(site.director.ok("tcpcheck status").contains(ignored));
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.4 -g"));
    site.fail(1);
    daemon.wait_for_line("10.0.0.1:80 is down: connection refused", 2 * SECONDS);
    pause(5 * SECONDS);
    assert_eq!(daemon.log().matches("is down").count(), 1, "{}", daemon.log());
    site.repair(1);
    site.expect(&[(1, 1), (2, 1), (4, 1)]);
}

#[test]
fn only_remote_tcp_servers_without_nat_are_probed() {
    let site = Site::new(
        "-A -t 10.0.0.100:80\n-a -t 10.0.0.100:80 -r 10.0.0.1 -g
         -A -t 10.0.0.110:80\n-a -t 10.0.0.110:80 -r 10.0.0.2:8080 -m
         -A -t 10.0.0.120:80\n-a -t 10.0.0.120:80 -r 10.0.0.3 -i
         -A -u 10.0.0.100:53\n-a -u 10.0.0.100:53 -r 10.0.0.1 -g
         -A -f 7\n-a -f 7 -r 10.0.0.1 -g\n",
    );
    let daemon = site.watch("--via vip --timeout 1");
    assert_eq!(checks(&site, "10.0.0.100:80"), ["ask for 10.0.0.100:80 on 10.0.0.1"]);
    assert_eq!(checks(&site, "10.0.0.110:80"), ["connect to 10.0.0.2:8080"]);
    assert_eq!(
        checks(&site, "10.0.0.120:80"),
        ["connect to 10.0.0.3:80", "ask for 10.0.0.120:80 on 10.0.0.3"]
    );
    daemon.wait_for_line(WARNING, 20 * SECONDS);
    assert!(kernel_table(&site.director).services.values().all(|entry| entry.servers.len() == 1));

    site.director.ok("ip address add 10.0.0.102/24 dev ens192");
    site.director.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.102 -g"));
    let either = "ask for 10.0.0.1:80 or 10.0.0.100:80 on 10.0.0.1";
    wait(10 * SECONDS, either, || checks(&site, "10.0.0.100:80") == [either]);
    assert!(site.director.ok("tcpcheck explain 10.0.0.1").contains(either));
}

#[test]
fn directors_serve_beside_a_server_that_listens_only_on_the_vip() {
    let lab = Lab::new();
    let [backup, master, server] =
        [1, 2, 3].map(|n| lab.host(&format!("h{n}"), &[&format!("10.0.0.{n}/24")]));
    server.ok("rs-prep up 10.0.0.100");
    master.ok("ip address add 10.0.0.100/32 dev ens192");
    master.ok(&format!("ipvsctl -A {WEB}"));
    master.ok(&format!("ipvsctl -a {WEB} -r 10.0.0.3 -g"));
    let _services = [backup.serve("lab server h1 80"), server.serve("lab server h3 10.0.0.100:80")];
    let service_of_master = master.serve("lab server h2 80");
    backup.write(FILE, &web(&[(1, 1), (2, 1), (3, 1)]));
    let daemon = backup.spawn(&format!("tcpcheck watch --rules {FILE} --via vip --interval 1 --timeout 1"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    backup.ok("tcpcheck explain 10.0.0.2");
    backup.ok("tcpcheck explain 10.0.0.3");
    // The server's own address now drops the SYN instead of refusing it.
    server.ok("ip rule add from 10.0.0.3 ipproto tcp blackhole");
    backup.ok("tcpcheck explain 10.0.0.3");

    // The master forwards the probe to a healthy server, whose response must not count.
    wait_for_passed_probes(&backup, "10.0.0.2:80", 1);
    service_of_master.kill();
    wait(10 * SECONDS, "only the master to fail", || weights(&backup) == [(1, 1), (2, 0), (3, 1)]);
    // A timeout would come seconds later than the master's own result, and a shared outage would move the VIP.
    daemon.wait_for_line("10.0.0.2:80 is down: connection refused", SECONDS);
    server.ok("rs-prep down --all");
    wait(10 * SECONDS, "the server without the VIP to fail", || weights(&backup) == [(1, 1), (2, 0), (3, 0)]);
}

#[test]
fn serving_master_tolerates_a_firewall_that_precedes_its_start() {
    for (net, length, ip) in [("10.0.0.", 24, "ip -4"), ("fd00::", 64, "ip -6")] {
        let lab = Lab::new();
        let [master, server] = [1, 2].map(|n| lab.host(&format!("h{n}"), &[&format!("{net}{n}/{length}")]));
        let [local, remote, vip] =
            [1, 2, 100].map(|n| SocketAddr::new(format!("{net}{n}").parse().expect("an address"), 80));
        master.ok(&format!("ip address add {net}100 dev ens192 preferred_lft 0"));
        let _listeners = [&master, &server].map(|host| {
            wait(10 * SECONDS, "usable addresses", || host.ok("ip -6 address show tentative").is_empty());
            host.on_net(|| TcpListener::bind("[::]:80").expect("a free port"))
        });
        server.ok(&format!("rs-prep up {net}100"));
        master.ok("ipvsctl --start-daemon master --mcast-interface ens192 --mcast-group ff02::81");
        master.ok("sysctl net.ipv4.vs.backup_only=1");
        master.write(FILE, &format!("-A -t {vip}\n-a -t {vip} -r {local}\n-a -t {vip} -r {remote}\n"));
        let start = || {
            let watch = format!("tcpcheck watch --rules {FILE} --via vip --interval 1 --timeout 1");
            let daemon = master.spawn(&watch);
            daemon.wait_for_line("watching", 10 * SECONDS);
            pause(8 * SECONDS);
            master.ok("tcpcheck status");
            daemon
        };

        let firewall = |action| server.ok(&format!("{ip} rule {action} from {net}100 to {net}1 blackhole"));
        let removal = format!("{remote} is down: timed out");

        // A new rule cannot be told from a lost VIP, for which the server must go.
        let daemon = start();
        firewall("add");
        daemon.wait_for_line(&removal, 10 * SECONDS);
        daemon.stop(5 * SECONDS);

        // The firewall is open while it restarts.
        let daemon = start();
        for action in ["del", "add"] {
            firewall(action);
            wait_for_passed_probes(&master, &remote.to_string(), 3);
        }

        // After 30 s without the firewall, the master requires the VIP.
        firewall("del");
        pause(35 * SECONDS);
        firewall("add");
        daemon.wait_for_line(&removal, 10 * SECONDS);
    }
}

#[test]
fn server_without_the_vip_gets_no_clients() {
    let site = WebSite::new();
    // The optional sandbox leaves these capabilities, among others.
    let daemon =
        site.start(&format!("setpriv --no-new-privs --bounding-set=-all,+net_admin,+net_raw {WATCH}"));
    site.server(2).ok("rs-prep down --all");
    daemon.wait_for_line("10.0.0.2:80 is down: timed out", 10 * SECONDS);
    site.expect(&[(1, 1), (2, 0)]);
    let (cause, remedy) = ("may lack the VIP 10.0.0.100", "rs-prep up 10.0.0.100");
    daemon.wait_for_line(remedy, 3 * SECONDS);
    for command in
        ["tcpcheck status", "tcpcheck explain 10.0.0.2", "tcpcheck resume 10.0.0.2 --wait 1s", "lvs-doctor"]
    {
        let output = site.director.run(command).to_string();
        assert!(output.contains(cause) && output.contains(remedy), "{output}");
        assert!(!output.contains("application fails") && !output.contains("that host fail"), "{output}");
    }
    let json = site.director.run("tcpcheck status --json");
    assert!(json.stdout.contains("10.0.0.2:80"), "{json}");
    assert!(!json.stdout.contains(cause), "{json}");
    site.server(2).ok("rs-prep up 10.0.0.100");
    daemon.wait_for_line("10.0.0.2:80 is up", 3 * SECONDS);
    let log = daemon.log();
    assert!(!log.contains("own addresses") && !log.contains("10.0.0.1:80 is down"), "{log}");
}

/// MariaDB blocks a host that keeps aborting connections.
#[test]
fn application_gets_no_connection_while_the_probe_passes() {
    let lab = Lab::new();
    let (director, server) = (lab.host("director", &["10.0.0.101/24"]), lab.host("r1", &["10.0.0.1/24"]));
    server.ok("rs-prep up 10.0.0.100");
    let application = server.on_net(|| TcpListener::bind("0.0.0.0:80").expect("a free port"));
    application.set_nonblocking(true).expect("a socket");
    director.write(FILE, &web(&[(1, 1)]));
    let daemon = director.spawn(&format!("tcpcheck watch --rules {FILE} --via vip --interval 1 --timeout 1"));
    daemon.wait_for_line("watching", 10 * SECONDS);
    pause(3 * SECONDS);
    director.ok("tcpcheck reload");
    pause(3 * SECONDS);
    assert!(application.accept().is_err());
    server.ok("rs-prep down --all");
    wait(10 * SECONDS, "a connection in place of the probe", || application.accept().is_ok());
}

#[test]
fn loss_of_the_vip_on_all_servers_fails_only_the_status() {
    let site = WebSite::new();
    let (director, _daemon) = (&site.director, site.start(&format!("{WATCH} --via vip")));
    director.ok("ip address add 10.0.0.100/32 dev ens192");
    let served_vips = || director.sh("cat /run/lvs/served-*").stdout;
    let before = served_vips();
    assert!(before.contains("10.0.0.100"), "{before}");
    for server in [1, 2] {
        site.server(server).ok("rs-prep down --all");
    }
    let alarm = "tcpcheck_vip_unreachable{service=\"10.0.0.100:80\"} 1";
    wait(20 * SECONDS, alarm, || director.ok("tcpcheck metrics").contains(alarm));
    wait(10 * SECONDS, "both probes are ignored", || {
        director.run("tcpcheck status").stdout.matches("this probe is ignored").count() == 2
    });
    site.expect(&[(1, 1), (2, 1)]);
    let status = director.run("tcpcheck status");
    assert!(status.status == 1 && status.stdout.contains("a restart of tcpcheck clears"), "{status}");

    assert_eq!(served_vips(), before);
    director.ok("tcpcheck drain 10.0.0.1 --wait 10s --require-quorum");
    director.ok("tcpcheck resume 10.0.0.1 --wait 10s");
    director.ok("tcpcheck roll --settle 1s 10.0.0.1 10.0.0.2 -- true");

    for server in [1, 2] {
        site.server(server).ok("rs-prep up 10.0.0.100");
    }
    wait(10 * SECONDS, "a healthy status", || director.run("tcpcheck status").status == 0);
}
