//! The directors 101 and 102, the real servers r1 to r3, and six clients. A number stands for the address that ends in it.

use std::collections::BTreeSet;
use std::io::Read;
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::path::Path;

use lab::fixtures::readme_setup::{RESET_OPTION, RULES_FILE, SHARE_OPTION};
use lab::fixtures::units;
use lab::tools::source_ports::SourcePorts;
use lab::{Daemon, Host, Lab, Output, RealServer, SECONDS, wait};
use socket2::Type;

pub(crate) const VIP: &str = "10.0.0.100";
pub(crate) const ROUTER: &str = "--interface ens192 --vrid 51 --vip 10.0.0.100";
pub(crate) const TEMPLATE_SYSCTL: &str = "/proc/sys/net/ipv4/vs/expire_quiescent_template";
pub(crate) const CONF: &str = "/etc/lvs/vrrp.conf";
/// The clients are outside the servers' subnet, so that NAT works too.
const CLIENTS: [&str; 6] = ["10.9.0.1", "10.9.0.2", "10.9.0.3", "10.9.0.4", "10.9.0.5", "10.9.0.6"];

/// A director's files.
#[derive(Clone)]
pub(crate) struct Files {
    pub rules: String,
    pub tcpcheck: String,
    pub vrrpd: String,
    /// The contents of [`CONF`].
    pub conf: String,
}

impl Files {
    /// Returns the files of twin directors with one service, such as `-t 10.0.0.100:80`, and its options.
    pub(crate) fn new(service: &str, options: &str, method: &str) -> Self {
        let servers = [1, 2, 3].map(|server| format!("-a {service} -r 10.0.0.{server} {method}\n")).concat();
        Self {
            rules: format!("-A {service} {options}\n{servers}"),
            tcpcheck: format!("--rules {RULES_FILE} --interval 1s"),
            vrrpd: ROUTER.to_owned(),
            conf: String::new(),
        }
    }

    pub(crate) fn plain() -> Self {
        Self::new("-t 10.0.0.100:80", "-s rr", "-g")
    }

    pub(crate) fn sticky() -> Self {
        Self::new("-t 10.0.0.100:80", "-s rr -p 3600", "-g")
    }

    /// Adds options for tcpcheck.
    pub(crate) fn with(&self, options: &str) -> Self {
        Self { tcpcheck: format!("{} {options}", self.tcpcheck), ..self.clone() }
    }

    /// Makes the director expect others even if it has never heard of one.
    pub(crate) fn with_explicit_sharing(&self) -> Self {
        self.with(SHARE_OPTION)
    }

    pub(crate) fn without_sharing(&self) -> Self {
        self.with("--no-share-drains")
    }

    /// Adds the options without which release 0.9.0 shares neither drains nor connections.
    pub(crate) fn for_release(&self) -> Self {
        let reset = if self.tcpcheck.contains("--reset-after") { "" } else { RESET_OPTION };
        let vrrpd = format!("{} --nopreempt --sync-connections", self.vrrpd);
        Self { vrrpd, ..self.with(reset).with_explicit_sharing() }
    }

    /// Moves vrrpd's configuration to a file with these instances.
    pub(crate) fn with_conf(&self, conf: String) -> Self {
        Self { vrrpd: format!("--config {CONF}"), conf, ..self.clone() }
    }

    pub(crate) fn write(&self, host: &Host) {
        host.ok("mkdir -p /etc/lvs");
        host.write(RULES_FILE, &self.rules);
        host.write(CONF, &self.conf);
        units::write_options(host, &self.tcpcheck, &self.vrrpd);
    }
}

/// Returns an instance on ens192 with further `lines`.
pub(crate) fn instance(vrid: u8, vip: &str, lines: &str) -> String {
    let vips = format!("virtual_ipaddress {{\n{vip}\n}}");
    format!("vrrp_instance V{vrid} {{\ninterface ens192\nvirtual_router_id {vrid}\n{vips}\n{lines}\n}}\n")
}

pub(crate) struct Director {
    /// tcpcheck and vrrpd.
    pub daemons: Vec<Daemon>,
    pub host: Host,
    number: u8,
    files: Files,
}

