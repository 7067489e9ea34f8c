//! The messages take the way of the advertisements, and are accepted only where those would be.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};

use lab::{Host, SECONDS, pause, wait};
use lvs_core::sys::clock;
use socket2::{Domain, Socket, Type};

use crate::cluster::{Director, Files, Network, ROUTER, VIP, instance};

const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 81);
const PORT: u16 = 8848;
const HMAC: &str = "auth_hmac {\nkey 1 first-secret-first-secret-first-secret\n}";

fn with_instance(vip: &str, lines: &str) -> Files {
    Files::plain().with_conf(instance(51, vip, &format!("nopreempt\n{lines}")))
}

#[track_caller]
fn expect_sharing([first, second]: &[Director; 2]) {
    first.wait_for_status("shared drains: with");
    first.confirmed("tcpcheck drain 10.0.0.1");
    assert_eq!(second.drains(), ["r1"]);
    second.confirmed("tcpcheck resume 10.0.0.1");
    assert_eq!(first.drains(), [""; 0]);
}

/// Returns a socket that receives the group's datagrams on a host.
fn join(host: &Host, address: Ipv4Addr) -> UdpSocket {
    let socket = host.on_net(|| Socket::new(Domain::IPV4, Type::DGRAM, None).expect("a socket"));
    socket.bind(&SocketAddr::from((GROUP, PORT)).into()).expect("the port");
    socket.join_multicast_v4(&GROUP, &address).expect("the group");
    socket.set_multicast_if_v4(&address).expect("the interface");
    socket.set_read_timeout(Some(SECONDS)).expect("a timeout");
    socket.into()
}

/// Returns the control messages of the next 5 seconds, each with its kind.
fn capture(socket: &UdpSocket) -> Vec<(u8, Vec<u8>)> {
    let (end, mut buffer, mut messages) = (clock::now() + 5 * SECONDS, [0; 2048], Vec::new());
    while clock::now() < end {
        let Ok(length) = socket.recv(&mut buffer) else { continue };
        if buffer[8..16] == *b"handover" {
            messages.push((buffer[16], buffer[..length].to_vec()));
        }
    }
    messages
}

#[test]
fn unicast_peers_share_without_multicast_and_within_their_ttl_range() {
    for (net, vip) in [("10.0.0.", VIP), ("fd00::", "fd00::100")] {
        let network = Network::new();
        let listener = join(&network.servers[0].0, Ipv4Addr::new(10, 0, 0, 1));
        let [first, second] = [(101, 102), (102, 101)].map(|(own, peer)| {
            let peers = format!("unicast_peer {{\n{net}{peer} min_ttl 77 max_ttl 77\n}}");
            with_instance(vip, &format!("unicast_src_ip {net}{own}\nunicast_ttl 77\n{peers}"))
        });
        let pair = network.pair_of([&first, &second]);

        expect_sharing(&pair);
        assert!(capture(&listener).iter().all(|(kind, _)| *kind != 33));

        let stranger = with_instance(
            vip,
            &format!("unicast_src_ip {net}103\nunicast_ttl 77\nunicast_peer {{\n{net}101\n}}"),
        );
        let stranger = Director::boot(&network.lab, 103, &stranger).start();
        stranger.host.ok("tcpcheck drain 10.0.0.2");
        pause(3 * SECONDS);
        assert_eq!(pair[0].drains(), [""; 0]);
    }
}

#[test]
fn directors_without_an_ipv4_address_share() {
    let network = Network::new();
    let rules = "-A -t [fd00::100]:80 -s rr\n-a -t [fd00::100]:80 -r [fd00::1]:80 -g\n-a -t [fd00::100]:80 -r [fd00::2]:80 -g\n";
    for (number, (server, _)) in (1..).zip(&network.servers) {
        server.ok(&format!("ip address add fd00::{number}/64 dev ens192 nodad"));
    }
    let files = Files { rules: rules.to_owned(), vrrpd: ROUTER.replace(VIP, "fd00::100"), ..Files::plain() };
    let pair = [101, 102].map(|number| {
        let director = Director::boot(&network.lab, number, &files);
        director.host.ok("ip -4 address flush dev ens192");
        director.start()
    });
    pair[0].wait_for_status("shared drains: with fe80::");

    pair[0].confirmed("tcpcheck drain fd00::1");

    assert_eq!(pair[1].drains(), ["[fd00::1]"]);
}

#[test]
fn sync_link_of_its_own_and_a_disabled_handover_do_not_matter() {
    let network = Network::new();
    let conf = format!(
        "global_defs {{\nlvs_sync_daemon ens224 V51 port 9000\n}}\n{}",
        instance(51, VIP, "nopreempt")
    );
    let mut files = Files::plain().with_conf(conf);
    files.vrrpd += " --no-connection-handover";
    let pair = [101, 102].map(|number| {
        let (director, segment) = (Director::boot(&network.lab, number, &files), format!("link{number}"));
        network.lab.segment(&segment);
        director.host.nic_on(&segment, "ens224", &[&format!("10.0.1.{number}/24")]);
        director.start()
    });

    expect_sharing(&pair);
}

