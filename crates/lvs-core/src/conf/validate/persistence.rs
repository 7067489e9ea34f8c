//! Enables persistence where other settings require it, and notes its effect on firewall marks.

use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::{DEFAULT_PERSISTENCE_SECS, GroupEntry, Target, VirtualServer};

/// Enables persistence for an all-port service, as the kernel requires. `group` holds the entries of a group
/// target.
pub(in crate::conf) fn require_persistence_for_all_ports(
    findings: &mut Findings,
    vs: &mut VirtualServer,
    group: &[At<GroupEntry>],
) {
    let has_none = |entry: &At<GroupEntry>| matches!(entry.value, GroupEntry::Range { port: 0, .. });
    let is_all_ports =
        matches!(&vs.target.value, Target::Addr(e) if e.port == 0) || group.iter().any(has_none);
    if is_all_ports && vs.persistence.is_none() {
        let message = format!(
            "a service without a port needs persistence; persistence_timeout {DEFAULT_PERSISTENCE_SECS} is used"
        );
        findings.warning("no-port", vs.target.place, message).help("write the port, or persistence_timeout");
        vs.persistence = Some(At::assumed(DEFAULT_PERSISTENCE_SECS));
    }
}

/// Enables persistence if only `persistence_granularity` is set.
pub(in crate::conf) fn granularity_implies_persistence(findings: &mut Findings, vs: &mut VirtualServer) {
    if vs.granularity.is_written() && matches!(*vs.target, Target::Group(_)) {
        let message = "as in keepalived, the mask has no effect on the services of a virtual_server_group";
        let help = "write a virtual_server block for each service";
        findings.warning("no-effect", vs.granularity.place, message.to_owned()).help(help);
    }
    if vs.granularity.is_written() && vs.persistence.is_none() {
        let message = format!(
            "persistence_granularity without a timeout implies persistence_timeout {DEFAULT_PERSISTENCE_SECS}"
        );
        findings
            .note("persistence-implied", vs.granularity.place, message)
            .help("write persistence_timeout too");
        vs.persistence = Some(At::assumed(DEFAULT_PERSISTENCE_SECS));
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
