//! Names an ipvsadm.service that would clear or replace the table of `tcpcheck watch --rules`.

use lvs_protocol::tcpcheck::ServiceName;

use crate::diagnose::fixes;
use crate::evidence::Evidence;
use crate::observe::ipvsadm_service::{DEFAULTS_FILE, IpvsadmService};
use crate::report::Severity::{Note, Warning};
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    let Some(service) = &evidence.ipvsadm_service else { return };

    let mut cause = "a restart of ipvsadm.service clears the IPVS table".to_owned();
    if service.saves_at_stop {
        cause += &format!(
            ", and each stop saves it to {}, which the next start loads in place of {}",
            service.file, evidence.config.file
        );
    } else if service.has_rules {
        cause += &format!(", and loads {} in place of {}", service.file, evidence.config.file);
    }

    // tcpcheck restores a table that stays empty.
    let loads_rules = service.has_rules || service.saves_at_stop;
    let severity = if service.is_in_use && loads_rules { Warning } else { Note };
    found.add(severity, Code::IpvsadmService, "ipvsadm.service", &cause, &fix(evidence, service));
}

/// The fix never stops the service, which would clear the table. It keeps what only that service sets up at a boot.
fn fix(evidence: &Evidence, service: &IpvsadmService) -> String {
    let summary = &evidence.config.summary;
    for name in service.services.iter().map(|key| ServiceName::Single(*key).to_string()) {
        let is_listed = evidence.ipvs.services().iter().any(|listed| listed.name() == name);
        if is_listed && !summary.services.contains_key(&name) {
            return fixes::edit(
                evidence,
                &format!("first add {name} from {}, then run lvs-doctor again", service.file),
            );
        }
    }

    // The unsaved changes may be services that only ipvsadm.service would load again.
    if evidence.config.has_unsaved_changes {
        return fixes::reconcile_rules(evidence);
    }

    if service.starts_sync_daemon && summary.sync.is_none() {
        return format!("sed -i '/AUTO=/s/true/false/' {DEFAULTS_FILE}  # it still starts its sync daemon");
    }
    "systemctl mask ipvsadm  # do not stop it, which would clear the table".to_owned()
}
