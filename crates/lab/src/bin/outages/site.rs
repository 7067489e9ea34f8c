//! A cluster with clients on port 443, and the faults that the benchmark injects.

use std::io::Read;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::ValueEnum;
use lab::fixtures::example_cluster::Director;
use lab::fixtures::keep_alive_site::{KeepAliveSite, SERVERS, Sources};
use lab::tools::keep_alive_clients::{Clients, MAX_LATENCY, Usage};
use lab::{Host, SECONDS, Signal, pause};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use socket2::{Domain, Protocol, Socket, Type};

use crate::pool::Pool;
use crate::setup::{Program, Role, Setup};

const MASTER_ADDRESS: [u8; 4] = [192, 168, 15, 100];
/// The longest outage that is measured. The entry of a closed connection expires within this time.
pub(crate) const MAX_OUTAGE: Duration = Duration::from_secs(150);
const IPPROTO_VRRP: i32 = 112;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Fault {
    MasterLosesPower,
    MasterStops,
    ServerCrashes,
    ServerVanishes,
    /// The application stops responding, while its kernel still accepts connections
    ServerHangs,
    /// The server is evacuated, and then stopped
    ServerEvacuated,
}

impl Fault {
    pub(crate) fn is_failover(self) -> bool {
        matches!(self, Self::MasterLosesPower | Self::MasterStops)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ClientKind {
    Busy,
    Closing,
    KeepAlive,
    Proxy,
    Pool,
}

impl ClientKind {
    /// Returns what the clients do with a new connection, or `None` if they keep their old ones.
    pub(crate) fn usage(self) -> Option<Usage> {
        match self {
            Self::Busy => Some(Usage::Busy),
            Self::Closing => Some(Usage::Closing),
            Self::KeepAlive => Some(Usage::KeepAlive),
            Self::Proxy => Some(Usage::Proxy),
            Self::Pool => None,
        }
    }

    /// Returns true if this combination has a row in the results.
    pub(crate) fn is_measured(self, setup: &Setup, program: Program, fault: Fault) -> bool {
        match self {
            // The tuning concerns only real servers.
            _ if fault.is_failover() && program == Program::TunedKeepalived => false,
            // Busy clients notice a lost connection.
            _ if fault.is_failover() => self == Self::Busy,
            // A single address would reach only one server.
            Self::Proxy | Self::Pool if setup.is_persistent() => false,
            _ if fault == Fault::ServerEvacuated => self == Self::Proxy && program.is_ours(),
            Self::Busy => false,
            // keepalived does not observe the traffic, so keep-alive clients have the same result.
            Self::Closing => program.is_ours(),
            Self::KeepAlive | Self::Proxy | Self::Pool => true,
        }
    }
}

pub(crate) struct Site<'a> {
    master: Director,
    network: KeepAliveSite,
    setup: &'a Setup,
    program: Program,
}

impl<'a> Site<'a> {
    /// Starts the real servers and the master.
    pub(crate) fn start(setup: &'a Setup, program: Program, seed: u64) -> Self {
        let network = KeepAliveSite::new(seed);
        let master = setup.start_director(network.director_host(MASTER_ADDRESS[3]), program, Role::Master);
        master.wait_for_vip(30 * SECONDS);
        Self { master, network, setup, program }
    }

    pub(crate) fn start_backup(&self) -> Director {
        self.setup.start_director(self.network.director_host(101), self.program, Role::Backup)
    }

    /// Starts the new clients and, for a persistent service, the returning ones.
    pub(crate) fn start_clients(&self, usage: Usage, rate: u32) -> (Clients, Option<Clients>) {
        let start = |sources| self.network.start_clients(sources, usage, rate);
        // If they started together, round robin could bind all returning clients to one server.
        let returning = self.setup.is_persistent().then(|| start(Sources::Returning));
        (start(if usage == Usage::Proxy { Sources::Single } else { Sources::New }), returning)
    }

    pub(crate) fn open_pool(&self) -> Result<Pool> {
        Pool::open(&self.network.client_host)
    }

    /// Waits for the master's next advertisement, and then for the fraction `phase` of the interval.
    pub(crate) fn wait_for_advertisement(&self, backup: &Director, phase: f64) -> Result<()> {
        wait_for_packet_of_master(&backup.host, IPPROTO_VRRP.into())?;
        pause(self.setup.config.instances[0].advert_interval.mul_f64(phase));
        Ok(())
    }

    /// Waits for the next check of the server that will fail, and then for the fraction `phase` of the interval.
    pub(crate) fn wait_for_check(&self, phase: f64) -> Result<()> {
        wait_for_packet_of_master(&self.network.servers[0].host, Protocol::TCP)?;
        pause(self.setup.config.virtual_servers[0].delay_loop.mul_f64(phase));
        Ok(())
    }

    pub(crate) fn inject(&mut self, fault: Fault) {
        match fault {
            Fault::MasterLosesPower => self.master.host.power_off(),
            Fault::MasterStops => drop(self.master.stop()),
            Fault::ServerCrashes => self.network.servers[0].application.kill(),
            Fault::ServerVanishes => self.network.servers[0].host.unplug(),
            Fault::ServerHangs => self.network.servers[0].application.signal(Signal::SIGSTOP),
            Fault::ServerEvacuated => {
                let drain = format!("tcpcheck drain 192.168.15.{} --evacuate --wait 10m", SERVERS[0]);
                let output = self.master.host.run_for(&drain, MAX_OUTAGE);
                assert_eq!(output.status, 0, "{output}");
                self.network.servers[0].application.kill();
            }
        }
    }
}

/// Waits until no request has failed for three seconds. Returns the time from the fault to the start of the last failed one.
/// `injection` is a period, because a stop takes seconds.
pub(crate) fn outage(clients: &Clients, injection: &Range<Time>) -> Duration {
    let failed_at = injection.start;
    while clock::now() < injection.end + MAX_OUTAGE {
        pause(SECONDS / 2);
        let requests = clients.requests_since(failed_at).0;
        let last_failure =
            requests.iter().rfind(|request| request.answer.is_err()).map_or(failed_at, |r| r.at);
        if clock::now() - MAX_LATENCY > last_failure.max(injection.end) + 3 * SECONDS {
            return last_failure.since(failed_at);
        }
    }
    MAX_OUTAGE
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
