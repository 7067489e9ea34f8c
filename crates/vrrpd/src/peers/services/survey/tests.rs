use lvs_core::ipvs::Stats;
use lvs_core::ipvs::table::{Server, Service};

use super::*;
use crate::peers::sync_message::records;

const VIP: [u8; 4] = [10, 0, 0, 10];
const OTHER_VIP: [u8; 4] = [10, 0, 0, 11];
const LOCAL: [u8; 4] = [10, 0, 0, 1];
const REMOTE: [u8; 4] = [10, 0, 0, 4];

impl Services {
    /// Returns a NAT service with one connection on each of `vips`.
    pub(in crate::peers) fn with_nat(vips: &[[u8; 4]]) -> Self {
        let mut all: Vec<Listed> =
            vips.iter().map(|vip| listed(ServiceKey::tcp(*vip, 80), REMOTE, 1)).collect();
        for (_, servers) in &mut all {
            servers[0].server.forward = Forward::Masq;
        }
        Self { addresses: vips.iter().map(|vip| IpAddr::from(*vip)).collect(), ..services(all, &[]) }
    }

    pub(in crate::peers) fn with_addresses(vips: BTreeSet<IpAddr>, addresses: BTreeSet<IpAddr>) -> Self {
        Self { site: Site { vips, ..Site::default() }, addresses, ..Self::default() }
    }
}

fn listed(key: ServiceKey, server: [u8; 4], active: u32) -> Listed {
    let (service, stats) = (Service::new("rr", Family::Inet), Stats::default());
    let (endpoint, server) = (Endpoint::new(server, 80), Server::new(Forward::Route, 1));
    let server = ServerState { endpoint, server, active, inactive: 0, persistent: 0, stats };
    (ServiceState { key, service, stats }, vec![server])
}

fn marked(mark: u32, active: u32) -> Listed {
    listed(ServiceKey::Mark { mark, family: Family::Inet }, REMOTE, active)
}

/// `sample` has the number of marked connections from port 80 of each address to the remote server.
fn services(listed: Vec<Listed>, sample: &[([u8; 4], u32)]) -> Services {
    let vips = [VIP.into(), OTHER_VIP.into()].into();
    let site = Site { vips, local: [LOCAL.into()].into(), ..Site::default() };
    let count = |(vip, n): &([u8; 4], u32)| ((true, Endpoint::new(*vip, 80)), [(REMOTE.into(), *n)].into());
    Services { site, listed, marked: sample.iter().map(count).collect(), ..Services::default() }
        .indexed(false)
}

/// Returns the mark with which a connection is sent, or `None` if it is not sent.
fn sent(services: &Services, vip: [u8; 4], server: [u8; 4]) -> Option<u32> {
    let [vip, server] = [vip, server].map(u32::from_be_bytes);
    let line = format!("TCP C0000201 0FA0 {vip:08X} 0050 {server:08X} 0050 ESTABLISHED 900");
    let records = services.records(&parse(&line).unwrap(), records);
    records.first().map(|bytes| Record::parse(bytes).unwrap().mark)
}

#[test]
fn connections_to_this_host_are_counted_but_not_sent() {
    let services = services(vec![listed(ServiceKey::tcp(VIP, 80), LOCAL, 3)], &[]);
    let load = services.load(&[VIP.into()].into());
    assert_eq!(load, Load { has_local_server: true, stranded: 3, ..Load::default() });
    assert_eq!(sent(&services, VIP, LOCAL), None);
}

#[test]
fn services_of_other_programs_have_nothing_to_hand_over() {
    let foreign = [198, 51, 100, 7];
    let node_port = listed(ServiceKey::tcp(VIP, 30080), REMOTE, 0);
    let services = services(vec![marked(7, 900), node_port], &[(foreign, 900)]);
    assert_eq!(services.load(&[VIP.into()].into()), Load::default());
    assert_eq!(sent(&services, foreign, REMOTE), None);
}

#[test]
fn a_connection_gets_its_own_mark_or_none() {
    let marks = |first, second| {
        let services =
            services(vec![marked(10, first), marked(11, second)], &[(VIP, first), (OTHER_VIP, second)]);
        [VIP, OTHER_VIP].map(|vip| sent(&services, vip, REMOTE))
    };
    assert_eq!(marks(2, 4), [Some(10), Some(11)]);
    assert_eq!(marks(4, 4), [Some(0), Some(0)]);
}
