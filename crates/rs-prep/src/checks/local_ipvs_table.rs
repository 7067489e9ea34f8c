//! Checks whether the local IPVS table of a real server intercepts packets that a director forwards to it.

use std::net::IpAddr;

use lvs_core::addr::{Endpoint, Family};
use lvs_core::ipvs::plan::{DaemonRole, Op};
use lvs_core::ipvs::table::{Forward, Server, ServiceEntry, ServiceKey};

use crate::cluster::expected::Expected;
use crate::cluster::role::SyncMode;
use crate::cluster::vip::Vip;
use crate::finding::Finding;
use crate::firewall::MarkRule;
use crate::host::HostState;
use crate::observe::Observed;
use crate::plan::up_steps;

const LOOP_DESCRIPTION: &str =
    "two directors that are each other's real servers forward its packets in a loop until the TTL expires";

/// The effect of a local IPVS service on a packet forwarded by a director.
#[derive(Clone, Copy)]
enum Interference {
    /// IPVS may forward the packet to another host.
    Forwarded,
    /// The service has no usable server, so IPVS replies with ICMP port unreachable (ip_vs_leave).
    Refused,
}

/// Reports local IPVS services and settings that interfere with VIP traffic. IPVS processes a packet before local
/// sockets do, even if another director has already scheduled it.
pub(super) fn findings(host: &HostState, expected: &Expected, observed: &Observed) -> Vec<Finding> {
    let has_backup_only = host.backup_only.is_some_and(|value| value != 0);
    if has_backup_only && always_syncs(expected, observed) {
        return expected.vips.first().map(|vip| forwarding_disabled(host, *vip)).into_iter().collect();
    }
    if has_backup_only && observed.sync_daemons.contains(&DaemonRole::Backup) {
        return Vec::new();
    }
    let is_forwarded_vip =
        |addr: IpAddr| expected.vips.iter().any(|v| v.addr == addr) && is_forwarded_here(host, addr);
    let services = observed.ipvs_table.services.iter();
    let harmful = services.filter_map(|(key, entry)| Some((key, interference(host, entry)?)));
    let found = harmful.flat_map(|(key, interference)| match *key {
        ServiceKey::Addr { vip, .. } if is_also_director(host, expected, vip.addr, interference) => {
            forwarding_loop(host, expected, observed, vip).into_iter().collect()
        }
        ServiceKey::Addr { vip, .. } if is_forwarded_vip(vip.addr) => {
            vec![by_address(key, vip, interference)]
        }
        ServiceKey::Addr { .. } => Vec::new(),
        ServiceKey::Mark { mark, family } => {
            let vips = expected
                .vips
                .iter()
                .map(|v| v.addr)
                .filter(|a| Family::of(*a) == family && is_forwarded_vip(*a));
            vips.filter_map(|vip| Some(by_mark(key, vip, marking(observed, vip, mark)?, interference)))
                .collect()
        }
    });
    found.collect()
}

/// Returns true if the backup sync daemon runs in every VRRP state. Without a configuration, this is assumed if both
/// sync daemons run.
fn always_syncs(expected: &Expected, observed: &Observed) -> bool {
    let both_run =
        [DaemonRole::Master, DaemonRole::Backup].iter().all(|role| observed.sync_daemons.contains(role));
    expected.sync_mode.map_or(both_run, |sync_mode| sync_mode == SyncMode::Always)
}

fn forwarding_disabled(host: &HostState, vip: Vip) -> Finding {
    let sentence = "this host's IPVS forwards nothing, so that only its own programs answer: lvs_sync_daemon without an \
                    instance receives connections all the time, and net.ipv4.vs.backup_only=1 switches IPVS off meanwhile";
    Finding::error("own-table", &vip, sentence.to_owned())
        .steps(up_steps::set_backup_only(host, SyncMode::Always))
}

/// Returns true if this host is both a real server for `vip` and a director with a running VRRP daemon.
fn is_also_director(host: &HostState, expected: &Expected, vip: IpAddr, interference: Interference) -> bool {
    let is_expected = expected.vips.iter().any(|expected| expected.addr == vip);
    is_expected
        && matches!(interference, Interference::Forwarded)
        && !host.director_daemons.is_empty()
        && host.has_on_non_arp_device(vip)
}

