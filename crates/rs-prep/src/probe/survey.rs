//! The responses that a probe collects for one VIP.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use lvs_core::addr::Mac;
use lvs_protocol::rs_prep::PortResult;

use super::advert_listener::Advert;
use super::targets::ProbeTarget;

/// The responses collected while probing one VIP on one interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Survey {
    pub vip: IpAddr,
    /// The interface on which the probes were sent.
    pub device: String,
    /// The interface on whose network clients resolve the VIP.
    pub vip_device: String,
    /// True if the VIP may be unused, and ARP requests for it have no sender address (`--dad`).
    pub dad: bool,
    /// True if the SYNs make a server that lacks `arp_announce` show it.
    pub tests_announcements: bool,
    /// True if this host has the VIP on an ARP-capable interface.
    pub held_here: bool,
    /// True if this host is one of several active-active directors between which routers balance traffic.
    pub active_active: bool,
    /// The VIPs of this host's IPVS table, sorted.
    pub served: Vec<IpAddr>,
    /// The MAC addresses that answered for the VIP, in order of arrival.
    pub answers: Vec<Mac>,
    /// The MAC addresses that used the VIP as the sender address of an ARP request or neighbor solicitation.
    pub announcers: Vec<Mac>,
    /// The responders that also send VRRP advertisements for the VIP.
    pub masters: Vec<Mac>,
    /// The advertisement that identified each of those responders.
    pub(super) adverts: Vec<(Mac, Advert)>,
    /// The real servers, sorted by address.
    pub servers: Vec<Server>,
    /// The kernel's neighbour table, used to show an IP address for a MAC address.
    pub known: Vec<(Mac, IpAddr)>,
}

/// The responses of one real server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Server {
    pub rip: IpAddr,
    /// True if the server was selected for probing. Other servers are checked only for ARP leaks.
    pub selected: bool,
    /// The MAC addresses that answered for the server's own address.
    pub macs: Vec<Mac>,
    /// The TCP ports to test.
    pub wanted_ports: Vec<u16>,
    /// The results of the port tests.
    pub ports: Vec<PortResult>,
    /// Whether the server responds at the VIP on a port without a service. `None` if that was not tested, or if it does
    /// not respond at its own address either.
    pub has_vip: Option<bool>,
    /// True if the server sends its replies to distant clients through this host, whose kernel drops them.
    pub loses_replies: bool,
}

impl Server {
    pub(super) fn new(rip: IpAddr, selected: bool) -> Self {
        let (macs, wanted_ports, ports) = (Vec::new(), Vec::new(), Vec::new());
        Self { rip, selected, macs, wanted_ports, ports, has_vip: None, loses_replies: false }
    }
}

impl Survey {
    /// Selects `targets` for probing. The `others` are only resolved.
    pub(super) fn set_servers(&mut self, targets: &[ProbeTarget], others: impl IntoIterator<Item = IpAddr>) {
        let mut servers = BTreeMap::new();
        for &ProbeTarget { rip, port } in targets {
            servers.entry(rip).or_insert(Server::new(rip, true)).wanted_ports.extend(port);
        }
        for rip in others {
            servers.entry(rip).or_insert(Server::new(rip, false));
        }
        self.servers = servers.into_values().collect();
    }

    pub(super) fn server(&self, rip: IpAddr) -> Option<&Server> {
        self.servers.get(self.servers.binary_search_by_key(&rip, |server| server.rip).ok()?)
    }

    /// Returns the IP address that belongs to `mac`, preferring that of a real server.
    pub(crate) fn address_of(&self, mac: Mac) -> Option<IpAddr> {
        let server = self.selected().chain(&self.servers).find(|server| server.macs.contains(&mac));
        let other = || self.known.iter().find(|(known, addr)| *known == mac && *addr != self.vip);
        server.map(|server| server.rip).or_else(|| other().map(|(_, addr)| *addr))
    }

    /// With `--dad`, returns the VRID under which the host of `mac` advertises the VIP.
    pub(crate) fn vrid_of(&self, mac: Mac) -> Option<u8> {
        self.dad.then_some(self.advert_of(mac)?.vrid)
    }

    fn advert_of(&self, mac: Mac) -> Option<Advert> {
        self.adverts.iter().find(|(master, _)| *master == mac).map(|(_, advert)| *advert)
    }

    pub(super) fn is_on_vip_network(&self) -> bool {
        self.device == self.vip_device
    }

    /// Returns one MAC address for each host that answered for the VIP, except for leaking real servers.
    pub(super) fn holders(&self) -> Vec<Mac> {
        let (mut holders, mut senders) = (Vec::new(), BTreeSet::new());
        for &mac in self.answers.iter().filter(|mac| !self.is_server(**mac)) {
            if self.advert_of(mac).is_none_or(|advert| senders.insert(advert.sender)) {
                holders.push(mac);
            }
        }
        holders
    }

    /// Returns true if a host that is not known to be master answered for the VIP.
    pub(super) fn has_unknown_responder(&self) -> bool {
        self.answers.iter().any(|mac| !self.masters.contains(mac))
    }

    pub(super) fn is_master(&self, server: &Server) -> bool {
        server.macs.iter().any(|mac| self.masters.contains(mac))
    }

    /// Returns true if a host other than a leaking real server answered for the VIP.
    pub(super) fn has_other_director(&self) -> bool {
        self.answers.iter().any(|mac| !self.is_server(*mac))
    }

    pub(crate) fn name(&self, mac: Mac) -> String {
        self.address_of(mac).map_or_else(|| mac.to_string(), |addr| format!("{addr} ({mac})"))
    }

    /// Returns the real servers that were selected for probing.
    pub(crate) fn selected(&self) -> impl Iterator<Item = &Server> {
        self.servers.iter().filter(|server| server.selected)
    }

    /// Returns true if a real server that is not known to be master answered for the VIP.
    pub(super) fn has_possible_leak(&self) -> bool {
        self.answers.iter().any(|mac| self.is_server(*mac))
    }

    /// Returns true if `mac` belongs to a real server that is not the master and so must not answer for the VIP.
    pub(super) fn is_server(&self, mac: Mac) -> bool {
        !self.masters.contains(&mac) && self.servers.iter().any(|server| server.macs.contains(&mac))
    }
}
