//! Health checks as real servers see them, compared with keepalived: source address, interval and connection
//! teardown.

use std::collections::BTreeSet;

use lab::fixtures::capture;
use lab::fixtures::checker_pair::{KEEPALIVED, TCPCHECK, check, server, service};
use lab::{Daemon, Deadline, Host, Lab, SECONDS, pause, wait};

/// A check, its real server's options, the expected source and destination for keepalived and tcpcheck (`*` is any
/// port), and the interval in seconds. Case n connects to port 1001 + n.
struct Case {
    kind: &'static str,
    lines: &'static str,
    server: &'static str,
    endpoints: [&'static str; 2],
    interval: f64,
}

fn probes() -> Vec<Case> {
    let case = |lines, endpoint| Case {
        kind: "TCP_CHECK",
        lines,
        server: "",
        endpoints: [endpoint; 2],
        interval: 1.0,
    };
    let plain = "10.0.0.101:* 10.0.0.1";
    vec![
        case("", plain),
        case("bindto 10.0.0.103", "10.0.0.103:* 10.0.0.1"),
        case("bindto 10.0.0.103\nbind_port 4001", "10.0.0.103:4001 10.0.0.1"),
        // keepalived ignores bind_port without bindto.
        Case { endpoints: [plain, "10.0.0.101:4002 10.0.0.1"], ..case("bind_port 4002", plain) },
        case("bind_if ens224", "10.0.0.105:* 10.0.0.1"),
        case("connect_ip 10.0.0.2", "10.0.0.101:* 10.0.0.2"),
        // The mark selects a route with another source address.
        case("fwmark 7", "10.0.0.103:* 10.0.0.1"),
        Case {
            kind: "HTTP_GET",
            ..case("bindto 10.0.0.103\nbind_port 4003\nurl {\npath /\n}", "10.0.0.103:4003 10.0.0.1")
        },
        Case { server: "delay_loop 0.7", interval: 0.7, ..case("", plain) },
        Case { server: "delay_loop 0.7", interval: 0.4, ..case("delay_loop 0.4", plain) },
    ]
}

/// A director that runs one program, and real servers with a packet capture.
struct Setup {
    director: Host,
    _farm: Host,
    capture: Daemon,
    daemon: Daemon,
    _servers: Vec<Daemon>,
}

impl Setup {
    fn new(program: &str, text: &str) -> Self {
        let lab = Lab::new();
        let backends = lab.host("farm", &["10.0.0.1/24", "10.0.0.2/24"]);
        let director = lab.host("director", &["10.0.0.101/24", "10.0.0.103/24"]);
        director.nic("ens224", &["10.0.0.105/24"]);
        director.ok("ip rule add fwmark 7 table 7");
        director.ok("ip route add 10.0.0.0/24 dev ens192 src 10.0.0.103 table 7");
        director.write("/run/checks.conf", text);
        let quiet = ["1001", "1011", "1012"].map(|port| backends.serve(&["lab", "echo", "farm", port]));
        let others = backends.serve("lab server farm 1002 1003 1004 1005 1006 1007 1009 1010");
        let page = backends.serve(&["lab", "http", "1008", "200 OK"]);
        let servers = quiet.into_iter().chain([others, page]).collect();
        let fields = ["frame.time_epoch", "ip.src", "tcp.srcport", "ip.dst", "tcp.dstport", "tcp.flags"];
        // Capture only SYN, FIN and RST, because decoding every packet is too slow.
        let filter = "src net 10.0.0.96/27 and tcp[tcpflags] & (tcp-syn|tcp-fin|tcp-rst) != 0";
        let capture = capture::listen(&backends, &["ens192"], filter, &fields);
        let daemon = director.spawn(program);
        Self { director, _farm: backends, capture, daemon, _servers: servers }
    }

    /// Returns the captured packets to `port`, in order.
    fn packets(&self, port: u16) -> Vec<Packet> {
        self.capture
            .lines()
            .iter()
            .filter_map(|line| Packet::read(&line.text))
            .filter(|p| p.dst_port == port)
            .collect()
    }

