//! The subcommands that ipvsctl adds to ipvsadm's, on a real table with real connections.

mod apply;
mod check;
mod drain;
mod io_errors;
mod monitoring;
mod settings;

use lab::{Daemon, Host, Lab, SECONDS};

const VIP: &str = "192.168.15.111";

/// A director with one service and two real servers by direct routing, and a client.
struct Cluster {
    director: Host,
    client: Host,
    servers: Vec<(Host, Daemon)>,
}

impl Cluster {
    /// Creates the cluster. `options` are the service's options, such as `-s rr -p 5`.
    fn new(options: &str) -> Self {
        let lab = Lab::new();
        let director = lab.host("d100", &["192.168.15.100/21", "192.168.15.111/32"]);
        let client = lab.host("c", &["192.168.15.50/21"]);
        director.ok(&format!("ipvsadm -A -t {VIP}:80 {options}"));
        // Expire closing connections after two seconds instead of two minutes.
        director.ok("ipvsadm --set 900 2 300");
        let servers = ["102", "103"].map(|n| {
            let host = lab.host(&format!("r{n}"), &[&format!("192.168.15.{n}/21")]);
            host.ok("sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2");
            host.ok(&format!("ip addr add {VIP}/32 dev lo"));
            let daemon = host.serve(&format!("lab server r{n} 80"));
            director.ok(&format!("ipvsadm -a -t {VIP}:80 -r 192.168.15.{n}:80 -g -w 5"));
            (host, daemon)
        });
        Self { director, client, servers: servers.into() }
    }

    /// Opens a client connection that lasts until the returned process is dropped.
    fn connection(&self) -> Daemon {
        let script = format!("exec 3<>/dev/tcp/{VIP}/80; read -r name <&3; echo \"by $name\"; sleep 1000");
        let daemon = self.client.spawn(&["bash", "-c", &script]);
        daemon.wait_for_line("by r10", 10 * SECONDS);
        daemon
    }

    /// Returns a real server's line in `ipvsadm -Sn`, or an empty string.
    fn rule(&self, server: &str) -> String {
        let all = self.director.ok("ipvsadm -Sn");
        all.lines().find(|l| l.contains(&format!("-r {server}:80"))).unwrap_or_default().to_owned()
    }

    fn drain(&self, options: &str) -> Daemon {
        self.director.spawn(&format!("ipvsctl drain -t {VIP}:80 {options}"))
    }
}
