//! Selects the real servers to probe, from the command line, keepalived.conf or the local IPVS table.

use std::net::IpAddr;
use std::path::Path;

use anyhow::{Result, bail};
use lvs_core::addr::{Endpoint, Family};
use lvs_core::conf::Config;
use lvs_core::conf::model::VirtualServer;
use lvs_core::desired;
use lvs_core::ipvs::table::{Forward, Protocol, ServiceEntry, ServiceKey, Table};

use crate::cluster::config_file;
use crate::cluster::role;
use crate::cluster::service_vips::service_vips;
use crate::error::UsageError;
use crate::firewall::MarkRule;
use crate::host::HostState;
use crate::probe::syn_nat_tunnel::{self, RoutedServer};

/// The wildcard port. IPVS uses such a service for ports that have no service of their own.
pub(crate) const ANY_PORT: u16 = 0;

/// A real server and the port to test on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProbeTarget {
    pub rip: IpAddr,
    /// The port to test, or `None` to resolve only the MAC address.
    pub port: Option<u16>,
}

/// The real servers of a VIP.
#[derive(Debug)]
pub(crate) struct RealServers {
    /// The DR servers selected for probing.
    pub targets: Vec<ProbeTarget>,
    /// All servers known to have the VIP, in any service. Each of them could leak it.
    pub holders: Vec<IpAddr>,
    /// The servers behind NAT or a tunnel.
    pub routed: Vec<RoutedServer>,
}

/// Returns the real servers of `vip`. `table` is this host's IPVS table.
///
/// # Errors
/// Fails if the configuration or a `--real-server` is invalid, or if no real server is found for the request.
pub(crate) fn find(
    vip: IpAddr,
    port: Option<u16>,
    named: &[IpAddr],
    config: Option<&Path>,
    table: &Table,
) -> Result<RealServers> {
    let (mut found, mut holders, routed) = match config {
        Some(file) => {
            let config = read_config_with_vip(file, vip)?;
            let routed = syn_nat_tunnel::servers(&desired::with_all_alive(&config), vip, port);
            (services(&config, vip, port), holders(&config, vip), routed)
        }
        None if named.is_empty() => (
            targets_in_table(table, vip, port),
            holders_in_table(table, vip),
            syn_nat_tunnel::servers(table, vip, port),
        ),
        None => (explicit_targets(vip, port, named)?, holders_in_table(table, vip), Vec::new()),
    };
    holders.retain(|rip| rip.is_ipv4() == vip.is_ipv4());
    found.retain(|service| service.rip.is_ipv4() == vip.is_ipv4());
    found.sort_by_key(|service| (service.rip, service.port));
    found.dedup();
    let at = port.map_or(vip.to_string(), |port| Endpoint::new(vip, port).to_string());
    let is_empty = found.is_empty() && routed.is_empty();
    match config {
        Some(file) if is_empty => bail!("{at}: it has no real server in {}", file.display()),
        None if is_empty && port.is_some() => {
            bail!("{at}: no real server is known; specify --real-server RIP or --config FILE")
        }
        _ => Ok(RealServers { targets: found, holders, routed }),
    }
}

/// Lists each firewall mark service of `table` also under the address and port that its marking rule names, if that
/// address is `vip`.
pub(crate) fn resolve_marks(table: &mut Table, vip: IpAddr, rules: &[MarkRule]) {
    for rule in rules {
        let marked = table.services.get(&ServiceKey::Mark { mark: rule.mark, family: Family::of(vip) });
        let Some((key, mut entry)) = rule.service_at(vip).zip(marked.cloned()) else { continue };
        let port = key.vip().map_or(ANY_PORT, |at| at.port);
        let servers = entry.servers.into_iter().map(|(at, server)| {
            let keeps_port = at.port == ANY_PORT || keeps_vip(server.forward);
            (if keeps_port { Endpoint::new(at.addr, port) } else { at }, server)
        });
        entry.servers = servers.collect();
        table.services.insert(key, entry);
    }
}

