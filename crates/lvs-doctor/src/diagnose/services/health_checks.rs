//! Diagnoses the real servers and quorums from `tcpcheck status`.

use lvs_core::addr::Endpoint;
use lvs_core::conf::model::CheckKind;
use lvs_core::shell::word;
use lvs_protocol::options_file::Daemon;
use lvs_protocol::tcpcheck::{SilentVip, Symptom};

use crate::diagnose::fixes;
use crate::diagnose::host::config_findings;
use crate::evidence::{CheckedServer, CheckedService, ConfigFinding, Configuration, Evidence};
use crate::observe::requests::Answer;
use crate::report::Severity::{Critical, Note, Warning};
use crate::report::{Code, Problems, Scope, Subject};

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, found: &mut Problems) {
    if evidence.config.has_unsaved_changes {
        let file = &evidence.config.file;
        let cause = format!("the table has changes that are not in {file}, so a reboot loses them");
        found.add(Note, Code::UnsavedChanges, file, &cause, &fixes::reconcile_rules(evidence));
    }
    for (service, server) in &evidence.config.unsaved_zero_weights {
        let file = &evidence.config.file;
        let cause = format!("{server} gets no clients of {service}: a command has set its weight to 0");
        let fix = format!("ipvsctl diff {}  # shows the command that restores its weight", word(file));
        found.add(Note, Code::ZeroWeight, server, &cause, &fix);
    }
    for unused in evidence.daemons.checks.get().iter().flat_map(|status| &status.unused_checks) {
        let fix = fixes::edit_options(evidence, Daemon::Tcpcheck, &unused.remedy());
        found.add(Warning, Code::CheckWithoutService, &unused.check, &unused.cause(), &fix);
    }
    for service in evidence.daemons.checked_services() {
        if !service.quorum {
            lost_quorum(evidence, service, found);
        }
        fail_open(evidence, service, found);
        for server in &service.servers {
            real_server(evidence, service, server, found);
            ineffective_checks(&evidence.config, server, found);
        }
        for rule in &service.by_hand {
            // A `quorum_up` script may have edited the service, and would do so again after a reboot.
            let has_script = evidence.config.virtual_servers().iter().any(|s| s.quorum_up.is_some());
            let severity = if has_script && rule.starts_with("-E") { Note } else { Warning };
            let cause = format!("{} was changed by hand: {rule}", service.name);
            let fix = fixes::edit(evidence, "make the same change there");
            found.add(severity, Code::ChangedByHand, &service.name, &cause, &fix);
        }
    }
}

fn lost_quorum(evidence: &Evidence, service: &CheckedService, found: &mut Problems) {
    let CheckedService { name, servers, .. } = service;
    let up = servers.iter().filter(|server| server.up).count();
    let mut cause = format!("{name} has lost its quorum with {up} of {} real servers up", servers.len());
    if service.sorry {
        cause += ", so the sorry server answers";
    }
    // If drains alone empty the service, the check of the table reports that.
    if let Some(dead) = servers.iter().find(|server| !server.up) {
        cause += &format!("; {}: {}", dead.address, failure_reason(evidence, dead));
        found.add(Critical, Code::QuorumLost, name, &cause, &format!("tcpcheck explain {}", dead.address));
        if !service.sorry && servers.iter().any(|server| server.kept) {
            found.set_last_effect(
                "clients go to a real server that is down, and fail unless its check is wrong",
            );
        }
    } else if service.sorry {
        found.add(Critical, Code::QuorumLost, name, &cause, &resume_command(servers));
    }
}

