//! `vrrp_instance` and `vrrp_sync_group`.

use std::net::IpAddr;
use std::time::Duration;

use super::{AuthHmac, Command, Garp, Reference, Route, Rule, VrrpVersion};
use crate::addr::{Family, Mac, Prefix};
use crate::conf::At;

/// The configured `state` of an instance. The election determines the actual state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum InitialState {
    /// `state MASTER`. It disables `nopreempt`, and otherwise matters only with priority 255.
    Master,
    /// BACKUP.
    #[default]
    Backup,
}

/// The `authentication` block of a VRRPv2 instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authentication {
    /// The password, 1 to 8 bytes, without the zero padding that is added on the wire.
    pub password: At<Vec<u8>>,
    /// True for `auth_type AH`, which sends a keyed hash of each packet instead of the password.
    pub ah: bool,
}

/// The broadcast address of a VIP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Broadcast {
    /// `brd A`.
    Address(std::net::Ipv4Addr),
    /// `brd +`: host bits all ones.
    Ones,
    /// `brd -`: host bits all zeros.
    Zeros,
}

/// A line of `virtual_ipaddress`, `virtual_ipaddress_excluded` or `static_ipaddress`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// Address and prefix length (default /32, /128).
    pub prefix: At<Prefix>,
    /// The interface that holds the address (default: the instance's, or `default_interface` for a static address).
    /// Empty only in a unicast instance without an interface.
    pub dev: At<String>,
    /// `brd`: the broadcast address.
    pub broadcast: Option<At<Broadcast>>,
    /// `label`: the address label, such as `eth0:1`.
    pub label: Option<At<String>>,
    /// `scope`, the kernel's number: 0 global, 200 site, 253 link, 254 host.
    pub scope: At<u8>,
    /// `peer A[/LEN]` of a point-to-point link.
    pub peer: Option<At<Prefix>>,
    /// `use_vmac`: put the address on a VMAC interface, even if the instance has none.
    pub use_vmac: bool,
    /// The address's VMAC interface, if it differs from the instance's.
    pub vmac: Option<AddressVmac>,
    /// `home`: mark the address as a Mobile IPv6 home address.
    pub home: bool,
    /// `mngtmpaddr`: the kernel derives temporary IPv6 addresses from this one.
    pub mngtmpaddr: bool,
    /// `noprefixroute`: do not add a route to the address's subnet.
    pub noprefixroute: bool,
    /// `autojoin`: join the multicast group that this address names.
    pub autojoin: bool,
    /// `no_track`: ignore the removal of the address.
    pub no_track: bool,
    /// `preferred_lft` in seconds, or `None` for forever. Defaults to 0 for an IPv6 VIP with prefix length 128.
    pub preferred_lft: Option<At<u32>>,
}

/// A line of `unicast_peer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The peer's address.
    pub addr: At<IpAddr>,
    /// If set, advertisements with a smaller TTL are dropped.
    pub min_ttl: Option<u8>,
    /// If set, advertisements with a larger TTL are dropped.
    pub max_ttl: Option<u8>,
}

/// The unicast settings of an instance that has at least one peer or `unicast_fault_no_peer`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unicast {
    /// The peers that advertisements are sent to.
    pub peers: Vec<Peer>,
    /// `unicast_ttl` (default 255).
    pub ttl: At<u8>,
    /// `check_unicast_src`: the source must be a peer (default: the global one).
    pub check_src: At<bool>,
    /// `unicast_fault_no_peer`: enter FAULT if there are no peers.
    pub fault_no_peer: At<bool>,
    /// `old_unicast_checksum`: true sends the checksum of keepalived before 1.3.7, false (`never`) rejects it, and
    /// `None` follows the peers.
    pub old_checksum: Option<At<bool>>,
}

