//! The facts about this host on which the kernel's table depends.

use std::collections::BTreeMap;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::{Server, ServiceKey};

use crate::scale_out::by_vip::LocalVips;

/// What [`WantedTable::build`](super::WantedTable::build) needs to know about this host. The default changes no service.
#[derive(Default)]
pub(crate) struct HostState<'a> {
    /// The kernel's servers, newest first, of the services whose drains depend on them. An unreadable service is missing.
    pub server_lists: BTreeMap<ServiceKey, Vec<(Endpoint, Server)>>,
    /// True if the sysctl `expire_quiescent_template` is on. It is read only during a roll.
    pub moves_persistent_clients: bool,
    /// The VIPs that this host holds, with `--by-vip`.
    pub local_vips: Option<&'a LocalVips>,
    /// True with `--announce`.
    pub is_announcing: bool,
    /// True for the last write of a daemon that leaves its table in the kernel.
    pub is_stopping: bool,
}
