//! Intended differences in starts, stops and the configuration test.

use super::*;

/// Parts of the messages of keepalived's `-t` that do not keep it from running a file as it is written.
const ADVICE: &[&str] = &[
    "script_security not enabled",
    "Rule has no preference specified",
    "with no interface specified, not tracking",
    "nopreempt will not work with initial state MASTER",
    "has only 1 virtual router",
    "due to address_owner",
];

pub(super) const RULES: &[Intended] = &[
    Intended {
        name: "test-passes-advice",
        behavior: "`keepalived -t` passes a file for which the original only has advice, for example on script security, or whose check it cannot find through `PATH`.",
        reason: "Both programs serve that file.",
        covers: |step, d| {
            let is_advice = |line: &str| {
                ADVICE.iter().any(|advice| line.contains(advice))
                    || is_missed_in_path(step, "check-file") && line.contains("probe since not found")
            };
            let output = step.theirs.state.get(&Topic::Context.key(d.key.host, "test"));
            d.is(Topic::Exit, "refused", "accepted")
                && output.is_some_and(|output| output.lines().all(is_advice))
        },
        consequences: None,
    },
    Intended {
        name: "survives-lifecycle-script",
        behavior: "Keeps running if `startup_script` or `shutdown_script` is unusable at a reload, or is combined with script security and another user than root.",
        reason: "keepalived exits, and the host no longer serves.",
        covers: |step, d| {
            // keepalived can take longer to exit than the step lasts.
            let is_exiting = d.is(Topic::Exit, "status 0", "")
                || (d.key.subject == "shutdown_script" && d.ours.is_empty())
                || (d.key.subject.ends_with("keepalived.pid") && d.theirs.is_empty());
            let is_unusable = was_uninstalled(step, d.key.host)
                || !matches!(step.settings.text("hook-file"), "plain" | "linked")
                || step.settings.text("user") != "root" && step.settings.is_on("security");
            is_reload(step)
                && is_exiting
                && step.settings.is_on("lifecycle")
                && is_unusable
                && step.serves_as_well()
        },
        consequences: Some(follows_exit),
    },
    Intended {
        name: "exits-promptly",
        behavior: "Exits as soon as its children have stopped.",
        reason: "keepalived sometimes waits 5 s for a child that has finished its work, and can then start it again.",
        covers: |step, d| {
            d.key.subject == "child"
                && d.theirs.starts_with("killed")
                && d.ours.is_empty()
                && step.serves_as_well()
        },
        consequences: Some(|step, d| d.key.topic == Topic::Order || follows_exit(step, d)),
    },
    Intended {
        name: "cleans-up-after-kill",
        behavior: "Removes the routes, rules and sending sync daemon that a killed master has left.",
        reason: "keepalived can leave them on a backup, or beside those of a changed configuration.",
        covers: |step, d| {
            let is_removed = match d.key.topic {
                Topic::Route | Topic::Rule => {
                    d.key.subject != STATIC_ROUTE && foreign_part(&d.theirs) == d.ours
                }
                Topic::Table => {
                    let has_receiver = d.ours.contains("Backup") || !d.theirs.contains("Backup");
                    d.theirs.contains("role: Master") && !d.ours.contains("Master") && has_receiver
                }
                _ => false,
            };
            let is_added = |a: &Action| is_site_op(a, SiteOp::AddVip, d.key.host);
            let is_backup = !is_master(step.theirs, d.key.host) || step.so_far().any(is_added);
            let is_outdated = matches!(d.key.topic, Topic::Route | Topic::Rule)
                && (step.has_changed("route") || step.has_changed("rule"))
                && d.ours.contains("proto 18")
                && is_only_shorter(&d.ours, &d.theirs)
                && foreign_part(&d.theirs) == foreign_part(&d.ours);
            (is_removed && is_backup || is_outdated) && step.so_far().any(|a| is_kill(a, d.key.host))
        },
        consequences: None,
    },
    Intended {
        name: "stops-orphans",
        behavior: "Always stops its children if the parent is killed.",
        reason: "With another `script_user`, keepalived's child can stay, and then prevents the next start.",
        covers: |step, d| {
            let is_orphaned = |action: &Action| matches!(action, Action::Site(SiteOp::Orphan, _));
            let keeps_vip = d.key.topic == Topic::Move && d.theirs.is_empty();
            let keeps_reader = d.key.subject == "reader" && d.is(Topic::Process, "running", "");
            let has_stayed = is_orphaned(step.action)
                && (keeps_vip || keeps_reader)
                && step.theirs.events.iter().all(|event| event.key.topic == Topic::Exit);
            let is_refused =
                step.earlier.last().is_some_and(is_orphaned) && d.is(Topic::Exit, "status 0", "");
            (has_stayed || is_refused) && step.settings.text("user") == "nobody" && step.serves_as_well()
        },
        consequences: Some(follows_exit),
    },
    Intended {
        name: "leaves-pid-files",
        behavior: "Leaves its children's pid files if the parent is killed.",
        reason: "The parent's pid file is then stale under keepalived too. The next start needs them to wait for the old children.",
        covers: |step, d| {
            let has_parent_file = step
                .theirs
                .state
                .keys()
                .any(|key| key.host == d.key.host && key.subject.ends_with("keepalived.pid"));
            let was_killed = step.so_far().any(|action| matches!(action, Action::Site(SiteOp::Orphan, _)));
            d.key.topic == Topic::File
                && d.key.subject.ends_with(".pid")
                && d.theirs.is_empty()
                && was_killed
                && has_parent_file
        },
        consequences: None,
    },
];