/// The macvlan that a VIP gets on its own interface through `use_vmac` or `use_vmac_addr`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressVmac {
    /// The macvlan's name. VIPs with the same interface and MAC address share one macvlan.
    pub name: String,
    /// The MAC address.
    pub mac: Mac,
}

/// `use_vmac`: a macvlan with the virtual router's MAC address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vmac {
    /// The macvlan's name (default `vrrp.VRID`; if that is taken, `vrrp6.VRID`, `vrrp1.VRID` and so on).
    pub name: At<String>,
    /// The MAC address (default 00:00:5e:00:01:VRID, IPv6 00:00:5e:00:02:VRID).
    pub mac: At<Mac>,
    /// `group`: the link group, as a number or an iproute2 name. `None` means the group of the parent interface.
    pub group: Option<At<String>>,
    /// `vmac_xmit_base`: send advertisements on the parent interface, with that interface's MAC address.
    pub xmit_base: At<bool>,
}

/// The notification settings of an instance or sync group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notify {
    /// `notify_master`: run on the transition to MASTER.
    pub master: Option<Command>,
    /// `notify_backup`: run on the transition to BACKUP.
    pub backup: Option<Command>,
    /// `notify_fault`: run on the transition to FAULT.
    pub fault: Option<Command>,
    /// `notify_stop`: run when the instance or group stops.
    pub stop: Option<Command>,
    /// `notify_deleted`: run when a reload removes the instance or group.
    pub deleted: Option<Command>,
    /// True if `notify_deleted` is present, with or without a script. `notify` then receives DELETED instead of FAULT.
    pub says_deleted: At<bool>,
    /// `notify_master_rx_lower_pri`: run when a master receives a lower-priority advertisement (instances only).
    pub master_rx_lower_pri: Option<Command>,
    /// `notify`: run after each state's own script, with INSTANCE or GROUP, name, state and priority appended.
    pub any: Option<Command>,
    /// `notify_priority_changes` (default: the global one).
    pub priority_changes: At<bool>,
    /// `smtp_alert`. [`super::Mail::alerts_on_vrrp`] resolves the default for `None`.
    pub mail: Option<At<bool>>,
}

impl Notify {
    /// Returns all configured notify commands.
    pub fn commands(&self) -> impl Iterator<Item = &Command> {
        let states = [&self.master, &self.backup, &self.fault, &self.stop, &self.deleted];
        states.into_iter().chain([&self.master_rx_lower_pri, &self.any]).flatten()
    }
}

/// The interfaces, scripts, files, processes and BFD sessions that an instance or sync group tracks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tracking {
    /// `track_interface`.
    pub interfaces: Vec<Reference>,
    /// `track_script`; each exists in [`super::Config::scripts`].
    pub scripts: Vec<Reference>,
    /// `track_file`; each exists in [`super::Config::track_files`].
    pub files: Vec<Reference>,
    /// `track_process`; each exists in [`super::Config::track_processes`].
    pub processes: Vec<Reference>,
    /// `track_bfd`; each exists in [`super::Config::bfd_sessions`].
    pub bfd: Vec<Reference>,
}

