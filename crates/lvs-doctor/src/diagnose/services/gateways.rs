//! Finds out whether a master can pass on the packets of clients that use its VIP as their gateway.

use std::net::IpAddr;

use lvs_core::runtime::firewall::Action;
use lvs_protocol::sysctl_command::set_permanently;
use lvs_protocol::vrrpd::TrackerKind;

use crate::diagnose::fixes;
use crate::evidence::Evidence;
use crate::observe::network::DistantClients;
use crate::report::Severity::{Critical, Note, Warning};
use crate::report::{Code, Problems};

/// Reports a master that has lost its uplink or does not forward. Returns the cause if clients fail.
pub(in crate::diagnose) fn diagnose(
    evidence: &Evidence,
    vip: IpAddr,
    found: &mut Problems,
) -> Option<String> {
    let (network, name) = (&evidence.network, evidence.config.instance_of(vip)?);
    let held = network.vips.get(&vip)?;
    if let DistantClients::LinkDown(uplink) = &held.distant_clients {
        let tracked = evidence.daemons.instance(name).map_or(&[][..], |status| &status.tracked);
        if !tracked.iter().any(|tracker| tracker.kind == TrackerKind::Interface && tracker.name == *uplink) {
            let cause = format!("the uplink {uplink} is down, and {name} does not track it");
            let fix = fixes::release(name, &format!("repair {uplink} and add it to track_interface"));
            found.add(if held.forwards { Critical } else { Warning }, Code::UplinkDown, name, &cause, &fix);
            return held.forwards.then_some(cause);
        }
    }
    let may_be_router = network.vips.values().any(|other| other.link != held.link)
        || evidence.rules.get()?.rules().any(|rule| matches!(rule.action, Action::Snat(_)));
    if may_be_router && !held.forwards && vip.is_ipv4() && network.has_unforwarded_packets {
        let cause = format!("IP forwarding is off on {}, so {vip} cannot be a gateway", held.device);
        found.add(Note, Code::Forwarding, &held.device, &cause, &set_permanently("net.ipv4.ip_forward", 1));
    }
    None
}