/// Returns true if the forwarding method preserves the destination address, so that the server needs the VIP.
fn keeps_vip(forward: Forward) -> bool {
    matches!(forward, Forward::Route | Forward::Tunnel(_))
}

/// Returns the configured real and sorry servers that need `vip`.
fn holders(config: &Config, vip: IpAddr) -> Vec<IpAddr> {
    let has_vip =
        |service: &&VirtualServer| service_vips(config, service).found.iter().any(|(addr, _)| *addr == vip);
    let servers = config.virtual_servers.iter().filter(has_vip).flat_map(role::servers);
    servers.filter(|(_, forward)| keeps_vip(*forward)).map(|(rip, _)| rip).collect()
}

/// Returns the real servers in an IPVS table that need `vip`.
pub(super) fn holders_in_table(table: &Table, vip: IpAddr) -> Vec<IpAddr> {
    let servers = entries(table, vip, None).flat_map(|entry| &entry.servers);
    servers.filter(|(_, server)| keeps_vip(server.forward)).map(|(endpoint, _)| endpoint.addr).collect()
}

/// Returns the configured DR servers of `vip` with their TCP ports. With `port`, only the service for that port counts.
fn services(config: &Config, vip: IpAddr, port: Option<u16>) -> Vec<ProbeTarget> {
    let for_vip = |service| service_vips(config, service).found.into_iter().filter(|(addr, _)| *addr == vip);
    let listed = config.virtual_servers.iter();
    let mut listed: Vec<_> =
        listed.flat_map(|service| for_vip(service).map(move |(_, at)| (service, at))).collect();
    let is_tcp = |service: &VirtualServer| *service.protocol == Protocol::Tcp;
    if let Some(port) = port {
        let exists = listed.iter().any(|(service, at)| is_tcp(service) && *at == port);
        let wanted = if exists { port } else { ANY_PORT };
        listed.retain(|(service, at)| is_tcp(service) && *at == wanted);
    }
    let mut found = Vec::new();
    for (service, at) in listed {
        let direct = service.real_servers.iter().filter(|real| *real.forward == Forward::Route);
        // Only TCP can be tested with a SYN.
        let port = port.or((at != ANY_PORT && is_tcp(service)).then_some(at));
        found.extend(direct.map(|real| ProbeTarget { rip: real.endpoint.addr, port }));
    }
    found
}

/// Returns true if a virtual server of the configuration has `vip`.
fn has_virtual_server(config: &Config, vip: IpAddr) -> bool {
    let mut found = config.virtual_servers.iter().flat_map(|service| service_vips(config, service).found);
    found.any(|(addr, _)| addr == vip)
}

/// Reads a configuration, which must have a virtual server for the VIP.
fn read_config_with_vip(file: &Path, vip: IpAddr) -> Result<Config> {
    let config = config_file::read(file, |_| {})?;
    if !has_virtual_server(&config, vip) {
        let file = file.display();
        return Err(UsageError(format!(
            "{file}: no virtual_server has the VIP {vip}; check the file name and the address"
        ))
        .into());
    }
    Ok(config)
}

/// Converts the `--real-server` addresses to targets. Fails if one is not of the VIP's address family.
fn explicit_targets(vip: IpAddr, port: Option<u16>, named: &[IpAddr]) -> Result<Vec<ProbeTarget>> {
    let service = |rip: &IpAddr| {
        let is_same_family = rip.is_ipv4() == vip.is_ipv4();
        let family = if vip.is_ipv4() { "IPv4" } else { "IPv6" };
        let error = || {
            UsageError(format!("--real-server {rip}: the VIP {vip} needs the real server's {family} address"))
        };
        is_same_family.then_some(ProbeTarget { rip: *rip, port }).ok_or_else(error)
    };
    Ok(named.iter().map(service).collect::<Result<_, _>>()?)
}

