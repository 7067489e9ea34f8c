//! Clients that keep their connections open hide a dead server from IPVS's counters, so the regular attempts must find it.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use lab::fixtures::checker_pair_with_clients::{Site, VIP, service};
use lab::harm_scenarios::{Scenario, catalog, play};
use lab::tools::traffic::nth;
use lab::{Daemon, SECONDS, pause, wait};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use socket2::{Domain, Socket, Type};

use super::{RR, slow_retry_check, watch};

const CLIENT_INTERVAL: Duration = Duration::from_millis(25);
const KEEP_ALIVE: Duration = Duration::from_secs(2);
const MH_PORT: &str = "-s mh -b mh-port,mh-fallback";

/// A director with two web servers, and clients that each have an address of their own.
struct Cluster {
    site: Site,
    daemon: Daemon,
    /// The open connections, each with the time at which its client closes it.
    open: VecDeque<(Time, Socket)>,
    clients: u32,
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    Crash,
    HostLoss,
}

fn web_servers(count: u8) -> Site {
    let mut site = Site::new(count);
    for server in &mut site.servers {
        server.start("lab app web 80");
    }
    site
}

impl Cluster {
    /// Starts a saved table with these options of its service, and with the checks of the README.
    fn with_rules(options: &str) -> Self {
        let site = web_servers(2);
        let rules = format!(
            "-A -t {VIP}:80 {options}\n-a -t {VIP}:80 -r 10.0.0.1 -g\n-a -t {VIP}:80 -r 10.0.0.2 -g\n"
        );
        let flags = format!("--check http://{VIP}/healthz --timeout 1s");
        let daemon = watch(&site, &rules, &flags);
        Self::new(site, daemon)
    }

    fn new(site: Site, daemon: Daemon) -> Self {
        Self { site, daemon, open: VecDeque::new(), clients: 0 }
    }

    /// Runs the clients. Returns when the last one started that had not connected by the time of the next.
    fn run_clients(&mut self, duration: Duration) -> Option<Time> {
        let Self { site, open, clients, .. } = self;
        let end = clock::now() + duration;
        site.ours.clients.on_net(|| {
            let mut last_failure = None;
            while clock::now() < end {
                let started = clock::now();
                *clients += 1;
                let socket = connect(site, *clients);
                open.retain(|(closes, _)| *closes > started);
                pause((started + CLIENT_INTERVAL).since(clock::now()));
                match socket.peer_addr() {
                    Ok(_) => open.push_back((started + KEEP_ALIVE, socket)),
                    Err(_) => last_failure = Some(started),
                }
            }
            last_failure
        })
    }

    /// Fails the first server, returns for how long new clients failed, and repairs the server.
    fn outage(&mut self, fault: Fault) -> Duration {
        let began = clock::now();
        match fault {
            Fault::Crash => self.site.servers[0].kill_service(),
            Fault::HostLoss => self.site.servers[0].host.unplug(),
        }
        let last_failure = self.run_clients(7 * SECONDS);
        match fault {
            Fault::Crash => self.site.servers[0].start("lab app web 80"),
            Fault::HostLoss => self.site.servers[0].host.plug(),
        }
        wait(10 * SECONDS, "the server is back", || self.site.ours.servers(80) == "1 2");
        last_failure.map_or(Duration::ZERO, |last| last.since(began))
    }

    /// Interrupts the network of the first server, while the clients continue.
    fn network_gap(&mut self, duration: Duration) {
        self.site.servers[0].host.unplug();
        self.run_clients(duration);
        self.site.servers[0].host.plug();
    }

    /// Returns the number of connections that the director has opened, or tried to.
    fn checks_sent(&self) -> u32 {
        let counters = self.site.ours.director.ok("cat /proc/net/snmp");
        let line = counters.lines().rfind(|line| line.starts_with("Tcp:")).expect("TCP counters");
        line.split(' ').nth(5).and_then(|number| number.parse().ok()).expect("ActiveOpens")
    }
}

