//! `ipvsctl metrics`: the table's counters in Prometheus' text exposition format.
//!
//! Names follow Prometheus' conventions (base units, `_total` on counters); the labels that name a service or a
//! server are those of node_exporter's ipvs collector, so that a dashboard needs only another prefix. Rates are
//! left out: Prometheus computes them from the counters.

use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::ipvs::table::{Forward, ServiceKey, Tunnel};
use lvs_core::ipvs::{ServerState, ServiceState};
use lvs_core::prometheus::{Kind, Labels, Metrics};
use lvs_core::sys::file::write_output;
use lvs_core::sys::netlink::ipvs::Client;

use crate::error::Failure;
use crate::output::Results;
use crate::snapshot::{Entry, Snapshot};

/// Paths that mean standard output. It must not be replaced even if it is redirected to a file.
const STANDARD_OUTPUT: [&[u8]; 2] = [b"-", b"/dev/stdout"];

/// The options of `metrics`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Replace FILE atomically, for node_exporter's textfile collector; - is standard output
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
}

/// Reads the table and writes its metrics.
pub(crate) fn run(args: &Args) -> Result<u8, Failure> {
    let text = render(&Snapshot::read(&mut Client::open()?)?);
    match args.output.as_deref() {
        Some(path) if !STANDARD_OUTPUT.contains(&path.as_os_str().as_bytes()) => {
            write_output(path, text.as_bytes()).map_err(|e| Failure::File(path.display().to_string(), e))?;
        }
        _ => Results::print(&text),
    }
    Ok(0)
}

/// A metric of services or real servers.
struct MetricFamily<T> {
    /// The full metric name.
    name: &'static str,
    /// The metric type. Counters restart when the entry is re-created or zeroed.
    kind: Kind,
    /// The description for the HELP line.
    help: &'static str,
    /// Returns the value, or `None` if the metric does not apply.
    value: fn(&T) -> Option<u64>,
}

const fn counter<T>(name: &'static str, help: &'static str, value: fn(&T) -> Option<u64>) -> MetricFamily<T> {
    MetricFamily { name, kind: Kind::Counter, help, value }
}

const fn gauge<T>(name: &'static str, help: &'static str, value: fn(&T) -> Option<u64>) -> MetricFamily<T> {
    MetricFamily { name, kind: Kind::Gauge, help, value }
}

/// Returns a threshold unless it is 0, which means no limit.
fn threshold_if_set(threshold: u32) -> Option<u64> {
    (threshold != 0).then_some(u64::from(threshold))
}

/// The metrics of each virtual service.
static SERVICE: [MetricFamily<ServiceState>; 6] = [
    counter("ipvs_service_connections_total", "Connections scheduled by the virtual service.", |s| {
        Some(s.stats.connections)
    }),
    counter("ipvs_service_incoming_packets_total", "Packets from clients to the virtual service.", |s| {
        Some(s.stats.packets_in)
    }),
    counter(
        "ipvs_service_outgoing_packets_total",
        "Packets from the virtual service to clients that passed the director (masquerading only).",
        |s| Some(s.stats.packets_out),
    ),
    counter("ipvs_service_incoming_bytes_total", "Bytes from clients to the virtual service.", |s| {
        Some(s.stats.bytes_in)
    }),
    counter(
        "ipvs_service_outgoing_bytes_total",
        "Bytes from the virtual service to clients that passed the director (masquerading only).",
        |s| Some(s.stats.bytes_out),
    ),
    gauge(
        "ipvs_service_persistence_timeout_seconds",
        "How long a client stays with its real server; only for persistent services.",
        |s| s.service.persistence.map(u64::from),
    ),
];

/// The metrics of each real server.
static SERVER: [MetricFamily<ServerState>; 11] = [
    counter("ipvs_server_connections_total", "Connections scheduled to the real server.", |s| {
        Some(s.stats.connections)
    }),
    counter("ipvs_server_incoming_packets_total", "Packets from clients to the real server.", |s| {
        Some(s.stats.packets_in)
    }),
    counter(
        "ipvs_server_outgoing_packets_total",
        "Packets from the real server to clients that passed the director (masquerading only).",
        |s| Some(s.stats.packets_out),
    ),
    counter("ipvs_server_incoming_bytes_total", "Bytes from clients to the real server.", |s| {
        Some(s.stats.bytes_in)
    }),
    counter(
        "ipvs_server_outgoing_bytes_total",
        "Bytes from the real server to clients that passed the director (masquerading only).",
        |s| Some(s.stats.bytes_out),
    ),
    gauge("ipvs_server_active_connections", "Connections of the real server in which data may flow.", |s| {
        Some(s.active.into())
    }),
    gauge(
        "ipvs_server_inactive_connections",
        "Other connections of the real server, above all those that wait for their timeout.",
        |s| Some(s.inactive.into()),
    ),
    gauge("ipvs_server_persistent_connections", "Clients that persistence binds to the real server.", |s| {
        Some(s.persistent.into())
    }),
    gauge("ipvs_server_weight", "Weight of the real server; 0 takes no new connections.", |s| {
        Some(s.server.weight.into())
    }),
    gauge(
        "ipvs_server_upper_threshold_connections",
        "The real server gets no new connections above this many; absent without a limit.",
        |s| threshold_if_set(s.server.upper),
    ),
    gauge(
        "ipvs_server_lower_threshold_connections",
        "The real server gets new connections again below this many; absent where the kernel takes its default.",
        |s| threshold_if_set(s.server.lower),
    ),
];

