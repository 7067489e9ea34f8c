//! The configuration of one VRRP instance.

use std::net::IpAddr;

use lvs_core::addr::Family;
use lvs_core::conf::At;
use lvs_core::conf::model::{AuthHmac, SyncDaemon, Tracking};

use super::{IpLine, Vip, Vmac};
use crate::protocol::params::Params;
use crate::protocol::validate::{AdvertFilter, IpHeader};
use crate::protocol::{auth_ah, packet};
use crate::track::Kind;

/// The configuration of one VRRP instance.
#[derive(Clone, Debug, PartialEq)]
pub struct Spec {
    /// The instance's name.
    pub name: String,
    /// The interface on which advertisements are sent and received.
    pub interface: String,
    /// The virtual router ID, 1 to 255.
    pub vrid: u8,
    /// The address family of the advertisements.
    pub family: Family,
    /// The parameters of the state machine.
    pub params: Params,
    /// The criteria for accepting advertisements, and the addresses to advertise.
    pub advert_filter: AdvertFilter,
    /// The multicast destination of advertisements, used if there are no unicast peers.
    pub mcast_group: IpAddr,
    /// If true, advertisements always use the checksum of keepalived before 1.3.7.
    pub old_checksum: bool,
    /// If true, the checksum of VRRPv3 advertisements over IPv4 covers the pseudo header.
    pub pseudo_header: bool,
    /// The password of `auth_type AH`, which wraps each advertisement in an IP authentication header.
    pub ah_key: Option<Vec<u8>>,
    /// The keys and rules of `auth_hmac`.
    pub auth_hmac: Option<AuthHmac>,
    /// The TTL of unicast advertisements.
    pub unicast_ttl: u8,
    /// The configured source address of advertisements. `None` selects the interface's primary address.
    pub source: Option<IpAddr>,
    /// `track_src_ip`: the instance is in FAULT while the source address is missing from the interface.
    pub track_source: bool,
    /// If true, the instance is in FAULT while it has no unicast peer.
    pub fault_no_peer: bool,
    /// The tracked interfaces, scripts, files and processes, which adjust the priority or cause a fault.
    pub track: Tracking,
    /// If true, the priority drops to the minimum while none of the VIPs has a healthy real server.
    pub follows_checks: bool,
    /// Other interfaces that the addresses, routes and rules use. The instance is in FAULT while one is down.
    pub other_links: Vec<String>,
    /// The name of the instance's sync group.
    pub sync_group: Option<String>,
    /// The trackers of the sync group.
    pub sync_group_track: Tracking,
    /// The trackers whose lines keepalived ignores.
    pub provisional_trackers: Vec<(Kind, String)>,
    /// All addresses to set, including those of `virtual_ipaddress_excluded`.
    pub vips: Vec<Vip>,
    /// `use_vmac`: the macvlan on which the instance sends and receives.
    pub vmac: Option<Vmac>,
    /// `vmac_xmit_base`: advertisements are sent on the VMAC's parent interface.
    pub xmit_base: bool,
    /// Additional VMACs of addresses that have their own `use_vmac`.
    pub address_vmacs: Vec<Vmac>,
    /// If true, `garp_extra_if` applies to all interfaces with VIPs, not only to VMACs.
    pub garp_extra_all: bool,
    /// Routes and rules to set while master.
    pub ip_lines: Vec<IpLine>,
    /// The `lvs_sync_daemon` setting, if it is tied to this instance.
    pub sync_daemon: Option<SyncDaemon>,
    /// If true, the instance is in FAULT while its own interface is down.
    pub track_primary: bool,
    /// The requested size of the socket's receive buffer, in bytes.
    pub rx_buffer: Option<usize>,
    /// If true, the `promote_secondaries` sysctl is enabled on the interfaces of the IPv4 VIPs.
    pub promote_secondaries: bool,
    /// Accept mode: the master accepts packets for the VIPs even if it is not the address owner.
    pub accept: bool,
}

