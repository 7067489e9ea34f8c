//! Intended differences in scripts and FIFOs.

use super::*;

pub(super) const RULES: &[Intended] = &[
    Intended {
        name: "init-fail-priority",
        behavior: "Reports the lowered priority until the first result of a script with `init_fail` and a weight.",
        reason: "That is what `init_fail` asks for. The state is the same.",
        covers: |step, d| {
            step.settings.is_on("init-fail")
                && starts_a_script(step)
                && reports_lowered_priority(step, d, "BACKUP", 1)
        },
        consequences: None,
    },
    Intended {
        name: "runs-lost-hooks",
        behavior: "Runs scripts and FIFOs that keepalived cannot set up: a notify, startup or shutdown script without `#!`, one that is found through \
                   `PATH` for another user, and a FIFO if `keepalived_script` does not exist.",
        reason: "keepalived fails to do what the configuration asks for. They get only the privileges and timeouts that it grants, so a start or \
                 stop waits for its script as usual. keepalived 2.1.5 runs those from `PATH` too.",
        covers: |step, d| {
            let has_waited = matches!(d.key.topic, Topic::Order | Topic::Delay)
                && matches!(step.settings.text("hook"), "slow" | "endless")
                && step.ours.events.iter().any(|event| event.key.subject.ends_with("_script"));
            let is_extra = d.theirs.is_empty();
            (has_lost_hook(step) && (has_waited || (is_extra && is_hook(d))))
                || (is_extra && is_lost_fifo(step, d))
        },
        consequences: None,
    },
    Intended {
        name: "fifo-reader-survives",
        behavior: "Lets a FIFO's reader take the last lines during a stop, and every line after a reload.",
        reason: "keepalived kills the reader first. With virtual servers, a reload can cut its reader off.",
        covers: |step, d| {
            let is_last = |line: &str| {
                line.starts_with("STOP") || step.settings.is_on("omega") && line.ends_with("DOWN")
            };
            let (first, rest) = d.ours.split_once(", ").unwrap_or((&d.ours, ""));
            let reloads = |action: &Action| is_daemon_op(action, DaemonOp::Hup, d.key.host);
            let ends_early = reloads(step.action) && d.ours.starts_with(&format!("{}, ", d.theirs));
            let is_cut_off = (d.theirs.is_empty() || ends_early)
                && step.settings.layout() != Layout::Vrrp
                && step.settings.text("fifo") == "script"
                && (reloads(step.action) || since_start(step, d.key.host).any(reloads));
            d.key.topic == Topic::Fifo
                && (is_cut_off || (is_stop(step) && is_last(first) && rest == d.theirs))
        },
        consequences: None,
    },
    Intended {
        name: "follows-script-link",
        behavior: "Follows a symbolic link to a script when its target is replaced.",
        reason: "keepalived keeps trying the deleted target, so it runs no script.",
        covers: |step, d| {
            // A slow shutdown script also delays the start that follows it.
            let starts_later = d.key.topic == Topic::Delay
                && matches!(step.action, Action::Site(SiteOp::Restart, _))
                && matches!(step.settings.text("hook"), "slow" | "endless");
            let waits_for_script = (d.key.subject.starts_with("exit keepalived") || starts_later)
                && step.settings.is_on("lifecycle");
            is_relinked(step, d.key.host, "hook-file")
                && (waits_for_script || (is_hook(d) && is_only_shorter(&d.theirs, &d.ours)))
        },
        consequences: None,
    },
    Intended {
        name: "runs-ignored-check",
        behavior: "Fails over when a tracked script that has worked fails, even if it has no `#!`, is behind such a link, or is found through `PATH`.",
        reason: "keepalived ignores the script, and keeps the VIP on the failed host.",
        covers: |step, d| {
            let Action::Script(director, UpDown::Down) = *step.action else { return false };
            let is_noticed = !step.theirs.events.is_empty();
            (is_relinked(step, Node::Director(director), "check-file")
                || is_missed_in_path(step, "check-file")
                || step.settings.text("check-file") == "no-interpreter")
                && step.settings.tracks("script")
                && d.key.topic == Topic::Log
                && !is_noticed
                && step.serves_as_well()
        },
        consequences: Some(follows_election),
    },
    Intended {
        name: "yields-without-check",
        behavior: "Lowers its priority when a tracked script that has run is deleted.",
        reason: "keepalived counts that as a success. A peer whose check passes takes over, and without one the host keeps serving.",
        covers: |step, d| {
            let has_yielded =
                d.key.topic == Topic::Log && d.ours.ends_with("BACKUP") && !d.theirs.ends_with("BACKUP");
            (has_yielded || reports_lowered_priority(step, d, "", usize::MAX))
                && step.settings.tracks("script")
                && was_uninstalled(step, d.key.host)
                && step.serves_as_well()
        },
        consequences: Some(follows_election),
    },
    Intended {
        name: "recovers-once",
        behavior: "Does not return to FAULT once a tracked script that has hung succeeds again.",
        reason: "On a busy host, keepalived can report the run that it has killed after the next one, and returns to FAULT for an interval.",
        covers: |step, d| {
            let Action::Script(director, UpDown::Up) = *step.action else { return false };
            let has_relapsed = d.theirs == format!("BACKUP, FAULT, {}", d.ours);
            step.settings.text("failure") == "hang"
                && d.key.topic == Topic::Log
                && d.key.host == Node::Director(director)
                && matches!(d.ours.as_str(), "BACKUP" | "BACKUP, MASTER")
                && has_relapsed
                && step.serves_as_well()
        },
        // The log of each instance must show the relapse itself.
        consequences: Some(|step, d| d.key.topic != Topic::Log && follows_election(step, d)),
    },
    Intended {
        name: "orders-notify-scripts",
        behavior: "A notify script waits up to 1 s for the previous one of its instance.",
        reason: "keepalived starts them together, so the script of an outdated state can finish last.",
        covers: |step, d| {
            let is_slow = matches!(step.settings.text("hook"), "slow" | "endless");
            let has_waited = |later: &Event| {
                let is_previous = |event: &Event| {
                    let gap = later.at.saturating_sub(event.at);
                    // An endless script still runs at the next state change.
                    let starts_wait = event.text == "start"
                        || event.key.topic == Topic::Log && step.settings.text("hook") == "endless";
                    starts_wait && event.key.host == later.key.host && SCRIPT_WAIT.contains(&gap)
                };
                later.key.host == d.key.host
                    && later.text == "start"
                    && d.key.subject.starts_with(&format!("script {} ", later.key.subject))
                    && step.ours.events.iter().any(is_previous)
            };
            d.key.topic == Topic::Order && is_slow && step.ours.events.iter().any(has_waited)
        },
        consequences: None,
    },
    Intended {
        name: "leaves-fifo",
        behavior: "Leaves a `notify_fifo` that it has created when it exits.",
        reason: "A reader that keeps it open also gets the lines of the next run.",
        covers: |step, d| {
            let runs = |key: &Key| key.host == d.key.host && key.subject.ends_with("vrrp.pid");
            d.key.subject.ends_with(".fifo") && d.theirs.is_empty() && !step.theirs.state.keys().any(runs)
        },
        consequences: None,
    },
];

/// Returns true if a notification differs only by the tracked script's weight, in at most `limit` lines.
/// An empty `state` matches every state.
fn reports_lowered_priority(step: &Step<'_>, d: &Difference, state: &str, limit: usize) -> bool {
    let Node::Director(director) = d.key.host else { return false };
    let is_lowered = |instance: &Instance| {
        let priority = step.settings.priority(director, *instance);
        let [full, low] = [priority, priority - SCRIPT_WEIGHT].map(|n| format!("{state} {n}"));
        match d.key.topic {
            Topic::Fifo => d.ours.replacen(&low, &full, limit) == d.theirs,
            Topic::Script if d.theirs.is_empty() => d.key.subject.ends_with(&low),
            Topic::Script => d.key.subject.ends_with(&full) && is_only_shorter(&d.ours, &d.theirs),
            _ => false,
        }
    };
    step.settings.text("track") == "weight" && deciding_instances(step, d).iter().any(is_lowered)
}
