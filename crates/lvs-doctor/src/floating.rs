//! Selects the floating IPs, which are the VIPs without a virtual service, and the ports to test on them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::Instance;
use lvs_core::ipvs::table::Protocol;

use crate::evidence::Evidence;
use crate::observe::network::is_link_local;
use crate::observe::sockets::Listener;

/// The ports of what runs on any host: SSH, DHCP, rpcbind, NTP, SNMP, chrony, conntrackd, VXLAN, mDNS, LLMNR, NRPE, Geneve, IPVS
/// sync, node_exporter and the Zabbix agent.
const HOST_PORTS: [u16; 17] =
    [22, 68, 111, 123, 161, 323, 546, 3780, 4789, 5353, 5355, 5666, 6081, 8472, 8848, 9100, 10050];
pub(crate) const WEB_PORTS: [u16; 2] = [80, 443];
/// The ports of SQL Server, Oracle, MySQL, PostgreSQL, Redis and MongoDB.
pub(crate) const DATABASE_PORTS: [u16; 6] = [1433, 1521, 3306, 5432, 6379, 27017];
/// A port from this one upwards usually belongs to a client.
const FIRST_EPHEMERAL_PORT: u16 = 32768;
/// The number of ports of one VIP that get a SYN.
const MAX_PORTS: usize = 8;

/// Returns each floating IP with its VRRP instance.
pub(crate) fn vips(evidence: &Evidence) -> Vec<(IpAddr, &Instance)> {
    let (balanced, mut vips) = (evidence.balanced_vips(), Vec::new());
    for instance in evidence.config.instances() {
        for address in instance.addresses.iter().chain(&instance.excluded) {
            let vip = address.prefix.addr;
            if !balanced.contains(&vip) && !is_link_local(vip) {
                vips.push((vip, instance));
            }
        }
    }
    vips
}

/// Returns the listeners that may serve a floating IP. Those that any host has count only if they are bound to one.
pub(crate) fn services(evidence: &Evidence) -> Vec<&Listener> {
    let Some(sockets) = evidence.sockets.get() else { return Vec::new() };
    let mut services = Vec::new();
    for listener in &sockets.listeners {
        let (Endpoint { addr, port }, is_tcp) = (listener.at, listener.protocol == Protocol::Tcp);
        let is_common = HOST_PORTS.contains(&port)
            || !is_tcp && port >= FIRST_EPHEMERAL_PORT
            || ["sshd", "vrrpd", "tcpcheck", "keepalived"]
                .iter()
                .any(|name| listener.program().starts_with(name));
        // ntpd binds every address that appears, so a UDP socket shows no intention.
        if !is_common || is_tcp && evidence.config.instance_of(addr).is_some() {
            services.push(listener);
        }
    }
    services
}

/// Returns the ports that get a SYN. A backup tries those of its own services, at the VIP and at the master's own address.
pub(crate) fn syn_targets(evidence: &Evidence) -> BTreeSet<Endpoint> {
    let (services, mut targets) = (services(evidence), BTreeSet::new());
    for (vip, instance) in vips(evidence) {
        let master = evidence.daemons.master_of(&instance.name).filter(|master| !is_link_local(*master));
        for service in
            services.iter().filter(|l| l.protocol == Protocol::Tcp && l.covers(vip)).take(MAX_PORTS)
        {
            targets.insert(Endpoint::new(vip, service.at.port));
            targets.insert(Endpoint::new(master.unwrap_or(vip), service.at.port));
        }
    }
    targets
}
