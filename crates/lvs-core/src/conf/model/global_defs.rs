//! The settings of `global_defs`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

use super::{Command, Mail};
use crate::conf::At;
use crate::ipvs::plan::{Daemon, DaemonRole, Timeouts};

/// The VRRP protocol version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum VrrpVersion {
    /// RFC 3768.
    #[default]
    V2,
    /// RFC 5798, RFC 9568.
    V3,
}

/// Which IPVS services are removed at shutdown (`lvs_flush_on_stop`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum FlushOnStop {
    /// No services are removed.
    #[default]
    Nothing,
    /// Only the configured services are removed.
    Own,
    /// All services are removed, including those that other programs added.
    All,
}

/// When and how often gratuitous ARP (IPv6: unsolicited neighbour advertisements) is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Garp {
    /// The delay between becoming master and the second burst of gratuitous ARP (default 5 s; 0 disables that burst).
    pub master_delay: At<Duration>,
    /// The number of gratuitous ARP packets per burst and address (default 5).
    pub master_repeat: At<u32>,
    /// The interval at which a master repeats its announcements (default 0: never).
    pub refresh: At<Duration>,
    /// The number of gratuitous ARP packets per periodic refresh (default 1).
    pub refresh_repeat: At<u32>,
    /// The delay of the second burst after a lower-priority advertisement (default: `master_delay`).
    pub lower_prio_delay: At<Duration>,
    /// Packets per burst after a lower-priority advertisement (default: `master_repeat`).
    pub lower_prio_repeat: At<u32>,
    /// `garp_extra_if`: the interval at which a master sends one packet on each other interface that has VIPs (default
    /// 0: never).
    pub extra_if: At<Duration>,
    /// `garp_extra_if all`: `extra_if` applies to all such interfaces, not only to VMACs.
    pub extra_all: bool,
}

/// A `garp_group` block: interfaces on one switch that share a rate limit for address announcements.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GarpGroup {
    /// The member interfaces, from `interface` or `interfaces`.
    pub interfaces: Vec<At<String>>,
    /// `garp_interval`: the minimum interval between gratuitous ARP packets (default 0).
    pub garp_interval: At<Duration>,
    /// `gna_interval`: the minimum interval between neighbor advertisements (default 0).
    pub gna_interval: At<Duration>,
}

/// A notification FIFO (named pipe), which receives a line for every state change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fifo {
    /// The path of the FIFO.
    pub path: At<String>,
    /// The pipe's owner.
    pub user: Option<At<String>>,
    /// The pipe's group.
    pub group: Option<At<String>>,
    /// The reader to start (`*_notify_fifo_script`); it gets the path as its last argument.
    pub script: Option<Command>,
}

/// `lvs_sync_daemon`: IPVS connection synchronization. The state of an instance selects sending or receiving.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyncDaemon {
    /// The interface that carries the sync traffic.
    pub interface: At<String>,
    /// The VRRP instance whose state selects whether to send or receive. If empty, both run all the time.
    pub instance: At<String>,
    /// The sync ID, 0 to 255 (default: the instance's VRID, or 0 without an instance).
    pub id: At<u32>,
    /// The maximum message size in bytes, or 0 for the kernel's default.
    pub max_len: At<u16>,
    /// The UDP port, or 0 for the kernel's default (8848).
    pub port: At<u16>,
    /// The multicast TTL, or 0 for the kernel's default (1).
    pub ttl: At<u8>,
    /// The multicast group, or `None` for the kernel's default (224.0.0.81).
    pub group: Option<At<IpAddr>>,
}

impl SyncDaemon {
    /// Placeholder for the instance's VRID during parsing. It never appears in a finished configuration.
    pub(crate) const VRID: u32 = 256;

    /// Returns true if the daemon follows a VRRP instance, so that the receiver runs only on a backup.
    pub fn follows_instance(&self) -> bool {
        !self.instance.is_empty()
    }

    /// Returns the kernel parameters for starting the sync daemon in `role`.
    pub fn in_role(&self, role: DaemonRole) -> Daemon {
        Daemon {
            role,
            interface: self.interface.value.clone(),
            sync_id: *self.id,
            max_len: *self.max_len,
            group: self.group.as_ref().map(|g| g.value),
            port: *self.port,
            ttl: *self.ttl,
        }
    }
}