/// Reports a forwarding loop if `backup_only` is unset or the sync daemon that it depends on is not running.
fn forwarding_loop(
    host: &HostState,
    expected: &Expected,
    observed: &Observed,
    vip: Endpoint,
) -> Option<Finding> {
    let settings = up_steps::set_backup_only(host, SyncMode::AsBackup);
    let master = host.is_master_for(vip.addr, &expected.director_vips);
    // Both daemons run in active-active pairs, where tcpcheck watch --by-vip removes the peer's servers on the backup.
    if master
        && [DaemonRole::Master, DaemonRole::Backup].iter().all(|role| observed.sync_daemons.contains(role))
    {
        return None;
    }
    let finding = if master {
        let sentence = format!(
            "this host is master and real server of {vip}: as soon as it is backup, its own IPVS hands the master's packets \
             back to it, and many new connections fail"
        );
        Finding::warning("own-table", &vip, sentence)
    } else {
        let sentence = format!(
            "this host is backup and real server of {vip}, and its own IPVS hands the master's packets back to it: {LOOP_DESCRIPTION}"
        );
        Finding::error("own-table", &vip, sentence)
    };
    // A master runs only the sending daemon, and starts the receiving one when it becomes backup.
    let is_syncing = match master {
        true => !observed.sync_daemons.is_empty(),
        false => observed.sync_daemons.contains(&DaemonRole::Backup),
    };
    let complete = settings.is_empty() && is_syncing;
    let line = "on both directors: run vrrpd with --vip, or write in global_defs of a keepalived.conf: lvs_sync_daemon IFACE INSTANCE";
    let finding = finding.steps(settings);
    (!complete).then(|| if is_syncing { finding } else { finding.advice(line.to_owned()) })
}

fn by_address(key: &ServiceKey, vip: Endpoint, interference: Interference) -> Finding {
    if let Interference::Refused = interference {
        return refused(key, &vip, "");
    }
    let sentence = format!(
        "this host's own IPVS schedules {vip} again after the director that forwarded it: {LOOP_DESCRIPTION}; only the one that \
         holds the VIP may have the service, or both by a firewall mark that packets from the other one's MAC do not get"
    );
    Finding::error("own-table", &vip, sentence).command(delete(key))
}

fn by_mark(key: &ServiceKey, vip: IpAddr, marking: &MarkRule, interference: Interference) -> Finding {
    let (mark, rule) = (marking.mark, &marking.rule.text);
    if let Interference::Refused = interference {
        return refused(key, &vip, &format!(", by the firewall mark {mark} ({rule})"));
    }
    let sentence = format!(
        "this host's own IPVS schedules {vip} again, by the firewall mark {mark}, after the director that forwarded it: \
         {LOOP_DESCRIPTION}; packets from the other director's MAC must not get the mark: {rule}"
    );
    let mac_match = if rule.starts_with("-A ") { "-m mac ! --mac-source" } else { "ether saddr !=" };
    Finding::error("own-table", &vip, sentence)
        .advice(format!("add to the rule: {mac_match} MAC-OF-THE-OTHER-DIRECTOR"))
}

/// Reports an IPVS service without usable servers, which rejects connections before the local service sees them.
fn refused(key: &ServiceKey, vip: &impl ToString, how: &str) -> Finding {
    let sentence = format!(
        "this host's own IPVS refuses every new connection to {}{how}: its service has no server, or only those of weight \
         0, and it intercepts forwarded packets before any local service sees them",
        vip.to_string()
    );
    Finding::error("own-table", vip, sentence)
        .command(delete(key))
        .advice("or give the service a server with a weight above 0".to_owned())
}

fn delete(key: &ServiceKey) -> String {
    format!("ipvsctl {}", Op::DelService(*key))
}

/// Returns the rule that sets `mark` on all packets for `vip`. If any rule matches on a source MAC address, it is
/// assumed to exempt the other director, and `None` is returned.
fn marking(observed: &Observed, vip: IpAddr, mark: u32) -> Option<&MarkRule> {
    let rules = observed.rules.as_ref().filter(|rules| !rules.has_mac_match)?;
    rules.marks.iter().find(|marking| marking.mark == mark && marking.applies_to(vip) == Some(true))
}

/// Returns how a service interferes with forwarded packets, or `None` if it delivers all new connections locally.
fn interference(host: &HostState, entry: &ServiceEntry) -> Option<Interference> {
    let mut usable = entry.servers.iter().filter(|(_, server)| server.weight > 0).peekable();
    if usable.peek().is_none() {
        return Some(Interference::Refused);
    }
    // The kernel delivers locally to its own addresses, whatever the forwarding method.
    let is_local = |(at, server): (&Endpoint, &Server)| {
        server.forward == Forward::Local || host.addresses_of(at.addr).next().is_some()
    };
    (!usable.all(is_local)).then_some(Interference::Forwarded)
}

/// Returns true if the VIP is only on non-ARP devices, so its traffic must come from another director.
fn is_forwarded_here(host: &HostState, vip: IpAddr) -> bool {
    host.addresses_of(vip).next().is_some() && host.addresses_of(vip).all(|held| host.lacks_arp(&held.device))
}
