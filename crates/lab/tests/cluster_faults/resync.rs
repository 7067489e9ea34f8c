//! Resynchronization with `lvs_sync_daemon`: idle connections survive a crash, and repeated transfers do no harm.

#![allow(clippy::unwrap_used)]

use std::io::{Read, Write};
use std::net::{TcpStream, UdpSocket};
use std::time::Duration;

use lab::fixtures::director_pair::DirectorPair;
use lab::fixtures::vrrp_routers::{FILE, Program, VRRPD, holds};
use lab::tools::traffic::connect;
use lab::{Host, SECONDS, pause, wait};
use lvs_core::ipvs::plan::{SYNC_GROUP, SYNC_PORT};
use lvs_core::sys::clock;
use lvs_protocol::vrrpd::{ConnectionSync, SyncState};
use socket2::SockRef;

const TIMEOUT: Duration = Duration::from_secs(10);
/// A plain service, a persistent one, a persistent firewall mark (port 443) and an IPv6 service.
const TCP_SERVICES: [&str; 4] =
    ["192.168.15.111:80", "192.168.15.111:81", "192.168.15.111:443", "[2001:db8::111]:80"];
const UDP_SERVICE: &str = "192.168.15.111:53";
const TABLE: &str = "-A -t 192.168.15.111:80 -s rr
-a -t 192.168.15.111:80 -r 192.168.15.102 -g
-a -t 192.168.15.111:80 -r 192.168.15.103 -g
-A -t 192.168.15.111:81 -s rr -p 300
-a -t 192.168.15.111:81 -r 192.168.15.102 -g
-a -t 192.168.15.111:81 -r 192.168.15.103 -g
-A -f 7 -s rr -p 300
-a -f 7 -r 192.168.15.102 -g
-a -f 7 -r 192.168.15.103 -g
-A -t [2001:db8::111]:80 -s rr
-a -t [2001:db8::111]:80 -r [2001:db8::102]:80 -g
-a -t [2001:db8::111]:80 -r [2001:db8::103]:80 -g
-A -u 192.168.15.111:53 -s rr
-a -u 192.168.15.111:53 -r 192.168.15.102 -g
-a -u 192.168.15.111:53 -r 192.168.15.103 -g
";

fn config(sync: &str, priority: u8) -> String {
    format!(
        "global_defs {{\n{sync}\n}}\nvrrp_instance VI_1 {{\ninterface ens192\nvirtual_router_id 51\nversion 3\n\
         advert_int 0.3\npriority {priority}\nvirtual_ipaddress {{\n192.168.15.111\n}}\n\
         virtual_ipaddress_excluded {{\n2001:db8::111\n}}\n}}\n"
    )
}

/// Boots two directors, of which only the first has a table, two real servers and a client with two addresses.
fn boot(configs: [&str; 2]) -> DirectorPair {
    let mut pair = DirectorPair::new(configs, &["192.168.8.50/21", "192.168.8.51/21", "2001:db8::50/64"]);
    let (lab, vips) = (pair.client.lab(), "192.168.15.111 2001:db8::111");
    let servers = ["lab echo NAME 80", "lab echo NAME 81", "lab echo NAME 443", "lab udp 53 NAME"];
    pair.servers.push(lab.real_server("r102", &["192.168.15.102/21", "2001:db8::102/64"], vips, &servers));
    pair.servers.push(lab.real_server("r103", &["192.168.15.103/21", "2001:db8::103/64"], vips, &servers));
    load_table(&pair.directors[0]);
    pair
}

pub(crate) fn open(pair: &DirectorPair, service: &str, from: Option<&str>) -> TcpStream {
    let from = from.map(|address| address.parse().unwrap());
    pair.client.on_net(|| connect(service.parse().unwrap(), from, TIMEOUT).unwrap())
}

fn udp_flow(pair: &DirectorPair) -> UdpSocket {
    let socket = pair.client.on_net(|| UdpSocket::bind("0.0.0.0:0").unwrap());
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
}

fn load_table(director: &Host) {
    director.load_rules(TABLE);
    director.ok("tc qdisc add dev ens192 clsact");
    director.ok(
        "tc filter add dev ens192 ingress protocol ip flower ip_proto tcp dst_port 443 action skbedit mark 7",
    );
}

/// Returns the name of the real server that answers on a connection.
pub(crate) fn tcp_server(mut stream: &TcpStream) -> String {
    let mut answer = [0; 7];
    stream.write_all(b"x\n").unwrap();
    let result = stream.read_exact(&mut answer);
    assert!(result.is_ok(), "{stream:?}: {result:?}");
    String::from_utf8_lossy(&answer).into_owned()
}

fn udp_server(socket: &UdpSocket) -> String {
    let mut answer = [0; 64];
    socket.send_to(b"x", UDP_SERVICE).unwrap();
    let length = socket.recv(&mut answer).unwrap();
    String::from_utf8_lossy(&answer[..length]).into_owned()
}

