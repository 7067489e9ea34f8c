//! Checks `quorum` and `hysteresis` against the weights of the real servers.

use crate::conf::findings::Findings;
use crate::conf::model::VirtualServer;

/// Caps the quorum at the total weight, as keepalived does, since a higher one could never be reached.
pub(in crate::conf) fn cap_quorum(findings: &mut Findings, vs: &mut VirtualServer) {
    let sum: u64 = vs.real_servers.iter().map(|r| u64::from(r.weight.value)).sum();
    let sum = u32::try_from(sum).unwrap_or(u32::MAX);
    if vs.quorum.value > sum.max(1) {
        let message = format!("quorum {} exceeds the total weight; {} is used", vs.quorum.value, sum.max(1));
        let help = format!("the weights of the real servers add up to {sum}");
        findings.warning("quorum-too-high", vs.quorum.place, message).help(help);
        vs.quorum.value = sum.max(1);
    }
    let max = vs.quorum.value - 1;
    if vs.hysteresis.value > max {
        let message =
            format!("hysteresis {} is not below quorum {}; {max} is used", *vs.hysteresis, *vs.quorum);
        let help = format!("write hysteresis {max}, or a larger quorum");
        findings.warning("hysteresis-too-high", vs.hysteresis.place, message).help(help);
        vs.hysteresis.value = max;
    }
}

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
