//! End-to-end tests of the reference cluster: exact host state, and the client impact of each fault.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use lab::fixtures::example_cluster::{
    CLIENTS, CONFIG, Director, ExampleCluster, FILE, RealServer, Side, VIP,
};
use lab::fixtures::vrrp_routers::wait_for_master;
use lab::tools::traffic::Traffic;
use lab::{Daemon, Deadline, Lab, SECONDS, Signal, pause, wait};
use lvs_core::sys::clock;
use lvs_core::time::Time;

/// The commands that prepare a real server without rs-prep.
const MANUAL_SETUP: &str = "sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2 &&
    sysctl -qw net.ipv4.conf.ens192.arp_ignore=1 net.ipv4.conf.ens192.arp_announce=2 &&
    ifconfig lo:0 192.168.15.111 netmask 255.255.255.255 broadcast 192.168.15.111 up &&
    route add -host 192.168.15.111 dev lo:0";

#[test]
fn real_server_state_matches_manual_setup() {
    let state = |prepare: &str| {
        let lab = Lab::new();
        let host = lab.host("r102", &["192.168.15.102/21"]);
        host.write("/etc/keepalived.conf", CONFIG);
        let before = (host.ok("ip a"), host.ok("route -n"));
        let output = host.sh(prepare);
        assert_eq!(output.status, 0, "{output}");
        let after = (host.ok("ip a"), host.ok("route -n"));
        (before, after, host)
    };
    let (_, by_hand, _) = state(MANUAL_SETUP);
    let (before, ours, host) = state("rs-prep up --config /etc/keepalived.conf --scope global");
    assert_eq!(ours.0, by_hand.0);
    assert_eq!(ours.1, by_hand.1);
    // Also compare with literal output, in case both setups are wrong in the same way.
    let address = "    inet 192.168.15.111/32 brd 192.168.15.111 scope global lo:0\n       valid_lft forever preferred_lft forever\n";
    assert!(ours.0.contains(address), "{}", ours.0);
    let route = "192.168.15.111  0.0.0.0         255.255.255.255 UH    0      0        0 lo\n";
    assert!(ours.1.contains(route), "{}", ours.1);

    host.ok(&format!("rs-prep down {VIP}"));
    assert_eq!((host.ok("ip a"), host.ok("route -n")), before, "down restores the original state");
}

#[test]
fn director_state_matches_keepalived() {
    let state = |side| {
        let example = ExampleCluster::new(side);
        let mut director = example.director(100);
        let before = (director.host.ok("ip a"), director.host.ok("route -n"));
        director.start();
        director.wait_for_vip(20 * SECONDS);
        let master = (director.host.ok("ip a"), director.host.ok("route -n"));
        director.stop();
        let after = (director.host.ok("ip a"), director.host.ok("route -n"));
        assert_eq!(before, after, "{side:?}: a stopped director leaves no address or route");
        master
    };
    let (peer, ours) = (state(Side::Peer), state(Side::Ours));
    assert_eq!(ours.0, peer.0);
    assert_eq!(ours.1, peer.1, "the VIP needs no route of its own");
    assert!(ours.0.contains("    inet 192.168.15.111/32 scope global ens192\n"), "{}", ours.0);
}

/// Serializes the tests, because they measure downtime and the guest has one CPU.
static SERIAL: Mutex<()> = Mutex::new(());

/// A running cluster with its clients.
struct Cluster {
    example: ExampleCluster,
    directors: [Director; 2],
    servers: Vec<RealServer>,
    clients: [Daemon; 2],
    _serial: MutexGuard<'static, ()>,
}

impl Cluster {
    /// Starts the cluster and waits until the first director is master and both ports are served.
    fn start() -> Self {
        let serial = SERIAL.lock().unwrap_or_else(PoisonError::into_inner);
        let example = ExampleCluster::new(Side::Ours);
        let servers: Vec<_> = [102, 103, 109, 110].map(|n| example.real_server(n)).into();
        for server in &servers {
            server.host.ok(&format!("rs-prep up --config {FILE}"));
            server.host.ok("rs-prep check");
        }
        let mut directors = [100, 101].map(|n| example.director(n));
        directors.iter_mut().for_each(Director::start);
        wait_for_master(directors.each_ref().map(|d| &d.host), 0);
        for director in &directors {
            for server in
                ["192.168.15.102:7885", "192.168.15.103:7885", "192.168.15.109:443", "192.168.15.110:443"]
            {
                wait(20 * SECONDS, server, || director.has_server(server));
            }
        }
        let clients = [443, 7885].map(|port| example.start_client(port, 30));
        let cluster = Self { example, directors, servers, clients, _serial: serial };
        cluster.settle();
        cluster
    }

    fn traffic(&self, from: Time) -> [Traffic; 2] {
        self.clients.each_ref().map(|c| Traffic::read(&c.lines()).between(from, clock::now()))
    }

    /// Waits until the last twenty requests on each port have succeeded.
    fn settle(&self) {
        wait(20 * SECONDS, "service on both ports", || {
            self.clients.iter().all(|c| {
                let requests = Traffic::read(&c.lines()).0;
                requests.len() > 20 && requests[requests.len() - 20..].iter().all(|r| r.answer.is_ok())
            })
        });
    }