/// Reports the servers that `--fail-open` keeps as one problem, or names the option where it would spread the load.
fn fail_open(evidence: &Evidence, service: &CheckedService, found: &mut Problems) {
    let name = &service.name;
    let Some(kept) = service.servers.iter().find(|server| server.kept && !server.drained) else { return };
    if let Some(symptom) = service.fail_open {
        let cause = format!("{name}: {}", symptom.explain());
        let mut fix = format!("tcpcheck explain {}", kept.address);
        // The checks cannot distinguish a hung server from a busy one, whose removal would overload the others.
        if symptom == Symptom::Slow {
            fix += "  # if a server is hung rather than busy, remove it with tcpcheck drain --now";
        }
        found.add(Critical, Code::ServerKept, name, &cause, &fix);
        found.set_last_effect(match symptom {
            Symptom::Slow => "clients wait longer, and fail if they give up first",
            Symptom::Error => "clients fail, unless only the health page does",
        });
        limit_last_to(evidence, service, found);
    }
    if let Some(count) = service.fail_open_would_keep {
        let cause = format!(
            "{} gets all clients of {name}, although {count} real servers respond; --fail-open would use them all",
            kept.address
        );
        let fix =
            fixes::edit_options(evidence, Daemon::Tcpcheck, "add --fail-open, unless they fail on purpose");
        found.add(Note, Code::FailOpen, name, &cause, &fix);
    }
}

/// Records that the latest problem affects only this service.
fn limit_last_to(evidence: &Evidence, service: &CheckedService, found: &mut Problems) {
    // The services of a virtual server group have other names in the table.
    if evidence.ipvs.services().iter().any(|listed| listed.name() == service.name) {
        found.set_last_scope(Scope::Service(service.name.clone()));
    }
}

/// Returns the command that ends the drains among `servers`, or that shows their state if there are none.
pub(super) fn resume_command(servers: &[CheckedServer]) -> String {
    let (mut ports, mut hosts) = (String::new(), String::new());
    for server in servers.iter().filter(|server| server.drained) {
        let Ok(Endpoint { addr, .. }) = server.address.parse() else { continue };
        ports += &format!(" {}", word(&server.address));
        hosts += &format!(" {addr}");
    }
    if ports.is_empty() {
        return "tcpcheck status".to_owned();
    }
    // The status does not say whether the port or its whole host was drained.
    format!("tcpcheck resume{ports} || tcpcheck resume{hosts}")
}

fn real_server(evidence: &Evidence, service: &CheckedService, server: &CheckedServer, found: &mut Problems) {
    let (address, reason) = (&server.address, failure_reason(evidence, server));
    let (severity, code, state) = match &server.suspected {
        _ if server.drained => (Note, Code::Drained, "is drained".to_owned()),
        _ if server.kept && service.fail_open.is_some() => return,
        _ if !server.up && server.kept => {
            (Critical, Code::ServerKept, format!("is down but still gets clients: {reason}"))
        }
        _ if !server.up => (Warning, Code::ServerDown, format!("is down: {reason}")),
        Some(why) => {
            // A working server can have one slow check.
            let severity = if server.overdue { Note } else { Warning };
            (severity, Code::ServerSuspected, format!("gets no new clients: {why}"))
        }
        None => return,
    };
    let is_symptom = code == Code::ServerDown && !service.quorum;
    let fix = if server.drained {
        resume_command(std::slice::from_ref(server)) + "  # once its maintenance is over"
    } else if let Some(silent) = silent_vip(evidence, server) {
        format!("tcpcheck explain {address}  # {}", silent.remedy())
    } else {
        format!("tcpcheck explain {address}")
    };
    found.add(severity, code, address, &format!("real server {address} {state}"), &fix);
    if server.kept {
        limit_last_to(evidence, service, found);
    }
    if is_symptom {
        found.blame_last_on(Code::QuorumLost);
    }
}

/// Reports the check scripts whose failure the running daemon ignores, unless the configuration's findings do.
fn ineffective_checks(config: &Configuration, server: &CheckedServer, found: &mut Problems) {
    let address = &server.address;
    for check in &server.checks {
        let (what, fix) = if check.never_passed {
            ("has never passed, so it is ignored", format!("tcpcheck explain {address}"))
        } else if check.not_started && rejected_check(config, &Subject::of(address)).is_none() {
            ("cannot start", "tcpcheck reload  # once the script can run".to_owned())
        } else {
            continue;
        };
        let reason = check.reason.as_deref().unwrap_or("it is disabled");
        let cause = format!("a MISC_CHECK of {address} {what}: {reason}");
        found.add(Warning, Code::NoProgram, address, &cause, &fix);
    }
}

/// Returns the finding that says why a check script of a real server cannot run.
pub(super) fn rejected_check<'a>(config: &'a Configuration, server: &Subject) -> Option<&'a ConfigFinding> {
    config.checks_of(server).iter().find_map(|check| match &check.kind {
        CheckKind::Misc(misc) => config.rejection(&misc.command),
        _ => None,
    })
}

