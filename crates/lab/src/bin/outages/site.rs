//! A cluster with clients on port 443, and the faults that the benchmark injects.

use std::io::Read;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use lab::fixtures::example_cluster::Director;
use lab::fixtures::keep_alive_site::{KeepAliveSite, Sources};
use lab::tools::keep_alive_clients::{Clients, MAX_LATENCY, Usage};
use lab::{Host, SECONDS, pause};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use socket2::{Domain, Protocol, Socket, Type};

use crate::setup::{Program, Role, Setup};

const MASTER_ADDRESS: [u8; 4] = [192, 168, 15, 100];
const CONNECTIONS_PER_SECOND: u32 = 40;
const MAX_OUTAGE: Duration = Duration::from_secs(90);
const IPPROTO_VRRP: i32 = 112;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Fault {
    MasterLosesPower,
    MasterStops,
    ServerCrashes,
    ServerVanishes,
}

impl Fault {
    pub(crate) fn is_failover(self) -> bool {
        matches!(self, Self::MasterLosesPower | Self::MasterStops)
    }

    /// Returns the kinds of client to measure. A failover gets busy clients, which notice a lost connection. Only tcpcheck
    /// observes the traffic, so one kind is enough for keepalived.
    pub(crate) fn usages(self, program: Program) -> &'static [Usage] {
        match (self.is_failover(), program) {
            (true, _) => &[Usage::Busy],
            (false, Program::Keepalived) => &[Usage::KeepAlive],
            (false, _) => &[Usage::Closing, Usage::KeepAlive],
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
    pub(crate) fn start_clients(&self, usage: Usage) -> (Clients, Option<Clients>) {
        let start = |sources| self.network.start_clients(sources, usage, CONNECTIONS_PER_SECOND);
        // If they started together, round robin could bind all returning clients to one server.
        let returning = self.setup.is_persistent().then(|| start(Sources::Returning));
        (start(Sources::New), returning)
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
        }
    }
}

/// Waits until no request has failed for three seconds. Returns the time from the fault to the start of the last failed one.
/// `injection` is a period, because a stop takes seconds.
pub(crate) fn outage(clients: &Clients, injection: &Range<Time>) -> Result<Duration> {
    let failed_at = injection.start;
    while clock::now() < failed_at + MAX_OUTAGE {
        pause(SECONDS / 2);
        let requests = clients.requests_since(failed_at).0;
        let last_failure =
            requests.iter().rfind(|request| request.answer.is_err()).map_or(failed_at, |r| r.at);
        if clock::now() - MAX_LATENCY > last_failure.max(injection.end) + 3 * SECONDS {
            return Ok(last_failure.since(failed_at));
        }
    }
    bail!("the clients still fail after {MAX_OUTAGE:?}")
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
