//! Keywords of `virtual_server`, its group and its real servers.

use super::field_binding::Value::*;
use super::field_binding::{NONZERO_DURATION, Row, Rows, field, keywords};
use super::health_check_keywords::CHECKERS;
use super::{Block, CHECK, LVS, TABLE};
use crate::conf::model::{RealServer, VirtualServer};
use crate::ipvs::scheduler;

pub(super) static VIRTUAL_SERVER: Block =
    Block { name: "virtual_server", keywords: &[keywords!(VIRTUAL_SERVER_ROWS)] };

pub(crate) const VIRTUAL_SERVER_ROWS: Rows<VirtualServer> = &[SCHEDULING, HEALTH, QUORUM, DEFAULTS, REAL];

/// `virtual_server_group`; its lines are `IP[-IP] [PORT]` or `fwmark N [inet|inet6]`.
pub(super) static SERVER_GROUP: Block = Block::list("virtual_server_group");

#[rustfmt::skip]
const SCHEDULING: &[Row<VirtualServer>] = &[
    Row::used(TABLE, "lb_algo", Custom(scheduler::NAMES), "scheduler; default wlc"),
    Row::old("lvs_sched", "lb_algo", "SCHEDULER"),
    Row::used(LVS, "lb_kind", Custom("NAT|DR|TUN ..."), "forwarding method: NAT, direct routing or tunnel; default NAT"),
    Row::old("lvs_method", "lb_kind", "NAT|DR|TUN ..."),
    Row::used(TABLE, "protocol", Custom("TCP|UDP|SCTP"), "transport protocol; default UDP"),
    Row::used(TABLE, "persistence_timeout", Custom("[SECONDS]"), "keep a client on the same real server for this time (sticky sessions); default off, or 360 without a value"),
    Row::used(TABLE, "persistence_granularity", Custom("MASK"), "netmask that groups clients for persistence; default: each address separately"),
    Row::used(TABLE, "persistence_engine", Text(field!(engine), "sip"), "how connections are grouped for persistence; default: by client address"),
    Row::used(TABLE, "ops", Custom(""), "one-packet scheduling: schedule each UDP packet separately"),
    Row::ignored("hashed", Discarded(""), "hash the service entry, which the kernel always does"),
    Row::used(TABLE, "flag-1", Custom(""), "the scheduler's first flag"),
    Row::used(TABLE, "flag-2", Custom(""), "the scheduler's second flag"),
    Row::used(TABLE, "flag-3", Custom(""), "the scheduler's third flag"),
    Row::used(TABLE, "sh-port", Custom(""), "sh: hash the port too"),
    Row::used(TABLE, "sh-fallback", Custom(""), "sh: choose another real server if the hashed one is unavailable"),
    Row::used(TABLE, "mh-port", Custom(""), "mh: hash the port too"),
    Row::used(TABLE, "mh-fallback", Custom(""), "mh: choose another real server if the hashed one is unavailable"),
    Row::used(LVS, "ip_family", Custom("inet|inet6"), "family of a firewall mark; default: the real servers'"),
    Row::foreign("nat_mask", "removed in keepalived 1.3; it never had an effect on Linux", "remove the line"),
];

#[rustfmt::skip]
const HEALTH: &[Row<VirtualServer>] = &[
    Row::used(CHECK, "delay_loop", Seconds(field!(delay_loop), NONZERO_DURATION), "interval between health checks; default 60"),
    Row::used(CHECK, "sorry_server", Custom("IP [PORT]"), "fallback server, used while the quorum is lost"),
    Row::used(CHECK, "sorry_server_inhibit", Custom(""), "keep the unused sorry server in the table with weight 0 instead of removing it"),
    Row::used(CHECK, "sorry_server_lvs_method", Custom("NAT|DR|TUN ..."), "forwarding method of the sorry server; default: lb_kind"),
    Row::used(CHECK, "alpha", Flag(field!(alpha)), "real servers are down until their first successful health check"),
    Row::used(CHECK, "omega", Flag(field!(omega)), "run notify_down and quorum_down also at a shutdown that clears the table"),
    Row::used(CHECK, "ha_suspend", Flag(field!(ha_suspend)), "suspend health checks while the VIP is not on this host, except those shared with another service"),
    Row::used(CHECK, "virtualhost", Text(field!(virtualhost), "NAME"), "Host header of HTTP checks"),
    Row::used(CHECK, "smtp_alert", Choice(field!(mail)), "send an email when the quorum is lost or gained; default: as in global_defs, otherwise off"),
    Row::unsupported("snmp_name", Discarded("NAME"), "name in SNMP", "the SNMP tables have no column for this name"),
];