/// Formats the metrics of a snapshot, with the samples of each family grouped together.
fn render(s: &Snapshot) -> String {
    let mut out = Metrics::default();
    kernel(&mut out, s);
    let services: Vec<Labels> = s.entries.iter().map(|e| service_labels(&e.service.key)).collect();
    service_info(&mut out, s, &services);
    for f in &SERVICE {
        out.family(f.name, f.kind, f.help);
        for (e, labels) in s.entries.iter().zip(&services) {
            if let Some(value) = (f.value)(&e.service) {
                out.sample(f.name, labels, value);
            }
        }
    }
    out.family("ipvs_service_servers", Kind::Gauge, "Real servers of the virtual service.");
    for (e, labels) in s.entries.iter().zip(&services) {
        out.sample("ipvs_service_servers", labels, e.servers.len());
    }
    servers(&mut out, &s.entries, &services);
    out.text()
}

/// Writes the metrics that are not specific to a service.
fn kernel(out: &mut Metrics, s: &Snapshot) {
    let [a, b, c] = s.info.version;
    let version = Labels::default().with("version", format_args!("{a}.{b}.{c}"));
    out.family("ipvs_info", Kind::Gauge, "Version of the kernel's IPVS; always 1.");
    out.sample("ipvs_info", &version, 1);
    let size = s.info.connection_table_size;
    out.single("ipvs_connection_table_buckets", Kind::Gauge, "Buckets of the connection table.", size);
    let name = "ipvs_connection_timeout_seconds";
    out.family(name, Kind::Gauge, "Idle time after which a connection in this state is forgotten.");
    let timeouts = [("tcp", s.timeouts.tcp), ("tcp_fin", s.timeouts.tcp_fin), ("udp", s.timeouts.udp)];
    for (state, seconds) in timeouts {
        out.sample(name, &Labels::default().with("state", state), seconds);
    }
    let name = "ipvs_sync_daemon_info";
    out.family(name, Kind::Gauge, "A connection synchronisation daemon that runs; always 1.");
    for d in &s.daemons {
        let role = match d.role {
            DaemonRole::Master => "master",
            DaemonRole::Backup => "backup",
        };
        let labels = Labels::default().with("role", role).with("interface", &d.interface);
        out.sample(name, &labels.with("sync_id", d.sync_id), 1);
    }
}

fn service_info(out: &mut Metrics, s: &Snapshot, labels: &[Labels]) {
    let name = "ipvs_service_info";
    out.family(name, Kind::Gauge, "How the virtual service is balanced; always 1.");
    for (e, labels) in s.entries.iter().zip(labels) {
        let service = &e.service.service;
        let engine = service.engine.as_deref().unwrap_or_default();
        let labels = labels.with("scheduler", &service.scheduler).with("persistence_engine", engine);
        out.sample(name, &labels, 1);
    }
}

fn servers(out: &mut Metrics, entries: &[Entry], services: &[Labels]) {
    let mut all: Vec<(Labels, &ServerState)> = Vec::new();
    for (e, service) in entries.iter().zip(services) {
        all.extend(e.servers.iter().map(|s| (server_labels(service, s), s)));
    }
    let name = "ipvs_server_info";
    out.family(name, Kind::Gauge, "How packets reach the real server; always 1.");
    for (labels, s) in &all {
        out.sample(name, &labels.with("forward", forward(s.server.forward)), 1);
    }
    for f in &SERVER {
        out.family(f.name, f.kind, f.help);
        for (labels, s) in &all {
            if let Some(value) = (f.value)(s) {
                out.sample(f.name, labels, value);
            }
        }
    }
}

fn service_labels(key: &ServiceKey) -> Labels {
    let labels = |addr: &str, port: &str, mark: &str, proto: &str| {
        let place = Labels::default().with("local_address", addr).with("local_port", port);
        place.with("local_mark", mark).with("proto", proto)
    };
    match key {
        ServiceKey::Addr { protocol, vip } => {
            labels(&vip.addr.to_string(), &vip.port.to_string(), "", &protocol.to_string())
        }
        ServiceKey::Mark { mark, family } => {
            // A mark can be an IPv4 and an IPv6 service; their labels must differ.
            let proto = if *family == Family::Inet { "FWM" } else { "FWM6" };
            labels("", "", &mark.to_string(), proto)
        }
    }
}

fn server_labels(service: &Labels, s: &ServerState) -> Labels {
    let Endpoint { addr, port } = s.endpoint;
    service.with("remote_address", addr).with("remote_port", port)
}

fn forward(forward: Forward) -> &'static str {
    match forward {
        Forward::Masq => "masq",
        Forward::Local => "local",
        Forward::Route => "route",
        Forward::Bypass => "bypass",
        Forward::Tunnel(Tunnel::Ipip) => "tunnel_ipip",
        Forward::Tunnel(Tunnel::Gue { .. }) => "tunnel_gue",
        Forward::Tunnel(Tunnel::Gre { .. }) => "tunnel_gre",
    }
}

#[cfg(test)]
mod tests;
