//! The manual's recipes for health checks.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr, UdpSocket};

use lab::fixtures::manual::{block, follow, quoted, table_row};
use lab::fixtures::readme_setup::SERVER_BLOCK;
use lab::fixtures::units;
use lab::{Daemon, Host, Lab, SECONDS, pause, wait};
use socket2::{Domain, Socket, Type};

const README_VIP: &str = "192.168.15.111";
/// Two groups of clients, each given by the last bytes of its addresses.
const CLIENTS: [[u8; 4]; 2] = [[1, 2, 3, 4], [5, 6, 7, 8]];

/// The programs of one real server. Dropping the value crashes them.
trait Application: Sized + Sync {
    /// The addresses that clients use.
    const SERVICES: &[&str];

    fn start(host: &Host) -> Self;

    /// Sends one request from `client`, and returns text that has the name of the server that got it.
    fn request(client: SocketAddr, service: SocketAddr, running: &[Self]) -> io::Result<String>;
}

/// A director that follows a recipe, with two real servers and clients.
struct Site<A> {
    director: Host,
    daemons: [Daemon; 2],
    client: Host,
    servers: [Host; 2],
    running: Vec<A>,
}

impl<A: Application> Site<A> {
    fn start(recipe: &str) -> Self {
        let lab = Lab::new();
        let vips: BTreeSet<_> = A::SERVICES.iter().map(|service| address(service).ip()).collect();
        let servers =
            [109, 110].map(|last| lab.host(&format!("r{last}"), &[&format!("192.168.15.{last}/24")]));
        for server in &servers {
            // rs-prep persists the VIPs only where systemd runs.
            server.ok("mkdir -p /run/systemd/system");
            for vip in &vips {
                follow(server, &block(SERVER_BLOCK).replace(README_VIP, &vip.to_string()));
            }
        }
        let running = servers.iter().map(A::start).collect();
        let clients = Vec::from_iter(CLIENTS.concat().iter().map(|last| format!("192.168.15.{last}/24")));
        let client = lab.host("client", &Vec::from_iter(clients.iter().map(String::as_str)));

        let director = lab.host("director", &["192.168.15.100/24"]);
        configure(&director, recipe, &vips);
        let daemons = units::DIRECTOR.map(|unit| units::start(&director, unit));
        daemons[1].wait_for_line("becoming master", 30 * SECONDS);
        Self { director, daemons, client, servers, running }
    }

    /// Asserts that after 25 s each service gives these clients exactly these servers, and fails no request.
    #[track_caller]
    fn expect(&self, clients: [u8; 4], expected: &[&str]) {
        pause(25 * SECONDS);
        for service in A::SERVICES {
            let mut reached = BTreeSet::new();
            for last in clients {
                let client = SocketAddr::from(([192, 168, 15, last], 0));
                let response = self.request(client, address(service)).unwrap_or_else(|e| e.to_string());
                let name = self.servers.iter().map(Host::name).find(|name| response.contains(name));
                reached.insert(name.map_or(response, str::to_owned));
            }
            assert_eq!(Vec::from_iter(reached), expected, "{service}\n{}", self.daemons[0].log());
        }
    }

    fn request(&self, client: SocketAddr, service: SocketAddr) -> io::Result<String> {
        let running = &self.running;
        self.client.on_net(|| A::request(client, service, running))
    }

    /// Asserts that all healthy servers get clients, and that one loses them after a crash and after a loss of power.
    fn survives_failures(mut self) {
        self.expect(CLIENTS[0], &["r109", "r110"]);
        let status = self.director.ok("tcpcheck status");
        assert!(!status.contains("unchecked") && !status.contains("--check"), "{status}");

        self.running.pop();
        self.expect(CLIENTS[0], &["r109"]);
        // With persistence, only new clients reach the server that has returned.
        self.running.push(A::start(&self.servers[1]));
        self.expect(CLIENTS[1], &["r109", "r110"]);

        self.servers[0].power_off();
        self.expect(CLIENTS[1], &["r110"]);
    }
}