impl Spec {
    /// Returns the equivalent of `lvs_sync_daemon INTERFACE INSTANCE`.
    pub fn implied_sync_daemon(&self) -> SyncDaemon {
        SyncDaemon {
            interface: At::assumed(self.interface.clone()),
            instance: At::assumed(self.name.clone()),
            id: At::assumed(self.vrid.into()),
            max_len: At::default(),
            port: At::default(),
            ttl: At::default(),
            group: None,
        }
    }

    /// Creates an instance configuration with defaults for all other settings.
    pub fn new(
        name: &str,
        interface: &str,
        vrid: u8,
        group: IpAddr,
        params: Params,
        advert_filter: AdvertFilter,
        vips: Vec<Vip>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            interface: interface.to_owned(),
            vrid,
            family: Family::of(group),
            params,
            advert_filter,
            mcast_group: group,
            old_checksum: false,
            pseudo_header: true,
            ah_key: None,
            auth_hmac: None,
            unicast_ttl: 255,
            source: None,
            track_source: false,
            fault_no_peer: false,
            track: Tracking::default(),
            follows_checks: false,
            other_links: Vec::new(),
            sync_group: None,
            sync_group_track: Tracking::default(),
            provisional_trackers: Vec::new(),
            vips,
            vmac: None,
            xmit_base: false,
            address_vmacs: Vec::new(),
            garp_extra_all: false,
            ip_lines: Vec::new(),
            sync_daemon: None,
            track_primary: true,
            rx_buffer: None,
            promote_secondaries: false,
            accept: true,
        }
    }

    /// Returns the instance's own VMAC and those of its addresses.
    pub fn vmacs(&self) -> impl Iterator<Item = &Vmac> {
        self.vmac.iter().chain(&self.address_vmacs)
    }

    /// Returns the VMAC that receives advertisements. `None` with unicast, which arrives on the parent interface.
    pub fn rx_vmac(&self) -> Option<&Vmac> {
        self.vmac.as_ref().filter(|_| self.advert_filter.peers.is_empty())
    }

    /// Returns the VMAC that sends advertisements, if any.
    pub fn tx_vmac(&self) -> Option<&Vmac> {
        self.rx_vmac().filter(|_| !self.xmit_base)
    }

    /// Returns the addresses that `garp_extra_if` announces: the first of each interface that sends no advertisements.
    /// Without regular traffic, switches would forget the MAC addresses of those interfaces.
    pub fn extra_garp_vips(&self) -> Vec<&Vip> {
        let tx = self.tx_vmac().map_or(&self.interface, |v| &v.name);
        let mut found: Vec<&Vip> = Vec::new();
        for vip in self.vips.iter().filter(|v| v.dev != *tx) {
            let counts = self.garp_extra_all || self.vmacs().any(|v| v.name == vip.dev);
            if counts && !found.iter().any(|f| f.dev == vip.dev) {
                found.push(vip);
            }
        }
        found
    }

    /// Returns true if a packet is addressed to this instance. Instances can share a VRID and an interface if their
    /// peers, source addresses or multicast groups differ.
    pub fn is_recipient(&self, header: IpHeader) -> bool {
        let peers = &self.advert_filter.peers;
        if peers.is_empty() || header.dst.is_multicast() {
            return peers.is_empty() && header.dst == self.mcast_group;
        }
        peers.iter().any(|p| p.addr == header.src) && self.source.is_none_or(|own| own == header.dst)
    }

    /// Returns true if the checksum of sent advertisements covers the pseudo header, as it always does over IPv6.
    pub fn sends_pseudo_header(&self) -> bool {
        self.family == Family::Inet6 || self.pseudo_header
    }

    /// Returns the IP protocol number of the advertisements: AH or VRRP.
    pub fn protocol(&self) -> u8 {
        if self.ah_key.is_some() { auth_ah::PROTOCOL } else { packet::PROTOCOL }
    }

    /// Returns true if `addr` is one of the instance's VIPs.
    pub fn has_vip(&self, addr: IpAddr) -> bool {
        self.vips.iter().any(|v| v.prefix.addr == addr)
    }
}
