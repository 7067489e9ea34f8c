//! Directors, the real servers 1 and 2, and a client.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::thread;

use lab::fixtures::units;
use lab::tools::source_ports::SourcePorts;
use lab::{Daemon, Host, Lab, SECONDS, pause, wait};
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::table::Table;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::tcpcheck::Server;
use nix::ifaddrs::getifaddrs;
use socket2::Type;

use crate::files::{BOOT_FILES, Files, Setup, VIP};
use crate::run::{Run, lvs_apply};
use crate::web_server::WebServer;

pub(crate) const CLIENT: u8 = 50;

pub(crate) struct Director {
    pub daemons: Vec<Daemon>,
    pub host: Host,
}

impl Director {
    /// Boots a director with its files, but starts no daemon.
    pub(crate) fn boot(lab: &Lab, number: u8, files: &Files) -> Self {
        let host = connect(lab, files.setup, number);
        host.ok("mkdir -p /etc/lvs /etc/keepalived");
        files.write(&host);
        files.write_to(&host, BOOT_FILES);
        Self { daemons: Vec::new(), host }
    }

    pub(crate) fn start(&mut self, setup: Setup) {
        let names = if setup == Setup::DropIn { &[units::DROP_IN][..] } else { &units::DIRECTOR };
        self.daemons = names.iter().map(|unit| units::start(&self.host, unit)).collect();
    }

    /// Returns the kernel's table, the host's addresses, and the number of log lines about reloads.
    fn state(&self) -> (Table, Vec<String>, usize) {
        let table = self.host.on_net(|| Client::open().expect("IPVS").read().expect("the table"));
        let log: String = self.daemons.iter().map(Daemon::log).collect();
        (table, addresses(&self.host), log.matches("reload").count())
    }
}

pub(crate) struct Cluster {
    pub master: Director,
    pub servers: Vec<WebServer>,
    pub client: Host,
    client_ports: SourcePorts,
    /// The files with which the directors start.
    pub files: Files,
}

impl Cluster {
    /// Boots the machines with one director, but starts no daemon.
    pub(crate) fn boot(files: Files) -> Self {
        let lab = Lab::new();
        let (master, client) = (Director::boot(&lab, 100, &files), connect(&lab, files.setup, CLIENT));
        let mut cluster =
            Self { master, servers: Vec::new(), client, client_ports: SourcePorts::default(), files };
        cluster.add_server(1, &[VIP]);
        cluster.add_server(2, &[VIP]);
        cluster
    }

    pub(crate) fn running(setup: Setup) -> Self {
        let mut cluster = Self::boot(Files::new(setup));
        cluster.start();
        cluster
    }

    pub(crate) fn start(&mut self) {
        self.master.start(self.files.setup);
        self.master.host.ok("vrrpd is-master --wait 20s");
        if !self.files.services.is_empty() {
            self.wait_for_servers("a passed check", |server| {
                server.checks.iter().any(|check| check.passed > 0)
            });
            self.wait_for_service(VIP);
        }
    }

    /// Starts a second director, and waits until it knows the master.
    pub(crate) fn start_backup(&self) -> Director {
        let mut backup = Director::boot(self.client.lab(), 101, &self.files);
        backup.start(self.files.setup);
        wait(20 * SECONDS, "an advertisement", || backup.host.vrrpd_status().instances[0].master.is_some());
        backup
    }

    pub(crate) fn add_server(&mut self, number: u8, vips: &[u8]) {
        let host = connect(self.client.lab(), self.files.setup, number);
        for &vip in vips {
            host.ok(&format!("rs-prep up {}", self.files.setup.address(vip)));
        }
        self.servers.push(WebServer::start(host));
    }

    pub(crate) fn prepare_servers(&self, vip: u8) {
        for server in &self.servers {
            server.host.ok(&format!("rs-prep up {}", self.files.setup.address(vip)));
        }
    }

    /// Returns the servers of the master's first service.
    pub(crate) fn server_states(&self) -> Vec<Server> {
        self.master.host.tcpcheck_status().services.remove(0).servers
    }

    #[track_caller]
    pub(crate) fn wait_for_servers(&self, what: &str, condition: impl Fn(&Server) -> bool) {
        wait(30 * SECONDS, what, || self.server_states().iter().all(&condition));
    }

    #[track_caller]
    pub(crate) fn wait_for_service(&self, vip: u8) {
        let service = self.files.setup.endpoint(vip);
        wait(20 * SECONDS, &format!("a response from {service}"), || {
            self.client.on_net(|| self.request(service)).is_ok()
        });
    }

    /// Runs `work` while the client sends requests to [`VIP`], of which none may fail.
    pub(crate) fn without_failed_request(&self, work: impl FnOnce() + Send) {
        let service = self.files.setup.endpoint(VIP);
        thread::scope(|scope| {
            let admin = scope.spawn(work);
            self.client.on_net(|| {
                while !admin.is_finished() {
                    self.request(service).expect("a response");
                    pause(SECONDS / 4);
                }
                self.request(service).expect("a response after the last step");
            });
        });
    }

    /// Opens a connection to each of the two servers of [`VIP`].
    pub(crate) fn open_connections(&self) -> [TcpStream; 2] {
        let service = self.files.setup.endpoint(VIP);
        self.client.on_net(|| [(); 2].map(|()| TcpStream::connect(service).expect("a connection")))
    }

    /// Sends one request. The calling thread must be in the client's network namespace.
    fn request(&self, service: SocketAddr) -> io::Result<()> {
        let mut stream = self.client_ports.bind(self.files.setup.address(CLIENT), Type::STREAM)?;
        stream.connect_timeout(&service.into(), 2 * SECONDS)?;
        stream.set_read_timeout(Some(2 * SECONDS))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        if response.contains("200 OK") { Ok(()) } else { Err(io::Error::other(response)) }
    }

    /// Like [`lvs_apply`] on the master, and asserts that its running state is unchanged.
    #[track_caller]
    pub(crate) fn leaves_alone(&self, options: &str, status: &str) -> Run {
        let before = self.master.state();
        let run = lvs_apply(&self.master.host, options, status);
        assert_eq!(self.master.state(), before);
        run
    }

    /// Writes the master's files, and asserts that a test refuses them.
    #[track_caller]
    pub(crate) fn refuses(&self, files: &Files, code: &str, text: &str) {
        files.write(&self.master.host);
        self.leaves_alone("", "refused").has_test("failed", code, text);
    }
}

pub(crate) fn connect(lab: &Lab, setup: Setup, number: u8) -> Host {
    let (name, ipv4) = (format!("h{number}"), format!("10.0.0.{number}/16"));
    if setup != Setup::Ipv6 {
        return lab.host(&name, &[&ipv4]);
    }
    let host = lab.host(&name, &[&ipv4, &format!("{}/64", setup.address(number))]);
    wait(10 * SECONDS, "usable addresses", || host.ok("ip -6 address show tentative").is_empty());
    host
}

fn addresses(host: &Host) -> Vec<String> {
    let all = host.on_net(|| getifaddrs().expect("the addresses").collect::<Vec<_>>());
    all.into_iter().filter_map(|found| Some(found.address?.to_string())).collect()
}
