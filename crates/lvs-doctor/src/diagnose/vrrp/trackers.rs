//! Diagnoses failed trackers: why an instance is in FAULT, or why a master keeps the VIP.
//!
//! A script's arguments may be passwords, so it is described by its name, its program and its place in the configuration.

use lvs_core::addr::Family;
use lvs_core::conf::model::Command;
use lvs_core::shell::word;
use lvs_protocol::sysctl_command::set_permanently;
use lvs_protocol::vrrpd::{Router, State, Tracker, TrackerKind, TrackerState};

use crate::diagnose::fixes;
use crate::evidence::{Configuration, Evidence};
use crate::floating::{self, DATABASE_PORTS, WEB_PORTS};
use crate::report::Severity::{Note, Warning};
use crate::report::{Code, Problems};

/// A shell exits with this or a higher status if a command could not run, or was killed.
const FIRST_SHELL_ERROR: i32 = 126;

pub(in crate::diagnose) fn diagnose(evidence: &Evidence, instance: &Router, found: &mut Problems) {
    let (name, config) = (&instance.name, &evidence.config);
    for tracker in &instance.tracked {
        unstartable_script(config, tracker, found);
    }

    let failed: Vec<_> = instance.failed_trackers().map(|tracker| describe(config, tracker)).collect();
    let what = failed.join(", ");
    let only_checks_fail = instance.failed_trackers().all(|tracker| tracker.kind == TrackerKind::Checks);
    let repair = match instance.failed_trackers().next() {
        Some(_) if only_checks_fail => {
            "tcpcheck status  # repair the real servers, their checks or the table".to_owned()
        }
        Some(tracker) if tracker.kind == TrackerKind::Interface => {
            fixes::dead_link(&evidence.network, &tracker.name).1
        }
        _ => "vrrpd status  # repair what the tracker tests, or the tracker itself".to_owned(),
    };

    match instance.state {
        State::Fault if failed.is_empty() => fault(evidence, instance, own_fault(evidence, instance), found),
        State::Released | State::Init => {}
        _ if failed.is_empty() => {}
        // vrrpd moves the VIP by itself if another director can serve, so a release would gain nothing.
        State::Master if only_checks_fail => {
            let cause = format!(
                "{name} keeps the VIP although no real server is known to be up: no other director has taken over"
            );
            found.add(Warning, Code::TrackerFailed, name, &cause, &repair);
        }
        State::Master => {
            let cause =
                format!("{name} keeps the VIP although {what} fails: {}", why_master(config, instance));
            let has_passed = instance.failed_trackers().any(|tracker| !tracker.never_passed);
            let fix = if has_passed { fixes::release(name, "repair this host") } else { repair };
            found.add(Warning, Code::TrackerFailed, name, &cause, &fix);
        }
        state if may_be_replica(evidence, instance) => {
            let cause = format!("{name} is in state {state}, and {what} fails, as it does on a replica");
            found.add(Note, Code::Replica, name, &cause, "no action, unless the script should pass here");
        }
        State::Fault => fault(evidence, instance, (format!("{what} fails"), repair), found),
        _ => {
            let cause = format!("{name} could take over at priority {}, but {what} fails", instance.priority);
            found.add(Warning, Code::TrackerFailed, name, &cause, &repair);
        }
    }
}

fn command_of<'a>(config: &'a Configuration, tracker: &Tracker) -> Option<&'a Command> {
    let mut scripts = config.model.get()?.scripts.iter();
    Some(&scripts.find(|script| tracker.kind == TrackerKind::Script && *script.name == tracker.name)?.command)
}

/// Describes a tracker: `script web (/etc/check.sh at keepalived.conf:3:12, as nobody: exit status 1)`.
fn describe(config: &Configuration, tracker: &Tracker) -> String {
    let mut details = String::new();
    if let Some((command, model)) = command_of(config, tracker).zip(config.model.get()) {
        details += &format!("{} at {}", command.name(), model.files.show(command.argv.place));
        // If the script does not start, the user's name may be an argument that lacks the quotes.
        let user = command.user.as_ref().or(model.global.script_user.as_ref());
        if let (Some(user), Some(_)) = (user, tracker.exit_status) {
            details += &format!(", as {}", user.value);
        }
        details += ": ";
    }
    details += &tracker.last_result.clone().unwrap_or(tracker.state.to_string());
    if tracker.never_passed {
        details += "; it has never passed";
    } else if tracker.state == TrackerState::Down && tracker.exit_status == Some(0) {
        details += "; rise requires more successes";
    }
    format!("{} {} ({details})", tracker.kind, tracker.name)
}

