//! Advice about virtual servers: quorum, persistence, UDP and schedulers.

use crate::conf::findings::Findings;
use crate::conf::model::{Config, RealServer, Target, VirtualServer};
use crate::ipvs::table::{Protocol, ServiceFlags};

fn total_weight(vs: &VirtualServer) -> u64 {
    vs.real_servers.iter().map(|rs| u64::from(rs.weight.value)).sum()
}

/// Warns if the total weight is below `quorum + hysteresis`, the level at which a lost quorum is regained.
pub(super) fn unreachable_quorum(vs: &VirtualServer, findings: &mut Findings) {
    let needed = u64::from(vs.quorum.value) + u64::from(vs.hysteresis.value);
    let sum = total_weight(vs);
    if vs.hysteresis.value > 0 && needed > sum {
        let message = format!(
            "once lost, the quorum is never regained: it requires a total weight of {needed}, but the real servers have only {sum}"
        );
        let help = match sum.saturating_sub(u64::from(vs.quorum.value)) {
            0 => "remove the line".to_owned(),
            most => format!("write hysteresis {most} or less"),
        };
        findings.warning("quorum-unreachable", vs.hysteresis.place, message).help(help);
    }
}

pub(super) fn fwmark_persistence(vs: &VirtualServer, findings: &mut Findings) {
    if let (Target::Mark(mark), Some(persistence)) = (&vs.target.value, &vs.persistence) {
        let message = format!(
            "persistence on firewall mark {mark} sends a client to the same real server on all marked ports"
        );
        let help =
            "this suits related services (FTP, or HTTP with HTTPS); otherwise use one mark per service";
        findings.note("mark-persistence", persistence.place, message).help(help);
    }
}

/// Warns about `inhibit_on_failure` with UDP: the kernel keeps a flow on its server while the client keeps sending,
/// even at weight 0.
pub(super) fn udp_inhibit(vs: &VirtualServer, findings: &mut Findings) {
    if *vs.protocol != Protocol::Udp || vs.flags.has(ServiceFlags::ONE_PACKET) {
        return;
    }
    let is_inhibited = |rs: &&RealServer| *rs.inhibit_on_failure && !rs.checks.is_empty();
    if let Some(rs) = vs.real_servers.iter().find(is_inhibited) {
        let message = "UDP clients that keep sending stay on a failed real server indefinitely, because it is not removed";
        let help = "remove inhibit_on_failure and set net.ipv4.vs.expire_nodest_conn to 1, or add ops to schedule each datagram separately";
        findings.warning("udp-inhibit", rs.inhibit_on_failure.place, message.to_owned()).help(help);
    }
}

/// Warns if active-active directors (a sync daemon without VRRP) use a scheduler without consistent hashing. Any
/// director may receive a client's next packet.
pub(super) fn active_active_scheduler(config: &Config, vs: &VirtualServer, findings: &mut Findings) {
    let is_active_active = config.instances.is_empty() && config.global.sync_daemon.is_some();
    if is_active_active && !vs.is_consistent() {
        let message = format!(
            "with {} each director may pick a different real server: new connections break when the routers switch directors",
            vs.scheduler.value
        );
        findings.warning("scheduler", vs.scheduler.place, message).help("write lb_algo mh");
    }
}
