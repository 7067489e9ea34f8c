//! restart-real-server.sh: servers that drain themselves by failing their health page.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use lab::fixtures::manual;
use lab::{Daemon, Host, Lab, SECONDS, Signal, pause, source, wait};

use crate::web::{browse, start_nginx};
use crate::{expect_exit, finish_update, install_update};

const FILE: &str = "/run/draining";
const ARGUMENTS: &str = "/run/draining 10.0.1.100:80 http://127.0.0.1/healthz";

struct Server {
    host: Host,
    nginx: Daemon,
}

impl Server {
    /// Boots a server with the manual's health page. `/slow` takes ten seconds, and the application behind the page fails
    /// while /run/broken exists.
    fn boot(lab: &Lab, number: u8) -> Self {
        let host = lab.host(&format!("r{number}"), &[&format!("10.0.0.{number}/16")]);
        host.ok("ip route add default via 10.0.0.254");
        host.ok("rs-prep up 10.0.1.100");
        let health_page =
            manual::block("operating#let-a-server-drain-itself:1").replace("/etc/nginx/draining", FILE);
        let config = format!(
            "daemon off; user root; pid /run/nginx.pid; events {{}} http {{ access_log off; server {{ listen 80; root /run;
             location /slow {{ limit_rate 1000; }} location / {{ return 200 ok; }} {health_page} }}
             server {{ listen 8080; if (-f /run/broken) {{ return 500; }} return 200; }} }}"
        );
        host.write("/etc/site.conf", &config);
        host.write("/run/slow", &"x".repeat(10_000));
        install_update(&host);
        Self { nginx: start_nginx(&host), host }
    }

    /// Starts the script. Keep-alive clients never leave by themselves, so it does not wait long for them.
    fn start_script(&self, arguments: &str) -> Daemon {
        let script = source("examples/scripts/restart-real-server.sh");
        self.host.spawn(&format!("env GRACE_TIME=5 START_TIME=5 {script} {arguments}"))
    }

    /// Starts the script, and waits until it runs its command.
    fn begin_restart(&self) -> Daemon {
        let script = self.start_script(&format!("{ARGUMENTS} /etc/update"));
        script.wait_for_line("updating", 30 * SECONDS);
        script
    }

    /// Does the work of the script's command, and waits for the script.
    fn finish_restart(&mut self, script: &Daemon) {
        self.nginx.signal(Signal::SIGQUIT);
        assert_eq!(self.nginx.wait_for_exit(30 * SECONDS), 0);
        self.nginx = start_nginx(&self.host);
        finish_update(&self.host, 0);
        expect_exit(script, 0, &["back in service"]);
    }

    fn is_draining(&self) -> bool {
        self.host.try_read(FILE).is_some()
    }
}

/// Boots a router and the client behind it.
fn router_and_client(lab: &Lab) -> (Host, Host) {
    lab.segment("outside");
    let router = lab.host("router", &["10.0.0.254/16"]);
    router.nic_on("outside", "ens224", &["10.9.0.1/24"]);
    router.ok("sysctl -w net.ipv4.ip_forward=1 net.ipv4.fib_multipath_hash_policy=1");
    let client = lab.bare_host("client");
    client.nic_on("outside", "ens192", &["10.9.0.2/24"]);
    client.ok("ip route add default via 10.9.0.1");
    // Like a busy proxy, the client reuses ports for which the directors still have entries.
    client.ok(&["sysctl", "-w", "net.ipv4.ip_local_port_range=40000 40063", "net.ipv4.tcp_tw_reuse=1"]);
    (router, client)
}