/// Reports a script that the running daemon does not start, unless the configuration's findings say why.
fn unstartable_script(config: &Configuration, tracker: &Tracker, found: &mut Problems) {
    let is_off = tracker.kind == TrackerKind::Script && tracker.state == TrackerState::Off;
    let is_explained = command_of(config, tracker).is_some_and(|command| config.rejection(command).is_some());
    if (is_off || tracker.not_started) && !is_explained {
        let state = if is_off { "is ignored until the next reload" } else { "cannot start" };
        let cause = format!("{} {state}", describe(config, tracker));
        found.add(Warning, Code::NoProgram, &tracker.name, &cause, "vrrpd reload  # once the script can run");
    }
}

fn why_master(config: &Configuration, instance: &Router) -> String {
    let obstacle = match config.instance(&instance.name) {
        _ if instance.priority == u8::MAX => return "priority 255 never changes".to_owned(),
        Some(config) if !*config.preempt => "which moves nothing with nopreempt",
        Some(config) if !config.preempt_delay.is_zero() => "and even a higher one waits for preempt_delay",
        _ => "and no running backup has a higher one (or that backup has nopreempt)",
    };
    format!("that only lowers its priority to {}, {obstacle}", instance.priority)
}

/// Returns true if the scripts of a standby may fail by design: its database runs but is not the primary, or a notify
/// script starts the service on the master only.
fn may_be_replica(evidence: &Evidence, instance: &Router) -> bool {
    let vips = floating::vips(evidence);
    let Some((vip, config)) = vips.iter().find(|(_, config)| *config.name == instance.name) else {
        return false;
    };
    let has_run = instance.failed_trackers().all(|t| matches!(t.exit_status, Some(..FIRST_SHELL_ERROR)));
    let has_other_fault = instance.faults.iter().any(|fault| *fault != TrackerKind::Script);
    if !has_run || has_other_fault || evidence.probes.has_finding(*vip, &Code::NoHolder) {
        return false;
    }
    let mut services = floating::services(evidence);
    services.retain(|listener| !listener.at.addr.is_loopback());
    if services.is_empty() {
        let may_start =
            evidence.config.notify_scripts().iter().any(|on| on.master.is_some() || on.any.is_some());
        return may_start && instance.state == State::Backup;
    }
    services.iter().any(|listener| DATABASE_PORTS.contains(&listener.at.port))
        || !*config.preempt && services.iter().all(|listener| !WEB_PORTS.contains(&listener.at.port))
}

/// Says why an instance is in FAULT although none of its trackers has failed, and returns the fix.
fn own_fault(evidence: &Evidence, instance: &Router) -> (String, String) {
    if instance.faults.contains(&TrackerKind::Link) {
        let (state, fix) = fixes::dead_link(&evidence.network, &instance.interface);
        (format!("{} {state}", instance.interface), fix)
    } else if instance.faults.contains(&TrackerKind::Source) {
        missing_source(evidence, instance)
    } else if instance.faults.contains(&TrackerKind::Peer) {
        (
            "it has no unicast peer".to_owned(),
            fixes::edit_vrrp_keyword(evidence, "add the other hosts to unicast_peer"),
        )
    } else if instance.faults.contains(&TrackerKind::Group) {
        ("another member of its sync group has failed".to_owned(), "vrrpd status".to_owned())
    } else {
        let kinds: Vec<_> = instance.faults.iter().map(|kind| kind.name()).collect();
        (kinds.join(", "), "vrrpd status".to_owned())
    }
}

fn missing_source(evidence: &Evidence, Router { name, interface, .. }: &Router) -> (String, String) {
    let network = &evidence.network;
    if let Some(master) = network.link_named(interface).and_then(|link| network.link(link.master?)) {
        let fix = fixes::change_interface(evidence, &master.name);
        (format!("{interface} has no address, because it is a port of {}", master.name), fix)
    } else if evidence.config.instance(name).is_some_and(|config| *config.family == Family::Inet6) {
        let fix = set_permanently(&format!("net/ipv6/conf/{interface}/disable_ipv6"), 0);
        (format!("{interface} has no link-local IPv6 address to send advertisements from"), fix)
    } else {
        let fix = format!("ip address add ADDRESS/LENGTH dev {}  # this host's own address", word(interface));
        (format!("{interface} has no address to send advertisements from"), fix)
    }
}

fn fault(evidence: &Evidence, instance: &Router, (why, fix): (String, String), found: &mut Problems) {
    let mut cause = format!("{} is in state FAULT: {why}", instance.name);
    // A router needs its VIPs on all networks or on none.
    let is_router = evidence.network.vips.values().any(|held| held.forwards);
    for other in evidence.daemons.instances() {
        if is_router && other.state == State::Master && other.interface != instance.interface {
            cause += &format!("; {} stays master, because no vrrp_sync_group joins the two", other.name);
            break;
        }
    }
    found.add(Warning, Code::VrrpFault, &instance.name, &cause, &fix);
    if instance.faults == [TrackerKind::Group] {
        found.blame_last_on(Code::VrrpFault);
    }
}