    /// Waits for at least six connections to `port` and returns their SYN packets.
    fn probes(&self, port: u16, what: &str) -> Vec<Packet> {
        let mut end = Deadline::new(60 * SECONDS);
        loop {
            let mut probes = self.packets(port);
            probes.retain(|p| p.flags == SYN);
            if probes.len() >= 6 {
                return probes;
            }
            assert!(!end.is_over(), "{what}: only {} attempts: {}", probes.len(), self.daemon.log());
            pause(SECONDS / 4);
        }
    }

    /// Waits until the first connection to `port` ends. Returns whether the director sent a FIN and whether it sent a
    /// RST.
    fn end(&self, port: u16) -> [bool; 2] {
        let first = || {
            let packets = self.packets(port);
            let from = packets.first().map_or(0, |p| p.port);
            packets.into_iter().filter(|p| p.port == from).map(|p| p.flags).collect::<Vec<_>>()
        };
        let ended = |flag: u8| first().iter().any(|flags| flags & flag != 0);
        wait(20 * SECONDS, "the first connection ends", || ended(FIN | RST));
        // A RST may still follow the FIN.
        pause(SECONDS);
        [FIN, RST].map(ended)
    }
}

const FIN: u8 = 1;
const SYN: u8 = 2;
const RST: u8 = 4;

/// A packet to the real servers.
struct Packet {
    at: f64,
    from: String,
    port: u16,
    to: String,
    dst_port: u16,
    flags: u8,
}

impl Packet {
    fn read(line: &str) -> Option<Self> {
        let words: Vec<_> = line.split('\t').collect();
        let [at, from, port, to, dst_port, flags] = words.try_into().ok()?;
        Some(Self {
            at: at.parse().ok()?,
            from: from.to_owned(),
            port: port.parse().ok()?,
            to: to.to_owned(),
            dst_port: dst_port.parse().ok()?,
            flags: u8::from_str_radix(flags.trim_start_matches("0x"), 16).ok()?,
        })
    }

    fn endpoints(&self) -> String {
        let port = if self.port < 32_768 { self.port.to_string() } else { "*".to_owned() };
        format!("{}:{port} {}", self.from, self.to)
    }
}

/// Returns the median interval between the packets, in seconds.
fn gap(packets: &[Packet]) -> f64 {
    let mut gaps: Vec<_> = packets.windows(2).map(|w| w[1].at - w[0].at).collect();
    gaps.sort_by(f64::total_cmp);
    gaps[gaps.len() / 2]
}

#[test]
fn check_source_interval_and_teardown() {
    let probes = probes();
    let service_block = |(n, case): (usize, &Case)| {
        let check = check(case.kind, &format!("connect_port {}\n{}", 1001 + n, case.lines));
        service(8000 + n, "", &[server(1, 8000 + n, &format!("{}\n{check}", case.server))])
    };
    let text: String = probes.iter().enumerate().map(service_block).collect();
    let setups = [KEEPALIVED, TCPCHECK].map(|program| Setup::new(program, &text));
    // Tolerance as a fraction of the interval: keepalived counts from the end of the previous attempt, and tcpcheck
    // is up to 5 percent early.
    for (program, setup, tolerance) in
        [("keepalived", &setups[0], 0.98..1.3), ("tcpcheck", &setups[1], 0.92..1.15)]
    {
        for (port, case) in (1001..).zip(&probes) {
            let seen = setup.probes(port, program);
            let endpoints: BTreeSet<_> = seen.iter().map(Packet::endpoints).collect();
            let expected = case.endpoints[usize::from(program == "tcpcheck")];
            assert_eq!(endpoints, [expected.to_owned()].into(), "{program}: {}", case.lines);
            let gap = gap(&seen);
            assert!(
                tolerance.contains(&(gap / case.interval)),
                "{program}: {gap} s: {} {}",
                case.server,
                case.lines
            );
        }
    }
    // This server sends nothing. Unread data would cause a RST.
    assert_eq!(setups[0].end(1001), [true, false], "keepalived");
    assert_eq!(setups[1].end(1001), [true, false], "tcpcheck");
    let director = &setups[1].director;
    director.ok("tcpcheck 10.0.0.1:1011 --close rst");
    director.ok("tcpcheck 10.0.0.1:1012 --close fin");
    assert_eq!([1011, 1012].map(|port| setups[1].end(port)), [[false, true], [true, false]]);
}
