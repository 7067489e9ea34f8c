//! Chooses the addresses at which a server is probed if it may be another director.
//!
//! A director that forwards passes a SYN for the VIP on to any server, so only its own address shows whether it is healthy.
//! With `backup_only`, only the master forwards. The master can therefore insist on the VIP.

use lvs_core::ipvs::plan::DaemonRole;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

use super::VipTrust;

/// Where the SYNs of one attempt go. The attempt passes if any of them is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Destinations {
    Vip,
    /// The VIP and the server's own address at once.
    Both,
    /// The server's own address, and the VIP only if that fails.
    OwnAddressFirst,
}

impl Destinations {
    /// A server that is not known to accept the VIP from this host may have a firewall that admits it only from clients.
    pub(super) fn choose(is_only_forwarder: bool, trust: VipTrust) -> Self {
        match (is_only_forwarder, trust) {
            (true, VipTrust::Trusted) => Self::Vip,
            (true, _) => Self::Both,
            (false, _) => Self::OwnAddressFirst,
        }
    }
}

/// Returns true if this host has `backup_only`, and the sync daemons of a master.
pub(super) fn is_only_forwarder() -> bool {
    if !IpvsSysctl::BackupOnly.is_on() {
        return false;
    }
    let Ok(mut client) = Client::open() else { return false };
    matches!(client.daemons().as_deref(), Ok([daemon]) if daemon.role == DaemonRole::Master)
}
