//! Checks that reverse path filtering does not drop client packets on a NIC or a tunnel device.

use lvs_core::addr::Family;
use lvs_core::sys::sysctl::Key;
use lvs_protocol::sysctl_command::set_permanently;

use crate::cluster::expected::Expected;
use crate::finding::Finding;
use crate::host::HostState;
use crate::host::step::Step;
use crate::observe::Observed;

/// Maximum number of networks listed in one message.
const MAX_LISTED_NETWORKS: usize = 3;

/// Reports strict rp_filter on a NIC where client packets arrive although the route back uses another NIC.
pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let filtered = &observed.routing.filtered;
    let nics = host.nics.iter().filter(|nic| filtered.iter().any(|filtered| filtered.nic == nic.name));
    let found = nics.filter_map(|nic| {
        let networks: Vec<_> =
            filtered.iter().filter(|filtered| filtered.nic == nic.name).map(|filtered| filtered.network).collect();
        // Without a default route, the missing route is the problem and is reported separately.
        let no_route = observed.routing.no_route.contains(&Family::Inet);
        let affects_distant_clients = !no_route && networks.iter().any(|network| network.len == 0);
        let affected_networks: Vec<_> =
            networks.iter().filter(|network| network.len > 0).take(MAX_LISTED_NETWORKS).map(ToString::to_string).collect();
        let clients = match (affects_distant_clients, affected_networks.as_slice()) {
            (true, _) => "distant clients".to_owned(),
            (false, []) => return None,
            (false, affected_networks) => format!("clients of {}", affected_networks.join(", ")),
        };
        let sentence = format!(
            "rp_filter 1 is in effect on {}, but the route to {clients} uses another interface: their packets that a director \
             forwards to {} are dropped ({} dropped so far)",
            nic.name, nic.name, observed.rp_filter_drops
        );
        let serves =
            expected.served.iter().any(|served| host.addresses_of(served.rip).any(|held| held.device == nic.name));
        let step = set_loose_mode(&nic.name, nic.settings.rp_filter);
        // This is an error only if directors are known to use this NIC and all distant clients are affected.
        let make = if serves && affects_distant_clients { Finding::error } else { Finding::warning };
        Some(make("rp-filter", &nic.name, sentence).steps(vec![step]))
    });
    found.collect()
}

/// Notes an interface that would drop distant clients. A real server cannot tell whether a director uses it.
pub(crate) fn note(interface: &str) -> Finding {
    let sentence = format!(
        "rp_filter 1 is in effect on {interface}, but the route to distant clients uses another interface: if a \
         director forwards their packets to {interface}, they are dropped, although its health checks pass"
    );
    let key = Key::conf(Family::Inet, interface, "rp_filter");
    Finding::note("rp-filter", interface, sentence).command(set_permanently(&key.to_string(), 2))
}

fn set_loose_mode(interface: &str, from: i32) -> Step {
    Step::Set { key: Key::conf(Family::Inet, interface, "rp_filter"), from, to: 2 }
}

/// Reports strict rp_filter on a tunnel device. It drops all packets, since no route to the client uses the tunnel.
pub(super) fn on_tunnel(host: &HostState, device: &str) -> Option<Finding> {
    let nic = host.nic(device).filter(|nic| host.effective_rp_filter(nic) == 1)?;
    let sentence = format!("rp_filter 1 is in effect on {device}, so every decapsulated packet is dropped");
    let step = set_loose_mode(device, nic.settings.rp_filter);
    Some(Finding::error("tunnel-rp-filter", device, sentence).steps(vec![step]))
}
