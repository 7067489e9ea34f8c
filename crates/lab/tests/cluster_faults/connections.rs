//! `lvs_sync_daemon`: connections and persistence after a crash of the master, with and without synchronization.

use std::collections::BTreeMap;

use lab::fixtures::director_pair::DirectorPair;
use lab::fixtures::example_cluster::VIP;
use lab::fixtures::vrrp_routers::{self, KEEPALIVED, Program, VRRPD, holds};
use lab::{Daemon, SECONDS, wait};

const PORT: u16 = 7885;
/// Last octets of the client addresses. Persistence binds each client to one of two real servers.
const CLIENTS: [u8; 4] = [50, 51, 52, 53];
/// The client with the long-lived connection. It connects first on the old master and last on the new one.
const LONG_LIVED_CLIENT: u8 = 50;

/// Starts two directors with these VRRP daemons, two real servers and a client host.
fn start(globals: &str, commands: [&str; 2]) -> DirectorPair {
    let own = CLIENTS.map(|n| format!("192.168.8.{n}/21"));
    let mut pair =
        DirectorPair::new([&file(globals, 150), &file(globals, 100)], &own.each_ref().map(String::as_str));
    for last in [102, 103] {
        let host = pair.client.lab().host(&format!("r{last}"), &[&format!("192.168.15.{last}/21")]);
        host.ok("ip route add default via 192.168.8.1");
        host.ok(&format!("rs-prep up {VIP}"));
        let service = host.serve(&format!("lab echo r{last} {PORT}"));
        pair.servers.push((host, vec![service]));
    }
    pair.directors.iter().for_each(|d| drop(d.ok("ipvsctl apply /etc/vrrp.conf")));
    pair.start(commands)
}

/// Connects the clients in the given order and returns the real server of each.
fn served<'a>(pair: &DirectorPair, order: impl Iterator<Item = &'a u8>) -> BTreeMap<u8, String> {
    let begin = |n: &u8| {
        let open_connection = connect(pair, *n);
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

fn connect(pair: &DirectorPair, client: u8) -> Daemon {
    pair.client.spawn(&format!("lab echo-client {VIP}:{PORT} 192.168.8.{client}"))
}

fn daemons(pair: &DirectorPair, director: usize) -> String {
    pair.directors[director].ok("ipvsctl -L --daemon")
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
    crash(&start("lvs_sync_daemon ens192 VI_1", [VRRPD, VRRPD]));
}

#[test]
fn keepalived_takes_connections_over_from_vrrpd() {
    crash(&start("lvs_sync_daemon ens192 VI_1", [VRRPD, KEEPALIVED]));
}

#[test]
fn vrrpd_takes_connections_over_from_keepalived() {
    crash(&start("lvs_sync_daemon ens192 VI_1", [KEEPALIVED, VRRPD]));
}

/// Powers off the master and asserts that connections and persistence survive on the backup.
fn crash(pair: &DirectorPair) {
    for (director, role) in [(0, "master"), (1, "backup")] {
        wait(10 * SECONDS, role, || daemons(pair, director).contains(&format!("{role} sync daemon")));
    }
    let open_connection = connect(pair, LONG_LIVED_CLIENT);
    let before = served(pair, CLIENTS.iter());
    assert!(before.values().any(|s| s != &before[&LONG_LIVED_CLIENT]), "both real servers serve: {before:?}");
    wait(20 * SECONDS, "all connections to be synchronized", || {
        let known = pair.directors[1].ok("ipvsctl -Lnc");
        let template = |n: &u8| known.contains(&format!("192.168.8.{n}:0 "));
        CLIENTS.iter().all(template) && known.contains("ESTABLISHED")
    });

    pair.directors[0].power_off();
    wait(10 * SECONDS, "the second director to take over", || holds(&pair.directors[1]));
    let crash = lvs_core::sys::clock::now();
    wait(10 * SECONDS, "the master sync daemon to start", || daemons(pair, 1).contains("master sync daemon"));
    assert!(!daemons(pair, 1).contains("backup sync daemon"), "{}", daemons(pair, 1));
    let next = open_connection.lines().len() + 3;
    wait(10 * SECONDS, "three responses on the old connection", || {
        open_connection.lines().len() > next || !open_connection.running()
    });
    assert!(open_connection.running(), "the connection survives the failover: {}", open_connection.log());
    let server = &before[&LONG_LIVED_CLIENT];
    assert!(open_connection.lines().iter().all(|l| l.text.starts_with(server)), "{}", open_connection.log());
    open_connection.wait_for_line_after(crash, server, 10 * SECONDS);
    assert_eq!(served(pair, CLIENTS.iter().rev()), before, "each client keeps its real server");
}

/// Negative control for the tests above. On a kernel without nftables it also checks that vrrpd logs the missing
/// vrrp_strict filter and still serves. With nftables that filter would block the VIP.
#[test]
fn failover_without_sync_loses_connections_and_persistence() {
    let unfiltered = !lab::has_inet_nftables();
    let pair = start(if unfiltered { "vrrp_strict" } else { "" }, [VRRPD, VRRPD]);
    if unfiltered {
        pair.routers[0].wait_for_line("no_accept: nftables: ", SECONDS);
    }
    // The winner of the initial election briefly runs a sync daemon to receive its peer's connections.
    wait(10 * SECONDS, "the handover's sync daemons to stop", || {
        (0..2).all(|d| !daemons(&pair, d).contains("daemon"))
    });
    let open_connection = connect(&pair, LONG_LIVED_CLIENT);
    let before = served(&pair, CLIENTS.iter());
    pair.directors[0].power_off();
    wait(10 * SECONDS, "the second director to take over", || holds(&pair.directors[1]));
    // A lab thread reads the output, so the last line can arrive after the process has exited.
    open_connection.wait_for_line("the connection is broken", 15 * SECONDS);
    assert_ne!(served(&pair, CLIENTS.iter().rev()), before);
}

#[test]
fn sync_daemons_follow_release_reload_and_stop() {
    let pair = start("lvs_sync_daemon ens192 VI_1 id 77", [VRRPD, VRRPD]);
    let role = |director: usize, role: &str| {
        let what = format!("{role} on {director}");
        wait(10 * SECONDS, &what, || {
            let text = daemons(&pair, director);
            text.contains(&format!("{role} sync daemon (mcast=ens192, syncid=77"))
                && text.lines().count() == 1
        });
    };
    role(0, "master");
    role(1, "backup");
    pair.directors[0].ok("vrrpd release VI_1");
    role(1, "master");
    role(0, "backup");
    pair.directors[0].ok("vrrpd resume VI_1");
    role(0, "master");
    role(1, "backup");
    // Changing the sync ID and then removing the keyword causes no failover.
    for (globals, master) in [("lvs_sync_daemon ens192 VI_1 id 78", "syncid=78"), ("", "")] {
        pair.directors[0].write("/etc/vrrp.conf", &file(globals, 150));
        pair.directors[0].ok("vrrpd reload");
        let text = daemons(&pair, 0);
        assert_eq!(text.lines().count(), usize::from(!master.is_empty()), "{text}");
        assert!(text.contains(master), "{text}");
        assert!(holds(&pair.directors[0]));
    }
    assert_eq!(pair.routers[1].stop(10 * SECONDS), 0);
    assert_eq!(daemons(&pair, 1), "");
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