/// Starts a connection to the VIP from the client with this number.
fn connect(site: &Site, client: u32) -> Socket {
    let source = nth(site.ours.from.parse().expect("a network"), client);
    let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), None).expect("a socket");
    socket.bind(&SocketAddr::new(source, 0).into()).expect("a local address");
    // The caller reads the result from the socket.
    let _ = socket.connect(&SocketAddr::new(VIP.parse().expect("an address"), 80).into());
    socket
}

/// A failure waits up to 0.5 s for the next attempt, and silence takes another 0.5 s to confirm.
#[track_caller]
fn expect_quick_diversion(cluster: &mut Cluster) {
    for (fault, limit) in [(Fault::HostLoss, 1.2), (Fault::Crash, 0.7)] {
        cluster.run_clients(5 * SECONDS);
        let outage = cluster.outage(fault);
        assert!(outage.as_secs_f64() < limit, "{fault:?}: {outage:?}\n{}", cluster.daemon.log());
    }
}

#[test]
fn round_robin_avoids_a_dead_server_even_after_a_false_alarm() {
    let mut cluster = Cluster::with_rules("-s rr");
    cluster.run_clients(5 * SECONDS);
    cluster.network_gap(SECONDS / 2);
    expect_quick_diversion(&mut cluster);
}

#[test]
fn mh_port_avoids_a_dead_server() {
    expect_quick_diversion(&mut Cluster::with_rules(MH_PORT));
}

#[test]
fn mh_port_avoids_two_hosts_that_vanish_together() {
    let site = web_servers(4);
    let servers = [1, 2, 3, 4].map(|n| format!("-a -t {VIP}:80 -r 10.0.0.{n} -g\n")).concat();
    let flags = format!("--check http://{VIP}/healthz --timeout 1s");
    let daemon = watch(&site, &format!("-A -t {VIP}:80 {MH_PORT}\n{servers}"), &flags);
    let mut cluster = Cluster::new(site, daemon);
    cluster.run_clients(5 * SECONDS);
    for server in &cluster.site.servers[..2] {
        server.host.unplug();
    }
    let began = clock::now();
    let outage = cluster.run_clients(4 * SECONDS).expect("a failed client").since(began);
    assert!(outage < 2 * SECONDS, "{outage:?}\n{}", cluster.daemon.log());
}

/// The director cannot tell this from a gap of its own, after which it must hash like its peer.
#[test]
fn mh_port_keeps_a_silent_server_if_only_the_director_responds() {
    let site = web_servers(2);
    let _local = site.ours.director.serve("lab app web 80");
    let rules =
        format!("-A -t {VIP}:80 {MH_PORT}\n-a -t {VIP}:80 -r 10.0.0.1\n-a -t {VIP}:80 -r 10.0.0.101\n");
    let daemon = watch(&site, &rules, "--interval 1s --timeout 1s");
    let mut cluster = Cluster::new(site, daemon);
    cluster.run_clients(5 * SECONDS);
    cluster.network_gap(2 * SECONDS);
    assert!(!cluster.daemon.log().contains("is suspected"), "{}", cluster.daemon.log());
}

/// Without sync, another director would hash a diverted connection to the first server, which resets it.
#[test]
fn active_active_director_avoids_a_silent_server_only_with_connection_sync() {
    for has_sync in [false, true] {
        let site = web_servers(2);
        if has_sync {
            site.ours.director.ok("ipvsctl --start-daemon master --mcast-interface ens192");
        }
        let rules =
            format!("-A -t {VIP}:80 {MH_PORT}\n-a -t {VIP}:80 -r 10.0.0.1\n-a -t {VIP}:80 -r 10.0.0.2\n");
        let daemon = watch(&site, &rules, "--announce vip0 --interval 1s --timeout 1s");
        let mut cluster = Cluster::new(site, daemon);
        cluster.run_clients(5 * SECONDS);
        cluster.network_gap(2 * SECONDS);
        let log = cluster.daemon.log();
        assert_eq!(log.contains("is suspected"), has_sync, "{log}");
    }
}

#[test]
fn persistent_service_diverts_only_while_bound_clients_stay() {
    let mut cluster = Cluster::with_rules("-s rr -p 600");
    expect_quick_diversion(&mut cluster);

    cluster.site.ours.director.ok("sysctl -qw net.ipv4.vs.expire_quiescent_template=1");
    cluster.run_clients(3 * SECONDS);
    let diversions = |cluster: &Cluster| cluster.daemon.log().matches("is suspected").count();
    let before = diversions(&cluster);
    cluster.network_gap(2 * SECONDS);
    assert_eq!(diversions(&cluster), before, "{}", cluster.daemon.log());
}