/// The `global_defs` settings, with defaults applied.
#[derive(Clone, Debug, PartialEq)]
pub struct Global {
    /// `vmac_prefix`: the prefix of VMAC interface names. `None` means `vrrp`.
    pub vmac_prefix: Option<At<String>>,
    /// `vmac_addr_prefix`: the name prefix of per-address VMAC interfaces. `None` means `vmac_prefix`.
    pub vmac_addr_prefix: Option<At<String>>,
    /// `router_id`: the name of this host in email alerts. `None` means the host name.
    pub router_id: Option<At<String>>,
    /// The user that runs scripts, from `script_user`.
    pub script_user: Option<At<String>>,
    /// The group that runs scripts, from `script_user USER GROUP`.
    pub script_group: Option<At<String>>,
    /// `enable_script_security`: do not run a script as root if another user can write to its path.
    pub script_security: At<bool>,
    /// `set_supplementary_groups`: run scripts with all supplementary groups of their user.
    pub all_groups: At<bool>,
    /// `vrrp_version` (default 2).
    pub version: At<VrrpVersion>,
    /// `v3_checksum_as_v2`: compute VRRPv3 checksums over IPv4 without the pseudo-header.
    pub v3_checksum_as_v2: At<bool>,
    /// `vrrp_strict`: the default of each instance's `strict_mode`.
    pub strict: At<bool>,
    /// `vrrp_mcast_group4` (default 224.0.0.18).
    pub mcast_group4: At<Ipv4Addr>,
    /// `vrrp_mcast_group6` (default ff02::12).
    pub mcast_group6: At<Ipv6Addr>,
    /// `vrrp_skip_check_adv_addr`. Has no effect, because a differing VIP list never rejects an advertisement.
    pub skip_check_adv_addr: At<bool>,
    /// `vrrp_check_unicast_src`: accept unicast advertisements only from configured peers.
    pub check_unicast_src: At<bool>,
    /// The instances' defaults for gratuitous ARP.
    pub garp: Garp,
    /// `vrrp_garp_interval`: the minimum interval between gratuitous ARP packets on an interface (default 0).
    pub garp_interval: At<Duration>,
    /// `vrrp_gna_interval`: the minimum interval between neighbor advertisements on an interface (default 0).
    pub gna_interval: At<Duration>,
    /// `vrrp_min_garp`: by default, send only one gratuitous ARP and no second burst.
    pub min_garp: At<bool>,
    /// `vrrp_lower_prio_no_advert`: do not reply immediately to a lower-priority advertisement.
    pub lower_prio_no_advert: At<bool>,
    /// `vrrp_higher_prio_send_advert`. Has no effect, because a preempted master always sends a final advertisement.
    pub higher_prio_send_advert: At<bool>,
    /// `vrrp_down_timer_adverts`: missed advertisements before failover, 1 to 100 (default 3).
    pub down_timer_adverts: At<u32>,
    /// `vrrp_startup_delay`: the delay before instances start (default 0).
    pub startup_delay: At<Duration>,
    /// `vrrp_delay_after_boot`: the minimum time between boot and any instance becoming master (default 0).
    pub delay_after_boot: At<Duration>,
    /// `vrrp_notify_priority_changes`: also send notifications for priority changes.
    pub notify_priority_changes: At<bool>,
    /// `dynamic_interfaces`: interfaces may appear later.
    pub dynamic_interfaces: At<bool>,
    /// `default_interface`, for `static_*` lines without a `dev`.
    pub default_interface: Option<At<String>>,
    /// `vrrp_rt_priority`: vrrpd's SCHED_RR priority, or `None` for normal scheduling.
    pub rt_priority: Option<At<u32>>,
    /// `vrrp_no_swap`: lock vrrpd's memory.
    pub no_swap: At<bool>,
    /// `max_auto_priority`: the limit, up to 99, for raising the SCHED_RR priority automatically (default 0: never).
    pub max_auto_priority: At<u32>,
    /// `min_auto_priority_delay`: how late a timer must be to raise the real-time priority (default 1 s).
    pub min_auto_priority_delay: At<Duration>,
    /// `checker_rt_priority`: tcpcheck's real-time priority, or `None` for normal scheduling.
    pub checker_rt_priority: Option<At<u32>>,
    /// `checker_no_swap`: lock tcpcheck's memory.
    pub checker_no_swap: At<bool>,
    /// `notify_fifo`: the FIFO for state changes of both instances and real servers.
    pub notify_fifo: Option<Fifo>,
    /// `fifo_write_vrrp_states_on_reload`: write all VRRP states to the FIFOs again after a reload.
    pub states_on_reload: At<bool>,
    /// `vrrp_notify_fifo`: the FIFO for VRRP state changes only.
    pub vrrp_fifo: Option<Fifo>,
    /// `lvs_notify_fifo`: the FIFO for state changes of real servers only.
    pub lvs_fifo: Option<Fifo>,
    /// The settings for email alerts.
    pub mail: Mail,
    /// `startup_script`: run once before anything is configured.
    pub startup_script: Option<Command>,
    /// `shutdown_script`: run once after shutdown.
    pub shutdown_script: Option<Command>,
    /// `startup_script_timeout` (default 10 s).
    pub startup_timeout: At<Duration>,
    /// `shutdown_script_timeout` (default 10 s).
    pub shutdown_timeout: At<Duration>,
    /// `net_namespace`: the network namespace that the daemons run in.
    pub net_namespace: Option<At<String>>,
    /// The top-level `instance`: the name that distinguishes several keepalived processes on one host.
    pub instance: Option<At<String>>,
    /// `use_pid_dir`: the default PID files are in /run/keepalived.
    pub use_pid_dir: At<bool>,
    /// `data_use_instance`: the names of the dump files contain `net_namespace` and `instance`.
    pub data_use_instance: At<bool>,
    /// `state_file_location`: the file or directory of the dump that SIGUSR1 requests.
    pub state_file_location: Option<At<String>>,
    /// `stats_file_location`: the file or directory of keepalived.stats.
    pub stats_file_location: Option<At<String>>,
    /// `json_file_location`: the file or directory of keepalived.json.
    pub json_file_location: Option<At<String>>,
    /// `umask`: the file creation mask under the `keepalived` command.
    pub umask: Option<At<u32>>,
    /// `lvs_sync_daemon`: IPVS connection synchronization, if configured.
    pub sync_daemon: Option<SyncDaemon>,
    /// `lvs_timeouts`: IPVS connection timeouts in seconds. A value of 0 leaves that timeout unchanged.
    pub timeouts: Option<At<Timeouts>>,
    /// `lvs_flush`: clear the IPVS table at startup.
    pub flush: At<bool>,
    /// `lvs_flush_on_stop [VS]`: which services are removed at shutdown.
    pub flush_on_stop: At<FlushOnStop>,
    /// `checker_log_all_failures`: log every failed health check attempt until the server is marked down.
    pub log_all_failures: At<bool>,
    /// `rs_init_notifies`: also send notifications for the initial state of real servers.
    pub rs_init_notifies: At<bool>,
}
