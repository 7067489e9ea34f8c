//! Derives this node's role in the resynchronization from the state of its instances.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lvs_core::conf::model::SyncDaemon;

use super::message::Cluster;
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;
use crate::peers::handover::send::addresses;
use crate::peers::sync_target::SyncTarget;
use crate::protocol::event::State;

/// The settings and role of the thread that resynchronizes IPVS connections. When they change, the thread is replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::peers) struct Plan {
    pub(super) target: SyncTarget,
    pub(super) cluster: Cluster,
    /// The index of the sync interface while it is up.
    pub(super) link: Option<u32>,
    /// The connections to send, if this node is a master.
    pub(super) scope: Option<Scope>,
    pub(super) is_backup: bool,
    /// The VIPs that this node is a backup for, and does not hold.
    pub(super) standby_vips: BTreeSet<IpAddr>,
    /// False with `--no-template-repair`.
    pub(super) repairs_templates: bool,
}

/// The connections that this node forwards itself.
///
/// Its table also holds copies of other directors' connections. Sending those would overwrite the originals with stale data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Scope {
    vips: BTreeSet<IpAddr>,
    is_master_of_all: bool,
    /// `lvs_sync_daemon` names an instance, so only this node sends and it does not receive.
    pub(super) is_sole_sender: bool,
}

impl Scope {
    /// Returns true if connections to `address` are sent. The address of a firewall mark's template is the mark.
    /// `is_service` is true if a service has that address.
    pub(super) fn includes(&self, address: IpAddr, is_service: bool) -> bool {
        // Without a sole sender, a service outside all instances may be served by several directors at once.
        self.vips.contains(&address) || self.is_master_of_all && (self.is_sole_sender || !is_service)
    }
}

impl Plan {
    /// Derives the resynchronization settings and role from the instances. Returns `None` without `lvs_sync_daemon`.
    /// `is_stale` returns true for a master whose connections must not be sent.
    pub(in crate::peers) fn new(
        config: Option<&SyncDaemon>,
        repairs_templates: bool,
        instances: &[Instance],
        is_stale: impl Fn(&Instance) -> bool,
        host: &HostSnapshot,
    ) -> Option<Self> {
        let current: Vec<&Instance> = instances.iter().filter(|i| !i.retired).collect();
        let named = current.iter().find(|i| i.spec.sync_daemon.is_some());
        let target = SyncTarget::of(&named.or(current.first())?.spec, Some(config?), host);

        let (mut masters, mut is_master, mut is_backup) = (Vec::new(), false, false);
        for instance in &current {
            let decides_role = named.is_none_or(|named| named.id == instance.id);
            match instance.router.state() {
                State::Master if !is_stale(instance) => {
                    masters.push(&instance.spec);
                    is_master |= decides_role;
                }
                State::Backup | State::Fault | State::Released => is_backup |= decides_role,
                _ => {}
            }
        }
        let is_master_of_all = masters.len() == current.len();
        let scope = Scope { vips: addresses(masters), is_master_of_all, is_sole_sender: named.is_some() };
        Some(Self {
            cluster: Cluster { sync_id: target.id, vrid: named.map_or(0, |i| i.spec.vrid) },
            link: host.link(&target.interface).filter(|link| link.running).map(|link| link.index),
            is_backup,
            standby_vips: if is_backup { standby_vips(&current) } else { BTreeSet::new() },
            scope: if is_master { Some(scope) } else { None },
            repairs_templates,
            target,
        })
    }
}

fn standby_vips(instances: &[&Instance]) -> BTreeSet<IpAddr> {
    let holders = instances.iter().filter(|instance| instance.router.holds_vips());
    &addresses(instances.iter().map(|i| &i.spec)) - &addresses(holders.map(|i| &i.spec))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_that_another_director_may_forward_are_not_sent() {
        let [own, service, marked] = [1, 2, 3].map(|last| IpAddr::from([10, 0, 0, last]));
        let sent = |is_master_of_all, is_sole_sender| {
            let scope = Scope { vips: [own].into(), is_master_of_all, is_sole_sender };
            [own, service, marked].map(|address| scope.includes(address, address == service))
        };
        assert_eq!(sent(true, true), [true, true, true]);
        assert_eq!(sent(true, false), [true, false, true]);
        assert_eq!(sent(false, true), [true, false, false]);
        assert_eq!(sent(false, false), [true, false, false]);
    }
}
