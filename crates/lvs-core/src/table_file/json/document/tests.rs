//! The sample snapshot for the tests of the JSON format.
mod parsing;
mod schema;

use std::collections::BTreeSet;

use serde_json::Value;

use super::*;
use crate::ipvs::plan::DaemonRole;

fn entries() -> [(ServiceState, Vec<ServerState>); 2] {
    let stats = Stats { connections: 1 << 40, ..Stats::default() };
    let service = |scheduler: &str, key: ServiceKey| ServiceState {
        key,
        service: Service { persistence: Some(60), ..Service::new(scheduler, key.family()) },
        stats,
    };
    let server = |addr: &str, forward| ServerState {
        endpoint: Endpoint::new(addr.parse::<IpAddr>().unwrap(), 80),
        server: Server { forward, weight: 3, upper: 9, lower: 1 },
        active: 1,
        inactive: 2,
        persistent: 3,
        stats,
    };
    let mut sh = service("sh", ServiceKey::tcp([10, 0, 0, 1], 80));
    sh.service.flags = ServiceFlags::SCHED_2.with(ServiceFlags::ONE_PACKET);
    sh.service.engine = Some("sip".into());
    let mark = ServiceKey::Mark { mark: u32::MAX, family: Family::Inet6 };
    let tunnels = [
        server("10.0.0.2", Forward::Tunnel(Tunnel::Gue { port: 9, checksum: TunnelChecksum::Remote })),
        server("10.0.0.3", Forward::Tunnel(Tunnel::Gre { checksum: TunnelChecksum::Full })),
        server("10.0.0.4", Forward::Tunnel(Tunnel::Ipip)),
        server("10.0.0.5", Forward::Route),
    ];
    [(sh, tunnels.into()), (service("rr", mark), vec![server("fd00::1", Forward::Masq)])]
}

fn snapshot() -> Value {
    let info = Info { version: [1, 2, 1], connection_table_size: 4096 };
    let timeouts = Timeouts { tcp: 900, tcp_fin: 120, udp: 300 };
    let daemon = Daemon {
        role: DaemonRole::Master,
        interface: "eth0".into(),
        sync_id: 1,
        max_len: 1472,
        group: None,
        port: 8848,
        ttl: 1,
    };
    let entries = entries();
    let services = entries.each_ref().map(|(service, servers)| (service, &servers[..]));
    serde_json::to_value(SnapshotDocument::new(info, timeouts, &[daemon], &services)).unwrap()
}
