//! A director, two nginx servers and a client.

use std::net::TcpStream;

use lab::{Daemon, Host, Lab, SECONDS};

use crate::install_update;
use crate::web::{connect, start_nginx};

/// `/slow` takes ten seconds, which is longer than the grace time and the failure of the checks together.
const NGINX: &str = "daemon off; user root; pid /run/nginx.pid; events {}
    http { access_log off; server { listen 80; root /run; location /slow { limit_rate 1000; }
    location / { if (-f /run/broken) { return 503; } return 200 ok; } } }";

/// The options of the service, and those of its real servers.
pub(crate) type Options = (&'static str, &'static str);
pub(crate) const ROUND_ROBIN: Options = ("-s rr", "-g");
pub(crate) const STICKY: Options = ("-s rr -p 3600", "-g");

const WATCH: &str = "tcpcheck watch --rules /etc/rules --check http://10.0.1.100/ --retries 1";

pub(crate) struct Site {
    pub(crate) client: Host,
    pub(crate) director: Host,
    pub(crate) servers: [(Host, Daemon); 2],
    pub(crate) daemons: [Daemon; 2],
}

pub(crate) fn start_director(host: &Host, (scheduling, method): Options, priority: u8) -> [Daemon; 2] {
    let servers = [1, 2].map(|n| format!("-a -t 10.0.1.100:80 -r 10.0.0.{n} {method}\n")).concat();
    host.write("/etc/rules", &format!("-A -t 10.0.1.100:80 {scheduling}\n{servers}"));
    host.ok("sysctl -w net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.ens192.send_redirects=0");
    let tcpcheck = host.spawn(WATCH);
    tcpcheck.wait_for_line("watching", 10 * SECONDS);
    let vrrpd =
        host.spawn(&format!("vrrpd --interface ens192 --vrid 51 --vip 10.0.1.100 --priority {priority}"));
    vrrpd.wait_for_line("started: backup", 10 * SECONDS);
    [tcpcheck, vrrpd]
}

impl Site {
    pub(crate) fn new(options: Options) -> Self {
        let lab = Lab::new();
        let servers = [1, 2].map(|n| {
            let host = lab.host(&format!("r{n}"), &[&format!("10.0.0.{n}/16")]);
            host.ok(if options.1 == "-m" {
                "ip route add 10.0.1.50 via 10.0.0.101"
            } else {
                "rs-prep up 10.0.1.100"
            });
            host.write("/etc/site.conf", NGINX);
            host.write("/run/slow", &"x".repeat(10_000));
            let nginx = start_nginx(&host);
            (host, nginx)
        });
        let director = lab.host("director", &["10.0.0.101/16"]);
        let daemons = start_director(&director, options, 100);
        director.ok("vrrpd is-master --wait 20s");
        install_update(&director);
        Self { client: lab.host("client", &["10.0.1.50/16"]), director, servers, daemons }
    }

    /// Opens one connection to each server of an `rr` service.
    pub(crate) fn idle_connections(&self) -> [TcpStream; 2] {
        self.client.on_net(|| [connect(), connect()].map(|stream| stream.expect("a connection")))
    }

    /// Sends the clients that `connect` starts to the first server.
    pub(crate) fn on_first_server<T>(&self, connect: impl FnOnce() -> T) -> T {
        self.director.ok("tcpcheck drain 10.0.0.2");
        let clients = connect();
        self.director.ok("tcpcheck resume 10.0.0.2");
        clients
    }

    pub(crate) fn has_first_server(&self) -> bool {
        self.director.read("/proc/net/ip_vs").contains("0A000001:0050")
    }

    /// Restarts tcpcheck with further options.
    pub(crate) fn restart_daemon(&self, options: &str) -> Daemon {
        self.daemons[0].stop(5 * SECONDS);
        self.start_daemon(options)
    }

    pub(crate) fn start_daemon(&self, options: &str) -> Daemon {
        let daemon = self.director.spawn(&format!("{WATCH} {options}"));
        daemon.wait_for_line("watching", 10 * SECONDS);
        self.director.ok("tcpcheck status");
        daemon
    }

    pub(crate) fn drained_count(&self) -> usize {
        self.director.tcpcheck_status().services.iter().flat_map(|s| &s.servers).filter(|s| s.drained).count()
    }
}