/// A `vrrp_instance` block: one virtual router.
#[derive(Clone, Debug, PartialEq)]
pub struct Instance {
    /// The name of the instance.
    pub name: At<String>,
    /// `state` (default BACKUP).
    pub state: At<InitialState>,
    /// `interface`: the interface for advertisements.
    pub interface: Option<At<String>>,
    /// `vrf`. It is only printed, because vrrpd uses the VRF of the interface.
    pub vrf: Option<At<String>>,
    /// `virtual_router_id`, 1 to 255.
    pub vrid: At<u8>,
    /// `version` (default: the global one; IPv6: 3).
    pub version: At<VrrpVersion>,
    /// The address family of the advertisements, taken from the first VIP or from the peers.
    pub family: At<Family>,
    /// `priority`, 1 to 255 (default 100).
    pub priority: At<u8>,
    /// `v3_checksum_as_v2`: compute VRRPv3 checksums over IPv4 without the pseudo-header (default: the global setting).
    pub v3_checksum_as_v2: At<bool>,
    /// `advert_int` (default 1 s). V2: whole seconds, 1 to 255. V3: steps of 10 ms, at most 40.95 s.
    pub advert_interval: At<Duration>,
    /// `authentication` (version 2).
    pub authentication: Option<Authentication>,
    /// `auth_hmac`, which replaces `authentication`.
    pub auth_hmac: Option<AuthHmac>,
    /// `virtual_ipaddress`, advertised in this order.
    pub addresses: Vec<Address>,
    /// `virtual_ipaddress_excluded`: VIPs that the master holds but does not advertise.
    pub excluded: Vec<Address>,
    /// `virtual_routes`: routes that the master installs.
    pub routes: Vec<Route>,
    /// `virtual_rules`: policy routing rules that the master installs.
    pub rules: Vec<Rule>,
    /// Whether this router takes over from a lower-priority master. False with `nopreempt`.
    pub preempt: At<bool>,
    /// `preempt_delay` (default 0).
    pub preempt_delay: At<Duration>,
    /// The unicast settings, or `None` if the instance uses multicast.
    pub unicast: Option<Unicast>,
    /// The source address from `unicast_src_ip` or `mcast_src_ip`. `None` means the interface's primary address.
    pub source: Option<At<IpAddr>>,
    /// `track_src_ip`: enter FAULT while the source address is missing.
    pub track_source: At<bool>,
    /// `mcast_dst_ip` (default: the global group of the family).
    pub mcast_group: At<IpAddr>,
    /// The gratuitous ARP settings.
    pub garp: Garp,
    /// `use_vmac`: the instance's macvlan interface, if it has one.
    pub vmac: Option<Vmac>,
    /// `use_vmac_addr`: VIPs on other interfaces or of the other address family get their own VMACs.
    pub vmac_addresses: At<bool>,
    /// Whether a master that is not the address owner accepts packets to the VIPs. False with `no_accept`, and in
    /// strict mode without `accept`.
    pub accept: At<bool>,
    /// `strict_mode` (default: `vrrp_strict`).
    pub strict: At<bool>,
    /// Whether link loss on the instance's interface causes FAULT. False with `dont_track_primary`.
    pub track_primary: At<bool>,
    /// The items that the instance tracks.
    pub track: Tracking,
    /// The notify scripts and email alert setting.
    pub notify: Notify,
    /// `lower_prio_no_advert`: do not reply immediately to a lower-priority advertisement.
    pub lower_prio_no_advert: At<bool>,
    /// `higher_prio_send_advert`. Has no effect, because a preempted master always sends a final advertisement.
    pub higher_prio_send_advert: At<bool>,
    /// `down_timer_adverts`: missed advertisements before failover (default 3).
    pub down_timer_adverts: At<u32>,
    /// `skip_check_adv_addr`. Has no effect, because a differing VIP list never rejects an advertisement.
    pub skip_check_adv_addr: At<bool>,
    /// `promote_secondaries`: set the interface's sysctl of that name.
    pub promote_secondaries: At<bool>,
    /// `kernel_rx_buf_size` in bytes.
    pub rx_buffer: Option<At<u32>>,
    /// `debug` level, 0 to 4.
    pub debug: At<u32>,
}

/// `vrrp_sync_group NAME { }`: instances that change state together.
#[derive(Clone, Debug, PartialEq)]
pub struct SyncGroup {
    /// The name of the group.
    pub name: At<String>,
    /// The names of the members. Each exists in [`super::Config::instances`].
    pub members: Vec<At<String>>,
    /// The items that the group tracks.
    pub track: Tracking,
    /// The notify scripts and email alert setting.
    pub notify: Notify,
    /// `sync_group_tracking_weight`: apply the weights of the members' scripts, files and BFD sessions too.
    pub tracking_weight: At<bool>,
}
