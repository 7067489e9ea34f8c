//! Explains why two masters do not resolve a conflict themselves, and how to fix it.

use std::fmt;
use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::runtime::firewall;
use lvs_core::sys::sysctl::Key;
use lvs_core::time::Time;

use super::advert_evidence::AdvertOutcome;
use super::instance_view::Monitored;
use super::probe_schedule::Claim;
use crate::config::Spec;

/// Another host that answers for an address of this router.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The address and the MAC address that answers for it.
    pub claim: Claim,
    /// An IP address of that host, if one is known.
    pub host: Option<IpAddr>,
    /// True if the other host answered on the network that carries the advertisements.
    pub(super) is_on_link: bool,
    /// The other master and what happened to its advertisements, if any have arrived.
    pub(super) evidence: Option<(IpAddr, AdvertOutcome)>,
    pub(super) certainty: Certainty,
}

/// How certain it is that a reply to a probe comes from another host. A reply with the router's own virtual MAC address
/// can come from a second master, but also from a switch or access point that answers on the router's behalf.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Certainty {
    /// The reply comes from another host.
    Certain,
    /// Nothing but the reply suggests another host. Copies of the advertisements are sent on trial until the given time.
    Ambiguous { trial_until: Option<Time> },
    /// The reply was ambiguous, but there is currently other evidence of a second master.
    Corroborated,
}

impl Conflict {
    pub(super) fn is_ambiguous(&self) -> bool {
        matches!(self.certainty, Certainty::Ambiguous { .. })
    }

    /// Returns a stable code for the cause that [`Self::advice`] describes.
    pub fn cause(&self) -> &'static str {
        match self.evidence {
            None => "silent",
            Some((_, AdvertOutcome::Dropped)) => "firewall",
            Some((_, AdvertOutcome::Rejected(_))) => "rejected",
            Some((_, AdvertOutcome::OtherVrid(_))) => "other_vrid",
            Some((_, AdvertOutcome::OtherGroup(_))) => "other_group",
            Some((_, AdvertOutcome::Accepted)) => "one_way",
        }
    }

    /// States the cause if it is known, and otherwise lists the candidates. `own` is the router's source address.
    pub fn advice(&self, spec: &Spec, own: Option<IpAddr>) -> String {
        let Some((from, outcome)) = self.evidence else { return self.candidates(spec, own) };
        let peers = &spec.advert_filter.peers;
        match outcome {
            AdvertOutcome::Dropped => firewall_advice(spec),
            AdvertOutcome::Rejected(why) => {
                format!("advertisements from {from} arrive but are rejected: {why}")
            }
            AdvertOutcome::OtherVrid(vrid) => format!(
                "{from} advertises it with virtual_router_id {vrid}, this host with {}; use the same on both",
                spec.vrid
            ),
            AdvertOutcome::OtherGroup(group) => format!(
                "{from} advertises to the multicast group {group}, which this instance does not use; configure the same group or \
                 unicast_peer on both"
            ),
            AdvertOutcome::Accepted if !peers.is_empty() && peers.iter().all(|peer| peer.addr != from) => {
                format!(
                    "advertisements from {from} arrive, but unicast_peer on this host does not list that address; add it"
                )
            }
            AdvertOutcome::Accepted => format!(
                "advertisements from {from} arrive, but that router stays master, so it does not receive this host's advertisements. Possible causes: its firewall drops IP protocol {}, \
                 it rejects the advertisements, or the network loses them; read its log and run 'vrrpd check FILE' there",
                spec.protocol()
            ),
        }
    }

    fn candidates(&self, spec: &Spec, own: Option<IpAddr>) -> String {
        let transport = if spec.advert_filter.peers.is_empty() {
            let [own, other] = [own, self.host].map(|a| a.map_or("ADDRESS".to_owned(), |a| a.to_string()));
            format!(
                "the network blocks multicast (write unicast_peer {{ {other} }} here and unicast_peer {{ {own} }} there)"
            )
        } else {
            "unicast_peer or unicast_src_ip is wrong on either host".to_owned()
        };
        format!(
            "no advertisement from that host arrives on {}. Possible causes: {transport}; a firewall drops IP protocol {}; the hosts differ \
             in virtual_router_id, auth_type or the use of unicast; that host runs no VRRP and has the address configured (on a real \
             server, run 'rs-prep check')",
            spec.interface,
            spec.protocol()
        )
    }
}

/// Formats the conflict as `192.168.15.111 is at 02:00:c0:a8:0f:65 (192.168.15.101), too`.
impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let host = self.host.map(|h| format!(" ({h})")).unwrap_or_default();
        write!(f, "{} is at {}{host}, too", self.claim.vip, self.claim.mac)
    }
}

/// Describes advertisements that this host drops, and how to admit them. A capture cannot tell a firewall from
/// `rp_filter`, which exists only for IPv4.
pub(super) fn firewall_advice(spec: &Spec) -> String {
    let cause = format!("this host's firewall (packet filter) drops VRRP on {}", spec.interface);
    let repair = format!("to allow it, run: {}", firewall::allow_vrrp(spec.family));
    if spec.family == Family::Inet6 {
        return format!("{cause}; {repair}");
    }

    let key = Key::conf(Family::Inet, &spec.interface, "rp_filter");
    format!(
        "{cause}, or rp_filter does; if the route to the sender uses another interface, set {key}=2; \
         otherwise, {repair}"
    )
}

/// Logs a conflict with its advice. An ambiguous one is logged as information only.
pub(super) fn log_conflict(instance: &Monitored<'_>, conflict: &Conflict) {
    let (name, advice) = (&instance.spec.name, conflict.advice(instance.spec, instance.source));
    if conflict.is_ambiguous() {
        let Claim { vip, mac } = conflict.claim;
        log::info!(
            "{name}: the network replies that {vip} is at {mac}, this router's own virtual MAC address. That is harmless if a switch \
             or access point replies on its behalf. If a second master replies, {advice}"
        );
    } else {
        log::error!("{name}: {conflict}: two hosts answer for it: {advice}");
    }
}
