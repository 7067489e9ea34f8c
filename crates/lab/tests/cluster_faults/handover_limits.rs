//! Planned failover on a large table, and where connections cannot or must not be handed over.

#![allow(clippy::unwrap_used)]

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream, UdpSocket};
use std::time::Duration;

use lab::fixtures::director_pair::DirectorPair;
use lab::fixtures::vrrp_routers::{VRRPD, file, holds};
use lab::tools::traffic::connect;
use lab::{Host, SECONDS, bin, pause, wait};
use lvs_core::ipvs::plan::SYNC_GROUP;
use lvs_protocol::vrrpd::HandoverState;
use nix::sys::signal::Signal;
use socket2::SockRef;
use vrrpd::peers::sync_message::Packer;

const TIMEOUT: Duration = Duration::from_secs(30);
const DROP_IN: &str = "/run/keepalived -n -l -f /etc/vrrp.conf";
pub(crate) const SERVER: &str = "192.168.15.102";
/// More than any kernel lists in the time that a handover allows for a small table.
const CLOSED_ENTRIES: u32 = 30_000;
pub(crate) const LARGE_TABLE: &str = "the connection table is large";

/// Starts two directors with a configured service on port 80, a real server and a client. `servers` has the real
/// server of each director's table. `prepare` runs on both before `command` starts.
pub(crate) fn start(command: &str, servers: [&str; 2], prepare: impl Fn(&Host)) -> DirectorPair {
    let config = |priority, server| {
        file(priority, "").replace("advert_int 0.1", "advert_int 0.3")
            + &format!(
                "virtual_server 192.168.15.111 80 {{\nprotocol TCP\nlb_algo rr\nlb_kind DR\nreal_server {server} 80 {{\n}}\n}}\n"
            )
    };
    let mut pair =
        DirectorPair::new([&config(150, servers[0]), &config(100, servers[1])], &["192.168.8.50/21"]);
    pair.add_server(102, "192.168.15.111", &["lab echo r102 80"]);
    for (director, server) in pair.directors.iter().zip(servers) {
        let table = format!("-A -t 192.168.15.111:80 -s rr\n-a -t 192.168.15.111:80 -r {server} -g\n");
        director.load_rules(&table);
        director.ok(&["ln", "-s", &bin("vrrpd").display().to_string(), "/run/keepalived"]);
        prepare(director);
    }
    pair.start([command; 2])
}

pub(crate) fn open(pair: &DirectorPair) -> TcpStream {
    let stream = pair.client.on_net(|| connect("192.168.15.111:80".parse().unwrap(), None, TIMEOUT).unwrap());
    request(&stream).unwrap();
    stream
}

/// Starts a cluster whose master has a table that is too large to list while the VIP moves.
pub(crate) fn with_large_table(command: &str, prepare: impl Fn(&Host)) -> DirectorPair {
    let pair = start(command, [SERVER; 2], prepare);
    let is_ready =
        |host: &Host| host.vrrpd_status().handover.is_some_and(|h| h.state == HandoverState::Ready);
    wait(TIMEOUT, "both to be ready", || pair.directors.iter().all(is_ready));
    close_connections(&pair.client, &pair.directors[0], [192, 168, 15, 102]);
    pair
}

/// Returns the master's kernel settings that a copy changes.
fn sync_settings(pair: &DirectorPair) -> String {
    pair.directors[0].sh("ipvsctl -L --daemon; cat /proc/sys/net/ipv4/vs/sync_*").stdout
}

/// Returns the reason why a director cannot hand over its connections.
fn cause(director: &Host) -> String {
    director.vrrpd_status().handover.and_then(|handover| handover.cause).unwrap_or_default()
}

