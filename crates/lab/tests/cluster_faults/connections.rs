//! `lvs_sync_daemon`: connections and persistence after a crash of the master, with and without synchronization.

use std::collections::BTreeMap;

use lab::fixtures::example_cluster::VIP;
use lab::fixtures::vrrp_routers::{self, Program, holds, routers};
use lab::{Daemon, Host, SECONDS, wait};

const PORT: u16 = 7885;
/// Last octets of the client addresses. Persistence binds each client to one of two real servers.
const CLIENTS: [u8; 4] = [50, 51, 52, 53];
/// The client with the long-lived connection. It connects first on the old master and last on the new one.
const LONG_LIVED_CLIENT: u8 = 50;

/// Two directors, two real servers and a client host.
struct Cluster {
    directors: [Host; 2],
    routers: [Daemon; 2],
    client: Host,
    _servers: Vec<(Host, Daemon)>,
}

impl Cluster {
    fn start(globals: &str, programs: [Program; 2]) -> Self {
        let directors = routers([&file(globals, 150), &file(globals, 100)]);
        let lab = directors[0].lab();
        let own: Vec<String> = CLIENTS.iter().map(|n| format!("192.168.8.{n}/21")).collect();
        let client = lab.host("client", &own.iter().map(String::as_str).collect::<Vec<_>>());
        let servers = [102, 103].map(|last| {
            let host = lab.host(&format!("r{last}"), &[&format!("192.168.15.{last}/21")]);
            host.ok("ip route add default via 192.168.8.1");
            host.ok(&format!("rs-prep up {VIP}"));
            let service = host.serve(&format!("lab echo r{last} {PORT}"));
            (host, service)
        });
        directors.iter().for_each(|d| drop(d.ok("ipvsctl apply /etc/vrrp.conf")));
        let routers = [0, 1].map(|n| programs[n].start(&directors[n]));
        wait(20 * SECONDS, "the first director alone to hold the VIP", || {
            holds(&directors[0]) && !holds(&directors[1])
        });
        Self { directors, routers, client, _servers: servers.into() }
    }

    /// Connects the clients in the given order and returns the real server of each.
    fn served<'a>(&self, order: impl Iterator<Item = &'a u8>) -> BTreeMap<u8, String> {
        let begin = |n: &u8| {
            let open_connection = self.open_connection(*n);
            let answer = open_connection.wait_for_line(" 0", 10 * SECONDS).text;
            (*n, open_connection, answer.split(' ').next().unwrap_or_default().to_owned())
        };
        let connections: Vec<_> = order.map(begin).collect();
        // The kernel synchronizes a connection only from its third packet on.
        connections
            .iter()
            .for_each(|(_, open_connection, _)| drop(open_connection.wait_for_line(" 3", 10 * SECONDS)));
        connections.into_iter().map(|(n, _, server)| (n, server)).collect()
    }

    fn open_connection(&self, client: u8) -> Daemon {
        self.client.spawn(&format!("lab echo-client {VIP}:{PORT} 192.168.8.{client}"))
    }

    /// Returns a director's connection entries and persistence templates.
    fn entries(&self, director: usize) -> String {
        self.directors[director].ok("ipvsctl -Lnc")
    }

    fn daemons(&self, director: usize) -> String {
        self.directors[director].ok("ipvsctl -L --daemon")
    }
}

fn file(globals: &str, priority: u8) -> String {
    let real = |last: u8| format!("real_server 192.168.15.{last} {PORT} {{\n weight 1\n }}\n ");
    format!(
        "global_defs {{\n {globals}\n}}\n\
         {}virtual_server {VIP} {PORT} {{\n delay_loop 6\n lb_algo rr\n lb_kind DR\n persistence_timeout 600\n protocol TCP\n {}{}}}\n",
        vrrp_routers::file(priority, ""),
        real(102),
        real(103)
    )
}

#[test]
fn connections_and_persistence_survive_master_crash() {
    crash(&Cluster::start("lvs_sync_daemon ens192 VI_1", [Program::Vrrpd, Program::Vrrpd]));
}

#[test]
fn keepalived_takes_connections_over_from_vrrpd() {
    crash(&Cluster::start("lvs_sync_daemon ens192 VI_1", [Program::Vrrpd, Program::Keepalived]));
}

#[test]
fn vrrpd_takes_connections_over_from_keepalived() {
    crash(&Cluster::start("lvs_sync_daemon ens192 VI_1", [Program::Keepalived, Program::Vrrpd]));
}

