//! The `global_defs` block, with its script, IPVS, SNMP and miscellaneous keywords.

use super::email_keywords::MAIL;
use super::process_keywords::{PROCESS, TOP_LEVEL_SETTINGS};
use super::vrrp_keywords::VRRP_DEFAULTS;
use crate::conf::model::Global;
use crate::conf::schema::field_binding::Value::*;
use crate::conf::schema::field_binding::{ANY_DURATION, Row, Rows, field, keywords};
use crate::conf::schema::{Block, CHECK, DAEMONS, TABLE, VRRP, settings_keywords};

pub(in crate::conf::schema) static GLOBAL: Block = Block {
    name: "global_defs",
    keywords: &[
        keywords!(ROWS),
        keywords!(settings_keywords::GLOBAL_DEFS),
        TOP_LEVEL_SETTINGS,
        keywords!(settings_keywords::TOP_LEVEL),
    ],
};

/// The keywords that are allowed only inside `global_defs`.
pub(crate) const ROWS: Rows<Global> = &[COMMON, VRRP_DEFAULTS, LVS_SETTINGS, PROCESS, MAIL, REPORTING, OTHER];

const NO_AGENTX: &str =
    "SNMP is empty until snmpd.conf has the 'vrrpd snmp' lines from vrrpd(8); then remove this keyword";

const NO_IPROUTE_DIR: &str =
    "names of routing tables are looked up in iproute's default directories; write numbers";

const NO_DBUS: &str = "no D-Bus interface is provided";

#[rustfmt::skip]
const COMMON: &[Row<Global>] = &[
    Row::used(DAEMONS, "router_id", Text(field!(router_id), "NAME"), "the name of this host in email alerts; default: the host name"),
    Row::used(DAEMONS, "script_user", Custom("USER [GROUP]"), "user that runs scripts; default: keepalived_script if it exists, else root"),
    Row::used(DAEMONS, "enable_script_security", Switch(field!(script_security)), "do not run a script as root if another user can write to its path; default off"),
    Row::<Global>::used(VRRP, "dynamic_interfaces", Flag(field!(dynamic_interfaces)), "interfaces may appear later; default off").takes("[allow_if_changes]"),
    Row::used(VRRP, "default_interface", Text(field!(default_interface), "IF"), "interface for static_ipaddress lines without a dev; default eth0"),
    Row::used(DAEMONS, "notify_fifo", Pipe(field!(notify_fifo)), "FIFO (named pipe) that receives a line for every state change"),
    Row::used(DAEMONS, "notify_fifo_script", PipeReader(field!(notify_fifo)), "command that reads notify_fifo; it is started with the FIFO's path"),
    Row::used(VRRP, "vrrp_notify_fifo", Pipe(field!(vrrp_fifo)), "like notify_fifo, for VRRP only"),
    Row::used(VRRP, "vrrp_notify_fifo_script", PipeReader(field!(vrrp_fifo)), "command that reads vrrp_notify_fifo"),
    Row::used(CHECK, "lvs_notify_fifo", Pipe(field!(lvs_fifo)), "like notify_fifo, for real servers only"),
    Row::used(CHECK, "lvs_notify_fifo_script", PipeReader(field!(lvs_fifo)), "command that reads lvs_notify_fifo"),
    Row::used(DAEMONS, "startup_script", Command(field!(startup_script)), "command to run once before anything is configured; vrrpd runs it if the file has anything for vrrpd, otherwise tcpcheck does"),
    Row::used(DAEMONS, "set_supplementary_groups", Switch(field!(all_groups)), "run scripts with all supplementary groups of their user; default off"),
    Row::ignored("use_symlink_paths", Discarded("[on|off]"), "run scripts by their configured paths, which is always the case"),
    Row::used(DAEMONS, "startup_script_timeout", Seconds(field!(startup_timeout), ANY_DURATION), "startup_script is killed after this time; default 10"),
    Row::used(DAEMONS, "shutdown_script", Command(field!(shutdown_script)), "like startup_script, but run after shutdown"),
    Row::used(DAEMONS, "shutdown_script_timeout", Seconds(field!(shutdown_timeout), ANY_DURATION), "shutdown_script is killed after this time; default 10"),
];

#[rustfmt::skip]
const LVS_SETTINGS: &[Row<Global>] = &[
    Row::used(VRRP, "lvs_sync_daemon", Custom("IF ..."), "IPVS connection synchronization: [[inst] INSTANCE] [id N] [maxlen N] [port N] [ttl N] [group IP]; the master sends and the backup receives; without INSTANCE, every director does both"),
    Row::used(TABLE, "lvs_timeouts", Custom("OPTION ..."), "[tcp S] [tcpfin S] [udp S]: connection timeouts; default: unchanged"),
    Row::used(CHECK, "lvs_flush", Flag(field!(flush)), "clear the IPVS table at startup; default off"),
    Row::used(CHECK, "lvs_flush_on_stop", Custom("[VS]"), "clear the IPVS table at shutdown, or with VS only the configured services; default off"),
    Row::used(CHECK, "checker_log_all_failures", Switch(field!(log_all_failures)), "log every failed attempt until the server is marked down; default off"),
    Row::used(CHECK, "rs_init_notifies", Flag(field!(rs_init_notifies)), "also run notify_up and write to the FIFOs for real servers that are up at startup; default off"),
    Row::unsupported("nftables_ipvs", Discarded("[TABLE]"), "firewall marks for virtual_server_group", "a group becomes one service per address, without firewall marks"),
    Row::ignored("nftables_ipvs_priority", Discarded("N"), "priority of the nftables chains"),
    Row::ignored("nftables_ipvs_start_fwmark", Discarded("N"), "first firewall mark for nftables_ipvs"),
];

