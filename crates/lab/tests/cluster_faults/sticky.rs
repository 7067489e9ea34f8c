//! Sticky clients keep their real server in a failover, even if they have moved or the backup has lost entries.

#![allow(clippy::unwrap_used)]

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use lab::fixtures::director_pair::DirectorPair;
use lab::fixtures::vrrp_routers::{holds, wait_for_master};
use lab::{Host, SECONDS, pause, wait};
use lvs_core::ipvs::connection::{PATH, parse};
use vrrpd::peers::sync_message::INVALID_PORT;

use crate::resync::{is_in_sync, open, tcp_server, transfers};

const TIMEOUT: Duration = Duration::from_secs(20);
const VRRPD: &str = "vrrpd --interface ens192 --vrid 51 --vip 192.168.15.111 --vip 2001:db8::111 --nopreempt";
const SERVICES: [&str; 2] = ["192.168.15.111:80", "[2001:db8::111]:80"];
const CLIENTS: [&str; 4] = ["192.168.8.50", "2001:db8::50", "192.168.8.51", "2001:db8::51"];

/// Starts two directors with persistent services. New clients get r102, because r103 has weight 0.
fn start() -> DirectorPair {
    start_with(VRRPD)
}

/// Like [`start`], with another command line for both daemons.
fn start_with(vrrpd: &str) -> DirectorPair {
    let addresses = ["192.168.8.50/21", "192.168.8.51/21", "2001:db8::50/64", "2001:db8::51/64"];
    let mut pair = DirectorPair::new(["", ""], &addresses);
    for last in [102, 103] {
        let (ipv4, ipv6) = (format!("192.168.15.{last}/21"), format!("2001:db8::{last}/64"));
        let (name, vips) = (format!("r{last}"), "192.168.15.111 2001:db8::111");
        pair.servers.push(pair.client.lab().real_server(&name, &[&ipv4, &ipv6], vips, &["lab echo NAME 80"]));
    }
    for director in &pair.directors {
        director.load_rules(&SERVICES.map(|service| format!("-A -t {service} -s rr -p 3600\n")).concat());
        change_server(director, "-a -w 1", 102);
        change_server(director, "-a -w 0", 103);
    }

    let pair = pair.start([&format!("{vrrpd} --priority 200"), vrrpd]);
    wait_for_sync(&pair);
    pair
}

/// Applies an ipvsadm command to a real server of both services.
fn change_server(director: &Host, command: &str, last: u8) {
    let [ipv4, ipv6] = SERVICES;
    director.load_rules(&format!(
        "{command} -t {ipv4} -r 192.168.15.{last}:80\n{command} -t {ipv6} -r [2001:db8::{last}]:80\n"
    ));
}

fn connect(pair: &DirectorPair, client: &str) -> TcpStream {
    open(pair, SERVICES[usize::from(client.contains(':'))], Some(client))
}

/// Returns the server that a new connection of each client reaches.
fn visit(pair: &DirectorPair) -> [String; 4] {
    CLIENTS.map(|client| tcp_server(&connect(pair, client)))
}

/// Moves the first client of each family to r103. Afterwards, a client without a template would get r102.
fn move_two_clients(pair: &DirectorPair, master: &Host) {
    master.ok("sysctl net.ipv4.vs.expire_quiescent_template=1");
    change_server(master, "-e -w 1", 103);
    change_server(master, "-e -w 0", 102);
    for client in &CLIENTS[..2] {
        assert!(tcp_server(&connect(pair, client)).contains("r103"));
    }
    master.ok("sysctl net.ipv4.vs.expire_quiescent_template=0");
    change_server(master, "-e -w 1", 102);
    change_server(master, "-e -w 0", 103);
}

/// Returns the client and server of each valid template and open connection.
fn entries(director: &Host) -> Vec<[SocketAddr; 2]> {
    let table = director.ok(&["cat", PATH]);
    let mut entries = Vec::new();
    for entry in table.lines().filter_map(parse) {
        if entry.state == "ESTABLISHED" || entry.client.port == 0 && entry.server.port != INVALID_PORT {
            entries.push([entry.client, entry.server].map(|end| SocketAddr::new(end.addr, end.port)));
        }
    }
    entries.sort();
    entries
}

fn wait_for_sync(pair: &DirectorPair) {
    let [first, second] = &pair.directors;
    wait(TIMEOUT, "equal entries", || entries(first) == entries(second));
    wait(TIMEOUT, "both directors to be in sync", || is_in_sync(first) && is_in_sync(second));
}

fn refresh_period(director: &Host) -> u32 {
    director.ok("sysctl -n net.ipv4.vs.sync_refresh_period").trim().parse().unwrap()
}

#[test]
fn moved_clients_that_never_pause_keep_their_server_in_a_release() {
    let pair = start();
    let [master, backup] = &pair.directors;
    visit(&pair);
    wait_for_sync(&pair);

    move_two_clients(&pair, master);
    let streams = CLIENTS.map(|client| connect(&pair, client));
    let before = streams.each_ref().map(tcp_server);
    wait(TIMEOUT, "the backup to correct its templates", || {
        // Without a refresh period, these packets would fill a sync message.
        for _ in 0..10 {
            assert_eq!(streams.each_ref().map(tcp_server), before);
        }
        entries(backup) == entries(master)
    });

    master.ok("vrrpd release");
    assert_eq!(visit(&pair), before);
}

