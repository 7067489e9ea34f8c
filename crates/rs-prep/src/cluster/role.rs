//! Finds the DR and TUN services of keepalived.conf in which this host is a real server, and their VIPs.

use std::net::IpAddr;

use anyhow::bail;
use lvs_core::addr::{Endpoint, Family};
use lvs_core::conf::model::VirtualServer;
use lvs_core::conf::{Config, both_roles};
use lvs_core::ipvs::table::{Forward, Protocol, Tunnel};

use crate::cluster::manual_tunnels::TunnelVip;
use crate::cluster::service_vips::{ServiceVips, service_vips};
use crate::cluster::vip::{self, Forwarding, Vip};
use crate::host::HostState;

/// A virtual service in which this host is a real server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct VipService {
    pub vip: Vip,
    /// The service's protocol. `None` (from `--port`) matches TCP and UDP.
    pub protocol: Option<Protocol>,
    /// The service's port, or 0 for all ports.
    pub port: u16,
    /// This host's real server address (RIP) in the service.
    pub rip: IpAddr,
}

/// The services and VIPs that a configuration assigns to this host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Role {
    /// The services of this real server, in configuration order.
    pub served: Vec<VipService>,
    /// Messages about services that were skipped, such as those with a firewall mark.
    pub notices: Vec<String>,
    /// VIPs whose traffic arrives through tunnels that `up` does not configure.
    pub manual_tunnels: Vec<TunnelVip>,
    /// The director addresses and VIPs that appear in the VRRP instances.
    pub directors: Vec<IpAddr>,
    /// VIPs for which this host is both a real server and a director, because a VRRP instance on a local interface has
    /// them.
    pub director_vips: Vec<IpAddr>,
    /// When this host receives synchronized connections. Set only if it is also a director and `lvs_sync_daemon` is
    /// configured.
    pub sync_mode: Option<SyncMode>,
}

/// When a director receives synchronized connections from its peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SyncMode {
    /// Only in the VRRP backup state, because `lvs_sync_daemon` names a VRRP instance.
    AsBackup,
    /// In every VRRP state, because `lvs_sync_daemon` names no VRRP instance.
    Always,
}

impl SyncMode {
    /// Returns the required value of `net.ipv4.vs.backup_only`, which disables IPVS forwarding while the backup sync
    /// daemon runs.
    pub(crate) fn backup_only(self) -> i32 {
        i32::from(self == Self::AsBackup)
    }
}

impl Role {
    /// Returns the distinct VIPs in configuration order.
    pub(crate) fn vips(&self) -> Vec<Vip> {
        vip::dedup(&self.served.iter().map(|served| served.vip).collect::<Vec<_>>())
    }

    /// Drops the services whose tunnel is not configured, since they would receive no traffic. Returns a warning for
    /// each.
    ///
    /// # Errors
    /// Fails if such a service has no other VIP that can reach this real server.
    pub(crate) fn skip_unconfigured_tunnels(
        &mut self,
        host: &HostState,
        listeners: &[(Protocol, Endpoint)],
    ) -> anyhow::Result<Vec<String>> {
        let is_configured =
            |tunnel_vip: &TunnelVip| tunnel_vip.has_port(listeners) && tunnel_vip.has_device(host);
        let unconfigured: Vec<_> =
            self.manual_tunnels.iter().filter(|tunnel_vip| !is_configured(tunnel_vip)).collect();
        let vips = self.vips();
        let rejection = |tunnel_vip: &TunnelVip| {
            let vip = vips.iter().find(|vip| vip.addr == tunnel_vip.vip.addr);
            tunnel_vip.rejection(*vip.unwrap_or(&tunnel_vip.vip), tunnel_vip.has_port(listeners))
        };
        if let Some(tunnel_vip) = unconfigured.iter().find(|tunnel_vip| !tunnel_vip.is_optional) {
            bail!("{}", rejection(tunnel_vip));
        }
        let is_unconfigured = |served: &VipService| {
            unconfigured
                .iter()
                .any(|tunnel_vip| (tunnel_vip.vip.addr, tunnel_vip.rip) == (served.vip.addr, served.rip))
        };
        self.served.retain(|served| !is_unconfigured(served));
        Ok(unconfigured.into_iter().map(rejection).collect())
    }

