//! The services that an evacuated server leaves, and which of their clients a director sees. The command and the daemon share
//! these rules.

use std::net::IpAddr;

use lvs_core::ipvs::table::{Protocol, ServiceKey};
use lvs_protocol::shared_drains::Confirmations;

use crate::config::zero_weight::{Cause, ZeroWeight};

/// Returns true if weight 0 would strand clients: sticky ones, UDP flows, and those that `dh` refuses.
///
/// In any other service the server stays, because a removal could move the clients of other servers.
pub(crate) fn must_leave(key: &ServiceKey, scheduler: &str, is_persistent: bool) -> bool {
    !ZeroWeight::of(key, scheduler, is_persistent).suffices_for(Cause::Evacuation)
}

/// Returns true if the service has only TCP connections, and therefore no flows.
pub(crate) fn is_tcp(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Addr { protocol: Protocol::Tcp, .. })
}

/// Returns true if the service has only UDP flows, which the kernel counts as inactive connections.
pub(crate) fn is_udp(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Addr { protocol: Protocol::Udp, .. })
}

/// Returns true if the service is a firewall mark, which can have both connections and UDP flows.
pub(crate) fn is_mark(key: &ServiceKey) -> bool {
    matches!(key, ServiceKey::Mark { .. })
}

/// How many of a server's clients pass through this director. The connections of the others look idle here.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Visibility {
    None,
    Some,
    All,
}

impl Visibility {
    /// `keys` are the server's services, and `directs` returns true for a VIP of this host.
    pub(crate) fn of(keys: &[ServiceKey], directs: impl Fn(IpAddr) -> bool, cluster: &Confirmations) -> Self {
        let sees = |key: &ServiceKey| match key {
            ServiceKey::Addr { vip, .. } => directs(vip.addr),
            ServiceKey::Mark { .. } => !cluster.is_backup,
        };

        // A VIP that the only master lacks is not in use.
        if keys.iter().all(sees) || (cluster.is_master && !cluster.is_backup) {
            Self::All
        } else if keys.iter().any(sees) {
            Self::Some
        } else {
            Self::None
        }
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::addr::Family;

    use super::*;

    #[test]
    fn director_sees_the_clients_of_its_vips_and_as_the_only_master_all() {
        let [held, lacked] = [100, 99].map(|last| ServiceKey::tcp([10, 0, 0, last], 80));
        let mark = ServiceKey::Mark { mark: 7, family: Family::Inet };
        let role = |is_master, is_backup| Confirmations { is_master, is_backup, ..Confirmations::default() };
        let (only_master, one_of_two, without_vrrpd) =
            (role(true, false), role(true, true), role(false, false));

        for (keys, cluster, expected) in [
            (vec![held], &one_of_two, Visibility::All),
            (vec![held, lacked, mark], &only_master, Visibility::All),
            (vec![held, lacked], &one_of_two, Visibility::Some),
            (vec![held, lacked], &without_vrrpd, Visibility::Some),
            (vec![held, mark], &one_of_two, Visibility::Some),
            (vec![lacked, mark], &one_of_two, Visibility::None),
            (vec![mark], &without_vrrpd, Visibility::All),
        ] {
            let visibility = Visibility::of(&keys, |vip| vip == IpAddr::from([10, 0, 0, 100]), cluster);
            assert_eq!(visibility, expected, "{keys:?}, {cluster:?}");
        }
    }
}