/// Boots a director and starts tcpcheck.
fn director(lab: &Lab, number: u8, scheduling: &str, options: &str) -> (Host, Daemon) {
    let host = lab.host(&format!("d{number}"), &[&format!("10.0.0.10{number}/16")]);
    host.ok("ip route add default via 10.0.0.254");
    let servers = [1, 2].map(|n| format!("-a -t 10.0.1.100:80 -r 10.0.0.{n} -g\n")).concat();
    host.write("/etc/rules", &format!("-A -t 10.0.1.100:80 {scheduling}\n{servers}"));
    let checks = "--check http://10.0.1.100/healthz --reset-after 2m";
    let tcpcheck = host.spawn(&format!("tcpcheck watch --rules /etc/rules {checks} {options}"));
    tcpcheck.wait_for_line("watching", 10 * SECONDS);
    (host, tcpcheck)
}

/// Boots a director of a pair.
fn twin(lab: &Lab, number: u8) -> (Host, [Daemon; 2]) {
    let (host, tcpcheck) = director(lab, number, "-s rr", "");
    let vrrpd = host.spawn("vrrpd --interface ens192 --vrid 51 --vip 10.0.1.100");
    vrrpd.wait_for_line("started", 10 * SECONDS);
    host.ok("vrrpd resume --wait 30s");
    (host, [tcpcheck, vrrpd])
}

/// Boots three directors with `mh`, and spreads the router's flows over them.
fn active_directors(router: &Host) -> [(Host, Daemon); 3] {
    let directors = [1, 2, 3].map(|n| director(router.lab(), n, "-s mh -b mh-port", "--announce vip0"));
    for (host, _) in &directors {
        wait(20 * SECONDS, "the VIP is announced", || {
            host.run("ip address show vip0").stdout.contains("10.0.1.100")
        });
        assert!(host.ok("ipvsadm -Sn").contains("10.0.1.100:80"), "the VIP has come before its service");
    }
    router.ok("ip route add 10.0.1.100 nexthop via 10.0.0.101 nexthop via 10.0.0.102 nexthop via 10.0.0.103");
    directors
}

/// Runs `deployment` beside downloading, keep-alive and new clients, and asserts that all of their requests succeed.
fn assert_lossless(client: &Host, deployment: impl FnOnce()) {
    let stop = &AtomicBool::new(false);
    thread::scope(|scope| {
        let kinds =
            [("/slow", true), ("/slow", true), ("/", true), ("/", true), ("/slow", false), ("/", false)];
        let clients = kinds.map(|(path, keep_alive)| {
            // With one connection at a time, `rr` gives each server a keep-alive client of each kind.
            pause(SECONDS / 10);
            scope.spawn(move || client.on_net(|| browse(path, keep_alive, stop)))
        });
        deployment();
        stop.store(true, Ordering::Relaxed);
        assert!(clients.into_iter().all(|client| client.join().is_ok_and(|requests| requests > 0)));
    });
}

#[test]
fn no_request_is_lost_while_the_master_is_released_and_rebooted() {
    let lab = Lab::new();
    let (_router, client) = router_and_client(&lab);
    let [mut first, mut second] = [1, 2].map(|n| Server::boot(&lab, n));
    let [(master, _daemons), (backup, _backup_daemons)] = [1, 2].map(|n| twin(&lab, n));
    master.ok("vrrpd is-master");
    let mut rebooted = None;
    assert_lossless(&client, || {
        let script = first.begin_restart();
        master.ok("vrrpd release");
        master.power_off();
        let (master, _) = rebooted.insert(twin(&lab, 1));
        wait(20 * SECONDS, "the rebooted director has drained the server", || {
            master.ok("ipvsadm -Sn").contains("10.0.0.1:80 -g -w 0")
        });
        backup.ok("vrrpd release");
        first.finish_restart(&script);
        let script = second.begin_restart();
        second.finish_restart(&script);
        master.ok("tcpcheck status");
    });
}

