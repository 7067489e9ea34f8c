//! Reports the lasting differences that vrrpd has found between this director and the others.

use std::net::IpAddr;

use lvs_core::shell;
use lvs_protocol::checksums::Part;
use lvs_protocol::options_file::Daemon;
use lvs_protocol::vrrpd::Router;

use crate::diagnose::fixes;
use crate::evidence::Evidence;
use crate::report::Severity::Warning;
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    let Some(status) = evidence.daemons.vrrp.get() else { return };
    for other in status.directors.iter().flatten().filter(|other| other.has_lasting_difference()) {
        let cause =
            format!("director {} differs from this one in {}", other.address, other.describe_differences());
        let fix = if other.differences.contains(&Part::Vips) {
            fixes::edit_vrrp(evidence, "give each director the same VIPs; 'vrrpd status' lists them")
        } else if other.differences == [Part::CheckOptions] {
            align_options(evidence)
        } else {
            copy(evidence, other.address)
        };
        found.add(Warning, Code::DirectorsDiffer, other.address, &cause, &fix);
    }
}

/// Returns the command that makes the tables and the drains equal.
fn copy(evidence: &Evidence, other: IpAddr) -> String {
    let script = shell::path(evidence.scripts_dir.join("copy-director.sh"));
    match master_and_backup(evidence.daemons.instances(), other) {
        Some((from, to)) if from != other && evidence.has_empty_table() => {
            format!("{script} {to} {from}  # the table of this director is empty")
        }
        Some((from, to)) => format!("{script} {from} {to}  # swap them if the backup is right"),
        None => format!("{script} FROM TO  # FROM is the director that is right"),
    }
}

/// Returns the addresses of this director and `other` with the master first, if one is master and ssh can use both.
fn master_and_backup(instances: &[Router], other: IpAddr) -> Option<(IpAddr, IpAddr)> {
    let instance = instances.iter().filter(|i| i.source.is_some()).min_by_key(|i| i.source)?;
    let (own, master) = (instance.source?, instance.master?);
    let is_link_local = |address: &IpAddr| matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local());
    if [own, other].iter().any(is_link_local) {
        return None;
    }
    [(own, other), (other, own)].into_iter().find(|(from, _)| *from == master)
}

fn align_options(evidence: &Evidence) -> String {
    let change = "make TCPCHECK_OPTIONS equal; 'tcpcheck status --json' shows the check_options of each";
    fixes::edit_options(evidence, Daemon::Tcpcheck, change)
}
