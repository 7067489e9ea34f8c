//! Keywords of `global_defs`, and of the settings outside all blocks.

use crate::conf::model::Global;
use crate::conf::schema::field_binding::Value::*;
use crate::conf::schema::field_binding::{ANY_DURATION, NONZERO_DURATION, Row, Rows, field, keywords, used};
use crate::conf::schema::{Block, CHECK, DAEMONS, Keyword, TABLE, VRRP};

pub(in crate::conf::schema) static GLOBAL: Block = Block {
    name: "global_defs",
    keywords: &[keywords!(ROWS), TOP_LEVEL_SETTINGS, keywords!(TOP_LEVEL_ROWS)],
};

/// The keywords that are allowed only inside `global_defs`.
pub(crate) const ROWS: Rows<Global> =
    &[COMMON, VRRP_DEFAULTS, LVS_SETTINGS, PROCESS, MAIL, REPORTING, OTHER, FILES];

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

#[rustfmt::skip]
const MAIL: &[Row<Global>] = &[
    Row::used(DAEMONS, "notification_email", Custom(""), "recipients of email alerts; default: none").with(&RECIPIENTS),
    Row::used(DAEMONS, "notification_email_from", Custom("ADDRESS"), "sender of email alerts; default: root at this host"),
    Row::used(DAEMONS, "smtp_server", Custom("HOST [PORT]"), "SMTP server for email alerts, on port 25 by default; without one no email is sent"),
    Row::used(DAEMONS, "smtp_connect_timeout", Seconds(field!(mail.timeout), NONZERO_DURATION), "timeout for responses of the SMTP server; default 30"),
    Row::used(DAEMONS, "smtp_helo_name", Text(field!(mail.helo), "NAME"), "name to send in HELO; default: the host name"),
    Row::used(DAEMONS, "smtp_alert", Choice(field!(mail.any)), "default for every smtp_alert"),
    Row::used(VRRP, "smtp_alert_vrrp", Choice(field!(mail.vrrp)), "default smtp_alert of instances and sync groups; default: smtp_alert, else off"),
    Row::used(CHECK, "smtp_alert_checker", Choice(field!(mail.checker)), "default smtp_alert of virtual and real servers; default: smtp_alert, else on for real servers only"),
    Row::used(VRRP, "no_email_faults", Flag(field!(mail.no_faults)), "send no email for the FAULT state; default off"),
    Row::ignored("no_checker_emails", Discarded(""), "one email per real server instead of one per health check, which is always the case"),
    Row::ignored("alert_email", Discarded("..."), "old mail setting"),
];

static RECIPIENTS: Block = Block::list("notification_email");

