//! Rates the findings of `tcpcheck check`.

use lvs_core::conf::model::CheckKind;
use lvs_core::ipvs::table::Protocol;
use lvs_core::shell::{self, word};
use lvs_protocol::findings;
use lvs_protocol::tcpcheck::ServiceName;

use crate::diagnose::{fixes, vrrp};
use crate::evidence::{ConfigFinding, Evidence};
use crate::report::Severity::{self, Critical, Hint, Note, Warning};
use crate::report::{Code, Problems};

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    // An emptied rules file has been reported with the command that restores it.
    if evidence.config.has_no_saved_rules && found.has(&Code::ConfigChanged, "tcpcheck") {
        return;
    }
    for finding in evidence.config.findings.items() {
        let is_tolerated = evidence.daemons.deployment.compatibility().tolerates_errors()
            && matches!(finding.code, Code::MissingBrace | Code::ExtraBrace);
        let (severity, code) = match finding.severity {
            _ if is_tolerated => (Note, finding.code.clone()),
            findings::Severity::Error if evidence.daemons.running.is_empty() => {
                (Critical, Code::ConfigInvalid)
            }
            findings::Severity::Error => (Warning, Code::ConfigInvalid),
            findings::Severity::Warning if finding.code == Code::Firewall => (Warning, Code::VrrpFirewall),
            findings::Severity::Warning => (rate_warning(evidence, &finding.code), finding.code.clone()),
            _ => (Hint, finding.code.clone()),
        };
        add(evidence, severity, code, finding, found);
    }
    tcp_checks_of_udp_services(evidence, found);
}

/// Most warnings are matters of style or hardening, which do not affect a running cluster.
fn rate_warning(Evidence { config, daemons, .. }: &Evidence, code: &Code) -> Severity {
    use Code::*;
    match code {
        IpvsOff => Critical,
        NoInterface | NoProgram | NoProtocol | StrictAccept | StrictNoAccept | MixedFamilies => Warning,
        NoVip if config.summary.services.is_empty() && config.vips().next().is_none() => Warning,
        MasterNopreempt | MasterPreemptDelay if vrrp::has_preempted(config, daemons) => Warning,
        // The name keeps its last address until the next boot.
        NameNotResolved => Note,
        // These lines do not have the effect that the administrator intended.
        MasterNopreempt | MasterPreemptDelay | WeightNoFailover | UnknownName | UntrackedScript
        | WeightInGroup | NoVip | UnknownKeyword | UnknownOption | MisplacedKeyword | WrittenTwice
        | BadAddress | BadNumber | OutOfRange | IncludeMissing | MissingBrace | ExtraBrace => Note,
        _ => Hint,
    }
}

pub(in crate::diagnose) fn add(
    evidence: &Evidence,
    severity: Severity,
    code: Code,
    finding: &ConfigFinding,
    found: &mut Problems,
) {
    let ConfigFinding { file, line, message, help, .. } = finding;
    let reload = match finding.code {
        Code::NoProgram | Code::AuthHmac => fixes::and_reload(evidence),
        _ => fixes::and_apply(evidence),
    };
    let edit = match fixes::tested_edit(evidence, file) {
        Some(command) => command.to_owned(),
        None => format!("vi +{line} {}{reload}", word(file)),
    };
    let fix = match (&finding.unexecutable_script, help) {
        (Some(path), _) => format!("chmod +x {}{reload}", shell::path(path)),
        (_, Some(command)) if code == Code::VrrpFirewall => command.clone(),
        (_, Some(help)) => format!("{edit}  # {help}"),
        (_, None) => edit,
    };
    found.add(severity, code, format!("{file}:{line}"), &format!("{file}:{line}: {message}"), &fix);
}

/// Offers a cause for real servers that are down: their check connects to the TCP port of the same number. That is
/// correct for some services, such as DNS.
fn tcp_checks_of_udp_services(evidence: &Evidence, found: &mut Problems) {
    for service in evidence.config.virtual_servers().iter().filter(|s| *s.protocol == Protocol::Udp) {
        let name = ServiceName::of(service).to_string();
        let Some(status) = evidence.daemons.checked_services().iter().find(|s| s.name == name) else {
            continue;
        };
        let mut uses_tcp = false;
        for server in &service.real_servers {
            for check in &server.checks {
                uses_tcp |= is_tcp(&check.kind) && *check.probe.connect_to == *server.endpoint;
            }
        }
        if uses_tcp && status.servers.iter().all(|server| !server.up) {
            let cause = format!("{name} is a UDP service, but its health checks connect with TCP");
            let fix = fixes::edit(evidence, "give the checks a connect_port, or use UDP_CHECK or DNS_CHECK");
            found.add(Hint, Code::CheckProtocol, name, &cause, &fix);
        }
    }
}

pub(in crate::diagnose) fn is_tcp(check: &CheckKind) -> bool {
    matches!(check, CheckKind::Tcp | CheckKind::Http(_) | CheckKind::Ssl(_))
}