/// Gives a new director the services and options of a row of the manual's table.
fn configure(director: &Host, recipe: &str, vips: &BTreeSet<IpAddr>) {
    let [services, options] = table_row("checks", recipe).try_into().expect("two cells");
    for line in quoted(&services) {
        director.ok(&format!("ipvsctl {line}"));
        let service = line.split(' ').collect::<Vec<_>>()[1..3].join(" ");
        for last in [109, 110] {
            director.ok(&format!("ipvsctl -a {service} -r 192.168.15.{last} -g"));
        }
    }
    director.ok("ipvsctl save");
    let mut tcpcheck = vec!["--rules /etc/lvs/rules"];
    tcpcheck.extend(quoted(&options));
    let vips = Vec::from_iter(vips.iter().map(|vip| format!("--vip {vip}"))).join(" ");
    let vrrpd = format!("--interface ens192 --vrid 51 {vips}");
    units::write_options(director, &tcpcheck.join(" "), &vrrpd);
}

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address and port")
}

/// Sends `request` on a new connection, and returns the first part of the response.
fn exchange(kind: Type, client: SocketAddr, service: SocketAddr, request: &[u8]) -> io::Result<String> {
    let mut socket = Socket::new(Domain::IPV4, kind, None)?;
    socket.bind(&client.into())?;
    socket.connect_timeout(&service.into(), 2 * SECONDS)?;
    socket.set_read_timeout(Some(2 * SECONDS))?;
    socket.write_all(request)?;
    let mut response = [0; 1024];
    let length = socket.read(&mut response)?;
    Ok(String::from_utf8_lossy(&response[..length]).into_owned())
}

fn wait_for_port(host: &Host, service: &str) {
    wait(30 * SECONDS, service, || host.on_net(|| std::net::TcpStream::connect(service).is_ok()));
}

fn start_nginx(host: &Host, sites: &str) -> Daemon {
    host.ok(
        "openssl req -x509 -newkey ed25519 -nodes -subj /CN=example -keyout /etc/site.key -out /etc/site.crt",
    );
    let config = format!(
        "daemon off; master_process off; pid /run/nginx.pid; events {{}}
        http {{ access_log off; add_header X-Server $hostname always; ssl_protocols TLSv1.3;
        ssl_certificate /etc/site.crt; ssl_certificate_key /etc/site.key; {sites} }}"
    );
    host.write("/etc/site.conf", &config);
    let nginx = host.spawn("nginx -e stderr -c /etc/site.conf");
    wait_for_port(host, "127.0.0.1:443");
    nginx
}

/// On a TLS port, nginx answers this plain request with an error page, which names the server too.
fn request_page(client: SocketAddr, service: SocketAddr) -> io::Result<String> {
    exchange(Type::STREAM, client, service, b"GET / HTTP/1.0\r\n\r\n")
}

struct OneSite {
    _nginx: Daemon,
}

impl Application for OneSite {
    const SERVICES: &[&str] = &["192.168.15.111:80"];

    fn start(host: &Host) -> Self {
        let site = "server { listen 80; location / { return 404; } location = /healthz { return 200; } }
            server { listen 443 ssl; return 404; }";
        Self { _nginx: start_nginx(host, site) }
    }

    fn request(client: SocketAddr, service: SocketAddr, _: &[Self]) -> io::Result<String> {
        request_page(client, service)
    }
}

#[test]
fn one_http_site() {
    Site::<OneSite>::start("One HTTP site").survives_failures();
}

/// Two sites that each need their own name, in SNI and in the Host header. The blog only redirects.
struct TwoSites {
    _nginx: Daemon,
}

impl Application for TwoSites {
    const SERVICES: &[&str] = &["192.168.15.111:443", "192.168.15.112:443"];

    fn start(host: &Host) -> Self {
        let sites = "server { listen 443 ssl default_server; ssl_reject_handshake on; return 404; }
            server { listen 443 ssl; server_name shop.example; location / { return 404; } location = /healthz { return 200; } }
            server { listen 443 ssl; server_name blog.example; location / { return 404; } location = / { return 302 /login; } }";
        Self { _nginx: start_nginx(host, sites) }
    }

    fn request(client: SocketAddr, service: SocketAddr, _: &[Self]) -> io::Result<String> {
        request_page(client, service)
    }
}

#[test]
fn two_web_sites() {
    Site::<TwoSites>::start("Two web sites").survives_failures();
}

