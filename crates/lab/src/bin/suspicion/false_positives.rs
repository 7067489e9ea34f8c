//! Sends traffic that resembles a server failure, and checks that every false suspicion is cleared quickly.

use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lab::fixtures::checker_pair_with_clients::{Site, VIP};
use lab::{Daemon, Host, Line, SECONDS, pause};
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::sys::clock;
use lvs_core::sys::ethernet::{self, Path};
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::Time;
use rs_prep::probe::packet_socket::PacketSocket;

use crate::{print_line, row, service};

/// How long each combination of client types runs.
const PHASE: Duration = Duration::from_secs(10);
/// The longest time that tcpcheck may wrongly suspect a real server of failure. It probes the server again after 3 s,
/// and the probe takes 0.3 s at most.
const MAX_SUSPICION_TIME: Duration = Duration::from_millis(3500);

/// The behavior of one type of client.
struct ClientType {
    port: u16,
    /// Time from one client to the next.
    step: Duration,
    /// The data sent after connecting.
    words: &'static str,
    /// The data sent repeatedly after the initial `words`.
    more: &'static str,
    /// The lifetime of each connection.
    stay: Duration,
}

const CLIENT_TYPES: [ClientType; 4] = [
    // Short connections.
    ClientType {
        port: 80,
        step: Duration::from_millis(50),
        words: "a\n",
        more: "",
        stay: Duration::from_millis(50),
    },
    // Long idle connections.
    ClientType {
        port: 80,
        step: Duration::from_millis(200),
        words: "",
        more: "",
        stay: Duration::from_secs(45),
    },
    // Uploads.
    ClientType {
        port: 80,
        step: Duration::from_millis(300),
        words: "a\n",
        more: "line\n",
        stay: Duration::from_secs(5),
    },
    // A slow web server: it answers after 2 s.
    ClientType {
        port: 81,
        step: Duration::from_millis(100),
        words: "GET /slow HTTP/1.0\r\n\r\n",
        more: "",
        stay: Duration::from_millis(2500),
    },
];

/// Adds latency to one real server, packet loss to another, and CPU load to a third.
fn add_impairments(site: &mut Site) {
    let [_, far, lossy, busy] = &mut site.servers[..] else { return };
    far.host.ok("tc qdisc add dev ens192 root netem delay 80ms 20ms");
    lossy.host.ok("tc qdisc add dev ens192 root netem delay 10ms 10ms loss 1%");
    busy.services.push(busy.host.spawn(&["nice", "sh", "-c", "while :; do :; done"]));
}

/// Runs the traffic for `span`. The mix of clients changes each phase, covering all combinations in eleven minutes.
pub(crate) fn measure(span: Duration) -> Result<()> {
    let mut site = Site::new(4);
    for server in &mut site.servers {
        server.start(&format!("lab echo {} 80", server.host.name()));
        server.start("lab http 81 200");
    }
    add_impairments(&mut site);
    let file = service(80, "TCP", "TCP_CHECK", "")
        + &service(81, "TCP", "HTTP_GET", "url {\npath /slow\nstatus_code 200\n}\n")
        + &service(53, "UDP", "TCP_CHECK", "connect_port 80\n");
    let setup = &site.ours;
    let watch = setup.start(&file, "");
    watch.wait_for_line("watching", 10 * SECONDS);
    let begin = clock::now();
    let end = begin + span;
    // Returns true if client type `n` is active in the current phase.
    let is_active = |n: usize| {
        let phase = clock::now().since(begin).as_secs() / PHASE.as_secs() + 1;
        phase & (1 << n) != 0
    };
    std::thread::scope(|s| {
        for (n, kind) in CLIENT_TYPES.iter().enumerate() {
            s.spawn(move || setup.clients.on_net(|| kind.run(end, || is_active(n))));
        }
        let half_open = s.spawn(|| {
            setup.clients.on_net(|| half_open(&setup.address, end, || is_active(CLIENT_TYPES.len())))
        });
        let one_packet =
            s.spawn(|| setup.clients.on_net(|| one_packet(end, || is_active(CLIENT_TYPES.len() + 1))));
        [half_open, one_packet].into_iter().try_for_each(|t| t.join().unwrap_or(Ok(())))
    })?;
    report(&watch, &setup.director, span)
}