#[rustfmt::skip]
const VRRP_DEFAULTS: &[Row<Global>] = &[
    used("vrrp_version", Custom("2|3"), "default protocol version of instances; default 2"),
    used("v3_checksum_as_v2", Switch(field!(v3_checksum_as_v2)), "version 3 over IPv4: compute the checksum without the pseudo-header, as RFC 9568, Cisco and Juniper do; both forms are accepted; default off"),
    used("vrrp_strict", Switch(field!(strict)), "strict mode (RFC compliance): no authentication, no unicast, and the VIPs do not accept packets; default off"),
    used("vrrp_mcast_group4", Custom("IP"), "multicast group; default 224.0.0.18"),
    used("vrrp_mcast_group6", Custom("IP"), "multicast group; default ff02::12"),
    Row::ignored("vrrp_skip_check_adv_addr", Switch(field!(skip_check_adv_addr)), "compare VIP lists only when the master changes; vrrpd has its own rule for lists that differ"),
    used("vrrp_check_unicast_src", Switch(field!(check_unicast_src)), "a unicast advertisement must come from a peer; default off"),
    used("vrrp_garp_master_delay", Seconds(field!(garp.master_delay), ANY_DURATION), "delay before the second burst of gratuitous ARP; default 5"),
    used("vrrp_garp_master_repeat", Burst(field!(garp.master_repeat)), "gratuitous ARP packets per burst; default 5"),
    used("vrrp_garp_master_refresh", Seconds(field!(garp.refresh), ANY_DURATION), "interval at which the master repeats gratuitous ARP; default 0 (never)"),
    used("vrrp_garp_master_refresh_repeat", Burst(field!(garp.refresh_repeat)), "gratuitous ARP packets per refresh; default 1"),
    used("vrrp_garp_lower_prio_delay", Seconds(field!(garp.lower_prio_delay), ANY_DURATION), "delay before the second burst after a lower-priority advertisement; default: vrrp_garp_master_delay"),
    used("vrrp_garp_lower_prio_repeat", Count(field!(garp.lower_prio_repeat), 0..=255), "packets per burst after a lower-priority advertisement; default: vrrp_garp_master_repeat"),
    used("vrrp_garp_interval", Seconds(field!(garp_interval), NONZERO_DURATION), "minimum interval between gratuitous ARP packets on an interface; default 0"),
    used("vrrp_gna_interval", Seconds(field!(gna_interval), NONZERO_DURATION), "minimum interval between unsolicited neighbor advertisements on an interface; default 0"),
    used("vrrp_garp_extra_if", Custom("[all] SECONDS"), "interval at which the master sends one gratuitous ARP on each VMAC that carries no advertisements; with all, also on every other interface that has a VIP; default 0 (never)"),
    Row::old("vrrp_vmac_garp_intvl", "vrrp_garp_extra_if", "[all] SECONDS"),
    used("vrrp_min_garp", Switch(field!(min_garp)), "send only one gratuitous ARP and no second burst; default off"),
    used("vrrp_lower_prio_no_advert", Switch(field!(lower_prio_no_advert)), "do not reply immediately to a lower-priority advertisement; default off"),
    Row::ignored("vrrp_higher_prio_send_advert", Switch(field!(higher_prio_send_advert)), "send a final advertisement before becoming backup, which vrrpd always does"),
    used("vrrp_down_timer_adverts", Count(field!(down_timer_adverts), 1..=100), "missed advertisements before failover, 1 to 100; default 3"),
    used("vrrp_startup_delay", Seconds(field!(startup_delay), ANY_DURATION), "delay before instances start; default 0"),
    used("vrrp_delay_after_boot", Seconds(field!(delay_after_boot), ANY_DURATION), "like vrrp_startup_delay, but measured from boot; the later of the two applies; default 0"),
    used("vrrp_notify_priority_changes", Switch(field!(notify_priority_changes)), "also send notifications for priority changes; default off"),
    Row::ignored("vrrp_iptables", Discarded("[IN [OUT]]"), "chains for no_accept"),
    Row::ignored("vrrp_ipsets", Discarded("[NAME ...]"), "sets for no_accept"),
    Row::ignored("nftables", Discarded("[TABLE]"), "table for no_accept"),
    Row::ignored("nftables_priority", Discarded("N"), "priority of the nftables chains"),
    Row::ignored("nftables_counters", Discarded(""), "counters in the nftables rules"),
    Row::ignored("nftables_ifindex", Discarded(""), "match interfaces by index in the nftables rules"),
];

const FIXED_NAMES: &str = "the processes are always named keepalived, vrrpd and tcpcheck; update monitors that look for other names";

