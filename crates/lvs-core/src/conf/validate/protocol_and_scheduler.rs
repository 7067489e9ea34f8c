//! Checks `protocol`, `ops`, `inhibit_on_failure` with UDP, and the scheduler of active-active directors.

use crate::conf::Place;
use crate::conf::findings::Findings;
use crate::conf::model::{Config, RealServer, Target, VirtualServer};
use crate::ipvs::table::{Protocol, ServiceFlags};

/// Warns if `protocol` is missing, or is set for a firewall mark.
pub(in crate::conf) fn check_protocol(findings: &mut Findings, vs: &VirtualServer, block: Place) {
    let is_fwmark = matches!(vs.target.value, Target::Mark(_));
    if is_fwmark && vs.protocol.is_written() {
        let message = "a firewall mark has no protocol; the line has no effect".to_owned();
        findings.warning("mark-protocol", vs.protocol.place, message).help("remove the line");
    }
    if !is_fwmark && !vs.protocol.is_written() {
        let message = "no protocol: UDP is used, as keepalived does".to_owned();
        findings.warning("no-protocol", block, message).help("add a line: protocol TCP");
    }
}

/// Restricts `ops` to UDP and firewall marks. The kernel accepts it for TCP, but would spread one connection over
/// several servers.
pub(in crate::conf) fn restrict_one_packet(findings: &mut Findings, vs: &mut VirtualServer) {
    let other = !matches!(vs.target.value, Target::Mark(_)) && vs.protocol.value != Protocol::Udp;
    if other && vs.flags.value.has(ServiceFlags::ONE_PACKET) {
        let message = "ops is for UDP; it is not used".to_owned();
        findings.warning("ops-protocol", vs.flags.place, message).help("remove the line");
        vs.flags.value = vs.flags.value.without(ServiceFlags::ONE_PACKET);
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
        let help = "remove inhibit_on_failure and set net.ipv4.vs.expire_nodest_conn to 1 (ipvsctl settings --fix --persist), \
                    or add ops to schedule each datagram separately";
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
