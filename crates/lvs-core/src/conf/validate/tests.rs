//! Validation tests by subject, and their shared helpers.

mod health_checks;
mod missing_programs;
mod virtual_servers;
mod vrrp_instances;

use crate::conf::{Env, Host, NoFiles, parse};

/// Returns the line, code and message of each finding. Notes are included only if `notes` is true.
fn reported(text: &str, host: Option<Host>, notes: bool) -> Vec<String> {
    let env = Env { host, ..Env::default() };
    let (_, findings) = parse("f", text.as_bytes(), &mut NoFiles, &env);
    let shown = findings.iter().filter(|d| notes || d.severity > crate::conf::Severity::Note);
    shown.map(|d| format!("{} {}: {}", d.line(), d.code, d.message)).collect()
}

fn instance(lines: &str) -> String {
    format!(
        "vrrp_instance V {{\ninterface eth0\nvirtual_router_id 5\npriority 9\nvirtual_ipaddress {{ 10.0.0.1 }}\n{lines}\n}}\n"
    )
}

/// Returns the line and code of each finding.
fn codes(text: &str) -> Vec<String> {
    let short = |line: &String| line.split(':').next().unwrap_or_default().to_owned();
    reported(text, None, true).iter().map(short).collect()
}
