//! The services that an evacuated server leaves. The command and the daemon share this rule.

use lvs_core::ipvs::table::{Protocol, ServiceKey};

use crate::config::zero_weight::{Cause, ZeroWeight};

/// Returns true if weight 0 would strand clients: sticky ones, UDP flows, and those that `dh` refuses.
///
/// In any other service the server stays, because a removal could move the clients of other servers.
pub(crate) fn must_leave(key: &ServiceKey, scheduler: &str, is_persistent: bool) -> bool {
    !ZeroWeight::of(key, scheduler, is_persistent).suffices_for(Cause::Evacuation)
}

/// Returns true if the service has only UDP flows, which the kernel counts as inactive connections.
pub(crate) fn is_udp(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Addr { protocol: Protocol::Udp, .. })
}

/// Returns true if the service is a firewall mark, which can have both connections and UDP flows.
pub(crate) fn is_mark(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Mark { .. })
}
