//! Detects that a new master is itself cut off from the network, by sending ARP requests to the default gateway.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::sys::ethernet;
use lvs_core::sys::rtnl::Rtnl;
use lvs_core::time::Time;

use super::instance_view::Monitored;
use super::probe_schedule::Claim;
use crate::host::sockets::arp_rate_limit::Request;
use crate::host::sockets::network_io::NetworkIo;

/// Documentation addresses (RFC 5737, RFC 3849), used to look up the default route of each family.
const REMOTE_ADDRESSES: [&str; 2] = ["203.0.113.1", "2001:db8:ffff::1"];

/// Unanswered requests after which the gateway counts as unreachable.
const GATEWAY_ATTEMPTS: u8 = 2;

/// After a takeover by timeout, a master checks whether it is itself the isolated host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum GatewayCheck {
    #[default]
    Done,
    Due,
    /// The gateway has not answered this many requests.
    Waiting(IpAddr, u8),
    Isolated(IpAddr),
}

impl GatewayCheck {
    /// The gateway from which a reply is outstanding.
    pub(super) fn address(self) -> Option<IpAddr> {
        match self {
            Self::Waiting(gateway, _) | Self::Isolated(gateway) => Some(gateway),
            Self::Done | Self::Due => None,
        }
    }
}

/// Looks up the default gateway, if it is on the instance's interface.
pub(super) fn find_gateway(instance: &Monitored<'_>, rtnl: &mut Rtnl) -> Option<IpAddr> {
    let remote = REMOTE_ADDRESSES[usize::from(instance.spec.family == Family::Inet6)].parse().ok()?;
    let route = rtnl.route_to(remote).ok().flatten()?;
    route.gateway.filter(|_| route.link == instance.link)
}

/// Advances the gateway check by one round, and warns if neither the gateway nor another router responds.
pub(super) fn check_gateway(instance: &mut Monitored<'_>, network: &mut NetworkIo, now: Time) {
    let Monitored { spec, split_brain: state, link, source, .. } = instance;
    if let GatewayCheck::Waiting(gateway, attempts) = state.gateway {
        if state.senders.any_since(state.since)
            || spec.vips.iter().any(|vip| state.schedule.is_claimed(vip.prefix.addr))
        {
            state.gateway = GatewayCheck::Done;
        } else if attempts < GATEWAY_ATTEMPTS {
            state.gateway = GatewayCheck::Waiting(gateway, attempts + 1);
        } else {
            state.gateway = GatewayCheck::Isolated(gateway);
            log::warn!("{}: {}", spec.name, state.trouble(spec).unwrap_or_default());
        }
    }
    if matches!(state.gateway, GatewayCheck::Waiting(_, GATEWAY_ATTEMPTS)) {
        state.schedule.postpone(now);
    }
    let NetworkIo { host, garp, .. } = network;
    let (Some(target), Some(link)) = (state.gateway.address(), *link) else { return };
    let Some(mac) = host.mac(link) else { return };
    // A source address of another host would redirect that host's traffic.
    let own = source.filter(|source| host.owns(*source));
    let Some(own) = own.or_else(|| host.primary(link, spec.family, |address| spec.has_vip(address))) else {
        // A request without a source would fail the duplicate address detection of a booting gateway.
        state.gateway = GatewayCheck::Done;
        return;
    };
    let frame = ethernet::cache_update_request(mac, own, target);
    garp.request(host, Request { link, target, frame, is_urgent: true }, now);
}

/// Ends the gateway check if this ARP or neighbor discovery message is a reply from the gateway.
pub(super) fn observe_gateway(instance: &mut Monitored<'_>, claim: Claim) {
    let gateway = &mut instance.split_brain.gateway;
    if gateway.address() == Some(claim.vip) && matches!(std::mem::take(gateway), GatewayCheck::Isolated(_)) {
        log::info!("{}: the gateway {} responds now", instance.spec.name, claim.vip);
    }
}