/// Powers off the master and asserts that connections and persistence survive on the backup.
fn crash(cluster: &Cluster) {
    for (director, role) in [(0, "master"), (1, "backup")] {
        wait(10 * SECONDS, role, || cluster.daemons(director).contains(&format!("{role} sync daemon")));
    }
    let open_connection = cluster.open_connection(LONG_LIVED_CLIENT);
    let before = cluster.served(CLIENTS.iter());
    assert!(before.values().any(|s| s != &before[&LONG_LIVED_CLIENT]), "both real servers serve: {before:?}");
    wait(20 * SECONDS, "all connections to be synchronized", || {
        let known = cluster.entries(1);
        let template = |n: &u8| known.contains(&format!("192.168.8.{n}:0 "));
        CLIENTS.iter().all(template) && known.contains("ESTABLISHED")
    });

    cluster.directors[0].power_off();
    wait(10 * SECONDS, "the second director to take over", || holds(&cluster.directors[1]));
    let crash = lvs_core::sys::clock::now();
    wait(10 * SECONDS, "the master sync daemon to start", || {
        cluster.daemons(1).contains("master sync daemon")
    });
    assert!(!cluster.daemons(1).contains("backup sync daemon"), "{}", cluster.daemons(1));
    let next = open_connection.lines().len() + 3;
    wait(10 * SECONDS, "three responses on the old connection", || {
        open_connection.lines().len() > next || !open_connection.running()
    });
    assert!(open_connection.running(), "the connection survives the failover: {}", open_connection.log());
    let server = &before[&LONG_LIVED_CLIENT];
    assert!(open_connection.lines().iter().all(|l| l.text.starts_with(server)), "{}", open_connection.log());
    open_connection.wait_for_line_after(crash, server, 10 * SECONDS);
    assert_eq!(cluster.served(CLIENTS.iter().rev()), before, "each client keeps its real server");
}

/// Negative control for the tests above. On a kernel without nftables it also checks that vrrpd logs the missing
/// vrrp_strict filter and still serves. With nftables that filter would block the VIP.
#[test]
fn failover_without_sync_loses_connections_and_persistence() {
    let unfiltered = !lab::has_inet_nftables();
    let cluster =
        Cluster::start(if unfiltered { "vrrp_strict" } else { "" }, [Program::Vrrpd, Program::Vrrpd]);
    if unfiltered {
        cluster.routers[0].wait_for_line("no_accept: nftables: ", SECONDS);
    }
    // The winner of the initial election briefly runs a sync daemon to receive its peer's connections.
    wait(10 * SECONDS, "the handover's sync daemons to stop", || {
        (0..2).all(|d| !cluster.daemons(d).contains("daemon"))
    });
    let open_connection = cluster.open_connection(LONG_LIVED_CLIENT);
    let before = cluster.served(CLIENTS.iter());
    cluster.directors[0].power_off();
    wait(10 * SECONDS, "the second director to take over", || holds(&cluster.directors[1]));
    // A lab thread reads the output, so the last line can arrive after the process has exited.
    open_connection.wait_for_line("the connection is broken", 15 * SECONDS);
    assert_ne!(cluster.served(CLIENTS.iter().rev()), before);
}

#[test]
fn sync_daemons_follow_release_reload_and_stop() {
    let cluster = Cluster::start("lvs_sync_daemon ens192 VI_1 id 77", [Program::Vrrpd, Program::Vrrpd]);
    let role = |director: usize, role: &str| {
        let what = format!("{role} on {director}");
        wait(10 * SECONDS, &what, || {
            let text = cluster.daemons(director);
            text.contains(&format!("{role} sync daemon (mcast=ens192, syncid=77"))
                && text.lines().count() == 1
        });
    };
    role(0, "master");
    role(1, "backup");
    cluster.directors[0].ok("vrrpd release VI_1");
    role(1, "master");
    role(0, "backup");
    cluster.directors[0].ok("vrrpd resume VI_1");
    role(0, "master");
    role(1, "backup");
    // Changing the sync ID and then removing the keyword causes no failover.
    for (globals, master) in [("lvs_sync_daemon ens192 VI_1 id 78", "syncid=78"), ("", "")] {
        cluster.directors[0].write("/etc/vrrp.conf", &file(globals, 150));
        cluster.directors[0].ok("vrrpd reload");
        let text = cluster.daemons(0);
        assert_eq!(text.lines().count(), usize::from(!master.is_empty()), "{text}");
        assert!(text.contains(master), "{text}");
        assert!(holds(&cluster.directors[0]));
    }
    assert_eq!(cluster.routers[1].stop(10 * SECONDS), 0);
    assert_eq!(cluster.daemons(1), "");
}

/// keepalived 2.2.7 starts no sync daemon without an instance, contrary to its manual and that of 2.4.
#[test]
fn sync_daemons_start_without_instance_and_with_legacy_keyword() {
    let global = format!("global_defs {{\n lvs_sync_daemon ens192 id 5\n}}\n{}", vrrp_routers::file(100, ""));
    let old = vrrp_routers::file(100, "lvs_sync_daemon_interface ens192");
    let both = ["master sync daemon (mcast=ens192, syncid=5", "backup sync daemon (mcast=ens192, syncid=5"];
    let master = &["master sync daemon (mcast=ens192, syncid=0"][..];
    for (text, program, want) in [
        (&global, Program::Vrrpd, &both[..]),
        (&old, Program::Vrrpd, master),
        (&old, Program::Keepalived, master),
    ] {
        let host = vrrp_routers::router(text);
        let daemon = program.start(&host);
        let shown = || host.ok("ipvsctl -L --daemon");
        wait(20 * SECONDS, &format!("{program:?}: {want:?}"), || {
            want.iter().all(|w| shown().contains(w)) && shown().lines().count() == want.len()
        });
        daemon.stop(10 * SECONDS);
        assert_eq!(shown(), "", "{program:?}");
    }
}