fn sync_status(director: &Host) -> Option<ConnectionSync> {
    director.vrrpd_status_or_default().connection_sync
}

pub(crate) fn is_in_sync(director: &Host) -> bool {
    sync_status(director).is_some_and(|sync| sync.in_sync)
}

pub(crate) fn transfers(director: &Host) -> u64 {
    sync_status(director).map_or(0, |sync| sync.transfers)
}

/// Returns the remaining seconds of the director's entry for an IPv4 connection, if that entry is ESTABLISHED.
fn established_for(director: &Host, client_port: u16) -> Option<u64> {
    let table = director.ok("cat /proc/net/ip_vs_conn");
    let line = table.lines().find(|line| line.contains(&format!(" {client_port:04X} C0A80F6F ")))?;
    line.split_once("ESTABLISHED")?.1.trim().parse().ok()
}

fn port(stream: &TcpStream) -> u16 {
    stream.local_addr().unwrap().port()
}

#[test]
fn idle_connections_survive_a_crash_after_the_backup_started_late() {
    const SYNC: &str = "lvs_sync_daemon ens192 VI_1";
    let pair = boot([&config("", 150), &config(SYNC, 100)]);
    let [master, backup] = &pair.directors;
    let _master = master.spawn(VRRPD);
    wait(TIMEOUT, "the master to hold the VIP", || holds(master));
    assert_eq!(sync_status(master), None);
    assert!(!master.ok("cat /proc/net/udp").contains(":2290 "), "nothing runs without lvs_sync_daemon");

    // Two clients per service, so that round robin gives the wrong server if they return in the opposite order.
    let sources = |service: &str| match service.starts_with('[') {
        true => [None; 2],
        false => ["192.168.8.50", "192.168.8.51"].map(Some),
    };
    let clients = TCP_SERVICES.map(|service| sources(service).map(|from| (service, from))).concat();
    let streams: Vec<_> = clients.iter().map(|(service, from)| open(&pair, service, *from)).collect();
    let flows = [udp_flow(&pair), udp_flow(&pair)];
    let tcp_before: Vec<_> = streams.iter().map(tcp_server).collect();
    let udp_before = flows.each_ref().map(udp_server);
    assert_ne!(udp_before[0], udp_before[1]);

    // The kernel's sender starts after the last packet, so it sends none of these connections.
    master.write(FILE, &config(SYNC, 150));
    master.ok("vrrpd reload");
    wait(TIMEOUT, "the first periodic transfer", || transfers(master) > 0);
    assert_eq!(sync_status(master).unwrap().state, SyncState::Unconfirmed);
    let _backup = backup.spawn(VRRPD);
    wait(5 * SECONDS, "both to report the backup in sync", || is_in_sync(master) && is_in_sync(backup));
    assert!(master.ok("vrrpd metrics").contains("vrrpd_backup_in_sync{interface=\"ens192\"} 1"));

    // At boot, the real servers may be added after the first transfer.
    wait(TIMEOUT, "the second transfer", || transfers(backup) >= 2);
    let received = transfers(backup);
    load_table(backup);
    wait(TIMEOUT, "a transfer after the real servers were added", || transfers(backup) > received);

    master.power_off();
    wait(TIMEOUT, "the failover", || holds(backup));
    for (n, (service, from)) in clients.iter().enumerate().rev() {
        assert_eq!(tcp_server(&streams[n]), tcp_before[n], "{service}");
        if TCP_SERVICES[1..=2].contains(service) {
            assert_eq!(tcp_server(&open(&pair, service, *from)), tcp_before[n], "persistence of {service}");
        }
    }
    assert_eq!([udp_server(&flows[1]), udp_server(&flows[0])], [&*udp_before[1], &*udp_before[0]]);
}

#[test]
fn sync_connections_keeps_400_connections_of_five_seconds_through_a_crash() {
    let pair = boot(["", ""]);
    let [master, backup] = &pair.directors;
    load_table(backup);
    let command = "vrrpd --interface ens192 --vrid 51 --vip 192.168.15.111 --vip 2001:db8::111";
    let _daemons = [master.spawn(&format!("{command} --priority 150")), backup.spawn(command)];
    // The connections must not depend on the transfers that follow a start.
    pause(15 * SECONDS);
    wait(TIMEOUT, "the backup to be in sync", || holds(master) && is_in_sync(backup));

    let streams: Vec<_> = (0..400).map(|n| open(&pair, TCP_SERVICES[n % 4], None)).collect();
    let before: Vec<_> = streams.iter().map(tcp_server).collect();
    pause(5 * SECONDS);
    master.power_off();
    wait(TIMEOUT, "the failover", || holds(backup));
    assert_eq!(streams.iter().map(tcp_server).collect::<Vec<_>>(), before);
}