impl ClientType {
    /// Opens connections until `end`, whenever `is_active` returns true.
    fn run(&self, end: Time, is_active: impl Fn() -> bool) {
        let service = SocketAddr::new(VIP.parse().unwrap_or(Ipv4Addr::LOCALHOST).into(), self.port);
        let mut open: Vec<(TcpStream, Time)> = Vec::new();
        while clock::now() < end {
            let now = clock::now();
            open.retain(|(_, closes_at)| *closes_at > now);
            // Errors are ignored, since a failed connection is still traffic.
            open.iter_mut().for_each(|(stream, _)| drop(stream.write_all(self.more.as_bytes())));
            if let Some(Ok(mut stream)) = is_active().then(|| TcpStream::connect_timeout(&service, SECONDS)) {
                drop(stream.write_all(self.words.as_bytes()));
                open.push((stream, now + self.stay));
            }
            pause(self.step);
        }
    }
}

/// Sends SYNs to the director from unused addresses, so that the handshakes never complete.
fn half_open(director: &str, end: Time, is_active: impl Fn() -> bool) -> Result<()> {
    let link = Rtnl::open()?.link("ens192")?.context("ens192")?;
    let socket = PacketSocket::open(&link)?;
    let [a, b, c, d] = director.parse::<Ipv4Addr>()?.octets();
    let (own, mac) = (socket.mac, Mac([2, 0, a, b, c, d]));
    let to = Endpoint::new(VIP.parse::<Ipv4Addr>()?, 80);
    for n in (0..u16::MAX).cycle() {
        if clock::now() >= end {
            break;
        }
        if is_active() {
            let from = Endpoint::new(Ipv4Addr::new(198, 19, (n >> 8) as u8, n as u8), 1024 + n % 60_000);
            socket.send(&ethernet::syn(&Path { own, mac, from, to }, u32::from(n)))?;
        }
        pause(Duration::from_millis(10));
    }
    Ok(())
}

/// Sends single UDP datagrams, each from a new source port.
fn one_packet(end: Time, is_active: impl Fn() -> bool) -> Result<()> {
    while clock::now() < end {
        if is_active() {
            UdpSocket::bind("0.0.0.0:0")?.send_to(b"?", (VIP, 53))?;
        }
        pause(Duration::from_millis(25));
    }
    Ok(())
}

/// Prints the number of suspicions and the duration of the longest.
fn report(watch: &Daemon, director: &Host, span: Duration) -> Result<()> {
    ensure!(watch.running(), "tcpcheck has exited:\n{}", watch.log());
    let (lines, now) = (watch.lines(), clock::now());
    let durations: Vec<Duration> =
        lines.iter().enumerate().filter_map(|(n, l)| length(l, &lines[n..], now)).collect();
    let longest = durations.iter().max().copied().unwrap_or_default();
    if longest > MAX_SUSPICION_TIME {
        print_line(&watch.log())?;
        print_line(&director.ok("tcpcheck status"))?;
    }
    // The first number of the third line, in hexadecimal.
    let stats = director.ok("cat /proc/net/ip_vs_stats");
    let connections = stats.lines().nth(2).and_then(|l| l.split_whitespace().next()).unwrap_or_default();
    let connections = u64::from_str_radix(connections, 16).context("ip_vs_stats")?;
    let longest_seconds = longest.as_secs_f64();
    let seen =
        format!("{} in {connections} connections, the longest {longest_seconds:.1} s", durations.len());
    let what = format!("false suspicions in {:.1} minutes of mixed traffic", span.as_secs_f64() / 60.0);
    row(&what, &seen, "", "none longer than one check", longest <= MAX_SUSPICION_TIME)
}

/// Returns the duration of the suspicion that starts at this log line, or `None` if the line starts none.
fn length(line: &Line, later: &[Line], now: Time) -> Option<Duration> {
    let (server, _) = line.text.split_once(" is suspected")?;
    let end = later.iter().find(|l| l.text.contains(server) && l.text.contains("no longer suspected"));
    Some(end.map_or(now, |l| l.at).since(line.at))
}