#[rustfmt::skip]
const PROCESS: &[Row<Global>] = &[
    Row::used(VRRP, "vrrp_rt_priority", Number(field!(rt_priority), 1..=99), "real-time priority; default off"),
    Row::used(VRRP, "vrrp_no_swap", Flag(field!(no_swap)), "lock the memory; default off"),
    Row::used(CHECK, "checker_rt_priority", Number(field!(checker_rt_priority), 1..=99), "real-time priority of checks; default off"),
    Row::used(CHECK, "checker_no_swap", Flag(field!(checker_no_swap)), "lock the memory of checks; default off"),
    Row::ignored("bfd_rt_priority", Discarded("N"), "real-time priority"),
    Row::ignored("bfd_no_swap", Discarded(""), "lock the memory"),
    Row::ignored("vrrp_priority", Discarded("N"), "nice value"),
    Row::ignored("checker_priority", Discarded("N"), "nice value"),
    Row::ignored("bfd_priority", Discarded("N"), "nice value"),
    Row::ignored("vrrp_rlimit_rttime", Discarded("N"), "limit of real-time scheduling"),
    Row::ignored("checker_rlimit_rttime", Discarded("N"), "limit of real-time scheduling"),
    Row::ignored("bfd_rlimit_rttime", Discarded("N"), "limit of real-time scheduling"),
    Row::ignored("vrrp_rlimit_rtime", Discarded("N"), "limit of real-time scheduling"),
    Row::ignored("checker_rlimit_rtime", Discarded("N"), "limit of real-time scheduling"),
    Row::ignored("bfd_rlimit_rtime", Discarded("N"), "limit of real-time scheduling"),
    Row::ignored("vrrp_cpu_affinity", Discarded("CPU ..."), "CPU affinity"),
    Row::ignored("checker_cpu_affinity", Discarded("CPU ..."), "CPU affinity"),
    Row::ignored("bfd_cpu_affinity", Discarded("CPU ..."), "CPU affinity"),
    Row::used(VRRP, "max_auto_priority", Custom("[N]"), "raise the real-time priority automatically, up to N, when timers run late; default 0 (never)"),
    Row::used(VRRP, "min_auto_priority_delay", Custom("MICROSECONDS"), "timer delay that triggers max_auto_priority; default 1000000"),
    Row::unsupported("process_names", Discarded(""), "names of child processes", FIXED_NAMES),
    Row::unsupported("process_name", Discarded("NAME"), "name of the parent process", FIXED_NAMES),
    Row::unsupported("vrrp_process_name", Discarded("NAME"), "name of a child process", FIXED_NAMES),
    Row::unsupported("checker_process_name", Discarded("NAME"), "name of a child process", FIXED_NAMES),
    Row::ignored("bfd_process_name", Discarded("NAME"), "name of a child process"),
    Row::unsupported("random_seed", Discarded("N"), "seed for random numbers", "${_RANDOM} differs between hosts and between reloads"),
];

#[rustfmt::skip]
const FILES: &[Row<Global>] = &[
    Row::used(DAEMONS, "data_use_instance", Switch(field!(data_use_instance)), "insert net_namespace and instance into the names of the dump files, as in keepalived.NAME.data; default off"),
    Row::used(DAEMONS, "state_file_location", Text(field!(state_file_location), "PATH"), "file for the dump that SIGUSR1 requests, or its directory with a final /; tcpcheck adds _checker to a file's name; default /tmp/"),
    Row::used(DAEMONS, "umask", Mask(field!(umask)), "under the name keepalived, the file creation mask of scripts, FIFOs and init_file, such as 022 or IWGRP | IWOTH; read at startup; default 0177"),
    Row::used(VRRP, "stats_file_location", Text(field!(stats_file_location), "PATH"), "like state_file_location, for keepalived.stats"),
    Row::used(VRRP, "json_file_location", Text(field!(json_file_location), "PATH"), "like state_file_location, for keepalived.json"),
];

/// The settings that have an effect only outside all blocks.
#[rustfmt::skip]
pub(crate) const TOP_LEVEL_ROWS: Rows<Global> = &[&[
    Row::used(DAEMONS, "instance", Text(field!(instance), "NAME"), "under the name keepalived, the default PID files are /run/keepalived/keepalived_NAME.pid and so on; effective only at the top level"),
    Row::used(DAEMONS, "use_pid_dir", Flag(field!(use_pid_dir)), "under the name keepalived, the default PID files are in /run/keepalived; effective only at the top level"),
]];

/// Top-level settings that some keepalived versions also accept inside `global_defs`.
#[rustfmt::skip]
pub(crate) const TOP_LEVEL_SETTINGS: &[Keyword] = &[
    Keyword::used(DAEMONS, "net_namespace", "NAME", "network namespace to run in; effective only at the top level; the optional systemd sandbox forbids entering a namespace, so with it add NetworkNamespacePath=/run/netns/NAME to the units"),
    Keyword::unsupported("net_namespace_ipvs", "NAME", "network namespace of the table", "the table of the tool's own namespace is used"),
    Keyword::ignored("namespace_with_ipsets", "", "use ipsets in a network namespace"),
    Keyword::ignored("child_wait_time", "SECONDS", "time for child processes to exit"),
    Keyword::ignored("linkbeat_use_polling", "", "poll the link state; vrrpd receives link events instead"),
    Keyword::ignored("linkbeat_interfaces", "", "interfaces whose link state is polled").with(&LINKBEAT),
];

static LINKBEAT: Block = Block::list("linkbeat_interfaces");