#[test]
fn a_keepalived_backup_learns_idle_connections_and_keeps_no_dead_ones() {
    let [high, low] = [150, 100].map(|priority| config("lvs_sync_daemon ens192 VI_1", priority));
    let pair = boot([&high, &low]);
    let [master, backup] = &pair.directors;
    load_table(backup);
    master.ok("ipvsctl --set 7 0 0");
    // The kernel would synchronize an established connection at its 49th packet, which none of these reaches.
    master.sh("echo 49 50 >/proc/sys/net/ipv4/vs/sync_threshold");
    let _master = master.spawn(VRRPD);
    wait(TIMEOUT, "the master", || holds(master));
    let _backup = Program::Keepalived.start(backup);
    wait(TIMEOUT, "keepalived's backup sync daemon", || backup.ok("ipvsctl -L --daemon").contains("backup"));

    let [kept, abandoned, closed] = [(); 3].map(|()| open(&pair, TCP_SERVICES[0], None));
    let ports = [&kept, &abandoned, &closed].map(port);
    let known = || ports.map(|port| established_for(backup, port).is_some());
    wait(TIMEOUT, "the periodic transfer", || known() == [true; 3]);
    drop(closed);
    wait(2 * TIMEOUT, "the closed and the expired connection to leave the backup", || {
        tcp_server(&kept);
        pause(SECONDS / 2);
        assert!(known()[0], "the backup keeps the live connection");
        known() == [true, false, false]
    });
    assert_eq!(sync_status(master).unwrap().state, SyncState::Unconfirmed);
    assert!(!holds(backup));
}

/// Without an instance in `lvs_sync_daemon`, both directors send and receive, and each is the master of one instance here.
#[test]
fn neither_copies_nor_a_request_flood_disturb_the_master() {
    let [first, second] = [(150, 100), (100, 150)].map(|(one, two)| {
        let other = config("", two).replace("VI_1", "VI_2").replace("id 51", "id 52").replace("111", "112");
        config("lvs_sync_daemon ens192 id 5", one) + &other
    });
    let pair = boot([&first, &second]);
    let [master, peer] = &pair.directors;
    load_table(peer);
    let _daemons = [master.spawn(VRRPD), peer.spawn(VRRPD)];
    wait(2 * TIMEOUT, "one master and both directors in sync", || {
        holds(master) && !holds(peer) && is_in_sync(master) && is_in_sync(peer)
    });
    let stream = open(&pair, TCP_SERVICES[0], None);
    let server = tcp_server(&stream);
    wait(TIMEOUT, "the connection to be synchronized to the peer", || {
        established_for(peer, port(&stream)).is_some()
    });

    let transitions = |director: &Host| director.vrrpd_status().instances[0].transitions.len();
    let before = [master, peer].map(transitions);
    let datagrams = flood_with_requests(&pair.client);
    for (director, is_owner) in [("192.168.15.100", true), ("192.168.15.101", false)] {
        let sent = || datagrams.iter().filter(|(from, _)| from == director).map(|(_, bytes)| bytes);
        let transfers = sent().filter(|bytes| bytes.get(8..18) == Some(b"resync/1\0\x02")).count();
        assert!((1..=5).contains(&transfers), "{director} began {transfers} transfers");
        let connection_count = |bytes: &Vec<u8>| bytes[4];
        assert_eq!(sent().any(|bytes| connection_count(bytes) > 0), is_owner, "{director}");
    }
    assert_eq!([master, peer].map(transitions), before);
    assert_eq!(tcp_server(&stream), server);
}

/// Requests the table thousands of times for 4 s. Returns the sync datagrams seen meanwhile, with their source addresses.
fn flood_with_requests(client: &Host) -> Vec<(String, Vec<u8>)> {
    let request = [&[0, 5, 0, 26, 0, 1, 0, 0][..], b"resync/1", &[0, 4], &[0; 8]].concat();
    let socket = client.on_net(|| UdpSocket::bind("0.0.0.0:8848").unwrap());
    let own = [192, 168, 8, 50].into();
    socket.join_multicast_v4(&SYNC_GROUP, &own).unwrap();
    SockRef::from(&socket).set_multicast_if_v4(&own).unwrap();
    socket.set_multicast_loop_v4(false).unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(10))).unwrap();
    let (end, mut buffer, mut datagrams) = (clock::now() + 4 * SECONDS, [0; 1500], Vec::new());
    while clock::now() < end {
        for _ in 0..20 {
            socket.send_to(&request, (SYNC_GROUP, SYNC_PORT)).unwrap();
        }
        if let Ok((length, from)) = socket.recv_from(&mut buffer) {
            datagrams.push((from.ip().to_string(), buffer[..length].to_vec()));
        }
    }
    datagrams
}