#[test]
fn network_gap_breaks_no_connection_and_moves_no_session() {
    for result in play(&[catalog::MH_PORT_GAP, catalog::SH_NOTICED_GAP].map(Scenario::with_keep_alive)) {
        let impact = &result.tcpcheck;
        assert!(impact.requests >= 100, "{result:#?}");
        assert_eq!((impact.failed, impact.broken, impact.moved.unwrap_or(0)), (0, 0, 0), "{result:#?}");
    }
}

#[test]
fn distant_server_gets_no_extra_probes() {
    let site = web_servers(2);
    // Only the checks are delayed, so that the clients' handshakes cause no probe.
    for line in [
        "ip link add far link ens192 type macvlan mode bridge",
        "ip link set far up",
        "tc qdisc add dev far root netem delay 350ms",
        "ip route add 10.0.0.101 dev far",
    ] {
        site.servers[0].host.ok(line);
    }
    let file = service(80, &RR.replace("delay_loop 60", "delay_loop 1"), 2, &slow_retry_check());
    let daemon = watch(&site, &file, "--jitter 0");
    let mut cluster = Cluster::new(site, daemon);
    let before = cluster.checks_sent();
    cluster.run_clients(10 * SECONDS);
    let sent = cluster.checks_sent() - before;
    assert!((18..=22).contains(&sent), "{sent} connections to two servers in 10 s");
    assert!(!cluster.daemon.log().contains("suspected"), "{}", cluster.daemon.log());
}

#[test]
fn failed_attempt_diverts_nobody_unless_clients_use_its_port() {
    let mut site = web_servers(2);
    for server in &mut site.servers {
        server.serve_name("9000");
    }
    let lines = RR.replace("delay_loop 60", "delay_loop 1");
    let agent_check = slow_retry_check().replace("warmup", "log_all_failures\nconnect_port 9000\nwarmup");
    // Both services share the check. It tests the port of the second one, which has no clients.
    let file = service(80, &lines, 2, &agent_check) + &service(9000, &lines, 2, &agent_check);
    let daemon = watch(&site, &file, "");
    let mut cluster = Cluster::new(site, daemon);
    cluster.run_clients(4 * SECONDS);
    drop(cluster.site.servers[0].services.pop());
    cluster.run_clients(2 * SECONDS);
    let log = cluster.daemon.log();
    assert!(log.contains("failed: connection refused") && !log.contains("suspected"), "{log}");
}

/// Above 8,192 entries, tcpcheck does not read the connection table.
#[test]
#[ignore = "long: measures 60 faults"]
fn mean_outage_with_a_large_connection_table() {
    const FAULTS: u32 = 15;
    for options in ["-s rr", MH_PORT] {
        let mut cluster = Cluster::with_rules(options);
        let site = &cluster.site;
        site.ours.director.ok("ipvsadm --set 3600 3600 300");
        site.ours.clients.on_net(|| {
            for client in 20_000..30_000 {
                let _socket = connect(site, client);
                pause(Duration::from_millis(2));
            }
        });
        for (fault, limit) in [(Fault::Crash, 0.6), (Fault::HostLoss, 1.0)] {
            let entries = cluster.site.ours.director.ok("cat /proc/net/ip_vs_conn").lines().count();
            assert!(entries > 8192, "{entries}");
            let (mut total, mut worst) = (Duration::ZERO, Duration::ZERO);
            for round in 0..FAULTS {
                cluster.run_clients(3 * SECONDS + SECONDS * round / FAULTS);
                let outage = cluster.outage(fault);
                (total, worst) = (total + outage, worst.max(outage));
            }
            let mean = total / FAULTS;
            println!("{options}, {entries} entries, {fault:?}: mean {mean:.2?}, worst {worst:.2?}");
            assert!(mean.as_secs_f64() < limit, "{}", cluster.daemon.log());
        }
    }
}
