//! The conditions that the rules share.

use super::*;

pub(super) fn is_reload(step: &Step<'_>) -> bool {
    matches!(step.action, Action::Daemon(DaemonOp::Hup, ..))
}

pub(super) fn is_vip_address(d: &Difference) -> bool {
    d.key.topic == Topic::Address && is_vip(&d.key.subject)
}

/// Returns true if an address differs only in whether it is the primary one of its subnet.
pub(super) fn has_only_another_role(d: &Difference) -> bool {
    let without_role = |text: &str| text.replace(" secondary", "").replace("0x81", "0x80");
    without_role(&d.theirs) == without_role(&d.ours)
}

pub(super) fn is_kill(action: &Action, host: Node) -> bool {
    is_daemon_op(action, DaemonOp::Kill, host)
}

pub(super) fn is_daemon_op(action: &Action, op: DaemonOp, host: Node) -> bool {
    matches!(*action, Action::Daemon(other, director, _) if other == op && host == Node::Director(director))
}

pub(super) fn is_site_op(action: &Action, op: SiteOp, host: Node) -> bool {
    matches!(*action, Action::Site(other, director) if other == op && host == Node::Director(director))
}

pub(super) fn uses_vmac(step: &Step<'_>) -> bool {
    step.ours.state.keys().any(|key| key.topic == Topic::Interface && key.subject.starts_with("vrrp."))
}

pub(super) fn is_stop(step: &Step<'_>) -> bool {
    use SiteOp::{Abort, Orphan, Restart};
    matches!(step.action, Action::Daemon(DaemonOp::Stop, ..) | Action::Site(Restart | Orphan | Abort, _))
}

/// Returns true if the step can restart the tracked script.
pub(super) fn starts_a_script(step: &Step<'_>) -> bool {
    use DaemonOp::{Hup, Kill, Start};
    matches!(step.action, Action::Daemon(Start | Kill | Hup, ..) | Action::Site(SiteOp::Restart, _))
}

pub(super) fn spares_an_election(step: &Step<'_>) -> bool {
    use SiteOp::{DeleteRoutes, DeleteVip, Reapply};
    let is_repair = matches!(step.action, Action::Site(DeleteVip | DeleteRoutes | Reapply, _));
    let changes = |site: &Observation| {
        site.events
            .iter()
            .filter(|e| e.key.topic == Topic::Log && Some(e.key.host) == operated_host(step))
            .count()
    };
    (is_repair || is_reload(step)) && changes(step.ours) < changes(step.theirs)
}

pub(super) fn has_lost_hook(step: &Step<'_>) -> bool {
    is_missed_in_path(step, "hook-file") || step.settings.text("hook-file") == "no-interpreter"
}

/// Returns true if the script behind `setting` is in `PATH` and runs as another user than root, so that keepalived disables it.
pub(super) fn is_missed_in_path(step: &Step<'_>, setting: &str) -> bool {
    step.settings.text(setting) == "in-path" && step.settings.text("user") == "nobody"
}

/// Returns true if the host has the VIP of the instance with the routes and rules.
pub(super) fn is_master(site: &Observation, host: Node) -> bool {
    site.holders(&Instance::A.vip().to_string()).any(|holder| holder == host)
}

/// Returns those of a list of routes or rules that other programs have installed.
pub(super) fn foreign_part(list: &str) -> String {
    Vec::from_iter(list.split(", ").filter(|line| !line.contains("proto 18"))).join(", ")
}

pub(super) fn is_hook(d: &Difference) -> bool {
    d.key.topic == Topic::Script || (d.key.topic == Topic::Process && d.key.subject.ends_with("hook"))
}

/// Returns true if `theirs` lacks some of the events in `ours`, and has no others.
pub(super) fn is_only_shorter(theirs: &str, ours: &str) -> bool {
    theirs.split_terminator(", ").all(|event| theirs.matches(event).count() <= ours.matches(event).count())
}

/// Returns true if the target of the script behind `setting` was replaced after the host's last start.
pub(super) fn is_relinked(step: &Step<'_>, host: Node, setting: &str) -> bool {
    step.settings.text(setting) == "linked"
        && since_start(step, host).any(|action| is_site_op(action, SiteOp::Publish, host))
}

/// Returns the earlier actions that came after the host's last start.
pub(super) fn since_start<'a>(step: &Step<'a>, host: Node) -> impl Iterator<Item = &'a Action> {
    let is_start = move |action| {
        is_daemon_op(action, DaemonOp::Start, host) || is_site_op(action, SiteOp::Restart, host)
    };
    step.earlier.iter().rev().take_while(move |action| !is_start(action))
}

/// Returns true if the difference shows that keepalived no longer works on an interface that was created again.
pub(super) fn is_stuck_after_replug(step: &Step<'_>, d: &Difference) -> bool {
    let was_replugged = |host| {
        step.so_far().any(|action| matches!(*action, Action::Host(HostOp::Replug, director) if host == Node::Director(director)))
    };
    let may_preempt = match step.settings.text("start") {
        // Both override `nopreempt`.
        "owner" | "master" if d.key.host == Node::Director(Director::D1) => true,
        "delayed" => false,
        _ => !step.settings.is_on("nopreempt"),
    };
    let is_unserved = || step.theirs.holders(&d.key.subject).next().is_none();
    let is_preempted =
        || step.theirs.events.iter().any(|e| e.key == Topic::Move.key(d.key.host, &d.key.subject));
    match d.key.topic {
        Topic::Log if d.theirs.is_empty() => {
            let has_lost_master =
                matches!(step.action, Action::Daemon(DaemonOp::Kill, ..) | Action::Site(SiteOp::Restart, _));
            was_replugged(d.key.host) && has_lost_master && d.ours.starts_with("MASTER")
        }
        Topic::Log => {
            was_replugged(d.key.host)
                && d.theirs.ends_with("FAULT")
                && !d.ours.is_empty()
                && !d.ours.ends_with("FAULT")
        }
        Topic::Address if !is_vip(&d.key.subject) => false,
        Topic::Address if d.theirs.is_empty() => {
            let is_mute = d.key.subject == Instance::C.vip().to_string() && is_preempted();
            was_replugged(d.key.host) && (may_preempt || is_unserved() || is_mute)
        }
        Topic::Address if d.ours.is_empty() => {
            step.theirs.holders(&d.key.subject).count() > 1
                && step.theirs.holders(&d.key.subject).any(was_replugged)
        }
        _ => false,
    }
}

pub(super) fn is_lost_fifo(step: &Step<'_>, d: &Difference) -> bool {
    let is_lost = step.settings.text("user") == "unset" && step.settings.is_on("security");
    is_lost && (d.key.topic == Topic::Fifo || d.key.subject == "reader" || d.key.subject.ends_with(".fifo"))
}

/// Returns the director whose daemon, files or addresses the step has changed.
pub(super) fn operated_host(step: &Step<'_>) -> Option<Node> {
    let (Action::Daemon(_, director, _) | Action::Site(_, director)) = *step.action else { return None };
    Some(Node::Director(director))
}

pub(super) fn was_uninstalled(step: &Step<'_>, host: Node) -> bool {
    let installs =
        |a: &&Action| is_site_op(a, SiteOp::Uninstall, host) || is_site_op(a, SiteOp::Publish, host);
    step.so_far().filter(installs).last().is_some_and(|last| is_site_op(last, SiteOp::Uninstall, host))
}