#[test]
fn director_with_another_password_or_key_changes_nothing() {
    let password = |kind, text| format!("authentication {{\nauth_type {kind}\nauth_pass {text}\n}}");
    for (own, wrong, reason) in [
        (password("PASS", "secret"), password("PASS", "another"), "another VRRP password"),
        (password("AH", "secret"), String::new(), "another VRRP password"),
        (HMAC.to_owned(), String::new(), "it is not signed"),
    ] {
        let network = Network::new();
        let pair = network.pair(&with_instance(VIP, &own));
        expect_sharing(&pair);

        let stranger = Director::boot(&network.lab, 103, &with_instance(VIP, &wrong)).start();
        stranger.host.ok("tcpcheck drain 10.0.0.2");

        let line =
            pair[0].daemons[1].wait_for_line("ignoring a message with drains from 10.0.0.103", 10 * SECONDS);
        assert!(line.text.contains(reason), "{}", line.text);
        assert_eq!(pair[0].drains(), [""; 0]);
    }
}

#[test]
fn message_needs_ttl_255_and_neither_a_truncated_nor_an_old_one_has_an_effect() {
    let network = Network::new();
    let socket = join(&network.servers[0].0, Ipv4Addr::new(10, 0, 0, 1));
    let sender = Director::boot(&network.lab, 101, &Files::plain()).start();
    sender.host.ok("tcpcheck drain 10.0.0.1");
    let (_, drain) =
        capture(&socket).into_iter().rfind(|(kind, _)| *kind == 33).expect("a message with drains");
    sender.host.power_off();
    let receiver = Director::boot(&network.lab, 102, &Files::plain()).start();
    receiver.wait_for_status("shared drains");
    let send = |ttl, bytes: &[u8]| {
        socket.set_multicast_ttl_v4(ttl).expect("a TTL");
        socket.send_to(bytes, (GROUP, PORT)).expect("a sent datagram");
    };

    send(254, &drain);
    for length in 0..drain.len() {
        send(255, &drain[..length]);
    }
    receiver.daemons[1].wait_for_line("its TTL is not that of an advertisement", 10 * SECONDS);
    pause(SECONDS);
    assert_eq!(receiver.drains(), [""; 0]);

    send(255, &drain);
    receiver.expect_drains(&["r1"]);

    receiver.host.ok("tcpcheck resume 10.0.0.1");
    send(255, &drain);
    pause(SECONDS);
    assert_eq!(receiver.drains(), [""; 0]);
}

#[test]
fn nothing_is_sent_with_no_share_drains() {
    let network = Network::new();
    let socket = join(&network.servers[0].0, Ipv4Addr::new(10, 0, 0, 1));
    let director = Director::boot(&network.lab, 101, &Files::plain().without_sharing()).start();
    director.host.ok("tcpcheck drain 10.0.0.1");

    let kinds: Vec<u8> = capture(&socket).into_iter().map(|(kind, _)| kind).collect();

    assert!(kinds.contains(&32) && !kinds.contains(&33), "{kinds:?}");
    assert_ne!(director.host.sh("ls /run/lvs/*.relay || grep drain_stamps /run/lvs/*.json").status, 0);
}

#[test]
fn list_of_a_thousand_servers_reaches_a_rebooted_director() {
    let network = Network::new();
    let servers: Vec<String> =
        (0..1000).map(|number| format!("10.1.{}.{}", number / 250, 1 + number % 250)).collect();
    let rules: String =
        servers.iter().map(|server| format!("-a -u 10.0.0.100:53 -r {server} -g\n")).collect();
    let rules = format!("-A -u 10.0.0.100:53 -s rr\n-a -u 10.0.0.100:53 -r 10.0.0.1 -g\n{rules}");
    let [first, second] = network.pair(&Files { rules, ..Files::plain() });
    for some in servers.chunks(80) {
        first.confirmed(&format!("tcpcheck drain {}", some.join(" ")));
    }

    let second = second.power_cycle().start();

    wait(30 * SECONDS, "all drains", || second.drains().len() == servers.len());
}

#[test]
fn many_instances_send_each_entry_once() {
    let network = Network::new();
    let socket = join(&network.servers[0].0, Ipv4Addr::new(10, 0, 0, 1));
    let instances = |vrids: std::ops::RangeInclusive<u8>| {
        Files::plain()
            .with_conf(vrids.map(|vrid| instance(vrid, &format!("10.0.1.{vrid}"), "nopreempt")).collect())
    };
    // The backup lacks the master's first instances.
    let pair = network.pair_of([&instances(1..=20), &instances(11..=20)]);
    expect_sharing(&pair);
    capture(&socket);

    let messages = capture(&socket);

    // A message with one VIP has its number of entries at this offset. Each director repeats it up to three times.
    let count = messages.iter().filter(|(kind, bytes)| *kind == 33 && bytes[53] > 0).count();
    assert!((4..=6).contains(&count), "{count} messages");
}
