//! Planned failover: connections of every service type survive and clients keep their real servers, even if a
//! director is slow.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::time::Duration;

use lab::fixtures::director_pair::DirectorPair;
use lab::fixtures::vrrp_routers::{VRRPD, routers, wait_for_master};
use lab::tools::traffic::connect;
use lab::{Daemon, SECONDS, Signal, pause, wait};

/// Last octets of the client addresses.
const CLIENTS: [u8; 4] = [50, 51, 52, 53];
/// Four persistent services: firewall mark, wildcard port, FTP and UDP.
const TABLE: &str = "-A -f 7 -s rr -p 300
-a -f 7 -r 192.168.15.102 -g
-a -f 7 -r 192.168.15.103 -g
-A -t 192.168.15.112:0 -s rr -p 300
-a -t 192.168.15.112:0 -r 192.168.15.102:0 -g
-a -t 192.168.15.112:0 -r 192.168.15.103:0 -g
-A -t 192.168.15.113:21 -s rr -p 300
-a -t 192.168.15.113:21 -r 192.168.15.102:21 -g
-a -t 192.168.15.113:21 -r 192.168.15.103:21 -g
-A -u 192.168.15.114:53 -s rr -p 300
-a -u 192.168.15.114:53 -r 192.168.15.102:53 -g
-a -u 192.168.15.114:53 -r 192.168.15.103:53 -g
";
/// The TCP endpoints that clients connect to, two per service.
const PORTS: [(&str, u16); 6] = [
    ("192.168.15.111", 80),
    ("192.168.15.111", 443),
    ("192.168.15.112", 80),
    ("192.168.15.112", 443),
    ("192.168.15.113", 21),
    ("192.168.15.113", 40001),
];
const SERVERS: &[&str] =
    &["lab echo NAME 80", "lab echo NAME 443", "lab echo NAME 21", "lab echo NAME 40001", "lab udp 53 NAME"];
/// An address in a network that is routed via the first VIP. Its packets get that service's firewall mark.
const ROUTED: &str = "10.9.0.1";
const DATAGRAMS: &str = "192.168.15.114:53";
const CLIENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Starts two directors with the same table, two real servers and a client host with four addresses.
fn start() -> DirectorPair {
    let file = |priority: u8| {
        let vips: String = (111..=114).map(|last| format!("192.168.15.{last}\n")).collect();
        format!(
            "vrrp_instance VI_1 {{\ninterface ens192\nvirtual_router_id 51\nversion 3\n\
             priority {priority}\nvirtual_ipaddress {{\n{vips}}}\n}}\n"
        )
    };
    let own = CLIENTS.map(|n| format!("192.168.8.{n}/21"));
    let mut pair = DirectorPair::new([&file(150), &file(100)], &own.each_ref().map(String::as_str));
    pair.client.ok("ip route add 10.9.0.0/24 via 192.168.15.111");
    let vips = "192.168.15.111 192.168.15.112 192.168.15.113 192.168.15.114 10.9.0.1";
    pair.add_server(102, vips, SERVERS);
    pair.add_server(103, vips, SERVERS);
    for director in &pair.directors {
        director.ok("tc qdisc add dev ens192 clsact");
        for to in ["192.168.15.111", ROUTED] {
            director.ok(&format!(
                "tc filter add dev ens192 ingress protocol ip flower dst_ip {to} ip_proto tcp \
                 action skbedit mark 7"
            ));
        }
        director.ok("ip route add local 10.9.0.0/24 dev lo");
        director.load_rules(TABLE);
    }
    pair.start([VRRPD; 2])
}

/// Connects each client to every endpoint in `PORTS`.
fn connect_clients(pair: &DirectorPair, clients: &[u8]) -> Vec<Client> {
    let to = |client: &u8| PORTS.map(|(vip, port)| Client::new(*client, vip, port));
    pair.client.on_net(|| clients.iter().flat_map(to).collect())
}

/// Returns the real server that responds to each client's UDP request.
fn datagrams(pair: &DirectorPair, clients: &[u8]) -> BTreeMap<u8, String> {
    let request_name = |client: &u8| {
        let socket = UdpSocket::bind(SocketAddr::from(([192, 168, 8, *client], 5353)))
            .expect("the client port is free");
        socket.set_read_timeout(Some(CLIENT_TIMEOUT)).expect("the read timeout is set");
        socket.send_to(b"?", DATAGRAMS).expect("the request is sent");
        let mut answer = [0; 16];
        let length = socket.recv(&mut answer).expect("a real server responds");
        (*client, String::from_utf8_lossy(&answer[..length]).into_owned())
    };
    pair.client.on_net(|| clients.iter().map(request_name).collect())
}

/// An open connection.
struct Client {
    /// Client, VIP and port.
    name: (u8, &'static str, u16),
    stream: TcpStream,
    server: String,
}

impl Client {
    fn new(client: u8, vip: &'static str, port: u16) -> Self {
        let service = SocketAddr::new(vip.parse().expect("a valid VIP"), port);
        let stream = connect(service, Some([192, 168, 8, client].into()), CLIENT_TIMEOUT)
            .expect("the client connects");
        let mut new = Self { name: (client, vip, port), stream, server: String::new() };
        new.server = new.request_name();
        new
    }

    /// Sends a request and returns the responding server's name, or the error text.
    fn request_name(&mut self) -> String {
        self.send_request();
        self.read_response()
    }

    /// Sends a request. A broken connection is reported by the following read.
    fn send_request(&mut self) {
        let _ = self.stream.write_all(b"?\n");
    }

