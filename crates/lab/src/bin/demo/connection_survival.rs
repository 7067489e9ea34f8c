//! Counts the open connections that survive the loss of the master.

use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpStream};
use std::time::Duration;

use lab::cluster::{Backend, Holder, Plan};
use lab::tools::app_server::HOLD;
use lab::tools::traffic::{ClientProtocol, connect};

use crate::console::Paint;
use crate::simulation::Simulation;

const CONNECTIONS_PER_SERVICE: u8 = 10;
const TIMEOUT: Duration = Duration::from_secs(5);
/// The kernel's sync daemon sends its queue within about three seconds.
const SYNC_DELAY: Duration = Duration::from_secs(4);

/// How many of a service's open connections survived the loss of the master.
pub(crate) struct Survival {
    pub(crate) service: usize,
    opened: usize,
    survived: usize,
}

/// Idle connections, by service.
pub(crate) struct OpenConnections(Vec<(usize, Vec<TcpStream>)>);

impl OpenConnections {
    /// Opens connections to each TCP service whose real servers outlive the master.
    pub(crate) fn open(sim: &mut Simulation<'_>, services: &[usize]) -> Self {
        let open = |number: &usize| {
            let service = &sim.cluster.plan.services[*number];
            let Backend::Servers(_, servers) = &service.backend else { return None };
            if service.client_protocol != ClientProtocol::Tcp
                || servers.iter().any(|(_, machine)| machine.is_none())
            {
                return None;
            }
            let open_one = |n| {
                let stream = connect(service.address, Some(client(service.address.ip(), n)), TIMEOUT).ok()?;
                (echoes(&stream) && echoes(&stream)).then_some(stream)
            };
            let streams: Vec<_> = sim
                .cluster
                .client_host
                .on_net(|| (1..=CONNECTIONS_PER_SERVICE).map_while(open_one).collect());
            (!streams.is_empty()).then_some((*number, streams))
        };
        let connections: Vec<_> = services.iter().filter_map(open).collect();
        if !connections.is_empty() {
            sim.console.detail(Paint::Plain, "clients open connections and leave them idle");
            sim.pass(SYNC_DELAY);
        }
        Self(connections)
    }

    /// Sends data on each connection and counts, per service, those that still respond.
    pub(crate) fn count_survivors(self) -> Vec<Survival> {
        let count = |(service, streams): (usize, Vec<TcpStream>)| {
            // In parallel, so that silent connections cost one timeout together.
            let survived = std::thread::scope(|scope| {
                let probes: Vec<_> = streams.iter().map(|stream| scope.spawn(|| echoes(stream))).collect();
                probes.into_iter().filter_map(|probe| probe.join().ok()).filter(|is_alive| *is_alive).count()
            });
            Survival { service, opened: streams.len(), survived }
        };
        self.0.into_iter().map(count).collect()
    }
}

fn client(vip: IpAddr, n: u8) -> IpAddr {
    match vip {
        IpAddr::V4(_) => Ipv4Addr::new(198, 18, 1, n).into(),
        IpAddr::V6(_) => Ipv6Addr::new(0x2001, 2, 0, 0, 0, 0, 1, n.into()).into(),
    }
}

fn echoes(mut stream: &TcpStream) -> bool {
    let mut echo = [0; HOLD.len()];
    stream.write_all(HOLD).and_then(|()| stream.read_exact(&mut echo)).is_ok() && echo == *HOLD
}

impl Survival {
    /// Returns true if connections broke although the configuration synchronizes them.
    pub(crate) fn has_failed(&self, plan: &Plan) -> bool {
        is_synchronized(plan) && self.lost() > 0
    }

    /// Returns the number of connections that broke.
    pub(crate) fn lost(&self) -> usize {
        self.opened - self.survived
    }

    /// Explains why connections broke. Returns `None` if all survived.
    pub(crate) fn explanation(&self, plan: &Plan) -> Option<String> {
        match (self.lost(), is_synchronized(plan)) {
            (0, _) => None,
            (_, true) => Some("lvs_sync_daemon should preserve all of them".to_owned()),
            (_, false) => Some(self.advice(plan)),
        }
    }

    pub(crate) fn count(&self) -> String {
        format!("{} of {}", self.survived, self.opened)
    }

    fn advice(&self, plan: &Plan) -> String {
        let Holder::Instance(number) = plan.services[self.service].holder else { return String::new() };
        let instance = &plan.directors[0].config.instances[number];
        let interface = instance.interface.as_ref().map_or("INTERFACE", |name| name.as_str());
        format!("to preserve them, add to global_defs: lvs_sync_daemon {interface} {}", *instance.name)
    }
}

fn is_synchronized(plan: &Plan) -> bool {
    plan.directors.iter().all(|director| director.config.global.sync_daemon.is_some())
}
