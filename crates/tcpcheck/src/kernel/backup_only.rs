//! Support for a node that is both director and real server, with `net.ipv4.vs.backup_only`.
//!
//! Such a node must not forward until vrrpd becomes master, or new connections would loop. vrrpd may start after tcpcheck.

use lvs_core::conf::{Config, both_roles};
use lvs_core::ipvs::Ipvs;
use lvs_core::ipvs::plan::{DaemonRole, Op};
use lvs_core::runtime::config::addresses;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

/// Returns true if vrrpd may temporarily set weights to 0 during a failover between directors that are also real
/// servers.
pub(crate) fn handover_may_zero_weights(config: &Config) -> bool {
    let daemon = config.global.sync_daemon.as_ref();
    daemon.is_some_and(|daemon| !daemon.follows_instance() || is_backup_only()) && is_a_real_server(config)
}

/// Like [`handover_may_zero_weights`], for a configuration that does not describe vrrpd's sync daemons.
pub(crate) fn host_allows_dual_role(config: &Config) -> bool {
    let daemons = Client::open().ok().and_then(|mut client| client.daemons().ok());
    is_backup_only() || daemons.is_some_and(|daemons| daemons.len() > 1) || is_a_real_server(config)
}

/// Returns true if this host is a real server of any service, including those with a firewall mark or NAT.
fn is_a_real_server(config: &Config) -> bool {
    let own = addresses();
    config
        .virtual_servers
        .iter()
        .flat_map(|vs| &vs.real_servers)
        .any(|real| own.contains(&real.endpoint.addr))
}

/// Returns true if this host holds a VIP permanently, as a real server of its own services.
fn has_both_roles(config: &Config) -> bool {
    let own = addresses();
    !both_roles(config, |address| own.contains(&address)).is_empty()
}

/// Returns true if IPVS forwards nothing while the backup sync daemon runs.
pub(crate) fn is_backup_only() -> bool {
    IpvsSysctl::BackupOnly.is_on()
}

/// Disables forwarding by starting the kernel's backup sync daemon, unless a sync daemon is already running. Call it before
/// the table is written.
pub(crate) fn disable_forwarding_until_master(config: &Config, client: &mut Client) {
    let followed = config.global.sync_daemon.as_ref().filter(|daemon| daemon.follows_instance());
    let Some(daemon) = followed.filter(|_| is_backup_only()) else { return };
    if !has_both_roles(config) || client.daemons().is_ok_and(|running| !running.is_empty()) {
        return;
    }
    match client.apply(&[Op::StartDaemon(daemon.in_role(DaemonRole::Backup))]).pop() {
        Some(Err(e)) => log::error!("lvs_sync_daemon on {}: {e}", daemon.interface.value),
        _ => log::info!("IPVS forwarding is disabled until vrrpd is master of {}", daemon.instance.value),
    }
}
