//! Takes a snapshot of a director. Only a running table needs a process for that.

use std::fs;
use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;
use lvs_core::addr::Family;
use lvs_core::ipvs::Ipvs;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::Rtnl;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::{control, routing};
use crate::Host;
use crate::storm::check::Snapshot;
use crate::storm::plan::{Director, Layout, Program};

const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
const SYNC_MULTICAST_GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 81);

pub(super) fn snapshot(director: Director, host: &Host, layout: Layout) -> Snapshot {
    let mut snapshot = Snapshot {
        instances: control::status(host, Program::Vrrpd, "/status/instances", STATUS_TIMEOUT),
        services: control::status(host, Program::Tcpcheck, "/services", STATUS_TIMEOUT),
        ..Snapshot::empty(director)
    };
    if layout == Layout::Rules {
        snapshot.running_table = host.run("ipvsctl -Sn").stdout.lines().map(str::to_owned).collect();
        snapshot.other_directors =
            control::status(host, Program::Vrrpd, "/status/directors", STATUS_TIMEOUT).unwrap_or_default();
    }
    let result = host.on_net(|| {
        read_network(&mut snapshot)?;
        if layout == Layout::Vrrp { Ok(()) } else { read_ipvs(&mut snapshot) }
    });
    result.expect("the kernel state of a director");
    snapshot
}

fn read_network(snapshot: &mut Snapshot) -> Result<()> {
    let mut rtnl = Rtnl::open()?;
    let links = rtnl.links()?;
    let name = |index| links.iter().find(|link| link.index == index).map(|link| link.name.clone());
    snapshot.addresses =
        rtnl.addresses()?.iter().map(|a| (name(a.link).unwrap_or_default(), a.prefix)).collect();
    let macvlans = links.iter().filter(|link| link.kind.as_deref() == Some("macvlan"));
    snapshot.vmacs = macvlans.filter_map(|link| Some((link.name.clone(), link.mac?))).collect();
    snapshot.routes =
        rtnl.routes(Family::Inet)?.iter().filter(|r| r.gateway.is_some()).map(|r| r.to).collect();
    snapshot.rules = routing::rules()?;
    Ok(())
}

fn read_ipvs(snapshot: &mut Snapshot) -> Result<()> {
    let mut ipvs = Client::open()?;
    snapshot.table = ipvs.read()?;
    snapshot.sync_daemons = ipvs.daemons()?.iter().map(|daemon| daemon.role).collect();
    let group = format!("{:08X}", u32::from_ne_bytes(SYNC_MULTICAST_GROUP.octets()));
    snapshot.in_sync_multicast_group = fs::read_to_string("/proc/thread-self/net/igmp")?.contains(&group);
    snapshot.conn_reuse_mode = IpvsSysctl::ConnReuseMode.read()?;
    Ok(())
}
