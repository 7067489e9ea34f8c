//! A director with `--rules`, and four real servers.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use lab::{Daemon, Host, Lab, SECONDS, wait};
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::sys::netlink::ipvs::Client;
use socket2::{Domain, Socket, Type};

pub(crate) const FILE: &str = "/run/rules";
pub(crate) const WEB: &str = "-t 10.0.0.100:80";
/// The last byte of each real server's addresses.
pub(crate) const SERVERS: [u8; 4] = [1, 2, 3, 4];
/// The option with which a failed server leaves the table at once.
pub(crate) const NEVER: &str = "--reset-after never";

pub(crate) struct Site {
    pub director: Host,
    farm: Host,
    listeners: BTreeMap<u8, Vec<Socket>>,
}

impl Site {
    /// Starts the real servers and writes the rules file.
    pub(crate) fn new(rules: &str) -> Self {
        let lab = Lab::new();
        let director = lab.host("director", &["10.0.0.101/24", "fd00::101/64"]);
        let addresses = SERVERS.map(|n| [format!("10.0.0.{n}/24"), format!("fd00::{n}/64")]).concat();
        let farm = lab.host("farm", &addresses.iter().map(String::as_str).collect::<Vec<_>>());
        // Even without duplicate address detection, a new IPv6 address is tentative until a kernel worker has run.
        for host in [&director, &farm] {
            wait(10 * SECONDS, "usable addresses", || host.ok("ip -6 address show tentative").is_empty());
        }
        director.write(FILE, rules);
        let mut site = Self { director, farm, listeners: BTreeMap::new() };
        for server in SERVERS {
            site.repair(server);
        }
        site
    }

    pub(crate) fn watch(&self, options: &str) -> Daemon {
        let line = format!("tcpcheck watch --rules {FILE} --interval 1 --retries 0 {options}");
        let daemon = self.director.spawn(&line);
        daemon.wait_for_line("watching", 10 * SECONDS);
        daemon
    }

    pub(crate) fn fail(&mut self, server: u8) {
        self.listeners.remove(&server);
    }

    pub(crate) fn repair(&mut self, server: u8) {
        let all =
            [format!("10.0.0.{server}:80"), format!("10.0.0.{server}:8080"), format!("[fd00::{server}]:80")];
        self.listeners
            .insert(server, self.farm.on_net(|| all.iter().map(|address| listen(address)).collect()));
    }

    pub(crate) fn is_down(&self, server: u8) -> bool {
        !self.listeners.contains_key(&server)
    }

    pub(crate) fn weights(&self) -> Vec<(u8, u32)> {
        weights(&self.director)
    }

    /// Waits for these weights, but not long enough for the default time of `--reset-after`.
    #[track_caller]
    pub(crate) fn expect(&self, weights: &[(u8, u32)]) {
        wait(25 * SECONDS, &format!("the weights {weights:?}"), || self.weights() == weights);
    }

    /// Waits until a failed server has had weight 0, and has then left the table.
    #[track_caller]
    pub(crate) fn expect_removal(&self, server: u8) {
        wait(10 * SECONDS, "weight 0 of the failed server", || self.weights().contains(&(server, 0)));
        wait(35 * SECONDS, "its removal", || self.weights().iter().all(|(listed, _)| *listed != server));
    }

    pub(crate) fn saved(&self) -> String {
        self.director.ok("ipvsctl -Sn")
    }

    pub(crate) fn save(&self) {
        assert_eq!(self.director.sh(&format!("ipvsctl -Sn >{FILE}")).status, 0);
    }
}

/// Returns the rules of [`WEB`] with these servers and weights.
pub(crate) fn web(weights: &[(u8, u32)]) -> String {
    let servers = weights.iter().map(|(n, weight)| format!("-a {WEB} -r 10.0.0.{n}:80 -g -w {weight}\n"));
    format!("-A {WEB} -s wrr\n{}", servers.collect::<String>())
}

/// Returns the servers of [`WEB`] in the kernel, each with its weight.
pub(crate) fn weights(director: &Host) -> Vec<(u8, u32)> {
    let web = kernel_table(director).services.remove(&ServiceKey::tcp([10, 0, 0, 100], 80));
    let servers = web.into_iter().flat_map(|entry| entry.servers);
    servers.map(|(endpoint, server)| (last_byte(endpoint.addr), server.weight)).collect()
}

pub(crate) fn kernel_table(host: &Host) -> Table {
    host.on_net(|| Client::open().expect("IPVS").read().expect("the table"))
}

pub(crate) fn last_byte(address: IpAddr) -> u8 {
    match address {
        IpAddr::V4(address) => address.octets()[3],
        IpAddr::V6(address) => address.octets()[15],
    }
}

/// Listens with a backlog that holds all health checks of a test, so that nothing has to accept them.
pub(crate) fn listen(address: &str) -> Socket {
    let address: SocketAddr = address.parse().expect("an address");
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None).expect("a socket");
    socket.set_reuse_address(true).expect("SO_REUSEADDR");
    socket.bind(&address.into()).expect("a free port");
    socket.listen(4096).expect("a listener");
    socket
}