    /// Returns the vrrpd logs of both directors.
    fn logs(&self) -> String {
        self.directors.each_ref().map(|d| d.daemon("vrrpd").log()).join("\n")
    }

    /// Returns the longest outage on either port since `from`.
    fn outage(&self, from: Time) -> Duration {
        self.settle();
        self.traffic(from).iter().map(Traffic::longest_outage).max().unwrap_or_default()
    }
}

#[test]
fn failover_and_failback_meet_downtime_limits() {
    let mut cluster = Cluster::start();
    let [by_443, by_7885] =
        cluster.traffic(Time::ZERO).map(|t| t.by_server().into_keys().collect::<Vec<_>>());
    assert_eq!(by_443, ["r109", "r110"]);
    assert_eq!(by_7885, ["r102", "r103"]);

    let lost = clock::now();
    cluster.directors[0].host.power_off();
    cluster.directors[1].wait_for_vip(10 * SECONDS);
    let outage = cluster.outage(lost);
    assert!(outage > Duration::from_secs(2), "{outage:?}: losing the director causes a measurable outage");
    assert!(outage <= Duration::from_millis(3700), "{outage:?}");

    let back = clock::now();
    cluster.directors[0] = cluster.example.director(100);
    cluster.directors[0].start();
    cluster.directors[0].wait_for_vip(20 * SECONDS);
    wait(5 * SECONDS, "d101 to release the VIP", || !cluster.directors[1].holds_vip());
    let outage = cluster.outage(back);
    assert!(outage <= Duration::from_millis(100), "{outage:?}");
}

#[test]
fn graceful_master_stop_loses_no_request() {
    let mut cluster = Cluster::start();
    let begin = clock::now();
    cluster.directors[0].daemon("vrrpd").signal(Signal::SIGTERM);
    assert_eq!(cluster.directors[0].daemon("vrrpd").wait_for_exit(5 * SECONDS), 0);
    assert!(!cluster.directors[0].holds_vip() && cluster.directors[1].holds_vip());
    cluster.settle();
    let traffic = cluster.traffic(begin);
    let all = traffic.iter().flat_map(|t| &t.0);
    let failed: Vec<_> = all.filter(|r| r.answer.is_err()).collect();
    assert!(failed.is_empty(), "{failed:?}\n{}", cluster.logs());
    cluster.directors[0].stop();
    assert!(cluster.directors[0].has_server("192.168.15.102:7885"), "tcpcheck leaves the table in place");
}

#[test]
fn planned_failover_loses_no_request_or_connection() {
    let cluster = Cluster::start();
    let echo = |s: &RealServer| s.host.serve(&format!("lab echo {} 7", s.host.name()));
    let _echoes: Vec<_> = cluster.servers[..2].iter().map(echo).collect();
    for director in &cluster.directors {
        director.host.ok("ipvsctl -A -t 192.168.15.111:7 -s rr");
        director.host.ok("ipvsctl -a -t 192.168.15.111:7 -r 192.168.15.102");
        director.host.ok("ipvsctl -a -t 192.168.15.111:7 -r 192.168.15.103");
    }
    let held: Vec<_> =
        (0..6).map(|_| cluster.example.client.spawn("lab echo-client 192.168.15.111:7")).collect();
    let all_connections_work = |held: &[Daemon]| {
        let now = clock::now();
        held.iter().for_each(|h| drop(h.wait_for_line_after(now, "r10", 2 * SECONDS)));
    };
    // The long timeout lets TCP retransmit on a busy guest. A reset or a lost connection still fails.
    let fast_client = format!("lab client {VIP}:7885 --from {CLIENTS} --rate 100 --timeout 2000");
    let fast_client = cluster.example.client.spawn(&fast_client);
    all_connections_work(&held);
    for round in 0..2 {
        let begin = clock::now();
        cluster.directors[0].host.ok("vrrpd release VI_1");
        wait(5 * SECONDS, "d101 alone to hold the VIP", || {
            cluster.directors[1].holds_vip() && !cluster.directors[0].holds_vip()
        });
        all_connections_work(&held);
        cluster.directors[0].host.ok("vrrpd resume VI_1");
        wait(10 * SECONDS, "d100 alone to hold the VIP", || {
            cluster.directors[0].holds_vip() && !cluster.directors[1].holds_vip()
        });
        all_connections_work(&held);
        cluster.settle();
        let traffic = Traffic::read(&fast_client.lines()).between(begin, clock::now());
        let failed: Vec<_> = traffic.0.iter().filter(|r| r.answer.is_err()).collect();
        assert!(failed.is_empty(), "round {round}: {failed:?}\n{}", cluster.logs());
        assert!(traffic.ok() > 100, "round {round}: {traffic}");
    }
    for director in &cluster.directors {
        wait(3 * SECONDS, "the policy routing rules to be removed", || {
            director.host.ok("ip rule").lines().count() == 3
        });
        wait(3 * SECONDS, "the sync daemon to stop", || director.host.ok("ipvsctl -L --daemon").is_empty());
    }
}