#[test]
fn retired_vip_leaves_the_other_site_running() {
    let site = Site::<TwoSites>::start("Two web sites");
    let director = &site.director;
    let editor = "sed -Ei '/^-.*192.168.15.112/d; s/ --(vip|check|check-status) 192.168.15.112[^ \\\"]*//g'";
    follow(director, &format!("EDITOR=\"{editor}\" {}", block("operating#retire-a-vip:1")));
    assert!(!director.holds("192.168.15.112"));
    for server in &site.servers {
        follow(server, &block("operating#retire-a-vip:2"));
        for state in [server.ok("ip address"), server.read("/etc/systemd/system/rs-prep.service")] {
            assert!(state.contains(README_VIP) && !state.contains("192.168.15.112"), "{state}");
        }
    }
    site.request(address("192.168.15.1:0"), address(TwoSites::SERVICES[0])).expect("a response");
    director.ok("tcpcheck status");
}

struct Database {
    _server: Daemon,
    health_page: Daemon,
}

impl Application for Database {
    const SERVICES: &[&str] = &["192.168.15.111:3306"];

    fn start(host: &Host) -> Self {
        Self {
            _server: host.serve(&["lab", "server", host.name(), "3306"]),
            health_page: host.serve(&["lab", "http", "9200", "200 OK"]),
        }
    }

    fn request(client: SocketAddr, service: SocketAddr, _: &[Self]) -> io::Result<String> {
        exchange(Type::STREAM, client, service, b"")
    }
}

#[test]
fn database_with_a_health_page_on_another_port() {
    let mut site = Site::<Database>::start("A database with a health agent");
    for (status, servers) in [("503 Not Synced", &["r110"][..]), ("200 OK", &["r109", "r110"])] {
        site.running[0].health_page.kill();
        site.running[0].health_page = site.servers[0].serve(&["lab", "http", "9200", status]);
        site.expect(CLIENTS[0], servers);
    }
    site.survives_failures();
}

#[test]
fn drain_keeps_passive_ftp_connections_on_the_server_of_their_session() {
    let site = Site::<Database>::start("A database with a health agent");
    let _ftp = site.servers.each_ref().map(|host| host.serve(&["lab", "server", host.name(), "21", "30000"]));
    let rules = site.director.ok("ipvsctl -Sn").replace(":3306", ":21").replace("-s rr", "-s rr -p 600");
    site.director.load_rules(&rules);
    let server = site.client.ok("lab get 192.168.15.111:21");
    site.director.ok(&format!("tcpcheck drain {}", server.replace('r', "192.168.15.")));
    assert_eq!(site.client.ok("lab get 192.168.15.111:30000"), server);
}

/// NSD, with the server's name in the TXT record of example.com.
struct NameServer {
    _nsd: Daemon,
}

impl Application for NameServer {
    const SERVICES: &[&str] = &["192.168.15.111:53"];

    fn start(host: &Host) -> Self {
        let own = host.name().replace('r', "192.168.15.");
        let config = format!(
            "server:\nip-address: {README_VIP}\nip-address: {own}\nusername: \"\"\npidfile: \"\"\nxfrdfile: \"\"\n\
             xfrdir: /run\nzonelistfile: /run/zones\nremote-control:\ncontrol-enable: no\n\
             zone:\nname: example.com\nzonefile: /etc/example.zone\n"
        );
        host.write("/etc/site.conf", &config);
        host.write(
            "/etc/example.zone",
            &format!("@ 60 SOA ns admin 1 60 60 60 60\n@ 60 TXT {}\n", host.name()),
        );
        // In a PID namespace of their own, all of NSD's processes die together.
        let nsd = host.spawn("unshare --pid --kill-child nsd -d -c /etc/site.conf");
        nsd.wait_for_line("nsd started", 30 * SECONDS);
        Self { _nsd: nsd }
    }

    /// Asks over UDP and over TCP. An error of either fails the request.
    fn request(client: SocketAddr, service: SocketAddr, _: &[Self]) -> io::Result<String> {
        const QUERY: &[u8; 29] = b"\0\x01\0\0\0\x01\0\0\0\0\0\0\x07example\x03com\0\0\x10\0\x01";
        exchange(Type::STREAM, client, service, &[&[0, 29], &QUERY[..]].concat())?;
        exchange(Type::DGRAM, client, service, QUERY)
    }
}