impl Director {
    /// Boots a host with its files, but starts no daemon.
    pub(crate) fn boot(lab: &Lab, number: u8, files: &Files) -> Self {
        let host =
            lab.host(&format!("d{number}"), &[&format!("10.0.0.{number}/24"), &format!("fd00::{number}/64")]);
        host.ok("ip route add 10.9.0.0/24 dev ens192");
        host.write("/proc/sys/net/ipv4/ip_forward", "1");
        wait(10 * SECONDS, "usable addresses", || host.ok("ip -6 address show tentative").is_empty());
        files.write(&host);
        Self { daemons: Vec::new(), host, number, files: files.clone() }
    }

    pub(crate) fn start(mut self) -> Self {
        self.daemons = units::DIRECTOR.map(|unit| units::start(&self.host, unit)).into();
        self
    }

    /// Starts the programs in `release`.
    pub(crate) fn start_released(mut self, release: &Path) -> Self {
        self.daemons = units::DIRECTOR.map(|unit| units::start_from(release, &self.host, unit)).into();
        self
    }

    /// Like [`Self::power_cycle`], but the host keeps the files in /var/lib/lvs.
    pub(crate) fn reboot(self) -> Self {
        let names = self.host.ok("find /var/lib/lvs -type f");
        let stored: Vec<_> = names.lines().map(|name| (name, self.host.read(name))).collect();
        let rebooted = self.power_cycle();
        rebooted.host.ok("mkdir -p /var/lib/lvs");
        for (name, text) in stored {
            rebooted.host.write(name, &text);
        }
        rebooted
    }

    /// Cuts the power, and boots the host again with an empty /var/lib/lvs, without starting its daemons.
    pub(crate) fn power_cycle(self) -> Self {
        self.host.power_off();
        Self::boot(self.host.lab(), self.number, &self.files)
    }

    /// Makes the switch drop all frames of this director, or forward them again. The carrier stays.
    pub(crate) fn set_blocked(&self, is_blocked: bool) {
        let (lab, master) = (self.host.lab(), if is_blocked { "nomaster" } else { "master br0" });
        lab.switch().ok(&format!("ip link set {} {master}", lab.port(self.host.name(), "ens192")));
    }

    pub(crate) fn drains(&self) -> Vec<String> {
        let status = self.host.tcpcheck_status();
        let servers =
            status.services.iter().flat_map(|service| &service.servers).filter(|server| server.drained);
        servers
            .map(|server| server.address.replace("10.0.0.", "r").replace(":80", "").replace(":0", ""))
            .collect()
    }

    pub(crate) fn count_down(&self) -> usize {
        self.host.tcpcheck_status().services[0].servers.iter().filter(|server| !server.up).count()
    }

    /// Returns true if the kernel's table has r1.
    pub(crate) fn lists_first_server(&self) -> bool {
        self.host.read("/proc/net/ip_vs").contains("0A000001:0050")
    }

    #[track_caller]
    pub(crate) fn expect_drains(&self, servers: &[&str]) {
        wait(10 * SECONDS, &format!("the drains {servers:?} on {}", self.host.name()), || {
            self.drains() == servers
        });
    }

    #[track_caller]
    pub(crate) fn wait_for_status(&self, text: &str) {
        let what = format!("{text:?} in the status of {}", self.host.name());
        wait(30 * SECONDS, &what, || self.host.run("vrrpd status").stdout.contains(text));
    }

    #[track_caller]
    pub(crate) fn wait_for_vip(&self) {
        wait(30 * SECONDS, &format!("the VIP on {}", self.host.name()), || self.host.holds(VIP));
    }

    /// Runs a command that must succeed, and that another director must confirm.
    #[track_caller]
    pub(crate) fn confirmed(&self, command: &str) -> Output {
        let output = self.host.run(command);
        let is_confirmed =
            output.stdout.contains("confirmed by") || output.stdout.contains("director and on");
        assert!(output.status == 0 && is_confirmed && !output.stderr.contains("confirm"), "{output}");
        output
    }

    pub(crate) fn evacuate(&self, server: u8) -> Output {
        self.host.run(&evacuation(server))
    }
}

