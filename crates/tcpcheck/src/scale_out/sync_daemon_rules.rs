//! `lvs_sync_daemon` for active-active directors. Without a VRRP instance, each director both sends and receives.

use std::net::IpAddr;

use lvs_core::conf::Config;
use lvs_core::conf::model::SyncDaemon;
use lvs_core::ipvs::plan::{DaemonRole, Op};
use lvs_core::sys::rtnl::{Address, Change};

/// The roles of the kernel's sending and receiving sync daemons.
const BOTH: [DaemonRole; 2] = [DaemonRole::Master, DaemonRole::Backup];

/// Returns the sync daemon settings unless vrrpd is responsible, which it is whenever there is a VRRP instance.
pub(crate) fn wanted(config: &Config) -> Option<&SyncDaemon> {
    config.global.sync_daemon.as_ref().filter(|d| d.instance.is_empty() && config.instances.is_empty())
}

/// Returns true if vrrpd runs sync daemons with this configuration.
pub(crate) fn belongs_to_vrrpd(config: &Config) -> bool {
    config.global.sync_daemon.is_some() && wanted(config).is_none()
}

/// The settings of the sync daemons, and the interface index and source address that the kernel binds them to. When the
/// index or the address changes, the daemons are still listed but no longer work.
#[derive(Debug, PartialEq)]
pub(crate) struct Binding {
    pub(crate) settings: SyncDaemon,
    link: Option<u32>,
    source: Option<IpAddr>,
}

impl Binding {
    /// Returns the binding that the daemons would get on a host with these addresses. `link` is `None` if the interface is missing.
    pub(crate) fn new(settings: &SyncDaemon, link: Option<u32>, addresses: &[Address]) -> Self {
        // The kernel lists primary addresses first. An IPv6 sender is not bound to an address.
        let on_link = addresses.iter().filter(|address| Some(address.link) == link);
        let source = on_link.map(|address| address.prefix.addr).find(IpAddr::is_ipv4);
        let uses_ipv4 = settings.in_role(DaemonRole::Master).group.is_none_or(|group| group.is_ipv4());
        Self { settings: settings.clone(), link, source: source.filter(|_| uses_ipv4) }
    }

    /// Returns true if `change` may concern the daemons' interface.
    pub(crate) fn is_affected_by(&self, change: &Change) -> bool {
        match change {
            Change::Link(link) | Change::LinkGone(link) => link.name == *self.settings.interface,
            Change::Address(address) | Change::AddressGone(address) => Some(address.link) == self.link,
            Change::ReversePath(_) => false,
            Change::Lost => true,
        }
    }
}

/// Returns the operations that replace `old` with `new`. They stop `new` first, in case a killed process left it running.
pub(crate) fn ops(old: Option<&SyncDaemon>, new: Option<&SyncDaemon>) -> Vec<Op> {
    let stop = |daemon: &SyncDaemon| BOTH.map(|role| Op::StopDaemon(role, *daemon.id));
    let start = |daemon: &SyncDaemon| BOTH.map(|role| Op::StartDaemon(daemon.in_role(role)));
    old.into_iter().chain(new).flat_map(stop).chain(new.into_iter().flat_map(start)).collect()
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::{Env, NoFiles, parse};

    use super::*;

    fn config(instance: &str) -> Config {
        let text = format!("global_defs {{\nlvs_sync_daemon eth0 id 7\n}}\n{instance}");
        parse("f", text.as_bytes(), &mut NoFiles, &Env::default()).0
    }

    #[test]
    fn starts_sender_and_receiver() {
        let config = config("");
        let daemon = wanted(&config).unwrap();
        let [stopped, started] = [ops(Some(daemon), None), ops(None, Some(daemon))];
        assert_eq!(stopped, BOTH.map(|role| Op::StopDaemon(role, 7)));
        assert_eq!(started[..2], stopped, "however they were left");
        assert_eq!(started[2..], BOTH.map(|role| Op::StartDaemon(daemon.in_role(role))));
        assert_eq!((&*daemon.in_role(DaemonRole::Master).interface, started.len()), ("eth0", 4));
    }

    #[test]
    fn only_a_new_interface_or_source_address_changes_the_binding() {
        let config = config("");
        let bind = |link, addresses: &[(u32, &str)]| {
            let address = |&(link, prefix): &(u32, &str)| Address::new(link, prefix.parse().unwrap());
            Binding::new(wanted(&config).unwrap(), link, &addresses.iter().map(address).collect::<Vec<_>>())
        };
        let first = bind(Some(2), &[(2, "10.0.0.1/24")]);
        assert_eq!(first, bind(Some(2), &[(1, "127.0.0.1/8"), (2, "10.0.0.1/24"), (2, "10.0.0.9/24")]));
        assert_ne!(first, bind(Some(3), &[(3, "10.0.0.1/24")]));
        assert_ne!(first, bind(Some(2), &[(2, "10.0.0.2/24")]));
        assert_ne!(first, bind(None, &[]));
    }

    #[test]
    fn vrrp_instance_leaves_sync_to_vrrpd() {
        let router =
            "vrrp_instance V {\ninterface eth0\nvirtual_router_id 5\nvirtual_ipaddress {\n10.0.0.9\n}\n}\n";
        assert!(wanted(&config(router)).is_none());
        assert!(belongs_to_vrrpd(&config(router)) && !belongs_to_vrrpd(&config("")));
    }
}