#[rustfmt::skip]
const REPORTING: &[Row<Global>] = &[
    Row::unsupported("enable_snmp_vrrp", Discarded(""), "SNMP", NO_AGENTX),
    Row::unsupported("enable_snmp_keepalived", Discarded(""), "SNMP", NO_AGENTX),
    Row::unsupported("enable_snmp_checker", Discarded(""), "SNMP", NO_AGENTX),
    Row::unsupported("enable_snmp_rfc", Discarded(""), "SNMP", NO_AGENTX),
    Row::unsupported("enable_snmp_rfcv2", Discarded(""), "SNMP", NO_AGENTX),
    Row::unsupported("enable_snmp_rfcv3", Discarded(""), "SNMP", "VRRPv3-MIB is not served; KEEPALIVED-MIB covers version 3 instances too"),
    Row::unsupported("enable_traps", Discarded(""), "SNMP", "no traps are sent; run snmptrap from a notify script"),
    Row::ignored("snmp_socket", Discarded("ADDRESS"), "where the SNMP master agent listens"),
    Row::unsupported("enable_dbus", Discarded(""), "D-Bus", NO_DBUS),
    Row::ignored("dbus_service_name", Discarded("NAME"), "D-Bus name"),
    Row::ignored("dbus_no_interface_name", Discarded("NAME"), "D-Bus name"),
    Row::ignored("snmp_vs_stats_update_interval", Discarded("SECONDS"), "maximum age of SNMP statistics"),
    Row::ignored("snmp_rs_stats_update_interval", Discarded("SECONDS"), "maximum age of SNMP statistics"),
    Row::ignored("log_unknown_vrids", Discarded(""), "log advertisements of other virtual routers"),
    Row::used(VRRP, "fifo_write_vrrp_states_on_reload", Flag(field!(states_on_reload)), "a reload writes the states of all instances and groups to the FIFOs again; default: changes only"),
];

#[rustfmt::skip]
const OTHER: &[Row<Global>] = &[
    Row::ignored("reload_check_config", Discarded("[LOG]"), "validate before a reload, which is always the case"),
    Row::unsupported("reload_time_file", Discarded("PATH"), "reload at a time", "reloads happen only on request; schedule one with a systemd timer or cron"),
    Row::ignored("reload_repeat", Discarded(""), "repeat the scheduled reload"),
    Row::unsupported("reload_file", Discarded("[PATH]"), "file that exists during a reload", "the file is never created or removed; 'vrrpd reload --all' returns when the reload has finished"),
    Row::used(VRRP, "vmac_prefix", Text(field!(vmac_prefix), "PREFIX"), "VMAC interfaces are named PREFIX.VRID or, if that name is taken, PREFIX6.VRID (IPv6), PREFIX1.VRID, ...; default vrrp"),
    Row::used(VRRP, "vmac_addr_prefix", Text(field!(vmac_addr_prefix), "PREFIX"), "like vmac_prefix, for the VMAC interfaces of addresses; default: vmac_prefix"),
    Row::ignored("config_save_dir", Discarded("DIR"), "where the configuration is kept"),
    Row::ignored("tmp_config_directory", Discarded("DIR"), "where temporary files are made"),
    Row::unsupported("json_version", Discarded("1|2"), "form of the JSON dump", "the dump always has version 1"),
    Row::ignored("disable_local_igmp", Discarded(""), "no IGMP on VMACs"),
    Row::unsupported("include_check", Discarded("..."), "which includes must exist", "it does not change include; write includer, includem, includew or includeb"),
    Row::unsupported("iproute_usr_dir", Discarded("DIR"), "iproute's tables", NO_IPROUTE_DIR),
    Row::unsupported("iproute_etc_dir", Discarded("DIR"), "iproute's tables", NO_IPROUTE_DIR),
    Row::ignored("vrrp_netlink_cmd_rcv_bufs", Discarded("BYTES"), "buffer size"),
    Row::ignored("vrrp_netlink_cmd_rcv_bufs_force", Discarded("[on|off]"), "buffer size beyond the limit"),
    Row::ignored("vrrp_netlink_monitor_rcv_bufs", Discarded("BYTES"), "buffer size"),
    Row::ignored("vrrp_netlink_monitor_rcv_bufs_force", Discarded("[on|off]"), "buffer size beyond the limit"),
    Row::ignored("lvs_netlink_cmd_rcv_bufs", Discarded("BYTES"), "buffer size"),
    Row::ignored("lvs_netlink_cmd_rcv_bufs_force", Discarded("[on|off]"), "buffer size beyond the limit"),
    Row::ignored("lvs_netlink_monitor_rcv_bufs", Discarded("BYTES"), "buffer size"),
    Row::ignored("lvs_netlink_monitor_rcv_bufs_force", Discarded("[on|off]"), "buffer size beyond the limit"),
    Row::ignored("process_monitor_rcv_bufs", Discarded("BYTES"), "buffer size"),
    Row::ignored("process_monitor_rcv_bufs_force", Discarded("[on|off]"), "buffer size beyond the limit"),
    Row::ignored("vrrp_rx_bufs_policy", Discarded("POLICY ..."), "buffer size"),
    Row::ignored("vrrp_rx_bufs_multiplier", Discarded("N"), "buffer size"),
    Row::foreign("lvs_id", "a name of keepalived before 1.2", "write router_id"),
    Row::foreign("smtp_connect_time", "not a keyword in any keepalived version", "write smtp_connect_timeout"),
];