#[test]
fn no_request_is_lost_with_three_active_directors() {
    let lab = Lab::new();
    let (router, client) = router_and_client(&lab);
    let mut servers = [1, 2].map(|n| Server::boot(&lab, n));
    let directors = active_directors(&router);
    assert_lossless(&client, || {
        for server in &mut servers {
            let script = server.begin_restart();
            server.finish_restart(&script);
            assert!(!script.log().contains("warning"), "{}", script.log());
        }
    });
    for (host, _) in &directors {
        host.ok("tcpcheck status");
        assert!(host.ok("ipvsadm -Lnc").contains("10.9.0.2"), "{} has had no client", host.name());
    }
}

#[test]
fn the_last_server_refuses_if_all_start_at_once() {
    let lab = Lab::new();
    let (_router, client) = router_and_client(&lab);
    let mut servers = [1, 2].map(|n| Server::boot(&lab, n));
    let _director = twin(&lab, 1);
    assert_lossless(&client, || {
        let scripts =
            servers.each_ref().map(|server| server.start_script(&format!("{ARGUMENTS} /etc/update")));
        wait(30 * SECONDS, "a script ends", || scripts.iter().any(|script| !script.running()));
        let last = usize::from(scripts[0].running());
        expect_exit(&scripts[last], 1, &["new clients still arrive"]);
        assert!(!servers[last].is_draining());
        scripts[1 - last].wait_for_line("updating", 10 * SECONDS);
        servers[1 - last].finish_restart(&scripts[1 - last]);
    });
}

#[test]
fn the_file_stays_only_after_the_command_has_begun() {
    let lab = Lab::new();
    let mut server = Server::boot(&lab, 1);
    for (arguments, reason) in [
        ("/run/draining 10.0.1.101:80 http://127.0.0.1/healthz true", "does not have the VIP"),
        ("/run/draining 10.0.1.100:80 http://127.0.0.1/ true", "passes although"),
        ("/run/draining 10.0.1.100:80 http://127.0.0.1/healthz missing", "no such command"),
    ] {
        expect_exit(&server.start_script(arguments), 1, &[reason]);
        assert!(!server.is_draining(), "{reason}");
    }
    let interrupted = server.start_script(&format!("{ARGUMENTS} true"));
    interrupted.wait_for_line("waiting", 10 * SECONDS);
    interrupted.stop(20 * SECONDS);
    assert!(!server.is_draining());

    let script = server.begin_restart();
    expect_exit(&server.start_script(&format!("{ARGUMENTS} true")), 1, &["another restart"]);
    finish_update(&server.host, 3);
    expect_exit(&script, 1, &["status 3", "stays drained"]);
    assert!(server.is_draining());

    let script = server.begin_restart();
    server.nginx.stop(5 * SECONDS);
    finish_update(&server.host, 0);
    expect_exit(&script, 1, &["does not pass", "stays drained"]);
    assert!(server.is_draining());

    server.nginx = start_nginx(&server.host);
    let script = server.begin_restart();
    server.finish_restart(&script);
    assert!(!server.is_draining());
}

#[test]
fn a_redirect_and_unseen_clients_cause_warnings() {
    let lab = Lab::new();
    let mut server = Server::boot(&lab, 1);
    let page =
        format!("location /moved {{ if (-f {FILE}) {{ return 503; }} return 302 /login; }} location /slow");
    server.host.write("/etc/site.conf", &server.host.read("/etc/site.conf").replace("location /slow", &page));
    server.nginx.stop(5 * SECONDS);
    server.nginx = start_nginx(&server.host);
    let script = server.start_script(&format!("{FILE} 10.0.1.100:80 http://127.0.0.1/moved true"));
    expect_exit(
        &script,
        0,
        &["warning: no client of 10.0.1.100:80", "redirects with status 302", "back in service"],
    );
}

#[test]
fn health_page_fails_with_the_application() {
    let lab = Lab::new();
    let server = Server::boot(&lab, 1);
    let check = "tcpcheck http://127.0.0.1/healthz --retries 0";
    server.host.ok(check);
    server.host.write("/run/broken", "");
    assert_eq!(server.host.run(check).status, 1);
}