/// Creates entries in FIN_WAIT through the kernel's sync receiver.
pub(crate) fn close_connections(client: &Host, director: &Host, server: [u8; 4]) {
    // The kernel allows one receiver, and a new master's own may still run if its peer won the first election.
    let start = "ipvsctl --start-daemon backup --mcast-interface ens192 --mcast-port 9000";
    wait(TIMEOUT, start, || director.run(start).status == 0);

    let socket = client.on_net(|| UdpSocket::bind("0.0.0.0:0").unwrap());
    SockRef::from(&socket).set_multicast_if_v4(&Ipv4Addr::new(192, 168, 8, 50)).unwrap();
    let mut packer = Packer::new(0);
    for n in 0..CLOSED_ENTRIES {
        let head = [0, 6, 0, 36, 0, 0, 1, 3, 0, 4, 4, 0, 0, 80, 0, 80, 0, 0, 0, 0, 0, 0, 3, 0];
        let ends = [[192, 168, 15, 111], server].concat();
        if let Some(message) = packer.push(&[&head[..], &(0xc612_0000 + n).to_be_bytes(), &ends].concat()) {
            socket.send_to(&message, (SYNC_GROUP, 9000)).unwrap();
        }
        if n % 1000 == 0 {
            pause(Duration::from_millis(10));
        }
    }
    director.ok("ipvsctl --stop-daemon backup");
}

pub(crate) fn request(mut stream: &TcpStream) -> io::Result<()> {
    stream.write_all(b"x\n")?;
    stream.read_exact(&mut [0; 7])
}

#[test]
fn a_large_table_is_copied_before_the_vip_moves() {
    release_keeps_every_connection(&with_large_table(VRRPD, |_| ()));
}

#[test]
fn a_large_table_is_copied_with_read_only_sysctls() {
    let as_in_a_container = |host: &Host| drop(host.ok("mount --bind -o ro /proc/sys /proc/sys"));
    release_keeps_every_connection(&with_large_table(DROP_IN, as_in_a_container));
}

fn release_keeps_every_connection(pair: &DirectorPair) {
    let ([master, backup], before) = (&pair.directors, sync_settings(pair));
    let mut streams: Vec<_> = (0..10).map(|_| open(pair)).collect();
    let release = master.spawn("vrrpd release");
    // Only the kernel can report the connections that begin after the listing.
    while release.running() {
        streams.push(open(pair));
        pause(SECONDS / 10);
    }
    assert_eq!(release.wait_for_exit(TIMEOUT), 0);
    assert!(holds(backup) && pair.logs().contains(LARGE_TABLE), "{}", pair.logs());
    assert_eq!(streams.iter().filter(|stream| request(stream).is_err()).count(), 0, "{}", pair.logs());
    assert_eq!(master.vrrpd_status().handover.unwrap().last.unwrap().lost, 0);
    assert!(!pair.logs().contains("may be reset"), "{}", pair.logs());
    assert_eq!(sync_settings(pair), before);
}

#[test]
fn a_stop_on_a_large_table_keeps_busy_connections() {
    let pair = with_large_table(DROP_IN, |_| ());
    let (streams, before) = ([(); 10].map(|()| open(&pair)), sync_settings(&pair));
    let failures = || streams.iter().filter(|stream| request(stream).is_err()).count();
    pair.routers[0].signal(Signal::SIGTERM);
    wait(TIMEOUT, "the exit", || {
        assert_eq!(failures(), 0, "{}", pair.logs());
        pause(SECONDS / 2);
        !pair.routers[0].running()
    });
    assert!(holds(&pair.directors[1]) && pair.logs().contains(LARGE_TABLE), "{}", pair.logs());
    assert_eq!((failures(), sync_settings(&pair)), (0, before), "{}", pair.logs());
}

/// When a host shuts down, both systemd and Podman send SIGTERM to a container.
#[test]
fn a_burst_of_sigterms_keeps_the_connections() {
    for command in [VRRPD, DROP_IN] {
        let pair = start(command, [SERVER; 2], |_| ());
        let stream = open(&pair);
        pair.routers[0].signal(Signal::SIGTERM);
        pause(Duration::from_millis(5)); // signals that are pending together merge
        assert_eq!(pair.routers[0].stop(TIMEOUT), 0, "{}", pair.logs());
        assert!(holds(&pair.directors[1]) && request(&stream).is_ok(), "{}", pair.logs());
    }
}

