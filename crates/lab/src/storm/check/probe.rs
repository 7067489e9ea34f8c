//! Requests that the client sends to a converged cluster, and the answers that it must get.

use std::net::IpAddr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::table::Protocol;

use super::{Expected, Invariant, Snapshot, Violation};
use crate::storm::plan::topology::{ALL_VIPS, IDENTITY_PORT};
use crate::storm::plan::{Director, Node};

#[derive(Debug)]
pub(crate) struct Probe {
    pub(super) invariant: Invariant,
    pub(crate) protocol: Protocol,
    pub(crate) target: Endpoint,
    /// The director that has the VIP.
    pub(crate) director: Director,
    /// The number of connections to make.
    pub(crate) count: usize,
    /// The names of the hosts that may answer.
    allowed: Vec<String>,
    is_persistent: bool,
}

impl Probe {
    /// Checks the answers. Each is a host name or an error message.
    pub(crate) fn check(&self, answers: &[String]) -> Option<Violation> {
        let Self { protocol, target, director, allowed, is_persistent, .. } = self;
        let holds = answers
            .iter()
            .all(|answer| allowed.contains(answer) && (!is_persistent || *answer == answers[0]));
        self.invariant.require(holds, || {
            let quantity = if *is_persistent { "one" } else { "any" };
            format!(
                "{protocol} {target} on {director} answered {answers:?}, expected {quantity} of {allowed:?}"
            )
        })
    }
}

/// Returns a probe for each VIP that a director has, and for each service at that VIP that has a usable server.
pub(crate) fn probes(expected: &Expected, snapshot: &Snapshot) -> Vec<Probe> {
    let (settings, director) = (&expected.settings, snapshot.director);
    let holds = |vip| !snapshot.placements(vip).is_empty();
    let identity = ALL_VIPS.into_iter().filter(|vip| holds(*vip)).map(|vip| Probe {
        invariant: Invariant::Reachable,
        protocol: Protocol::Tcp,
        target: Endpoint::new(vip, IDENTITY_PORT),
        director,
        count: 1,
        allowed: vec![director.to_string()],
        is_persistent: false,
    });
    let services =
        settings.services().into_iter().filter(|service| holds(service.vip.addr)).filter_map(|service| {
            let servers = &snapshot.table.services.get(&service.key())?.servers;
            let live = settings.servers().iter().filter(|server| expected.is_up(**server));
            let hosts = live.map(|server| settings.host_of(*server)).chain([Node::Sorry]);
            let usable =
                hosts.filter(|host| servers.get(&service.endpoint(*host)).is_some_and(|s| s.weight > 0));
            let allowed: Vec<_> = usable.map(|host| host.to_string()).collect();
            (!allowed.is_empty()).then(|| Probe {
                invariant: Invariant::Served,
                protocol: service.protocol,
                target: service.vip,
                director,
                count: 3,
                allowed,
                is_persistent: settings.is_on("persistence"),
            })
        });
    identity.chain(services).collect()
}

/// Returns true if the master of `vip` has had no reason to announce it since its last partition ended: it was already
/// master then, and has received no advertisement since. No VRRP router can correct neighbor caches in that case, for
/// example when a second master came and went on the other side of the partition.
pub(crate) fn had_no_reason_to_announce(
    expected: &Expected,
    snapshot: &Snapshot,
    vip: IpAddr,
    since_partition: Duration,
) -> bool {
    let settings = &expected.settings;
    let owner = settings.instances().into_iter().find(|i| settings.vips(*i).iter().any(|p| p.addr == vip));
    let is_earlier = |age: f64| age > since_partition.as_secs_f64();
    match owner.and_then(|instance| snapshot.instance(settings, instance)) {
        Some(status) => is_earlier(status.age) && status.peers.iter().all(|peer| is_earlier(peer.age)),
        None => settings.runs_keepalived(snapshot.director),
    }
}
