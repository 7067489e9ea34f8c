//! The VIPs and services that `check` expects on this host, from the command line or keepalived.conf.

use std::net::IpAddr;

use super::manual_tunnels::TunnelVip;
use super::nat_role::NatRole;
use super::role::{SyncMode, VipService};
use super::vip::Vip;

/// The desired state against which `check` validates the host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Expected {
    pub vips: Vec<Vip>,
    /// True if the VIPs come from the command line or the configuration, not from the host's current addresses.
    pub named: bool,
    /// The DR and TUN services from the configuration or from `--port`.
    pub served: Vec<VipService>,
    /// The NAT services in which this host is a real server.
    pub nat: NatRole,
    /// The known addresses of the directors.
    pub directors: Vec<IpAddr>,
    /// VIPs for which this host is also a director.
    pub director_vips: Vec<IpAddr>,
    /// When this host receives synchronized connections, according to `lvs_sync_daemon`.
    pub sync_mode: Option<SyncMode>,
    /// VIPs whose traffic arrives through tunnels that `up` does not configure.
    pub manual_tunnels: Vec<TunnelVip>,
    /// The VIPs that the state file lists as added by `up`.
    pub recorded: Vec<IpAddr>,
    /// Warning codes that `--fix` may fix in addition to errors.
    pub fix_codes: Vec<String>,
}

impl Expected {
    /// Returns true if `addr` is one of the expected VIPs or was added by an earlier `up`.
    pub(crate) fn is_vip(&self, addr: IpAddr) -> bool {
        self.vips.iter().any(|vip| vip.addr == addr) || self.recorded.contains(&addr)
    }
}