/// Without the second signal, the stop would wait three seconds for the kernel's last reports.
#[test]
fn a_second_signal_ends_the_copy_at_once() {
    let pair = with_large_table(DROP_IN, |_| ());
    let (_stream, before) = (open(&pair), sync_settings(&pair));
    pair.routers[0].signal(Signal::SIGTERM);
    pair.routers[0].wait_for_line(LARGE_TABLE, TIMEOUT);
    pause(SECONDS / 2); // an immediate SIGTERM would count as a copy of the first
    assert_eq!(pair.routers[0].stop(2 * SECONDS), 0, "{}", pair.logs());
    assert!(!holds(&pair.directors[0]), "{}", pair.logs());
    assert_eq!(sync_settings(&pair), before);
}

/// The first pair is the usual one for MySQL: the only real server of each host is the host itself.
#[test]
fn connections_that_cannot_move_are_reset_and_reported() {
    for (server, reason) in [("192.168.15.100", "is this host"), (SERVER, "does not have their real server")]
    {
        let pair = start(VRRPD, [server, "192.168.15.101"], |_| ());
        let _local = pair.directors[0].serve("lab echo d100 80");
        let stream = open(&pair);
        let release = pair.directors[0].run("vrrpd release");
        assert!(
            release.stderr.contains("up to 1 not handed over") && release.stderr.contains(reason),
            "{release}"
        );
        assert_eq!(request(&stream).unwrap_err().kind(), io::ErrorKind::ConnectionReset, "{}", pair.logs());
    }
}

#[test]
fn a_backup_without_the_real_server_is_not_ready() {
    let pair = start(VRRPD, [SERVER, "192.168.15.103"], |_| ());
    wait(TIMEOUT, "the master to report it", || cause(&pair.directors[0]) == "no_services");
}

#[test]
fn a_receiver_with_another_sync_id_is_reported() {
    let pair = start(VRRPD, [SERVER; 2], |director| {
        director.ok("ipvsctl --start-daemon backup --mcast-interface ens192 --syncid 77");
    });
    wait(TIMEOUT, "both to report it", || pair.directors.iter().all(|d| cause(d) == "other_receiver"));
    let (_stream, release) = (open(&pair), pair.directors[0].run("vrrpd release"));
    assert!(release.stderr.contains("up to 1 not handed over"), "{release}");
}

#[test]
fn a_blocked_sync_port_is_reported_and_silences_nothing() {
    release_with_a_blocked_sync_port("");
}

#[test]
fn a_blocked_sync_port_is_reported_with_sync_daemons_too() {
    release_with_a_blocked_sync_port("lvs_sync_daemon ens192 VI_1");
}

/// The directors also have another program's firewall mark.
fn release_with_a_blocked_sync_port(global_defs: &str) {
    let pair = start(VRRPD, [SERVER; 2], |director| {
        let config = director.ok("cat /etc/vrrp.conf");
        director.write("/etc/vrrp.conf", &format!("global_defs {{\n{global_defs}\n}}\n{config}"));
        director.ok("tc qdisc add dev ens192 clsact");
        director
            .ok("tc filter add dev ens192 ingress protocol ip flower ip_proto udp dst_port 8848 action drop");
        director.load_rules("-A -f 7 -s rr\n-a -f 7 -r 10.244.0.6:80 -i\n");
    });
    for (director, cause) in [(0, "no_answer"), (1, "no_offer")] {
        let handover = pair.directors[director].vrrpd_status().handover.unwrap();
        assert!(handover.cause == Some(cause.into()) && handover.detail.contains("8848"), "{handover:?}");
    }
    let (stream, rules) = (open(&pair), pair.directors[1].spawn("ip monitor rule"));
    let release = pair.directors[0].run("vrrpd release");
    assert!(
        release.stderr.contains("up to 1 not handed over") && release.stderr.contains("8848"),
        "{release}"
    );
    assert_eq!(request(&stream).unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    pair.directors[1].ok("ip rule add from 203.0.113.1 lookup 9");
    rules.wait_for_line("203.0.113.1", TIMEOUT);
    assert!(!rules.log().contains("blackhole"), "{}", rules.log());
}
