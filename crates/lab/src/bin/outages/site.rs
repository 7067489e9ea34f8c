//! The example cluster with clients on port 443, and the faults that the benchmark injects.

use std::io::Read;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use lab::fixtures::example_cluster::{CLIENTS, ExampleCluster, FILE, RealServer, Side, VIP};
use lab::tools::traffic::Traffic;
use lab::{Daemon, Host, SECONDS, Signal, bin, pause, wait};
use lvs_core::conf::{Config, Env, NoFiles, parse};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use socket2::{Domain, Protocol, Socket, Type};

use crate::recommended;

const MASTER_ADDRESS: [u8; 4] = [192, 168, 15, 100];
const NEW_CLIENTS: &str = "198.18.0.0/16";
const PORTS_PER_SECOND: usize = 500;
const IPPROTO_VRRP: i32 = 112;

/// What runs on the directors.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Program {
    /// The separate daemons with a rules file and options.
    Recommended,
    Separate,
    DropIn,
    Keepalived,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    MasterLosesPower,
    MasterStops,
    ServerCrashes,
    ServerVanishes,
}

/// The configuration of both directors.
#[derive(Default)]
pub(crate) struct Setup {
    /// The master's keepalived.conf.
    pub(crate) config: String,
    /// The same table for [`Program::Recommended`].
    pub(crate) rules: String,
    pub(crate) sysctl: Option<&'static str>,
}

pub(crate) struct Site {
    pub(crate) new_clients: Clients,
    pub(crate) persistent_clients: Clients,
    pub(crate) master: Director,
    pub(crate) backup: Director,
    /// The first one suffers the faults.
    servers: [RealServer; 2],
    applications: [Option<Daemon>; 2],
    config: Config,
    cluster: ExampleCluster,
}

impl Site {
    /// Returns when the cluster has served its clients for a few seconds.
    pub(crate) fn start(setup: &Setup, program: Program) -> Self {
        let cluster = ExampleCluster::new(Side::Ours);
        // The clients' host is also the gateway.
        cluster.client.ok("ip address add 192.168.8.1/21 dev ens192");
        cluster.client.ok(&format!("ip route add local {NEW_CLIENTS} dev lo"));
        let mut servers = [109, 110].map(|last| cluster.real_server(last));
        let applications = servers.each_mut().map(|server| {
            server.host.ok(&format!("rs-prep up {VIP}"));
            // The fixture's own service does not answer HTTPS checks.
            server.kill_service();
            Some(server.host.serve(&format!("lab app {} 443", server.host.name())))
        });
        let master = Director::start(cluster.director(100).host, setup, program, 100);
        wait(30 * SECONDS, "the VIP", || master.host.has_address("ens192", &format!("{VIP}/32")));
        let backup = Director::start(cluster.director(101).host, setup, program, 90);
        // If they started together, round robin could bind all persistent clients to one server.
        let [persistent_clients, new_clients] = [CLIENTS, NEW_CLIENTS].map(|addresses| {
            let clients = Clients::start(&cluster.client, addresses);
            pause(2 * SECONDS);
            wait(30 * SECONDS, "answers from both servers", || {
                let requests = clients.requests_since(clock::now() - 2 * SECONDS);
                requests.failed() == 0 && requests.by_server().len() == 2
            });
            clients
        });
        let (config, _) = parse(FILE, setup.config.as_bytes(), &mut NoFiles, &Env::default());
        Self { new_clients, persistent_clients, master, backup, servers, applications, config, cluster }
    }

    /// Injects a fault at `phase` of the interval after the master's next advertisement or check, and returns its time.
    pub(crate) fn inject(&mut self, fault: Fault, phase: f64) -> Result<Time> {
        let interval = match fault {
            Fault::MasterLosesPower | Fault::MasterStops => {
                wait_for_packet_of_master(&self.backup.host, IPPROTO_VRRP.into())?;
                *self.config.instances[0].advert_interval
            }
            Fault::ServerCrashes | Fault::ServerVanishes => {
                wait_for_packet_of_master(&self.servers[0].host, Protocol::TCP)?;
                *self.config.virtual_servers[0].delay_loop
            }
        };
        pause(interval.mul_f64(phase));
        let now = clock::now();
        match fault {
            Fault::MasterLosesPower => self.master.host.power_off(),
            Fault::MasterStops => self.master.daemons[0].signal(Signal::SIGTERM),
            Fault::ServerCrashes => self.applications[0] = None,
            Fault::ServerVanishes => self.servers[0].host.unplug(),
        }
        Ok(now)
    }

