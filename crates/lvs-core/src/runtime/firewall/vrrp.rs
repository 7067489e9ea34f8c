//! Whether the firewall drops VRRP advertisements, and the command that allows them.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

use super::fixes::ufw_exception;
use super::{Inbound, Ruleset, rulesets};
use crate::addr::Family;
use crate::conf::DroppedVrrp;
use crate::conf::model::{Config, Instance};
use crate::shell;
use crate::sys::file;
use crate::sys::nft;

const GROUP_V4: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 18);
const GROUP_V6: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0x12);
const PROTOCOL_VRRP: u8 = 112;
/// With `auth_type AH`, advertisements are sent inside an IP authentication header.
const PROTOCOL_AH: u8 = 51;
/// Files that exist while firewalld runs: its pid file, and systemd's record of the unit.
const FIREWALLD_FILES: [&str; 2] = ["/run/firewalld.pid", "/run/systemd/units/invocation:firewalld.service"];
/// Allows all traffic between directors: VRRP, AH, relayed packets and connection sync. It does not name our service
/// definition, because a zone with an unknown service keeps firewalld from loading any of the site's rules.
const FIREWALLD_COMMAND: &str = "firewall-cmd --permanent --add-protocol=112 --add-protocol=51 --add-protocol=4 \
                                 && firewall-cmd --permanent --add-port=8848/udp && firewall-cmd --reload";

/// An incoming VRRP advertisement without an authentication header.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Packet<'a> {
    /// The interface that receives the advertisement.
    pub interface: &'a str,
    /// The advertisement's address family.
    pub family: Family,
    /// The destination multicast group, or `None` for unicast.
    pub group: Option<IpAddr>,
}

impl<'a> Packet<'a> {
    fn new(interface: &'a str, family: Family, is_multicast: bool) -> Self {
        let group = if family == Family::Inet { IpAddr::from(GROUP_V4) } else { GROUP_V6.into() };
        Self { interface, family, group: is_multicast.then_some(group) }
    }
}

impl<'a> From<Packet<'a>> for Inbound<'a> {
    fn from(packet: Packet<'a>) -> Self {
        Self { destination: packet.group, ..Self::new(packet.interface, packet.family, PROTOCOL_VRRP) }
    }
}

/// Returns the advertisements of the configured instances that the firewall drops. Only instances on `interfaces` are
/// checked.
pub(crate) fn dropped_advertisements(config: &Config, interfaces: &BTreeSet<String>) -> Vec<DroppedVrrp> {
    let kinds: BTreeSet<_> = config.instances.iter().filter_map(advertisement_kind).collect();
    let packets = kinds.into_iter().filter(|(interface, ..)| interfaces.contains(*interface)).map(
        |(interface, family, is_multicast, protocol)| Inbound {
            protocol,
            ..Packet::new(interface, family, is_multicast).into()
        },
    );
    find_drops(packets.collect())
}

/// Returns the interface, family, multicast flag and IP protocol of an instance's advertisements.
fn advertisement_kind(instance: &Instance) -> Option<(&str, Family, bool, u8)> {
    let is_multicast = instance.unicast.as_ref().is_none_or(|unicast| unicast.peers.is_empty());
    let uses_ah = instance.authentication.as_ref().is_some_and(|authentication| authentication.ah);
    let protocol = if uses_ah { PROTOCOL_AH } else { PROTOCOL_VRRP };
    Some((&instance.interface.as_ref()?.value, *instance.family, is_multicast, protocol))
}

fn find_drops(packets: Vec<Inbound<'_>>) -> Vec<DroppedVrrp> {
    if packets.is_empty() {
        return Vec::new();
    }
    let rules = Ruleset::parse(&rulesets().unwrap_or_default());
    let mut found = Vec::new();
    for packet in packets {
        found.extend(rules.drops(&packet).into_iter().map(|drop| DroppedVrrp {
            interface: packet.interface.unwrap_or_default().to_owned(),
            family: packet.family,
            multicast: packet.is_multicast(),
            allow: if drop.is_firewalld {
                FIREWALLD_COMMAND.to_owned()
            } else if drop.is_ufw {
                ufw_command(packet.family, packet.protocol)
            } else {
                drop.chain.accept_command(packet.protocol)
            },
            rule: drop.rule,
        }));
    }
    found
}

/// Returns the command that allows VRRP, for whichever tool manages this host's firewall.
pub fn allow_vrrp(family: Family) -> String {
    let chains = nft::input_chains().unwrap_or_default();
    let chains: Vec<_> = chains.iter().filter(|chain| chain.handles_family(family)).collect();
    // With its iptables backend, firewalld has no table of its own. Most units start it without a pid file.
    if chains.iter().any(|chain| chain.table == "firewalld")
        || FIREWALLD_FILES.iter().any(|path| Path::new(path).symlink_metadata().is_ok())
    {
        return FIREWALLD_COMMAND.to_owned();
    }
    if is_ufw_enabled() {
        return ufw_command(family, PROTOCOL_VRRP);
    }
    // iptables names its chains in capitals. Helpers such as fail2ban add their own tables beside `filter`.
    match chains.iter().filter(|chain| chain.name != "INPUT").min_by_key(|chain| chain.table != "filter") {
        Some(chain) => {
            let (table, name) = (shell::word(&chain.table), shell::word(&chain.name));
            format!("nft insert rule {} {table} {name} meta l4proto 112 accept", chain.family)
        }
        None if family == Family::Inet => "iptables -I INPUT -p 112 -j ACCEPT".to_owned(),
        None => "ip6tables -I INPUT -p 112 -j ACCEPT".to_owned(),
    }
}

/// Returns the command that allows advertisements under ufw. Before version 0.36.2, `ufw allow` cannot select VRRP.
fn ufw_command(family: Family, protocol: u8) -> String {
    ufw_exception(family, "input", &format!("-p {protocol}"))
}

fn is_ufw_enabled() -> bool {
    let settings = file::read_to_string("/etc/ufw/ufw.conf").unwrap_or_default();
    settings.lines().any(|line| line.trim() == "ENABLED=yes")
}
