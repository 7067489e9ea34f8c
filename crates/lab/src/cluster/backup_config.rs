//! Derives the second VRRP router's configuration when the user provides only one.

use std::net::IpAddr;

use lvs_core::conf::At;
use lvs_core::conf::model::{Config, InitialState, Instance, Peer};

const MAX_PRIORITY_GAP: u8 = 10;

/// Derives the second director's configuration from the first one's. `own` returns the first director's address on an
/// interface, in the family of the given address.
pub(super) fn partner(config: &Config, own: impl Fn(&str, IpAddr) -> Option<IpAddr>) -> Config {
    let mut config = config.clone();
    let has_master = config.instances.iter().any(|i| *i.state == InitialState::Master);
    for instance in &mut config.instances {
        // With both MASTER and BACKUP instances, the partner is master of the BACKUP ones.
        let is_master = has_master && *instance.state == InitialState::Backup;
        let step = step(instance);
        let priority = if is_master {
            instance.priority.saturating_add(step).min(254)
        } else {
            instance.priority.saturating_sub(step).max(1)
        };
        instance.priority = At::assumed(priority);
        instance.state = At::assumed(if is_master { InitialState::Master } else { InitialState::Backup });
        let interface = instance.interface.as_ref().map_or("", |i| i.as_str());
        let Some(unicast) = &mut instance.unicast else {
            instance.source = None;
            continue;
        };
        let Some(peer) = unicast.peers.first().copied() else { continue };
        let original_address =
            instance.source.as_ref().map(|s| s.value).or_else(|| own(interface, *peer.addr));
        unicast.peers =
            original_address.into_iter().map(|addr| Peer { addr: At::assumed(addr), ..peer }).collect();
        instance.source = Some(At::assumed(*peer.addr));
    }
    config
}

/// Returns a priority difference that is small enough for any tracking weight to cause a failover, as intended.
fn step(instance: &Instance) -> u8 {
    let track = &instance.track;
    let all = [&track.scripts, &track.interfaces, &track.processes, &track.files].into_iter().flatten();
    let weights = all.map(|r| r.weight.value.value.unsigned_abs()).filter(|w| *w > 0);
    let gap = weights.min().map_or(MAX_PRIORITY_GAP, |w| u8::try_from(w / 2).unwrap_or(MAX_PRIORITY_GAP));
    gap.clamp(1, MAX_PRIORITY_GAP)
}

#[cfg(test)]
mod tests {
    use lvs_core::conf::{Env, NoFiles, parse};

    use super::*;

    fn other(lines: &str) -> Instance {
        let text = format!(
            "vrrp_instance A {{\n interface eth0\n virtual_router_id 1\n {lines}\n virtual_ipaddress {{\n 10.0.0.1\n }}\n}}\n"
        );
        let (config, findings) = parse("f", text.as_bytes(), &mut NoFiles, &Env::default());
        assert_eq!(config.instances.len(), 1, "{findings:?}");
        partner(&config, |_, _| "10.0.0.9".parse().ok()).instances.remove(0)
    }

    #[test]
    fn partner_has_lower_priority_and_peer_address() {
        let found = other("state MASTER\n priority 100\n unicast_peer {\n 10.0.0.3\n }");
        assert_eq!((*found.priority, *found.state), (90, InitialState::Backup));
        assert_eq!(found.source.unwrap().to_string(), "10.0.0.3");
        assert_eq!(found.unicast.unwrap().peers[0].addr.to_string(), "10.0.0.9");
    }

    #[test]
    fn priority_gap_is_smaller_than_tracking_weight() {
        assert_eq!(*other("priority 101\n track_interface {\n eth1 weight -2\n }").priority, 100);
    }
}