    /// Waits until requests succeed again. Returns the time from the fault to the start of the last failed request, for the
    /// new and the persistent clients.
    pub(crate) fn outages(&self, failed_at: Time) -> Result<[Duration; 2]> {
        for first_port in (1024..61_024).step_by(PORTS_PER_SECOND) {
            // A client that happens to reuse the port of a failed request meets its old IPVS entry, and fails again.
            let range =
                format!("net.ipv4.ip_local_port_range={first_port} {}", first_port + PORTS_PER_SECOND - 1);
            self.cluster.client.ok(&["sysctl", "-w", &range]);
            pause(SECONDS);
            // The newest requests may not have timed out yet.
            let end = clock::now() - SECONDS / 2;
            let outages = [&self.new_clients, &self.persistent_clients]
                .map(|clients| clients.requests_since(failed_at).failed_for(failed_at, end));
            if let [Some(new), Some(persistent)] = outages {
                return Ok([new, persistent]);
            }
        }
        bail!("the clients still fail after two minutes")
    }
}

fn wait_for_packet_of_master(host: &Host, protocol: Protocol) -> Result<()> {
    let mut socket = host.on_net(|| Socket::new(Domain::IPV4, Type::RAW, Some(protocol)))?;
    socket.set_read_timeout(Some(60 * SECONDS))?;
    let mut header = [0; 20];
    while header[12..16] != MASTER_ADDRESS {
        socket.read_exact(&mut header).context("no packet from the master")?;
    }
    Ok(())
}

pub(crate) struct Director {
    /// The first one runs VRRP.
    daemons: Vec<Daemon>,
    pub(crate) host: Host,
}

impl Director {
    fn start(host: Host, setup: &Setup, program: Program, priority: u8) -> Self {
        let mut config = setup.config.replace("priority 100", &format!("priority {priority}"));
        if priority < 100 {
            config = config.replace("state MASTER", "state BACKUP");
        }
        host.write(FILE, &config);
        if let Some(setting) = setup.sysctl {
            host.ok(&["sysctl", "-w", setting]);
        }
        let daemons = match program {
            Program::Recommended => {
                host.ok(&format!("rm {FILE}"));
                host.ok("mkdir -p /etc/lvs");
                host.write(recommended::RULES_FILE, &setup.rules);
                let tcpcheck = host.spawn(recommended::TCPCHECK);
                vec![host.spawn(recommended::VRRPD), tcpcheck]
            }
            Program::Separate => {
                vec![host.spawn(&["vrrpd", "--config", FILE]), host.spawn("tcpcheck watch --ipvs")]
            }
            Program::DropIn => {
                host.ok(&format!("ln -s {} /etc/keepalived/keepalived", bin("vrrpd").display()));
                vec![host.spawn("/etc/keepalived/keepalived -n -l -G")]
            }
            Program::Keepalived => vec![host.spawn("keepalived -n -l -G")],
        };
        Self { daemons, host }
    }

    pub(crate) fn count_log_lines(&self, since: Time, text: &str) -> usize {
        self.daemons[0].lines().iter().filter(|line| line.at >= since && line.text.contains(text)).count()
    }
}

/// Clients that together send 40 requests per second.
pub(crate) struct Clients(Daemon);

impl Clients {
    fn start(host: &Host, addresses: &str) -> Self {
        Self(host.spawn(&format!(
            "lab client {VIP}:443 --from {addresses} --rate 40 --timeout 300 --protocol tcp"
        )))
    }

    pub(crate) fn requests_since(&self, start: Time) -> Traffic {
        Traffic::read(&self.0.lines()).between(start, clock::now())
    }
}