    /// Adds each VIP of `service` whose packets can reach this host's address `rip`.
    fn add_service(&mut self, config: &Config, service: &VirtualServer, rip: IpAddr, forward: Forward) {
        let (forwarding, tunnel) = match forward {
            Forward::Route => (Forwarding::Direct, Tunnel::Ipip),
            Forward::Tunnel(tunnel) => (Forwarding::Tunnel, tunnel),
            _ => {
                self.notices.push(format!("{rip}: nothing to prepare for a NAT service"));
                return;
            }
        };
        let ServiceVips { found, notices } = service_vips(config, service);
        for &(addr, port) in &found {
            if !is_valid_vip(addr) || !forward.reaches(Family::of(addr), rip) {
                continue;
            }
            let mut vip = Vip { addr, forwarding };
            if let Some(manual) = TunnelVip::of(addr, rip, tunnel) {
                vip = manual.vip;
                self.add_manual_tunnel(TunnelVip { is_optional: is_optional(addr, rip, &found), ..manual });
            }
            self.served.push(VipService { vip, protocol: Some(*service.protocol), port, rip });
        }
        self.notices.extend(notices);
    }

    fn add_manual_tunnel(&mut self, tunnel: TunnelVip) {
        if !self.manual_tunnels.contains(&tunnel) {
            self.manual_tunnels.push(tunnel);
        }
    }
}

/// Returns the role that `config` assigns to `host`.
pub(crate) fn role(config: &Config, host: &HostState) -> Role {
    let director_vips = director_vips(config, host);
    let mut role = Role {
        directors: directors(config),
        sync_mode: if director_vips.is_empty() { None } else { sync_mode(config) },
        director_vips,
        ..Role::default()
    };
    for service in &config.virtual_servers {
        for (rip, forward) in servers(service) {
            if is_rip(host, rip) {
                role.add_service(config, service, rip, forward);
            }
        }
    }
    role
}

/// Returns the VIPs that `host` serves as a real server, and that a VRRP instance on one of its interfaces has too.
fn director_vips(config: &Config, host: &HostState) -> Vec<IpAddr> {
    let mut vips = Vec::new();
    for (vip, instance) in both_roles(config, |addr| is_rip(host, addr)) {
        if instance.interface.as_ref().is_some_and(|name| host.nic(name).is_some()) {
            vips.push(vip);
        }
    }
    vips
}

fn sync_mode(config: &Config) -> Option<SyncMode> {
    let daemon = config.global.sync_daemon.as_ref()?;
    Some(if daemon.follows_instance() { SyncMode::AsBackup } else { SyncMode::Always })
}

/// Returns true if the server `rip` can do without `vip`: their families differ, and the service's group also has a VIP
/// of the server's family.
fn is_optional(vip: IpAddr, rip: IpAddr, group: &[(IpAddr, u16)]) -> bool {
    let family = Family::of(rip);
    Family::of(vip) != family
        && group.iter().any(|(other, _)| Family::of(*other) == family && is_valid_vip(*other))
}

fn is_valid_vip(addr: IpAddr) -> bool {
    vip::parse(&addr.to_string()).is_ok()
}

/// Returns the real servers of a service and its sorry server, which must also accept packets for the VIP.
pub(crate) fn servers(service: &VirtualServer) -> impl Iterator<Item = (IpAddr, Forward)> {
    let sorry = service.sorry.iter().map(|sorry| (sorry.endpoint.addr, *sorry.forward));
    service.real_servers.iter().map(|real| (real.endpoint.addr, *real.forward)).chain(sorry)
}

/// Returns true if `addr` is on an ARP-capable interface of this host, unlike a VIP on `lo`.
pub(super) fn is_rip(host: &HostState, addr: IpAddr) -> bool {
    host.addresses_of(addr).any(|held| !host.lacks_arp(&held.device))
}

/// Returns the director addresses in the VRRP instances: VIPs, unicast peers and source addresses.
fn directors(config: &Config) -> Vec<IpAddr> {
    let mut found = Vec::new();
    for instance in &config.instances {
        found.extend(instance.addresses.iter().chain(&instance.excluded).map(|a| a.prefix.addr));
        found.extend(instance.unicast.iter().flat_map(|unicast| &unicast.peers).map(|peer| *peer.addr));
        found.extend(instance.source.as_ref().map(|source| source.value));
    }
    found
}

#[cfg(test)]
pub(crate) mod tests;
