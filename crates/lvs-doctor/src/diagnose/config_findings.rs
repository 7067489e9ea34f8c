//! Rates the findings of `tcpcheck check`.

use crate::evidence::Evidence;
use crate::report::Problems;
use crate::report::Severity::{Critical, Hint, Warning};

/// Reports the findings of `tcpcheck check` that affect a running cluster. The others are matters of style or hardening.
pub(super) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    for finding in &evidence.config_findings {
        let (severity, code) = match (finding.severity.as_str(), finding.code.as_str()) {
            ("error", _) => (Warning, "config-invalid"),
            ("warning", "firewall") => (Warning, "vrrp-firewall"),
            ("warning", code @ "ipvs-off") => (Critical, code),
            (
                "warning",
                code @ ("no-interface" | "no-program" | "no-protocol" | "strict-accept" | "strict-no-accept"),
            ) => (Warning, code),
            (_, code) => (Hint, code),
        };
        let place = format!("{}:{}", finding.file, finding.line);
        let check = format!("tcpcheck check {}", evidence.config_file);
        found.add(
            severity,
            code,
            &place,
            &format!("{place}: {}", finding.message),
            finding.help.as_ref().unwrap_or(&check),
        );
    }
}
