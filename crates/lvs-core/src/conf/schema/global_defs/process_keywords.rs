//! Process and namespace keywords, in `global_defs` and at the top level.

use crate::conf::model::Global;
use crate::conf::schema::field_binding::Value::*;
use crate::conf::schema::field_binding::{Row, field};
use crate::conf::schema::{Block, CHECK, DAEMONS, Keyword, VRRP};

const FIXED_NAMES: &str = "the processes are always named keepalived, vrrpd and tcpcheck; update monitors that look for other names";

#[rustfmt::skip]
pub(super) const PROCESS: &[Row<Global>] = &[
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
