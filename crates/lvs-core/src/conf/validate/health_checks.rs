//! Checks for missing health checks, port 0, invalid regular expressions and undefined names, and notes detection times.

use std::collections::HashSet;
use std::time::Duration;

use crate::conf::RegexValidator;
use crate::conf::findings::Findings;
use crate::conf::model::{Check, CheckKind, Config, RealServer, VirtualServer};
use crate::conf::schema::block_names::{BFD, TRACK_FILE};
use crate::ipvs::table::Protocol;

pub(super) fn missing_health_check(vs: &VirtualServer, findings: &mut Findings) {
    for rs in vs.real_servers.iter().filter(|rs| rs.checks.is_empty()) {
        let message = format!(
            "real_server {} has no health check: it gets connections even when it is down",
            rs.endpoint.value
        );
        findings.warning("no-checker", rs.endpoint.place, message).help(suitable_checker(vs, rs));
    }
}

/// Returns advice on a health check that a healthy server of this service would pass.
fn suitable_checker(vs: &VirtualServer, rs: &RealServer) -> &'static str {
    match (*vs.protocol, rs.endpoint.port) {
        (Protocol::Udp, 53) => "add DNS_CHECK { }",
        (Protocol::Udp, 0) => {
            "add UDP_CHECK { connect_port PORT }, or a MISC_CHECK that sends a real request"
        }
        (Protocol::Udp, _) => "add UDP_CHECK { }, or a MISC_CHECK that sends a real request",
        (Protocol::Sctp, _) => "add PING_CHECK { }, or a MISC_CHECK that sends a real request",
        (_, 0) => "add TCP_CHECK { connect_port PORT }",
        _ => "add TCP_CHECK { }",
    }
}

/// Warns about health checks on port 0, the default for firewall mark and all-port services.
pub(super) fn port_zero_checks(vs: &VirtualServer, findings: &mut Findings) {
    for rs in &vs.real_servers {
        let uses_port_zero = |check: &&Check| match check.kind {
            CheckKind::Tcp
            | CheckKind::Http(_)
            | CheckKind::Ssl(_)
            | CheckKind::Udp(_)
            | CheckKind::Smtp(_)
            | CheckKind::Dns(_) => check.probe.connect_to.port == 0,
            _ => false,
        };
        if let Some(check) = rs.checks.iter().find(uses_port_zero) {
            let message = format!(
                "the health check connects to port 0 and always fails: real_server {} gets no connections",
                rs.endpoint.addr
            );
            findings.warning("check-port", check.place.place, message).help("add connect_port PORT");
        }
    }
}

pub(super) fn invalid_regexes(config: &Config, validate: RegexValidator, findings: &mut Findings) {
    let checks = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers).flat_map(|rs| &rs.checks);
    let urls = checks.filter_map(|check| match &check.kind {
        CheckKind::Http(http) | CheckKind::Ssl(http) => Some(&http.urls),
        _ => None,
    });
    for url in urls.flatten() {
        let (Some(regex), Err(why)) = (&url.regex, validate(url)) else { continue };
        let message = format!("regex '{}' is not used: {why}: only the status code is checked", regex.value);
        findings
            .warning("bad-regex", regex.place, message)
            .help("simplify the expression, or check the page with a MISC_CHECK");
    }
}

/// Limits the notes about check schedules, since a generated file may have many distinct ones.
const MAX_SCHEDULE_NOTES: usize = 20;

/// Adds one note per distinct check schedule, at the first check that uses it.
pub(super) fn note_detection_times(config: &Config, findings: &mut Findings) {
    let mut reported = HashSet::new();
    let servers = config.virtual_servers.iter().flat_map(|vs| &vs.real_servers);
    for check in servers.flat_map(|rs: &RealServer| &rs.checks) {
        let tcp = matches!(check.kind, CheckKind::Tcp | CheckKind::Http(_) | CheckKind::Ssl(_));
        if tcp
            && reported.len() < MAX_SCHEDULE_NOTES
            && reported.insert((
                check.interval.value,
                check.retry.value,
                check.retry_delay.value,
                check.probe.timeout.value,
            ))
        {
            findings.note("check-schedule", check.place.place, detection_times(check));
        }
    }
}

/// Describes how long a check takes to detect a failure and a recovery.
fn detection_times(c: &Check) -> String {
    let retries = c.retry.value;
    let refused = c.retry_delay.value.saturating_mul(retries);
    let unresponsive =
        refused.saturating_add(c.probe.timeout.value.saturating_mul(retries.saturating_add(1)));
    let seconds = |d: Duration| d.as_secs_f64();
    let range = |d: Duration| format!("{} to {} s", seconds(d), seconds(d.saturating_add(c.interval.value)));
    format!(
        "a server is marked down after {} if it refuses connections or {} if it does not respond, and up within {} s of recovering",
        range(refused),
        range(unresponsive),
        seconds(c.interval.value)
    )
}

/// Drops checks that refer to an undefined name, as keepalived does.
pub(super) fn drop_undefined_references(findings: &mut Findings, config: &mut Config) {
    let files: HashSet<&str> = config.track_files.iter().map(|f| f.name.as_str()).collect();
    let sessions: HashSet<&str> = config.bfd_sessions.iter().map(|b| b.name.as_str()).collect();
    let servers = config.virtual_servers.iter_mut().flat_map(|vs| &mut vs.real_servers);
    for server in servers {
        server.checks.retain(|check| {
            let (check, name, block, known) = match &check.kind {
                CheckKind::File(check) => ("FILE_CHECK", &check.file, TRACK_FILE, &files),
                CheckKind::Bfd(session) => ("BFD_CHECK", session, BFD, &sessions),
                _ => return true,
            };
            if known.contains(name.as_str()) {
                return true;
            }
            let message = format!("there is no valid {block} {}; the {check} is skipped", name.value);
            let near = crate::text::nearest(name, known.iter().copied());
            let help = near.map_or_else(
                || format!("add {block} {} {{ ... }}", name.value),
                |n| format!("did you mean '{n}'?"),
            );
            findings.warning("unknown-name", name.place, message).help(help);
            false
        });
    }
}