/// Returns true if a real server is known to have no check. Only the daemon knows those that its options define.
pub(super) fn is_unchecked(evidence: &Evidence, server: &Subject) -> bool {
    let mut with_checks = evidence
        .daemons
        .checked_servers()
        .filter(|checked| checked.checks.iter().any(|check| !check.is_host_only));
    evidence.config.is_file_read
        && evidence.config.checks_of(server).is_empty()
        && !with_checks.any(|checked| checked.address.parse().is_ok_and(|at| server.is_server(at)))
}

/// Returns the address and port that the checks of a real server connect to, if none tests the server's own.
pub(super) fn other_target(config: &Configuration, server: &Subject) -> Option<Endpoint> {
    let checks = config.checks_of(server);
    if checks.iter().any(|c| !config_findings::is_tcp(&c.kind) || server.is_server(*c.probe.connect_to)) {
        return None;
    }
    Some(*checks.first()?.probe.connect_to)
}

fn failure_reason(evidence: &Evidence, server: &CheckedServer) -> String {
    let reason = server.checks.iter().find_map(|check| check.reason.as_deref());
    let reason = reason.or(server.died.as_ref().map(|died| &*died.reason)).unwrap_or("not checked yet");
    if let Some(silent) = silent_vip(evidence, server) {
        return format!("{reason}; it responds at its own address, so {}", silent.cause("it"));
    }
    match explain_answer(evidence, server) {
        Some(more) => format!("{reason}; {more}"),
        None => reason.to_owned(),
    }
}

/// Returns the VIP at which the check of a server times out, if its own address has accepted a connection in this run.
pub(super) fn silent_vip(evidence: &Evidence, server: &CheckedServer) -> Option<SilentVip> {
    let at: Endpoint = server.address.parse().ok()?;
    // If another check fails too, the VIP alone does not explain why the server is down.
    let failed = server.checks.iter().filter(|check| check.reason.is_some()).count();
    let mut silent = SilentVip::among([server]);
    if failed != silent.len() || !matches!(evidence.probes.answers.get(&at), Some(Answer::Accepted)) {
        return None;
    }
    silent.pop_first()
}

/// Returns another port of the server at `at` whose check has failed. Only the daemon knows the checks of its options.
fn failed_port(server: &CheckedServer, at: Endpoint) -> Option<Endpoint> {
    let failed = server.checks.iter().find(|check| check.reason.is_some())?;
    let mut targets = failed.what.split(' ').filter_map(|word| word.parse::<Endpoint>().ok());
    targets.find(|to| to.addr == at.addr && to.port != at.port)
}

/// Returns what a SYN for the port of a failed server adds to the check's own reason.
fn explain_answer(evidence: &Evidence, server: &CheckedServer) -> Option<String> {
    let at @ Endpoint { addr, port } = server.address.parse().ok()?;
    Some(match (evidence.probes.answers.get(&at)?, evidence.probes.sources.get(&addr)) {
        (Answer::Accepted, _) => {
            match other_target(&evidence.config, &Subject::of(at)).or(failed_port(server, at)) {
                Some(to) => format!("port {port} accepts connections, but the check connects to {to}"),
                None => format!("port {port} is open, so the application fails, or the check may be wrong"),
            }
        }
        (Answer::Silent, Some(vip)) if evidence.balanced_vips().contains(vip) => {
            format!("the checks leave from the VIP {vip}, to which a server that has it too cannot reply")
        }
        (Answer::Silent, _) => match evidence.probes.is_resolved(addr) {
            Some(true) => {
                format!("the host answers ARP or NDP, so a firewall, NAT rule or route may block port {port}")
            }
            Some(false) => "the host does not answer ARP or NDP".to_owned(),
            None => format!("port {port} does not respond: the host is down, or its packets are dropped"),
        },
        (Answer::Refused, _) if evidence.network.has(addr) => {
            let other =
                evidence.sockets.get()?.listeners.iter().find(|l| l.at.port == port && !l.covers(addr))?;
            format!("{} listens on {} only", other.program(), other.at)
        }
        _ => return None,
    })
}