#[rustfmt::skip]
const QUORUM: &[Row<VirtualServer>] = &[
    Row::used(CHECK, "quorum", Count(field!(quorum), 1..=u32::MAX), "minimum total weight of healthy real servers; default 1"),
    Row::used(CHECK, "hysteresis", Count(field!(hysteresis), 0..=u32::MAX), "the quorum is gained at quorum + hysteresis and lost below quorum - hysteresis; default 0"),
    Row::used(CHECK, "quorum_up", Command(field!(quorum_up)), "run when the quorum is gained"),
    Row::used(CHECK, "quorum_down", Command(field!(quorum_down)), "run when the quorum is lost"),
];

#[rustfmt::skip]
const DEFAULTS: &[Row<VirtualServer>] = &[
    Row::used(CHECK, "retry", Custom("N"), "default of the checkers' retry"),
    Row::used(CHECK, "delay_before_retry", Custom("SECONDS"), "default of the checkers' delay_before_retry"),
    Row::used(CHECK, "connect_timeout", Custom("SECONDS"), "default of the checkers' connect_timeout"),
    Row::used(CHECK, "warmup", Custom("SECONDS"), "default of the checkers' warmup"),
    Row::used(CHECK, "inhibit_on_failure", Custom("[on|off]"), "default inhibit_on_failure for all real servers"),
    Row::used(TABLE, "weight", Custom("N"), "default weight of real servers"),
];

const REAL: &[Row<VirtualServer>] = &[Row::used(
    LVS,
    "real_server",
    Custom("IP [PORT]"),
    "a real server; PORT defaults to the virtual server's",
)
.with(&REAL_SERVER)];

static REAL_SERVER: Block = Block { name: "real_server", keywords: &[keywords!(REAL_SERVER_ROWS), CHECKERS] };

#[rustfmt::skip]
pub(crate) const REAL_SERVER_ROWS: Rows<RealServer> = &[&[
    Row::used(TABLE, "weight", Custom("N"), "share of new connections, 0 to 2147483647; default 1"),
    Row::used(CHECK, "inhibit_on_failure", Switch(field!(inhibit_on_failure)), "set the weight of a failed server to 0 instead of removing it; default off"),
    Row::used(CHECK, "notify_up", Custom("COMMAND ..."), "run when the server comes up"),
    Row::used(CHECK, "notify_down", Custom("COMMAND ..."), "run when the server goes down"),
    Row::used(TABLE, "uthreshold", Count(field!(upper), 0..=u32::MAX), "upper connection threshold, above which the server gets no new connections; default 0 (no limit)"),
    Row::used(TABLE, "lthreshold", Count(field!(lower), 0..=u32::MAX), "lower connection threshold, below which the server gets new connections again"),
    Row::used(LVS, "lvs_method", Custom("NAT|DR|TUN ..."), "forwarding method; default: the virtual server's lb_kind"),
    Row::old("lb_kind", "lvs_method", "NAT|DR|TUN ..."),
    Row::used(CHECK, "virtualhost", Custom("NAME"), "Host header of HTTP checks"),
    Row::used(CHECK, "alpha", Switch(field!(alpha)), "treat the server as down until its first successful health check"),
    Row::used(CHECK, "retry", Custom("N"), "default of its checkers' retry"),
    Row::used(CHECK, "delay_before_retry", Custom("SECONDS"), "default of its checkers' delay_before_retry"),
    Row::used(CHECK, "connect_timeout", Custom("SECONDS"), "default of its checkers' connect_timeout"),
    Row::used(CHECK, "warmup", Custom("SECONDS"), "default of its checkers' warmup"),
    Row::used(CHECK, "delay_loop", Custom("SECONDS"), "default of its checkers' delay_loop"),
    Row::used(CHECK, "smtp_alert", Choice(field!(mail)), "send an email when the server goes down or comes up; default: as in global_defs, otherwise on"),
    Row::unsupported("snmp_name", Discarded("NAME"), "name in SNMP", "the SNMP tables have no column for this name"),
]];
