//! Computes the rows of `top` from one or two samples of the table.

use std::cmp::Reverse;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::desired;
use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_core::ipvs::{ServerState, Stats};
use lvs_core::time::Time;

use crate::commands::top::down_servers::DownServers;
use crate::snapshot::Entry;

/// One reading of the table, sorted like [`crate::snapshot::entries`].
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Sample {
    /// When the table was read.
    pub at: Time,
    /// The services with their servers.
    pub entries: Vec<Entry>,
    /// The real servers that tcpcheck reports as down.
    pub down: DownServers,
}

/// The sort column. Numeric columns sort in descending order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Sort {
    /// Address
    #[default]
    Name,
    /// Active connections
    Active,
    /// Inactive connections
    Inactive,
    /// New connections per second
    Connections,
    /// Packets per second in both directions
    Packets,
    /// Bytes per second in both directions
    Bytes,
}

/// Traffic per second.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct Rates {
    /// New connections.
    pub connections: f64,
    /// Packets in both directions.
    pub packets: f64,
    /// Bytes from clients.
    pub bytes_in: f64,
    /// Bytes to clients.
    pub bytes_out: f64,
}

/// One row of the display: a service or a real server.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Row {
    /// True for a real server, which belongs to the preceding service row.
    pub server: bool,
    /// True for a real server that is down and therefore not in the table.
    pub down: bool,
    /// The name of the service or real server, such as `TCP 192.168.15.111:443` or `192.168.15.109:443`.
    pub name: String,
    /// The weight; for a service, the sum of its servers' weights.
    pub weight: u64,
    /// Active connections.
    pub active: u64,
    /// Inactive connections.
    pub inactive: u64,
    /// Persistent clients.
    pub persistent: u64,
    /// The traffic rates.
    pub rates: Rates,
}

/// The interval at which the kernel updates the counters that it reports.
const KERNEL_UPDATE_INTERVAL: Duration = Duration::from_secs(2);

/// Returns true if `interval` is a multiple of the kernel's update interval. Otherwise counter differences would
/// jitter, and the kernel's own slowly moving averages are the better rates.
pub(super) fn can_use_differences(interval: Duration) -> bool {
    interval.as_nanos() % KERNEL_UPDATE_INTERVAL.as_nanos() == 0
}

/// Returns the rows of `now`: each service, followed by its servers unless `services_only` is set. Rates come from the
/// difference to `before`. A service or server that is new, or whose counters were set to zero since, shows the
/// kernel's own rates.
pub(super) fn rows(before: Option<&Sample>, now: &Sample, sort: Sort, services_only: bool) -> Vec<Row> {
    let time = before.map_or(Duration::ZERO, |b| now.at.since(b.at));
    let mut groups: Vec<(Row, Vec<Row>)> = now
        .entries
        .iter()
        .map(|entry| {
            let old = before.and_then(|b| find(&b.entries, &entry.service.key));
            group(old, entry, &now.down, time)
        })
        .collect();
    groups.sort_by_key(|(service, _)| order(service, sort));
    let mut rows = Vec::new();
    for (service, mut servers) in groups {
        rows.push(service);
        if !services_only {
            servers.sort_by_key(|s| order(s, sort));
            rows.append(&mut servers);
        }
    }
    rows
}

/// Returns the sort key. Sorting by name keeps the order by address; otherwise the largest number comes first.
fn order(row: &Row, sort: Sort) -> Reverse<u64> {
    let r = &row.rates;
    // Floats have no total order: rates are compared in thousandths.
    let whole = |rate: f64| (rate * 1000.0) as u64;
    Reverse(match sort {
        Sort::Name => 0,
        Sort::Active => row.active,
        Sort::Inactive => row.inactive,
        Sort::Connections => whole(r.connections),
        Sort::Packets => whole(r.packets),
        Sort::Bytes => whole(r.bytes_in + r.bytes_out),
    })
}

fn find<'a>(entries: &'a [Entry], key: &ServiceKey) -> Option<&'a Entry> {
    entries.binary_search_by_key(key, |e| e.service.key).ok().map(|i| &entries[i])
}

fn group(old: Option<&Entry>, entry: &Entry, down: &DownServers, time: Duration) -> (Row, Vec<Row>) {
    let mut servers: Vec<(Endpoint, Row)> = entry
        .servers
        .iter()
        .map(|s| {
            let before = old.and_then(|o| {
                o.servers.binary_search_by_key(&s.endpoint, |x| x.endpoint).ok().map(|i| &o.servers[i].stats)
            });
            (s.endpoint, server(s, rates(before, &s.stats, time)))
        })
        .collect();
    let removed = down.get(&entry.service.key).into_iter().flatten().filter(|down| !contains(entry, **down));
    servers.extend(
        removed.map(|e| (*e, Row { server: true, down: true, name: e.to_string(), ..Row::default() })),
    );
    servers.sort_by_key(|(endpoint, _)| *endpoint);
    let servers: Vec<Row> = servers.into_iter().map(|(_, row)| row).collect();
    let sum = |field: fn(&Row) -> u64| servers.iter().map(field).sum();
    let service = Row {
        server: false,
        down: false,
        name: name(&entry.service.key),
        weight: sum(|r| r.weight),
        active: sum(|r| r.active),
        inactive: sum(|r| r.inactive),
        persistent: sum(|r| r.persistent),
        rates: rates(old.map(|o| &o.service.stats), &entry.service.stats, time),
    };
    (service, servers)
}

/// Returns true if the service has this server, which without NAT is listed under the service's port.
fn contains(entry: &Entry, server: Endpoint) -> bool {
    entry
        .servers
        .iter()
        .any(|s| s.endpoint == desired::table_endpoint(server, s.server.forward, &entry.service.key))
}

fn server(s: &ServerState, rates: Rates) -> Row {
    Row {
        server: true,
        down: false,
        name: s.endpoint.to_string(),
        weight: s.server.weight.into(),
        active: s.active.into(),
        inactive: s.inactive.into(),
        persistent: s.persistent.into(),
        rates,
    }
}

fn name(key: &ServiceKey) -> String {
    match key {
        ServiceKey::Addr { protocol: Protocol::Sctp, vip } => format!("SCTP {vip}"),
        ServiceKey::Addr { protocol, vip } => format!("{protocol}  {vip}"),
        ServiceKey::Mark { mark, family: lvs_core::addr::Family::Inet } => format!("FWM  {mark}"),
        ServiceKey::Mark { mark, .. } => format!("FWM6 {mark}"),
    }
}

fn rates(before: Option<&Stats>, now: &Stats, time: Duration) -> Rates {
    let seconds = time.as_secs_f64();
    let is_monotonic = |b: &Stats| b.totals().iter().zip(now.totals()).all(|(b, n)| *b <= n);
    let [connections, packets_in, packets_out, bytes_in, bytes_out] = match before {
        Some(b) if seconds > 0.0 && is_monotonic(b) => {
            let (old, new) = (b.totals(), now.totals());
            std::array::from_fn(|i| (new[i] - old[i]) as f64 / seconds)
        }
        _ => now.rates().map(|r| r as f64),
    };
    Rates { connections, packets: packets_in + packets_out, bytes_in, bytes_out }
}
