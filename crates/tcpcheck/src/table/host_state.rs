//! The facts about this host on which the kernel's table depends.

use std::collections::BTreeMap;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Server, ServiceKey};

use crate::config::zero_weight::StickyClients;
use crate::scale_out::by_vip::LocalVips;

/// What [`WantedTable::build`](super::WantedTable::build) needs to know about this host. The default changes no service.
#[derive(Default)]
pub(crate) struct HostState<'a> {
    /// The kernel's servers, newest first, of the services whose drains depend on them. An unreadable service is missing.
    pub server_lists: BTreeMap<ServiceKey, Vec<(Endpoint, Server)>>,
    /// The effect of the sysctl `expire_quiescent_template`. It is read only during a roll.
    pub sticky_clients: StickyClients,
    /// The VIPs that this host holds, with `--by-vip`.
    pub local_vips: Option<&'a LocalVips>,
    /// True with `--announce`.
    pub is_announcing: bool,
    /// True for the last write of a daemon that leaves its table in the kernel.
    pub is_stopping: bool,
}

impl HostState<'_> {
    /// Returns the kernel's entry of a real server, if its service is in [`Self::server_lists`].
    pub(super) fn kernel_entry(&self, key: &ServiceKey, endpoint: Endpoint) -> Option<Server> {
        let (_, server) = self.server_lists.get(key)?.iter().find(|(listed, _)| *listed == endpoint)?;
        Some(*server)
    }
}