#[test]
fn authoritative_dns() {
    let site = Site::<NameServer>::start("Authoritative DNS");
    // Without a name, a check asks for the root zone, which NSD refuses.
    site.client.write("/run/rules", &site.director.ok("ipvsctl -Sn"));
    let watch = site.client.spawn("tcpcheck watch --rules /run/rules --check dns://192.168.15.111 --via rip");
    watch.wait_for_line("watching", 10 * SECONDS);
    let advice = site.client.run("tcpcheck explain 192.168.15.109").stdout;
    assert!(advice.contains("REFUSED") && advice.contains("=dns:///ZONE"), "{advice}");
    watch.stop(5 * SECONDS);
    site.client.ok("ipvsctl -C");
    site.survives_failures();
}

/// A collector that never replies.
struct Syslog {
    name: String,
    socket: UdpSocket,
}

impl Application for Syslog {
    const SERVICES: &[&str] = &["192.168.15.111:514"];

    fn start(host: &Host) -> Self {
        let socket = host.on_net(|| UdpSocket::bind("0.0.0.0:514")).expect("a free port");
        socket.set_nonblocking(true).expect("a socket");
        Self { name: host.name().to_owned(), socket }
    }

    /// Like a syslog daemon, each client keeps its source port.
    fn request(client: SocketAddr, service: SocketAddr, running: &[Self]) -> io::Result<String> {
        const MESSAGE: &[u8] = b"<14>message";
        UdpSocket::bind((client.ip(), 5140))?.send_to(MESSAGE, service)?;
        pause(SECONDS);
        let mut buffer = [0; 64];
        for collector in running {
            // The datagrams of the checks arrive here too.
            while let Ok(length) = collector.socket.recv(&mut buffer) {
                if &buffer[..length] == MESSAGE {
                    return Ok(collector.name.clone());
                }
            }
        }
        Err(io::Error::other("the message was lost"))
    }
}

#[test]
fn syslog_over_udp() {
    Site::<Syslog>::start("Syslog over UDP").survives_failures();
}

#[test]
fn udp_clients_with_a_fixed_port_leave_a_dead_server_with_the_sysctl() {
    let site = Site::<Syslog>::start("Syslog over UDP");
    site.director.ok("ipvsctl -E -u 192.168.15.111:514 -s rr");
    site.expect(CLIENTS[0], &["r109", "r110"]);
    site.servers[0].power_off();
    site.expect(CLIENTS[0], &["r110"]);
}

#[test]
fn stopped_server_fails_both_udp_ports_without_the_icmp_rate_limit() {
    let mut site = Site::<Syslog>::start("Syslog over UDP");
    site.servers[1].ok("sysctl -w net.ipv4.icmp_ratelimit=0");
    let _second_port = site.servers[0].serve("lab udp 2055");
    let rules = site.director.ok("ipvsctl -Sn").replace(":514", ":2055");
    site.director.load_rules(&rules);
    site.director.ok(&[
        "sed",
        "-i",
        "s|--rules|--check 192.168.15.111:2055=udp://:2055 &|",
        units::OPTIONS_FILE,
    ]);
    site.director.ok("vrrpd reload --all");
    site.running.pop();
    site.expect(CLIENTS[0], &["r109"]);
    for _ in 0..10 {
        assert!(!site.director.ok("ipvsctl -Ln").contains("192.168.15.110"), "{}", site.daemons[0].log());
        pause(2 * SECONDS);
    }
}

struct SiteOnTwoPorts {
    _nginx: Daemon,
}

impl Application for SiteOnTwoPorts {
    const SERVICES: &[&str] = &["192.168.15.111:80", "192.168.15.111:443"];

    fn start(host: &Host) -> Self {
        let site = "server { listen 80; listen 443 ssl; location / { return 404; } location = /healthz { return 200; } }";
        Self { _nginx: start_nginx(host, site) }
    }

    fn request(client: SocketAddr, service: SocketAddr, _: &[Self]) -> io::Result<String> {
        request_page(client, service)
    }
}

#[test]
fn two_ports_under_one_mark() {
    if Lab::new().bare_host("probe").run("iptables-legacy -t mangle -S").status != 0 {
        return lab::skip("this kernel has no iptables");
    }
    let site = Site::<SiteOnTwoPorts>::start("Two ports with common persistence");
    // The lab's kernel has only the legacy tables.
    follow(
        &site.director,
        &block("checks#join-two-ports-with-a-firewall-mark:1").replace("iptables", "iptables-legacy"),
    );
    site.survives_failures();
}
