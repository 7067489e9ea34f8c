//! Notes a director whose `rp_filter` may drop some of its clients.
//!
//! The kernel counts the dropped packets, but not their sources. They may be forged, so this is never a problem.

use lvs_protocol::sysctl_command::set_permanently;

use crate::observe::network::{DistantClients, HeldVip, Network, ReversePathFilter};
use crate::report::Severity::Note;
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn diagnose(network: &Network, found: &mut Problems) {
    if !network.has_filtered_packets {
        return;
    }
    for held in network.vips.values() {
        let device = &held.device;
        let (clients, fix) = match (held.reverse_path_filter, &held.distant_clients) {
            // The verdicts of the services name a default route through another interface.
            (ReversePathFilter::Off, _) | (_, DistantClients::Filtered(_)) => continue,
            (_, DistantClients::NoRoute) => (
                "those of other networks, because this host has no default route".to_owned(),
                "ip route replace default via ROUTER".to_owned(),
            ),
            (ReversePathFilter::Loose, _) => continue,
            (ReversePathFilter::Strict, _) => {
                let Some(other) = other_interface(network, held) else { continue };
                (
                    format!("those to which this host's route uses another interface, such as {other}"),
                    set_permanently(&format!("net/ipv4/conf/{device}/rp_filter"), 2),
                )
            }
        };
        let cause = format!("rp_filter has dropped packets; of the clients on {device}, it drops {clients}");
        found.add(Note, Code::RpFilter, device, &cause, &fix);
    }
}

/// Returns the name of another interface with an IPv4 network.
fn other_interface<'a>(network: &'a Network, held: &HeldVip) -> Option<&'a str> {
    // The parent of any other kind of link may be an index in another namespace.
    let vmac = network.link(held.link).filter(|link| link.kind.as_deref() == Some("macvlan"));
    let parent = vmac.and_then(|link| link.parent);
    for (own, index) in &network.fixed {
        let Some(link) = network.link(*index) else { continue };
        if own.addr.is_ipv4() && !link.loopback && *index != held.link && Some(*index) != parent {
            return Some(&link.name);
        }
    }
    None
}