/// Splits the targets into remote servers and local addresses, since a host cannot probe itself.
pub(crate) fn others(host: &HostState, services: Vec<ProbeTarget>) -> (Vec<ProbeTarget>, Vec<IpAddr>) {
    let is_own = |service: &ProbeTarget| host.addresses_of(service.rip).next().is_some();
    let (own, others): (Vec<_>, Vec<_>) = services.into_iter().partition(is_own);
    let mut own: Vec<_> = own.into_iter().map(|service| service.rip).collect();
    own.dedup();
    (others, own)
}

/// Returns the DR servers of `vip` in an IPVS table. With `port`, only the service for that port counts.
fn targets_in_table(table: &Table, vip: IpAddr, port: Option<u16>) -> Vec<ProbeTarget> {
    let exists = |port: &u16| entries(table, vip, Some(*port)).next().is_some();
    let of = port.map(|port| Some(port).filter(exists).unwrap_or(ANY_PORT));
    let servers = entries(table, vip, of).flat_map(|entry| &entry.servers);
    let direct = servers.filter(|(_, server)| server.forward == Forward::Route);
    direct.map(|(endpoint, _)| ProbeTarget { rip: endpoint.addr, port }).collect()
}

/// Returns the IPVS services of `vip`, or only the TCP service on `port`.
fn entries(table: &Table, vip: IpAddr, port: Option<u16>) -> impl Iterator<Item = &ServiceEntry> {
    let for_vip = table.services.iter().filter(move |(key, _)| match **key {
        ServiceKey::Addr { vip: at, protocol } => {
            at.addr == vip && port.is_none_or(|port| protocol == Protocol::Tcp && at.port == port)
        }
        ServiceKey::Mark { .. } => false,
    });
    for_vip.map(|(_, entry)| entry)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::role::tests::{MIXED, config};
    use lvs_core::ipvs::table::{Server, Tunnel};

    const VIP: &str = "192.168.15.111";

    fn entry(protocol: Protocol, port: u16, servers: &[(&str, Forward)]) -> (ServiceKey, ServiceEntry) {
        let vip = Endpoint::new(VIP.parse::<IpAddr>().unwrap(), port);
        let key = ServiceKey::Addr { protocol, vip };
        let server = |(at, forward): &(&str, Forward)| (at.parse().unwrap(), Server::new(*forward, 1));
        let service = lvs_core::ipvs::table::Service::new("rr", key.family());
        (key, ServiceEntry { service, servers: servers.iter().map(server).collect() })
    }

    fn targets(table: &Table, port: Option<u16>) -> Vec<String> {
        let found = targets_in_table(table, VIP.parse().unwrap(), port);
        assert!(found.iter().all(|service| service.port == port));
        found.iter().map(|service| service.rip.to_string()).collect()
    }

    #[test]
    fn wrong_family_server_is_a_usage_error() {
        let [vip, four, six] = [VIP, "192.168.15.102", "fd00::2"].map(|addr| addr.parse().unwrap());
        for named in [vec![six], vec![four, six]] {
            let error = find(vip, Some(80), &named, None, &Table::default()).unwrap_err();
            assert!(error.is::<UsageError>() && error.to_string().contains("fd00::2"), "{error}");
        }
        assert_eq!(find(vip, None, &[four], None, &Table::default()).unwrap().targets.len(), 1);
    }

    #[test]
    fn local_addresses_are_not_probed() {
        let [own, other] = ["192.168.15.102", "192.168.15.103"].map(|rip| rip.parse().unwrap());
        let services =
            [(own, 80), (own, 81), (other, 80)].map(|(rip, port)| ProbeTarget { rip, port: Some(port) });
        let host = crate::host::testing::bare_host();
        assert_eq!(others(&host, services.to_vec()), (vec![services[2]], vec![own]));
    }

    #[test]
    fn port_selects_servers_of_its_service() {
        let mut table = Table::default();
        table.services.extend([
            entry(Protocol::Tcp, 443, &[("192.168.15.109:443", Forward::Route)]),
            entry(Protocol::Udp, 7885, &[("192.168.15.108:7885", Forward::Route)]),
            entry(
                Protocol::Tcp,
                7885,
                &[("192.168.15.102:7885", Forward::Route), ("192.168.15.103:7885", Forward::Masq)],
            ),
        ]);
        assert_eq!(targets(&table, Some(7885)), ["192.168.15.102"]);
        assert_eq!(targets(&table, Some(80)), [""; 0]);
        assert_eq!(targets(&table, None).len(), 3, "without a port, all DR servers are probed");
        table.services.extend([entry(Protocol::Tcp, 0, &[("192.168.15.104:0", Forward::Route)])]);
        assert_eq!(targets(&table, Some(7885)), ["192.168.15.102"]);
        assert_eq!(targets(&table, Some(80)), ["192.168.15.104"]);
    }

    #[test]
    fn holders_include_servers_of_all_services() {
        let vip = VIP.parse().unwrap();
        let mut table = Table::default();
        table.services.extend([
            entry(Protocol::Tcp, 80, &[("192.168.15.102:80", Forward::Route)]),
            entry(
                Protocol::Tcp,
                443,
                &[
                    ("192.168.15.103:443", Forward::Route),
                    ("192.168.15.104:443", Forward::Masq),
                    ("192.168.15.105:443", Forward::Tunnel(Tunnel::Ipip)),
                ],
            ),
        ]);
        let of = |holders: Vec<IpAddr>| {
            let mut last: Vec<_> = holders.iter().map(|rip| rip.to_string().split_off(11)).collect();
            last.sort();
            last
        };
        for named in [vec![], vec!["192.168.15.102".parse().unwrap()]] {
            assert_eq!(of(find(vip, None, &named, None, &table).unwrap().holders), ["102", "103", "105"]);
        }

        let file = config(
            "virtual_server 192.168.15.111 80 {
                 lb_kind DR\n protocol TCP\n sorry_server 192.168.15.103 80\n real_server 192.168.15.102 80 {
                 }
             }
             virtual_server 192.168.15.111 443 {
                 lb_kind TUN\n protocol TCP\n real_server 192.168.15.104 443 {
                 }
             }
             virtual_server 192.168.15.112 443 {
                 lb_kind DR\n protocol TCP\n real_server 192.168.15.105 443 {
                 }
             }",
        );
        assert_eq!(of(holders(&file, vip)), ["102", "103", "104"]);
    }

    #[test]
    fn group_address_uses_its_own_port() {
        let targets = services(&config(MIXED), "192.168.15.121".parse().unwrap(), None);
        assert_eq!(targets, [ProbeTarget { rip: "192.168.15.102".parse().unwrap(), port: Some(81) }]);
    }

    #[test]
    fn unknown_vip_is_detected() {
        let config = config(MIXED);
        assert!(has_virtual_server(&config, "192.168.15.120".parse().unwrap()));
        assert!(
            !has_virtual_server(&config, "192.168.15.102".parse().unwrap()),
            "a real server address is not a VIP"
        );
    }

    #[test]
    fn wildcard_service_covers_remaining_ports() {
        let config = config(
            "virtual_server 192.168.15.120 0 {
                 lb_kind DR\n protocol TCP\n real_server 192.168.15.102 0 {
                 }
             }
             virtual_server 192.168.15.120 443 {
                 lb_kind DR\n protocol TCP\n real_server 192.168.15.103 443 {
                 }
             }
             virtual_server 192.168.15.120 53 {
                 lb_kind DR\n protocol UDP\n real_server 192.168.15.104 53 {
                 }
             }",
        );
        let targets = |port| services(&config, "192.168.15.120".parse().unwrap(), Some(port));
        for (port, rip) in [(80, "192.168.15.102"), (443, "192.168.15.103"), (53, "192.168.15.102")] {
            assert_eq!(targets(port), [ProbeTarget { rip: rip.parse().unwrap(), port: Some(port) }]);
        }
    }
}
