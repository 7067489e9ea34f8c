//! The output of `tcpcheck status` for pipes and scripts, and the state labels that the terminal output shares.

use std::fmt::Write;

use lvs_core::text::pluralize;
use lvs_protocol::safeguards;
use lvs_protocol::tcpcheck::{Server, SilentVip, Status};

/// Formats the status with one line per server. Scripts rely on the positions of the columns.
pub(crate) fn render(status: &Status) -> String {
    let mut out = String::new();
    for service in &status.services {
        let quorum = if service.quorum { "" } else { "  QUORUM LOST" };
        let sorry = if service.sorry { ", the sorry server serves" } else { "" };
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{}{quorum}{sorry}", service.name);
        service.servers.iter().for_each(|s| line(&mut out, s));
        for rule in &service.by_hand {
            let _ = writeln!(out, "  by hand: {rule}");
        }
    }
    out + &remarks(status) + &safeguards::describe(&status.safeguards)
}

/// Returns a remark for each unreachable VIP, service that fails open, disabled or unused check and failed notify script, and
/// for unsaved changes.
pub(super) fn remarks(status: &Status) -> String {
    let mut out = silent_vips(status);
    for service in status.services.iter().filter(|service| service.vip_unreachable) {
        let _ = writeln!(
            out,
            "the real servers of {} no longer respond at the VIP, so clients may fail: run 'rs-prep check' on them; \
             if a new firewall rule blocks only this director, a restart of tcpcheck clears this message",
            service.name
        );
    }
    for service in &status.services {
        if let Some(symptom) = service.fail_open {
            let _ = writeln!(out, "{}: {}", service.name, symptom.explain());
        }
    }
    for service in &status.services {
        if service.servers.iter().flat_map(|server| &server.checks).any(|check| check.is_expired) {
            let _ = writeln!(
                out,
                "{}: no real server has a valid certificate, so the expired ones stay; renew them",
                service.name
            );
        }
    }
    for why in &status.disabled_checks {
        let _ = writeln!(out, "MISC_CHECK disabled: {why}");
    }
    for unused in &status.unused_checks {
        let _ = writeln!(out, "{unused}");
    }
    if let Some(count @ 1..) = status.unsaved_changes {
        let changes = pluralize(count, "unsaved change");
        let _ = writeln!(out, "{changes}, which a reboot loses; save the table with 'ipvsctl save'");
    }
    out + &status.notify.to_string()
}

/// Names the servers that may lack each VIP. The remedy has its own line, so that a terminal does not wrap the command.
fn silent_vips(status: &Status) -> String {
    let servers = status.services.iter().flat_map(|service| &service.servers);
    let silent: Vec<_> = SilentVip::among(servers).into_iter().collect();
    let mut out = String::new();
    for group in silent.chunk_by(|a, b| a.remedy() == b.remedy()) {
        let names: Vec<_> = group.iter().map(|silent| silent.server.to_string()).collect();
        let _ = writeln!(out, "{}\n{}", group[0].cause(names.join(", ")), group[0].remedy());
    }
    out
}

/// Returns the label of the state column.
pub(crate) fn state(server: &Server) -> &'static str {
    match (server.up, server.drained, server.kept) {
        (true, true, _) if server.removed => "out",
        (true, true, _) => "drained",
        (true, false, _) if server.suspected.is_some() => "SUSPECT",
        (true, false, _) => "up",
        (false, false, true) => "KEPT",
        (false, true, _) if server.removed => "DOWN, out",
        (false, true, true) => "KEPT, drained",
        (false, false, false) => "DOWN",
        (false, true, false) => "DOWN, drained",
    }
}

/// Returns how long the server has been in its state. For a drained server that is up, this is the time since the drain.
pub(super) fn seconds_in_state(server: &Server) -> f64 {
    server.drained_for.filter(|_| server.up).unwrap_or(server.since)
}

fn line(out: &mut String, s: &Server) {
    let (state, since) = (state(s), seconds_in_state(s));
    let _ = write!(out, "  {:<24} {state:<8} weight {:<5} for {:<8}", s.address, s.weight, span(since));
    if s.checks.is_empty() {
        out.push_str("  unchecked");
    }
    for c in &s.checks {
        let last = match (&c.reason, c.latency_ms) {
            (Some(reason), _) => reason.clone(),
            (None, Some(ms)) => format!("{ms:.3} ms"),
            (None, None) => "not tried yet".to_owned(),
        };
        let _ = write!(out, "  {} of {} passed, last: {last}", c.passed, c.passed + c.failed);
        if let Some(rest) = c.held_down {
            let _ = write!(out, ", held down for {rest} s more");
        }
        if s.checks.len() > 1 {
            let _ = write!(out, " ({})", c.what);
        }
    }
    if let Some(why) = &s.suspected {
        let _ = write!(out, "  suspected: {why}");
    }
    if let Some(outage) = s.died.as_ref().filter(|_| s.up) {
        let _ = write!(out, "  last failed {} ago: {}", span(outage.since), outage.reason);
    }
    let _ = writeln!(out);
}

/// Formats seconds in the largest unit that fits: `3s`, `12m`, `5h`, `9d`.
pub(super) fn span(seconds: f64) -> String {
    match seconds {
        s if s < 60.0 => format!("{s:.0}s"),
        s if s < 3600.0 => format!("{:.0}m", (s / 60.0).floor()),
        s if s < 86_400.0 => format!("{:.0}h", (s / 3600.0).floor()),
        s => format!("{:.0}d", (s / 86_400.0).floor()),
    }
}