#[test]
fn a_former_master_corrects_its_templates_and_keeps_their_connections() {
    let pair = start();
    let [former, master] = &pair.directors;
    let streams = CLIENTS.map(|client| connect(&pair, client));
    let first = visit(&pair);
    wait_for_sync(&pair);
    former.ok("vrrpd release");
    former.ok("vrrpd resume");
    wait_for_sync(&pair);

    move_two_clients(&pair, master);
    let moved = visit(&pair);
    wait(TIMEOUT, "the master to report the stale templates", || !is_in_sync(master));
    wait_for_sync(&pair);
    let table = former.ok("cat /proc/net/ip_vs_conn_sync");
    let untouched = table.lines().filter(|line| line.contains(" 0000 ") && line.contains("LOCAL"));
    assert_eq!(untouched.count(), 2, "the right templates are still the originals:\n{table}");

    master.power_off();
    wait(TIMEOUT, "the failover", || holds(former));
    assert_eq!(visit(&pair), moved);
    assert_eq!(streams.each_ref().map(tcp_server), first);
}

#[test]
fn the_refresh_period_is_restored_and_that_of_the_administrator_stays() {
    let pair = start();
    let [first, second] = &pair.directors;
    wait(TIMEOUT, "the master's refresh period", || refresh_period(first) == 5);
    assert_eq!(refresh_period(second), 0);
    second.ok("sysctl net.ipv4.vs.sync_refresh_period=5");

    pair.routers[0].kill();
    wait(TIMEOUT, "the failover", || holds(second));
    let restarted = first.spawn(VRRPD);
    wait_for_master([first, second], 1);
    wait_for_sync(&pair);
    assert_eq!(refresh_period(first), 0);

    pair.routers[1].stop(TIMEOUT);
    wait(TIMEOUT, "the new master's refresh period", || refresh_period(first) == 5);
    restarted.stop(TIMEOUT);
    assert_eq!([first, second].map(refresh_period), [0, 5]);
}

#[test]
fn without_the_repair_moved_clients_return_to_their_former_server() {
    let by_option = format!("{VRRPD} --no-template-repair");
    let by_variable = format!("env VRRPD_NO_TEMPLATE_REPAIR=1 {VRRPD}");
    for vrrpd in [by_option, by_variable] {
        let pair = start_with(&vrrpd);
        let [master, backup] = &pair.directors;
        let first = visit(&pair);
        wait_for_sync(&pair);

        move_two_clients(&pair, master);
        assert_ne!(visit(&pair), first);
        // The repair would take about five seconds.
        pause(TIMEOUT);
        assert!(is_in_sync(backup), "{vrrpd}");
        assert_eq!(refresh_period(master), 0, "{vrrpd}");

        master.power_off();
        wait(TIMEOUT, "the failover", || holds(backup));
        assert_eq!(visit(&pair), first, "{vrrpd}");
    }
}

/// Removes r102, which has all clients, from the backup only. Returns the open connections.
fn drop_entries_on_backup(pair: &DirectorPair) -> [TcpStream; 4] {
    let backup = &pair.directors[1];
    backup.ok("sysctl net.ipv4.vs.expire_nodest_conn=1");
    change_server(backup, "-e -w 1", 103);
    let streams = CLIENTS.map(|client| connect(pair, client));

    // Neither the transfers after a start nor a periodic one may hide the loss.
    pause(35 * SECONDS);
    let received = transfers(backup);
    wait(2 * TIMEOUT, "a periodic transfer", || {
        pause(SECONDS);
        transfers(backup) > received
    });

    change_server(backup, "-d", 102);
    wait(TIMEOUT, "the backup to report the loss", || !is_in_sync(backup));
    streams
}

/// Crashes the master as soon as the backup reports that it is in sync.
fn crash_when_in_sync(pair: &DirectorPair, streams: &[TcpStream]) {
    let [master, backup] = &pair.directors;
    wait(TIMEOUT, "the backup to be in sync", || is_in_sync(backup));
    master.power_off();
    wait(TIMEOUT, "the failover", || holds(backup));
    for stream in streams {
        assert!(tcp_server(stream).contains("r102"));
    }
}

#[test]
fn connections_survive_a_crash_while_the_backup_lacks_their_server() {
    let pair = start();
    let streams = drop_entries_on_backup(&pair);
    crash_when_in_sync(&pair, &streams);
}

#[test]
fn sessions_survive_a_crash_after_the_backup_has_briefly_removed_their_server() {
    let pair = start();
    let streams = drop_entries_on_backup(&pair);
    // With weight 0, only a template leads to this server.
    change_server(&pair.directors[1], "-a -w 0", 102);
    crash_when_in_sync(&pair, &streams);
    assert_eq!(visit(&pair), streams.each_ref().map(tcp_server));
}
