//! The list of intended differences from keepalived. doc/differences.md prints it.
//!
//! An entry must say why no site is worse off, and must cover no more than it says.

use super::{Difference, Step, Topic};
use crate::storm::plan::{Action, DaemonOp, Layout, SiteOp};

/// A difference that leaves no site worse off.
pub struct Intended {
    /// What lvs-tools does differently.
    pub behavior: &'static str,
    /// Why that is never worse.
    pub reason: &'static str,
    /// True if the two sites are in different states from then on, so that the comparison ends.
    pub(super) diverges: bool,
    pub(super) covers: fn(&Step<'_>, &Difference) -> bool,
}

/// Every difference that the comparison accepts.
pub const INTENDED: &[Intended] = &[
    Intended {
        behavior: "Keeps connections open in more failovers.",
        reason: "keepalived resets them or lets them hang.",
        diverges: false,
        covers: |_, d| d.key.topic == Topic::Connection && d.ours == "kept",
    },
    Intended {
        behavior: "A master with load-balanced connections keeps its VIPs and its table during a stop until its successor has taken over.",
        reason: "It serves clients meanwhile, and hands their connections over.",
        diverges: false,
        covers: |step, d| {
            let waits = ["move", "exit", "script shutdown", "script RS", "script VS", "fifo RS", "fifo VS"];
            let is_later = matches!(d.key.topic, Topic::Order | Topic::Delay)
                && waits.iter().any(|kind| d.key.subject.starts_with(kind));
            is_later && is_stop(step) && step.settings.layout() != Layout::Vrrp
        },
    },
    Intended {
        behavior: "Restores a deleted VIP or route, and applies a reload, without an election.",
        reason: "The master keeps serving, where keepalived drops its VIPs for up to 4 s.",
        diverges: false,
        covers: |step, d| spares_an_election(step) && d.key.topic.is_event(),
    },
    Intended {
        behavior: "With `nopreempt` or `preempt_delay`, the master then also stays the same.",
        reason: "The site asked for as few failovers as possible.",
        diverges: true,
        covers: |step, d| spares_an_election(step) && d.key.topic == Topic::Client && step.ours.serves_all(),
    },
    Intended {
        behavior: "When a reload changes a VIP's prefix or interface, adds the new address before it removes the old one.",
        reason: "The VIP is never absent.",
        diverges: false,
        covers: |step, d| is_reload(step) && d.is(Topic::Move, "removed, added", ""),
    },
    Intended {
        behavior: "Applies a changed `label` when it next adds the VIP.",
        reason: "Linux cannot relabel an address, so keepalived removes the VIP for a moment. No traffic depends on a label.",
        diverges: false,
        covers: |step, d| {
            let unlabeled = |text: &str| text.replace(":A\"", "\"").replace(":B\"", "\"");
            let has_changed =
                step.earlier.iter().any(|a| matches!(a, Action::Set(setting) if setting.name() == "vip"));
            has_changed && d.key.topic == Topic::Address && unlabeled(&d.theirs) == unlabeled(&d.ours)
        },
    },
    Intended {
        behavior: "`keepalived -t` passes a file for which the original only has advice, for example on script security.",
        reason: "Both programs serve that file.",
        diverges: false,
        covers: |step, d| d.is(Topic::Exit, "refused", "accepted") && step.settings.text("typo") == "none",
    },
    Intended {
        behavior: "Keeps running if `startup_script` or `shutdown_script` is unusable at a reload.",
        reason: "keepalived exits, and the host no longer serves.",
        diverges: true,
        covers: |step, d| {
            is_reload(step) && d.is(Topic::Exit, "status 0", "") && step.settings.is_on("lifecycle")
        },
    },
    Intended {
        behavior: "Sets other sysctls for a VMAC, and restores the parent's `arp_ignore` at a stop.",
        reason: "Each interface still answers ARP only for its own addresses, and the VMAC ignores router advertisements.",
        diverges: false,
        covers: |step, d| {
            let is_vmac = |name| d.key.subject.contains("/vrrp.") && d.key.subject.ends_with(name);
            let is_parent = |name| d.key.subject == format!("ipv4/conf/ens192/{name}");
            let is_unset = ["accept_local", "promote_secondaries", "disable_ipv6"].into_iter().any(is_vmac)
                || ["arp_filter", "arp_ignore"].into_iter().any(is_parent);
            (is_unset && d.is(Topic::Sysctl, "1", "0"))
                || (d.key.subject.ends_with("arp_ignore") && uses_vmac(step) && d.is(Topic::Sysctl, "0", "1"))
        },
    },
    Intended {
        behavior: "Removes its VMACs sooner during a stop.",
        reason: "keepalived leaves them behind if its container ends within a second.",
        diverges: false,
        covers: |step, d| {
            let is_vmac =
                matches!(d.key.topic, Topic::Interface | Topic::Sysctl) && d.key.subject.contains("vrrp.");
            is_vmac && d.ours.is_empty() && matches!(step.action, Action::Site(SiteOp::Abort, _))
        },
    },
    Intended {
        behavior: "An IPv6 VMAC gets no copy of its parent's link-local address.",
        reason: "The parent still has it, and advertisements have the same source.",
        diverges: false,
        covers: |_, d| {
            let is_link_local = d.key.subject.starts_with("fe80::aff:") || d.key.subject == "fe80::/64";
            is_link_local && d.theirs.contains("vrrp.53") && !d.ours.contains("vrrp.53")
        },
    },
    Intended {
        behavior: "Reports the lowered priority until the first result of a script with `init_fail` and a weight.",
        reason: "That is what `init_fail` asks for. The state is the same.",
        diverges: false,
        covers: |step, d| {
            let is_initial = [&d.key.subject, &d.ours].iter().any(|text| text.contains("BACKUP"));
            let starts_low = step.settings.is_on("init-fail") && step.settings.text("track") == "weight";
            starts_low
                && is_initial
                && starts_a_script(step)
                && matches!(d.key.topic, Topic::Script | Topic::Fifo)
        },
    },
    Intended {
        behavior: "Runs scripts and FIFOs that keepalived cannot set up: a notify script without `#!`, one that is found through \
                   `PATH` for another user, and a FIFO if `keepalived_script` does not exist.",
        reason: "The configuration asks for them, and they run with no more privileges than it grants.",
        diverges: false,
        covers: |step, d| d.theirs.is_empty() && (is_lost_hook(step, d) || is_lost_fifo(step, d)),
    },
    Intended {
        behavior: "Lets a FIFO's reader take the last line during a stop.",
        reason: "keepalived kills the reader first.",
        diverges: false,
        covers: |step, d| {
            let has_last_line = d.key.topic == Topic::Fifo
                && d.ours
                    .strip_prefix(&d.theirs)
                    .is_some_and(|rest| rest.trim_start_matches(", ").starts_with("STOP"));
            is_stop(step) && has_last_line
        },
    },
    Intended {
        behavior: "A director that is also a real server keeps its receiving sync daemon after a stop.",
        reason: "`backup_only` needs it to prevent forwarding loops.",
        diverges: false,
        covers: |step, d| {
            let is_receiver = d.key.subject == "sync" && d.theirs.is_empty() && !d.ours.contains("Master");
            is_receiver && step.settings.layout() == Layout::Local
        },
    },
    Intended {
        behavior: "Leaves its children's pid files if the parent is killed.",
        reason: "The parent's pid file is then stale under keepalived too. The next start needs them to wait for the old children.",
        diverges: false,
        covers: |step, d| {
            let has_parent_file = step
                .theirs
                .state
                .keys()
                .any(|key| key.host == d.key.host && key.subject.ends_with("keepalived.pid"));
            let mut so_far = step.earlier.iter().chain([step.action]);
            let was_killed = so_far.any(|action| matches!(action, Action::Site(SiteOp::Orphan, _)));
            d.key.topic == Topic::File
                && d.key.subject.ends_with(".pid")
                && d.theirs.is_empty()
                && was_killed
                && has_parent_file
        },
    },
];

fn is_reload(step: &Step<'_>) -> bool {
    matches!(step.action, Action::Daemon(DaemonOp::Hup, ..))
}

fn uses_vmac(step: &Step<'_>) -> bool {
    step.ours.state.keys().any(|key| key.topic == Topic::Interface && key.subject.starts_with("vrrp."))
}

fn is_stop(step: &Step<'_>) -> bool {
    use SiteOp::{Abort, Orphan, Restart};
    matches!(step.action, Action::Daemon(DaemonOp::Stop, ..) | Action::Site(Restart | Orphan | Abort, _))
}

/// Returns true if the step can start the tracked script anew.
fn starts_a_script(step: &Step<'_>) -> bool {
    use DaemonOp::{Hup, Kill, Start};
    matches!(step.action, Action::Daemon(Start | Kill | Hup, ..) | Action::Site(SiteOp::Restart, _))
}

fn spares_an_election(step: &Step<'_>) -> bool {
    use SiteOp::{DeleteRoutes, DeleteVip, Reapply};
    let is_repair = matches!(step.action, Action::Site(DeleteVip | DeleteRoutes | Reapply, _));
    (is_repair || is_reload(step)) && step.ours.transitions() < step.theirs.transitions()
}

fn is_lost_hook(step: &Step<'_>, d: &Difference) -> bool {
    let is_lost = match step.settings.text("hook-file") {
        "in-path" => step.settings.text("user") == "nobody",
        file => file == "no-interpreter",
    };
    is_lost
        && (d.key.topic == Topic::Script
            || (d.key.topic == Topic::Process && d.key.subject.ends_with("hook")))
}

fn is_lost_fifo(step: &Step<'_>, d: &Difference) -> bool {
    let is_lost = step.settings.text("user") == "unset" && step.settings.is_on("security");
    is_lost && (d.key.topic == Topic::Fifo || d.key.subject == "reader" || d.key.subject.ends_with(".fifo"))
}
