//! The client: background traffic during a schedule, and probes of a converged cluster.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, UdpSocket};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use lvs_core::ipvs::table::Protocol;
use nix::libc::{IPPROTO_RAW, IPPROTO_TCP};
use socket2::{Domain, Socket, Type};

use super::journal::Journal;
use super::shared_drains::Evacuations;
use crate::Host;
use crate::storm::check::{Invariant, Probe, Violation};
use crate::storm::plan::topology::{ALL_VIPS, MAIN_PORT, NAT_CLIENT};
use crate::storm::plan::{Instance, Layout, Settings};
use crate::tools::traffic::connect;

const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// The time after which a request counts as lost, in a schedule that has only planned operations and no faults.
const PLANNED_TIMEOUT: Duration = Duration::from_secs(10);
/// With faults, requests may fail. The timeout only keeps the traffic going.
const FAULT_TIMEOUT: Duration = Duration::from_millis(500);
const PLANNED_INTERVAL: Duration = Duration::from_millis(100);
const FAULT_INTERVAL: Duration = Duration::from_millis(500);
const LONG_CONNECTIONS: usize = 8;
/// One in this many short connections stays open and replaces a long one.
const KEEP_EVERY: u64 = 10;
const DISCARD_PORT: u16 = 9;
const PORTS_PER_SOURCE: u32 = 10_000;
const TCP_FIN: u8 = 1;
const TCP_SYN: u8 = 2;

/// Sends the probe's requests, and returns a violation if the responses are wrong. The calling thread must be in the
/// client's network namespace.
pub(super) fn probe(layout: Layout, probe: &Probe) -> Option<Violation> {
    let target = SocketAddr::from(probe.target);
    let source = source(layout, target.ip());
    let request = |_| {
        let answer = match probe.protocol {
            Protocol::Udp => udp_request(source, target),
            _ => connect(target, Some(source), PROBE_TIMEOUT).and_then(|stream| tcp_request(&stream)),
        };
        answer.unwrap_or_else(|error| format!("{error:#}"))
    };
    probe.check(&(0..probe.count).map(request).collect::<Vec<_>>())
}

pub(super) fn source(layout: Layout, target: IpAddr) -> IpAddr {
    match target {
        IpAddr::V4(_) if layout == Layout::Nat => NAT_CLIENT,
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    }
}

pub(super) fn tcp_request(mut stream: &TcpStream) -> Result<String> {
    let mut buffer = [0; 64];
    stream.write_all(b"?")?;
    let length = stream.read(&mut buffer)?;
    ensure!(length > 0, "connection closed");
    Ok(String::from_utf8_lossy(&buffer[..length]).into_owned())
}

pub(super) fn udp_request(source: IpAddr, target: SocketAddr) -> Result<String> {
    let (socket, mut buffer) = (UdpSocket::bind((source, 0))?, [0; 64]);
    socket.set_read_timeout(Some(PROBE_TIMEOUT))?;
    socket.connect(target)?;
    socket.send(b"?")?;
    let length = socket.recv(&mut buffer)?;
    Ok(String::from_utf8_lossy(&buffer[..length]).into_owned())
}

/// Fills the master's connection table with closed connections to the main service. The calling thread must be in the
/// client's network namespace.
///
/// Each connection is a SYN and a FIN from an unused address. IPVS ignores their wrong checksums, and the servers drop them.
pub(super) fn close_connections(count: u32) -> Result<()> {
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(IPPROTO_RAW.into()))?;
    let target = SocketAddr::new(Instance::A.vip(), MAIN_PORT);
    let IpAddr::V4(vip) = target.ip() else { bail!("the main service is not IPv4") };
    for number in 0..count {
        let host = (number / PORTS_PER_SOURCE) as u8;
        let ip =
            [[0x45, 0, 0, 0], [0; 4], [64, IPPROTO_TCP as u8, 0, 0], [10, 0, 0, 200 + host], vip.octets()];
        let ports = (((1024 + number % PORTS_PER_SOURCE) << 16) | u32::from(MAIN_PORT)).to_be_bytes();
        for flags in [TCP_SYN, TCP_FIN] {
            let tcp = [ports, [0; 4], [0; 4], [0x50, flags, 0, 0], [0; 4]];
            socket.send_to([ip, tcp].as_flattened().as_flattened(), &target.into())?;
        }
    }
    Ok(())
}

