//! Reports the lasting differences that vrrpd has found between this director and the others.

use std::net::IpAddr;

use lvs_protocol::checksums::Part;
use lvs_protocol::options_file::Daemon;

use crate::diagnose::fixes;
use crate::evidence::Evidence;
use crate::report::Severity::Warning;
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    let Some(status) = evidence.daemons.vrrp.get() else { return };
    for other in status.directors.iter().flatten().filter(|other| other.has_lasting_difference()) {
        let cause = format!(
            "director {} differs from this one in {}",
            other.address,
            status.describe_differences(other)
        );
        let fix = if other.differences.contains(&Part::Vips) {
            fixes::edit_vips(evidence, "give each director the same VIPs; 'vrrpd status' lists them")
        } else if other.differences == [Part::CheckOptions] {
            align_options(evidence)
        } else {
            show_difference(evidence, other.address, &other.differences)
        };
        found.add(Warning, Code::DirectorsDiffer, other.address, &cause, &fix);
    }
}

/// Returns the command that shows how the tables and the drains differ.
///
/// It offers no direction for a copy. A change begins on the backup and a drain on the master, so either may be right.
fn show_difference(evidence: &Evidence, other: IpAddr, differences: &[Part]) -> String {
    let is_link_local = matches!(other, IpAddr::V6(address) if address.is_unicast_link_local());
    let host = if is_link_local { "OTHER".to_owned() } else { other.to_string() };
    let files = if differences.contains(&Part::CheckOptions) { " both" } else { "" };
    let with =
        if fixes::edits_copies(evidence) { format!(" with lvs-apply --edit{files}") } else { String::new() };
    format!(
        "lvs-doctor compare <(lvs-doctor --json) <(ssh {host} lvs-doctor --json)  \
         # then finish the change{with}, or repeat the drain or resume"
    )
}

fn align_options(evidence: &Evidence) -> String {
    let change = "make TCPCHECK_OPTIONS equal; 'tcpcheck status --json' shows the check_options of each";
    fixes::edit_options(evidence, Daemon::Tcpcheck, change)
}
