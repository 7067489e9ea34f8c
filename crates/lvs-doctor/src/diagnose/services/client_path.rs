//! What floating IPs and virtual services share: the VIP's holder, the firewall, and the route back to the clients.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{Inbound, Ruleset, Translation};
use lvs_core::shell::word;
use lvs_protocol::sysctl_command::set_permanently;
use lvs_protocol::vrrpd::State;

use crate::diagnose::fixes;
use crate::evidence::{Evidence, Observed};
use crate::observe::network::{DistantClients, Network, distant};
use crate::report::Severity::{Hint, Note};
use crate::report::{Code, Problems, Subject};

const ICMP: u8 = 1;
const ICMPV6: u8 = 58;

/// Returns true if this director should serve the clients of `vip`. A backup that is also a real server has the
/// address too.
pub(super) fn holds(evidence: &Evidence, vip: IpAddr) -> bool {
    let is_master =
        evidence.router_of(vip).is_none_or(|own| own.state == State::Master || own.state == State::Leaving);
    evidence.network.has(vip) && is_master || is_for_this_host(evidence, vip)
}

/// Returns true for a VIP that only this host's programs use, as on some Kubernetes nodes. IPVS takes their connections
/// although no interface has the address.
pub(in crate::diagnose) fn is_for_this_host(
    Evidence { config, network, ipvs, .. }: &Evidence,
    vip: IpAddr,
) -> bool {
    if config.model.get().is_some() || network.has(vip) || network.is_on_link(vip) {
        return false;
    }
    ipvs.connections.items().iter().any(|entry| entry.vip.addr == vip && network.has(entry.client.addr))
}

/// Returns the cause of a critical problem that affects every service of `vip`.
pub(super) fn vip_problem<'a>(evidence: &Evidence, vip: IpAddr, found: &'a Problems) -> Option<&'a str> {
    let instance = evidence.config.instance_of(vip).map(Subject::of);
    let problem = found.critical().find(|problem| match problem.code {
        Code::NoHolder | Code::TwoHolders => problem.subject == Subject::Address(vip),
        Code::Leak | Code::Announces => evidence.probes.has_finding(vip, &problem.code),
        Code::SplitBrain | Code::VipUnset | Code::RouteUnset | Code::NotifyFailed => {
            instance.as_ref() == Some(&problem.subject)
        }
        _ => false,
    })?;
    Some(&problem.cause)
}

/// Notes a VIP whose pings the default gateway does not answer, unless this host's firewall is the reason. Returns the cause.
pub(in crate::diagnose) fn undelivered(
    evidence: &Evidence,
    vip: IpAddr,
    found: &mut Problems,
) -> Option<String> {
    let held = evidence.network.vips.get(evidence.probes.undelivered.get(&vip)?)?;
    let ((gateway, own), rules) = (held.gateway?, evidence.rules.get()?);
    let ping = Inbound::new(held.device.as_str(), Family::of(vip), if vip.is_ipv4() { ICMP } else { ICMPV6 });
    if rules.drops(&ping.to(vip)).len() > rules.drops(&ping.to(own)).len() {
        return None;
    }
    let mut cause = format!("the gateway {gateway} answers pings from this host, but not from {vip}");
    if evidence.network.is_on_link(vip) {
        cause += ": it may send the VIP's packets to another host, or the network may filter them";
        let fix = format!("vrrpd garp  # unless there are two masters; or allow {vip} on this network port");
        found.add(Note, Code::VipUnreachable, vip, &cause, &fix);
    } else {
        cause += ": the VIP is outside this host's networks, and may not be routed here";
        found.add(Note, Code::VipOffNetwork, vip, &cause, &format!("on {gateway}: ip route get {vip}"));
    }
    Some(cause)
}

/// Returns the interface on which the packets for a VIP arrive. Those for a VIP without ARP may arrive on any.
pub(super) fn interface_of(evidence: &Evidence, vip: IpAddr) -> Option<&str> {
    evidence.network.answers_for(vip).then(|| &*evidence.network.vips[&vip].device)
}

/// A firewall rule that certainly drops a packet.
pub(in crate::diagnose) struct Blocked {
    pub rule: String,
    /// The command that admits the packet.
    pub fix: String,
}

