//! The firewall rules that a director needs, as the fixes of `ipvsctl settings` and `lvs-doctor firewall` both print them.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::ipvs::table::Protocol;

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