    fn read_response(&mut self) -> String {
        let mut answer = [0; 16];
        let received = self.stream.read(&mut answer);
        received
            .map_or_else(|e| e.to_string(), |length| String::from_utf8_lossy(&answer[..length]).into_owned())
    }
}

/// Returns the real server per client and VIP, and asserts that all of their connections agree on it.
fn servers(clients: &[Client]) -> BTreeMap<(u8, &'static str), String> {
    let mut all = BTreeMap::new();
    for client in clients {
        let (number, vip, _) = client.name;
        let known = all.entry((number, vip)).or_insert_with(|| client.server.clone());
        assert_eq!(*known, client.server, "{:?} is bound to one server", client.name);
    }
    all
}

#[test]
fn handover_keeps_connections_and_persistence_of_all_service_types() {
    let pair = start();
    let mut open = connect_clients(&pair, &CLIENTS);
    let (bound, answered) = (servers(&open), datagrams(&pair, &CLIENTS));
    open.push(pair.client.on_net(|| Client::new(CLIENTS[0], ROUTED, 80)));
    // Fail over and back. On failback the higher-priority router preempts without notice.
    for (command, master) in [("vrrpd release", 1), ("vrrpd resume", 0)] {
        pair.directors[0].ok(command);
        wait_for_master(pair.directors.each_ref(), master);
        for client in &mut open {
            assert_eq!(client.request_name(), client.server, "{command}: {:?}\n{}", client.name, pair.logs());
        }
        // Use another order, so that the scheduler cannot reproduce the assignment by chance.
        let others = [CLIENTS[0], CLIENTS[2], CLIENTS[1], CLIENTS[3]];
        assert_eq!(servers(&connect_clients(&pair, &others)), bound, "{command}\n{}", pair.logs());
        assert_eq!(datagrams(&pair, &others), answered, "{command}");
        let table = pair.directors[master].ok("ipvsctl -Ln");
        let flows = table.lines().skip_while(|line| !line.starts_with("UDP")).skip(1).take(2);
        assert!(
            flows.clone().all(|line| line.split_whitespace().nth(4) == Some("0")),
            "no UDP flow counts as an active connection: {table}"
        );
    }
}

/// The old master's vrrpd is frozen from its priority-0 advertisement until well after the takeover. Its kernel keeps
/// forwarding.
#[test]
fn new_master_waits_for_late_connection_sync() {
    let pair = start();
    pair.directors[0].ok("vrrpd release");
    pair.routers[0].signal(Signal::SIGSTOP);
    // Only the old master's kernel has these connections.
    let mut open = connect_clients(&pair, &CLIENTS[..1]);
    let has_taken_over = || pair.directors[1].holds("192.168.15.111");
    wait(5 * SECONDS, "the backup to take over", has_taken_over);
    pause(Duration::from_millis(500));
    // The clients send before their connections have been synchronized.
    open.iter_mut().for_each(Client::send_request);
    pair.routers[0].signal(Signal::SIGCONT);
    for client in &mut open {
        assert_eq!(client.read_response(), client.server, "{:?}\n{}", client.name, pair.logs());
    }
}

/// The kernel's backup sync daemon cannot run while a service has a real server of the other address family. vrrpd
/// must log that.
#[test]
fn handover_works_over_ipv6_and_warns_about_mixed_families() {
    let file = |priority: u8| {
        format!(
            "vrrp_instance VI_6 {{\ninterface ens192\nvirtual_router_id 51\nversion 3\npriority {priority}\n\
             virtual_ipaddress {{\n2001:db8::111\n}}\n}}\n"
        )
    };
    let directors = routers([&file(150), &file(100)]);
    let lab = directors[0].lab();
    let client = lab.host("client", &["2001:db8::50/64"]);
    let _server = lab.real_server("r102", &["2001:db8::102/64"], "2001:db8::111", &["lab echo r102 80"]);
    for (director, last) in directors.iter().zip(1..) {
        director.ok("ip -4 address flush dev ens192");
        director.ok("ip link add mgmt type dummy");
        director.ok(&format!("ip address add 10.8.{last}.1/24 dev mgmt"));
        director.ok("ip link set mgmt up");
        director.ok("sysctl -w net.ipv4.conf.ens192.rp_filter=1");
        director.ok("ipvsctl -A -t [2001:db8::111]:80 -s rr");
        director.ok("ipvsctl -a -t [2001:db8::111]:80 -r [2001:db8::102]:80 -g");
    }
    let daemons = directors.each_ref().map(|d| d.spawn(VRRPD));
    let holds = |n: usize| directors[n].ok("ip -o address show dev ens192").contains("2001:db8::111/128");
    let wait_for =
        |n: usize| wait(20 * SECONDS, "only the master to hold the VIP", || holds(n) && !holds(1 - n));
    wait_for(0);
    let vip = SocketAddr::new("2001:db8::111".parse().expect("a valid VIP"), 80);
    let stream = client.on_net(|| connect(vip, None, CLIENT_TIMEOUT).expect("the client connects"));
    let mut open = Client { name: (50, "2001:db8::111", 80), stream, server: String::new() };
    open.server = open.request_name();
    assert!(open.server.starts_with("r102"), "{}", open.server);
    directors[0].ok("vrrpd release");
    wait_for(1);
    assert_eq!(open.request_name(), open.server, "{}", daemons.each_ref().map(Daemon::log).join("\n"));

    directors[0].ok("ipvsctl -a -t [2001:db8::111]:80 -r 192.168.15.102:80 -i -w 0");
    directors[0].ok("vrrpd resume");
    wait_for(0);
    let log = daemons[0].log();
    assert!(log.contains("connections will be reset") && log.contains("another address family"), "{log}");
    wait(20 * SECONDS, "the status to show it", || {
        directors[0].ok("vrrpd status --json").contains("mixed_families")
    });
}
