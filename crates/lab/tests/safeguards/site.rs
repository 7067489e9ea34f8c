//! Directors with the README's options, their real servers, and a client that is also the default gateway.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use lab::fixtures::readme_setup::RULES_FILE;
use lab::fixtures::units;
use lab::tools::app_server::HOLD;
use lab::tools::traffic::{self, ClientProtocol};
use lab::{Daemon, Host, Lab, RealServer, SECONDS, pause, wait};
use lvs_protocol::safeguards::{Safeguard, SafeguardKind};

pub(crate) const VIP: &str = "10.0.0.100";
pub(crate) const SERVICE: &str = "10.0.0.100:80";
pub(crate) const RULES: &str = "\
-A -t 10.0.0.100:80 -s rr
-a -t 10.0.0.100:80 -r 10.0.0.11:80 -g -w 1
-a -t 10.0.0.100:80 -r 10.0.0.12:80 -g -w 1
";
pub(crate) const TCPCHECK_OPTIONS: &str = "--rules /etc/lvs/rules --check http://10.0.0.100/healthz";
pub(crate) const VRRPD_OPTIONS: &str = "--interface ens192 --vrid 51 --vip 10.0.0.100";
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
const CONNECTIONS: usize = 10;

pub(crate) struct Director {
    pub tcpcheck: Daemon,
    pub vrrpd: Daemon,
    pub host: Host,
}

impl Director {
    /// Starts both daemons, and waits until vrrpd has won the election or found the master.
    pub(crate) fn start(host: &Host) -> Self {
        let [tcpcheck, vrrpd] = units::DIRECTOR.map(|unit| units::start(host, unit));
        wait(TIMEOUT, "the election", || {
            host.holds(VIP) || host.vrrpd_status().instances[0].master.is_some()
        });
        Self { tcpcheck, vrrpd, host: host.clone() }
    }
}

pub(crate) struct Site {
    pub servers: Vec<RealServer>,
    /// The directors' hosts. The second has the higher address, which wins a tie.
    pub hosts: [Host; 2],
    pub client: Host,
}

impl Site {
    /// Boots the client and the directors with their files, but starts no daemon.
    pub(crate) fn without_servers() -> Self {
        let lab = Lab::new();
        let client = lab.host("client", &["10.0.0.254/24"]);
        let hosts = [("a", "10.0.0.1/24"), ("b", "10.0.0.2/24")].map(|(name, address)| {
            let host = lab.host(name, &[address]);
            host.ok("ip route add default via 10.0.0.254");
            host.ok("mkdir -p /etc/lvs");
            host.write(RULES_FILE, RULES);
            units::write_options(&host, TCPCHECK_OPTIONS, VRRPD_OPTIONS);
            host
        });
        Self { servers: Vec::new(), hosts, client }
    }

    /// Also starts the real servers of [`RULES`].
    pub(crate) fn new() -> Self {
        let mut site = Self::without_servers();
        for (name, address) in [("r1", "10.0.0.11/24"), ("r2", "10.0.0.12/24")] {
            site.servers.push(site.client.lab().real_server(name, &[address], VIP, &["lab app NAME 80"]));
        }
        site
    }

    /// Starts both directors. The first becomes the master.
    pub(crate) fn start(&self) -> [Director; 2] {
        let directors = self.hosts.each_ref().map(Director::start);
        self.wait_for_master(0);
        directors
    }

    /// Restarts the servers' application, whose health page then has this status. It serves its clients in any case.
    pub(crate) fn set_page_status(&mut self, status: u16) {
        for (host, programs) in &mut self.servers {
            programs.clear();
            programs.push(host.serve(&format!("lab app {} 80={status}", host.name())));
        }
    }

    fn is_only_master(&self, index: usize) -> bool {
        self.hosts[index].holds(VIP) && !self.hosts[1 - index].holds(VIP)
    }

    #[track_caller]
    pub(crate) fn wait_for_master(&self, index: usize) {
        let what = format!("only {} to hold the VIP", self.hosts[index].name());
        wait(TIMEOUT, &what, || self.is_only_master(index));
    }

    #[track_caller]
    pub(crate) fn assert_stays_master(&self, index: usize, seconds: u32) {
        for _ in 0..seconds * 2 {
            pause(SECONDS / 2);
            assert!(self.is_only_master(index), "{}", self.hosts[index].run("vrrpd status"));
        }
    }

    /// Asserts that the next requests all succeed, and reach exactly these servers.
    #[track_caller]
    pub(crate) fn assert_served_by(&self, names: &[&str]) {
        assert_eq!(self.assert_served(), names);
    }

    /// Asserts that the next requests all succeed, and returns the names of their servers.
    #[track_caller]
    pub(crate) fn assert_served(&self) -> Vec<String> {
        let request = |_| traffic::request(service(), None, 2 * SECONDS, ClientProtocol::Tcp);
        let responses: Result<BTreeSet<_>, _> = self.client.on_net(|| (0..16).map(request).collect());
        Vec::from_iter(responses.expect("a response to every request"))
    }

    pub(crate) fn open_connections(&self) -> Connections {
        let connect = |_| traffic::connect(service(), None, 10 * SECONDS).expect("a connection");
        let connections = Connections(self.client.on_net(|| (0..CONNECTIONS).map(connect).collect()));
        connections.assert_alive();
        connections
    }
}

pub(crate) struct Connections(Vec<TcpStream>);

impl Connections {
    #[track_caller]
    pub(crate) fn assert_alive(&self) {
        for mut stream in &self.0 {
            let echo = stream.write_all(HOLD).and_then(|()| stream.read_exact(&mut [0; HOLD.len()]));
            echo.expect("an echo on an open connection");
        }
    }

    #[track_caller]
    pub(crate) fn wait_for_copies(&self, backup: &Host) {
        wait(TIMEOUT, "the backup's copies of the connections", || {
            backup.ok("ipvsctl -Lnc").matches("ESTABLISHED").count() >= self.0.len()
        });
    }
}

fn service() -> SocketAddr {
    SERVICE.parse().expect("an address and port")
}

/// Returns what `vrrpd status` reports about one of its safeguards.
#[track_caller]
pub(crate) fn safeguard(host: &Host, kind: SafeguardKind) -> Safeguard {
    host.vrrpd_status().safeguards.into_iter().find(|found| found.name == kind).expect("the safeguard")
}

/// Waits until vrrpd gives this reason why a safeguard is inactive.
#[track_caller]
pub(crate) fn wait_for_reason(host: &Host, kind: SafeguardKind, text: &str) {
    wait(3 * TIMEOUT, &format!("{kind} to be inactive because of '{text}'"), || {
        safeguard(host, kind).reason.is_some_and(|reason| reason.contains(text))
    });
}