/// Background traffic. It keeps the client's neighbor cache and the directors' connection tables filled.
pub(super) struct Traffic {
    stop: Sender<()>,
    thread: JoinHandle<u64>,
}

impl Traffic {
    pub(super) fn start(
        client: &Host,
        settings: &Settings,
        evacuations: &Evacuations,
        journal: &Journal,
    ) -> Self {
        let mut load = Load {
            layout: settings.layout(),
            is_planned: settings.is_on("planned"),
            evacuations: evacuations.clone(),
            journal: journal.clone(),
            long_connections: VecDeque::new(),
            requests: 0,
        };
        let interval = if load.is_planned { PLANNED_INTERVAL } else { FAULT_INTERVAL };
        let (stop, stopped) = mpsc::channel();
        let run = move || {
            for tick in (0..).take_while(|_| stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout))
            {
                load.tick(tick);
            }
            load.requests
        };
        Self { stop, thread: client.on_net(|| thread::spawn(run)) }
    }

    /// Stops the traffic and returns the number of requests.
    pub(super) fn stop(self) -> u64 {
        drop(self.stop);
        self.thread.join().expect("the traffic thread")
    }
}

struct Load {
    layout: Layout,
    is_planned: bool,
    evacuations: Evacuations,
    journal: Journal,
    /// Each with the name of its server.
    long_connections: VecDeque<(TcpStream, String)>,
    requests: u64,
}

impl Load {
    fn tick(&mut self, tick: u64) {
        let vip = ALL_VIPS[tick as usize % ALL_VIPS.len()];
        // The datagram only triggers neighbor resolution, and the VIP may not exist.
        let _ =
            UdpSocket::bind((source(self.layout, vip), 0)).and_then(|s| s.send_to(&[], (vip, DISCARD_PORT)));
        if self.layout == Layout::Vrrp {
            return;
        }
        self.long_connections.retain(|(_, server)| !self.evacuations.is_leaving(server));
        if let Some((stream, _)) = self.long_connections.pop_front() {
            let stream = self.request("long", Ok(stream));
            self.long_connections.extend(stream);
        }
        let target = SocketAddr::new(Instance::A.vip(), MAIN_PORT);
        let timeout = if self.is_planned { PLANNED_TIMEOUT } else { FAULT_TIMEOUT };
        let forbidden = self.evacuations.forbidden();
        let stream = self.request("new", connect(target, Some(source(self.layout, target.ip())), timeout));
        if let Some((_, server)) = &stream {
            // An evacuation that ends or begins during the request proves nothing.
            let is_forbidden = forbidden.contains(server) && self.evacuations.forbidden().contains(server);
            self.journal.report(
                Invariant::Evacuated.require(!is_forbidden, || format!("a new client has reached {server}")),
            );
        }
        if tick % KEEP_EVERY == 0 {
            self.long_connections.truncate(LONG_CONNECTIONS - 1);
            self.long_connections.extend(stream);
        }
    }

    /// Sends a request and returns the connection with the name of its server if it still works.
    fn request(&mut self, kind: &str, stream: Result<TcpStream>) -> Option<(TcpStream, String)> {
        self.requests += 1;
        let result = stream.and_then(|stream| tcp_request(&stream).map(|server| (stream, server)));
        if let (Err(error), true) = (&result, self.is_planned) {
            self.journal
                .report([Invariant::Lossless.violated(format!("a {kind} connection failed: {error:#}"))]);
        }
        result.ok()
    }
}