/// The first packet of a client, for questions to the firewall.
pub(in crate::diagnose) struct FirstPacket<'a> {
    rules: &'a Ruleset,
    packet: Inbound<'a>,
    protocol: Protocol,
    to: Endpoint,
}

impl<'a> FirstPacket<'a> {
    /// Returns `None` if the rules are unknown.
    pub(in crate::diagnose) fn new(
        rules: &'a Observed<Ruleset>,
        device: Option<&'a str>,
        protocol: Protocol,
        to: Endpoint,
    ) -> Option<Self> {
        Some(Self { rules: rules.get()?, packet: Inbound::opening(device, protocol, to), protocol, to })
    }

    /// Describes a packet that arrives on the interface of a VIP.
    pub(super) fn to_vip(evidence: &'a Evidence, protocol: Protocol, to: Endpoint) -> Option<Self> {
        Self::new(&evidence.rules, interface_of(evidence, to.addr), protocol, to)
    }

    pub(in crate::diagnose) fn translation(&self) -> Translation<'a> {
        self.rules.translation(&self.packet)
    }

    /// Returns the rule that drops the packet. After a NAT rule, the input chains would see another packet or none.
    pub(in crate::diagnose) fn blocked(self) -> Option<Blocked> {
        if self.translation() != Translation::No {
            return None;
        }
        let drop = self.rules.drops(&self.packet).into_iter().next()?;
        let fix = drop.open_command(self.rules, self.protocol, self.to.port);
        Some(Blocked { rule: drop.rule, fix })
    }

    /// Describes a firewall that drops the packet unless it has one of certain source addresses.
    pub(super) fn source_limit(self) -> Option<String> {
        let blocked = Self { packet: self.packet.source(distant(self.to.addr)), ..self }.blocked()?;
        Some(format!("the firewall admits only the clients of certain networks ({})", blocked.rule))
    }
}

/// Describes a route or a filter that shuts out the clients of other networks. That is correct on an isolated network, so
/// it is only offered as a cause. `replies_here` is false if the replies do not pass through this host.
pub(in crate::diagnose) fn distant_clients(
    network: &Network,
    vip: IpAddr,
    replies_here: bool,
    found: &mut Problems,
) -> Option<String> {
    let held = network.vips.get(&vip)?;
    let (device, ip) = (&held.device, if vip.is_ipv4() { "ip" } else { "ip -6" });
    let mut fix = format!("{ip} route replace default via ROUTER");
    let why = match &held.distant_clients {
        DistantClients::Filtered(other) => {
            let cause =
                format!("rp_filter drops distant clients on {device}: the default route uses {other}");
            let fix = set_permanently(&format!("net/ipv4/conf/{device}/rp_filter"), 2);
            found.add(Hint, Code::RpFilter, device, &cause, &fix);
            return Some(cause);
        }
        _ if !replies_here => return None,
        DistantClients::Routed => return None,
        DistantClients::Asymmetric(other) => {
            let cause = format!("replies from {vip} to other networks leave through {other}, not {device}");
            let fix = format!("{ip} rule add from {vip} table 100 && {fix} dev {} table 100", word(device));
            found.add(Hint, Code::AsymmetricRoute, device, &cause, &fix);
            return None;
        }
        DistantClients::NoRoute => "this host has no default route".to_owned(),
        DistantClients::DeadGateway(gateway) => format!("no host answers for the default gateway {gateway}"),
        DistantClients::LinkDown(uplink) => {
            fix = fixes::dead_link(network, uplink).1;
            format!("the default route uses {uplink}, which is down")
        }
    };
    let cause = format!("{why}, so only clients on this host's networks get replies");
    found.add(Hint, Code::NoGateway, device, &cause, &fix);
    Some(cause)
}

/// Returns the command that tests a service from outside.
pub(super) fn client_test(protocol: Protocol, to: Endpoint) -> String {
    match (protocol, to.port) {
        (Protocol::Tcp, 0) => format!("on a client: nc -vz {} PORT", to.addr),
        (Protocol::Tcp, port) => format!("on a client: nc -vz {} {port}", to.addr),
        (Protocol::Udp, 53) => format!("on a client: dig @{} . NS", to.addr),
        _ => format!("on a client, while it sends a request: tcpdump -ni any host {}", to.addr),
    }
}