pub(crate) fn evacuation(server: u8) -> String {
    format!("tcpcheck drain 10.0.0.{server} --evacuate --wait 10s")
}

/// Everything but the directors.
pub(crate) struct Network {
    pub lab: Lab,
    pub servers: Vec<RealServer>,
    pub client: Host,
    ports: SourcePorts,
}

impl Network {
    pub(crate) fn new() -> Self {
        let (lab, mut servers) = (Lab::new(), Vec::new());
        for number in 1..=3 {
            let (name, address) = (format!("r{number}"), format!("10.0.0.{number}/24"));
            let server = lab.real_server(&name, &[&address], VIP, &["lab server NAME 80", "lab udp 80 NAME"]);
            server.0.ok("ip route add 10.9.0.0/24 dev ens192");
            servers.push(server);
        }

        let client = lab
            .host("client", &CLIENTS.map(|address| format!("{address}/24")).each_ref().map(String::as_str));
        client.ok("ip route add 10.0.0.0/24 dev ens192");
        Self { lab, servers, client, ports: SourcePorts::default() }
    }

    /// Starts the master 101 and the backup 102, and waits until they know each other.
    pub(crate) fn pair(&self, files: &Files) -> [Director; 2] {
        let pair = self.pair_of([files, files]);
        for director in &pair {
            director.wait_for_status("shared drains: with");
        }
        pair
    }

    /// Starts the master 101, and then the backup 102.
    pub(crate) fn pair_of(&self, [first, second]: [&Files; 2]) -> [Director; 2] {
        let master = Director::boot(&self.lab, 101, first).start();
        master.wait_for_status("MASTER");
        [master, Director::boot(&self.lab, 102, second).start()]
    }

    /// Returns the server that each client reaches over TCP, or its error.
    pub(crate) fn visit(&self) -> Vec<String> {
        let service = SocketAddr::new(VIP.parse().expect("an address"), 80);
        self.for_each_client(|source| {
            let (mut stream, mut name) = (self.ports.bind(source, Type::STREAM)?, String::new());
            stream.connect_timeout(&service.into(), 2 * SECONDS)?;
            stream.set_read_timeout(Some(2 * SECONDS))?;
            stream.read_to_string(&mut name)?;
            Ok(name)
        })
    }

    /// The same over UDP. Each client always uses the same port, so it continues its flow.
    pub(crate) fn visit_by_udp(&self) -> Vec<String> {
        self.for_each_client(|source| {
            let (socket, mut name) = (UdpSocket::bind((source, 5000))?, [0; 2]);
            socket.set_read_timeout(Some(SECONDS))?;
            socket.send_to(b"?", (VIP, 80))?;
            socket.recv(&mut name)?;
            Ok(String::from_utf8_lossy(&name).into_owned())
        })
    }

    /// Opens a connection from each client to this port of the VIP.
    pub(crate) fn connect(&self, port: u16) -> Vec<TcpStream> {
        let service = SocketAddr::new(VIP.parse().expect("an address"), port);
        let connect = |client: &str| {
            let stream = self.ports.bind(client.parse().expect("an address"), Type::STREAM)?;
            stream.connect_timeout(&service.into(), 2 * SECONDS)?;
            stream.set_read_timeout(Some(10 * SECONDS))?;
            std::io::Result::Ok(stream.into())
        };
        self.client.on_net(|| CLIENTS.map(|client| connect(client).expect("a connection")).into())
    }

    fn for_each_client(&self, request: impl Fn(IpAddr) -> std::io::Result<String> + Sync) -> Vec<String> {
        let answer =
            |client: &str| request(client.parse().expect("an address")).unwrap_or_else(|e| e.to_string());
        self.client.on_net(|| CLIENTS.map(answer).into())
    }

    /// Asserts that the clients reach exactly these servers over TCP, without a failure.
    #[track_caller]
    pub(crate) fn expect_servers(&self, servers: &[&str]) {
        assert_eq!(distinct(self.visit()), servers);
    }
}

pub(crate) fn distinct(names: Vec<String>) -> Vec<String> {
    Vec::from_iter(BTreeSet::from_iter(names))
}
