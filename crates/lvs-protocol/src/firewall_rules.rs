//! The firewall rules that a director needs, as the fixes of `ipvsctl settings` and `lvs-doctor firewall` both print them.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::table::Protocol;
use lvs_core::runtime::firewall::{Dropped, Ruleset};

use crate::ipvs_sysctl::IpvsSysctl;
use crate::sysctl_command::set_permanently;

/// The conditions of a rule in two syntaxes, without quotes for the shell.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Conditions {
    /// The options of iptables.
    pub iptables: String,
    /// The expressions of nft.
    pub nft: String,
}

impl Conditions {
    /// Creates conditions from their two forms.
    pub fn new(iptables: impl Into<String>, nft: impl Into<String>) -> Self {
        Self { iptables: iptables.into(), nft: nft.into() }
    }

    /// Selects the packets for a port. Port 0 stands for all ports.
    pub fn port(protocol: Protocol, port: u16) -> Self {
        let name = protocol_name(protocol);
        match port {
            0 => Self::new(format!("-p {name}"), format!("meta l4proto {name}")),
            _ => Self::new(format!("-p {name} --dport {port}"), format!("{name} dport {port}")),
        }
    }

    /// Selects the ICMP messages with which a router reports a packet that exceeds the MTU.
    pub fn too_big(family: Family) -> Self {
        let name = too_big_name(family);
        if family == Family::Inet {
            Self::new(
                format!("-p icmp --icmp-type {name}"),
                "icmp type destination-unreachable icmp code frag-needed",
            )
        } else {
            Self::new(format!("-p icmpv6 --icmpv6-type {name}"), format!("icmpv6 type {name}"))
        }
    }

    /// Adds further conditions.
    #[must_use]
    pub fn and(&self, other: &Self) -> Self {
        Self::new(format!("{} {}", self.iptables, other.iptables), format!("{} {}", self.nft, other.nft))
    }

    /// Narrows TCP packets to those that cannot open a connection. A rule for them admits no client that another rule refuses.
    #[must_use]
    pub fn not_opening(&self) -> Self {
        self.and(&Self::new("! --tcp-flags SYN,ACK SYN", "tcp flags and (syn|ack) != syn"))
    }

    /// Narrows TCP packets to those of open connections that connection tracking considers invalid, such as FIN and RST.
    #[must_use]
    pub fn invalid(&self) -> Self {
        self.not_opening().and(&Self::new("-m conntrack --ctstate INVALID", "ct state invalid"))
    }

    /// Narrows TCP packets to all those of open connections. On a director, connection tracking considers most of them new.
    ///
    /// A denial that follows a rule for them ends no connection. With `sloppy_tcp`, IPVS forwards such a packet even if it
    /// fits no connection, and the real server answers with an RST.
    #[must_use]
    pub fn later(&self) -> Self {
        self.not_opening().and(&Self::new("-m conntrack --ctstate INVALID,NEW", "ct state invalid,new"))
    }

    /// Selects the packets from an address and a port. Port 0 stands for all ports.
    pub fn source(protocol: Protocol, Endpoint { addr, port }: Endpoint) -> Self {
        let (name, header) = (protocol_name(protocol), if addr.is_ipv4() { "ip" } else { "ip6" });
        Self::new(format!("-s {addr}"), format!("{header} saddr {addr}")).and(&match port {
            0 => Self::port(protocol, 0),
            _ => Self::new(format!("-p {name} --sport {port}"), format!("{name} sport {port}")),
        })
    }
}

/// Returns the fix for a rule that drops the packets of a virtual service or of another director. A single new rule would
/// admit the clients that the firewall denies, or only some of the packets.
pub fn opening_hint(drop: &Dropped<'_>) -> String {
    format!("lvs-doctor firewall {} DIRECTOR...  # run the script that this prints", drop.tool())
}

/// Returns the command that exempts the replies of a NAT service from the source NAT of the chain in `translation`.
pub fn reply_exemption(translation: &Dropped<'_>, protocol: Protocol, vip: Endpoint) -> String {
    if translation.is_firewalld {
        let options = firewalld_keep_source(protocol, vip);
        return format!("firewall-cmd {options} && firewall-cmd --permanent {options}");
    }
    let Conditions { iptables, nft } = Conditions::source(protocol, vip);
    translation.exception_command(&iptables, &nft)
}

/// Returns the commands that turn `net.ipv4.vs.conntrack` on. That subjects the replies of the NAT `services` to the NAT rules
/// after a failover, so they are exempted first.
pub fn keep_conntrack(rules: &Ruleset, services: impl IntoIterator<Item = (Protocol, Endpoint)>) -> String {
    let mut commands = Vec::new();
    for (protocol, vip) in services {
        let translations = rules.translating_replies(protocol, vip);
        commands.extend(translations.iter().map(|translation| reply_exemption(translation, protocol, vip)));
    }
    commands.push(set_permanently(IpvsSysctl::Conntrack.name(), 1));
    commands.join(" && ")
}

/// Returns a protocol's name as all firewall tools write it.
pub fn protocol_name(protocol: Protocol) -> String {
    protocol.to_string().to_lowercase()
}

/// Returns the name that iptables and firewalld have for the ICMP message of path MTU discovery.
pub fn too_big_name(family: Family) -> &'static str {
    if family == Family::Inet { "fragmentation-needed" } else { "packet-too-big" }
}

/// Returns the `firewall-cmd` options that exempt some packets for a VIP from connection tracking. firewalld drops invalid
/// packets before any rule that can be added to it, so they must not become invalid.
pub fn firewalld_notrack(vip: IpAddr, iptables: &str) -> String {
    let family = firewalld_family(Family::of(vip));
    format!("--direct --add-rule {family} raw PREROUTING 0 -d {vip} {iptables} -j CT --notrack")
}

/// Returns the `firewall-cmd` options that exempt the replies of a service from masquerading. A direct rule cannot end the
/// NAT chains of firewalld, but it precedes them, and the first translation is final.
pub fn firewalld_keep_source(protocol: Protocol, vip: Endpoint) -> String {
    let (family, replies) =
        (firewalld_family(Family::of(vip.addr)), Conditions::source(protocol, vip).iptables);
    format!("--direct --add-rule {family} nat POSTROUTING 0 {replies} -j SNAT --to-source {}", vip.addr)
}

/// Returns the `firewall-cmd` option that accepts the packets which meet conditions in firewalld's rich language.
pub fn firewalld_accept(family: Family, conditions: &str) -> String {
    format!("--add-rich-rule='rule family={} {conditions} accept'", firewalld_family(family))
}

/// Returns the `firewall-cmd` option that accepts the ICMP messages of path MTU discovery for a VIP. A zone with the target
/// DROP or REJECT needs it for untracked messages.
pub fn firewalld_accept_too_big(vip: IpAddr) -> String {
    let family = Family::of(vip);
    firewalld_accept(family, &format!("destination address={vip} icmp-type name={}", too_big_name(family)))
}

fn firewalld_family(family: Family) -> &'static str {
    if family == Family::Inet { "ipv4" } else { "ipv6" }
}