#[test]
fn failed_real_server_is_removed_and_restored_on_schedule() {
    let mut cluster = Cluster::start();
    let server = "192.168.15.103:7885";
    // As in keepalived, a failed first check removes the server at once. Retries apply only after a success.
    wait(10 * SECONDS, "every check to have passed once", || {
        let status = |d: &Director| d.host.ok("tcpcheck status");
        cluster.directors.iter().map(status).all(|s| s.contains(" passed, ") && !s.contains("  0 of "))
    });
    let killed_at = clock::now();
    cluster.servers[1].kill_service();
    // delay_loop 6, then 3 retries of 3 s each, plus 0.5 s for a busy machine. The directors check independently, so
    // both deadlines count from the failure.
    let deadline = killed_at + Duration::from_millis(15_500);
    for director in &cluster.directors {
        let left = deadline.since(clock::now());
        wait(left, "the failed server to be removed", || !director.has_server(server));
        let removed_after = clock::now().since(killed_at);
        assert!(
            removed_after >= Duration::from_secs(9),
            "{removed_after:?}: three retries 3 s apart are configured"
        );
    }
    let begin = clock::now();
    cluster.settle();
    assert!(cluster.traffic(begin)[1].by_server().keys().all(|name| name == "r102"));

    cluster.servers[1].serve();
    for director in &cluster.directors {
        wait(Duration::from_millis(6500), "the server to be restored", || director.has_server(server));
    }
}

/// Adds a tracked script, a tracked process, a virtual route and a MISC_CHECK to the reference configuration.
fn with_programs(file: &str) -> String {
    let tracked = "global_defs {\nscript_user root\n}\n\
                   vrrp_script well {\nscript \"/usr/bin/test ! -e /run/ill\"\ninterval 1\n}\n\
                   vrrp_track_process worker {\nprocess tail\n}\n";
    let tracking = "track_script {\nwell\n}\ntrack_process {\nworker\n}\n\
                 notify_master \"/usr/bin/touch /run/calls\"\n\
                 virtual_routes {\n10.9.0.0/16 dev ens192\n}\nadvert_int 1\n";
    let server = "real_server 192.168.15.103 7885 {\n";
    let with_check = format!("{server}MISC_CHECK {{\nmisc_path \"/usr/bin/test ! -e /run/bad\"\n}}\n");
    let file = file.replace("advert_int 1\n", tracking).replace(server, &with_check);
    tracked.to_owned() + &file.replace("delay_loop 6", "delay_loop 1")
}

/// `./scripts/test long` also runs this on the oldest kernels, which report a child's exit differently.
#[test]
fn scripts_and_processes_drive_failover_and_health() {
    let example = ExampleCluster::new(Side::Ours);
    let servers = [102, 103].map(|n| example.real_server(n));
    servers.iter().for_each(|s| drop(s.host.ok(&format!("rs-prep up --config {FILE}"))));
    let mut directors = [100, 101].map(|n| example.director(n));
    let mut workers = directors.each_ref().map(|d| d.host.spawn("tail -f /dev/null")).into_iter();
    for director in &mut directors {
        director.host.write(FILE, &with_programs(&director.host.read(FILE)));
        director.start();
    }
    let wait_for_master = |n: usize| {
        let has_route = |d: &Director| !d.host.ok("ip route show 10.9.0.0/16").is_empty();
        let has = |n: usize| (directors[n].holds_vip(), has_route(&directors[n]));
        let mut end = Deadline::new(20 * SECONDS);
        while !directors[n].holds_vip() || (has(n), has(1 - n)) != ((true, true), (false, false)) {
            let logs = directors.each_ref().map(|d| d.daemon("vrrpd").log()).join("\n");
            assert!(
                !end.is_over(),
                "director {n} alone must hold the VIP and the route: {:?}\n{logs}",
                [has(0), has(1)]
            );
            pause(SECONDS / 20);
        }
    };
    wait_for_master(0);
    wait(5 * SECONDS, "the notify script to run", || directors[0].host.run("test -e /run/calls").status == 0);
    let client = example.start_client(7885, 30);
    let served_by = |names: &[&str]| {
        wait(60 * SECONDS, &format!("service by {names:?}"), || {
            let now = clock::now();
            let last = Traffic::read(&client.lines()).between(now - 2 * SECONDS, now);
            last.ok() > 10 && last.failed() == 0 && last.by_server().into_keys().eq(names.iter().copied())
        });
    };
    served_by(&["r102", "r103"]);

    directors[0].host.ok("touch /run/ill");
    wait_for_master(1);
    directors[0].host.ok("rm /run/ill");
    wait_for_master(0);
    drop(workers.next());
    wait_for_master(1);
    directors[1].host.ok("touch /run/bad");
    served_by(&["r102"]);
    directors[1].host.ok("rm /run/bad");
    wait(20 * SECONDS, "the server to be restored", || directors[1].has_server("192.168.15.103:7885"));
}
