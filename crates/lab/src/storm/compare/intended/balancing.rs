//! Intended differences in the IPVS table, its events and connection sync.

use super::*;

pub(super) const RULES: &[Intended] = &[
    Intended {
        name: "keeps-sync-receiver",
        behavior: "A director that is also a real server keeps its receiving sync daemon after a stop.",
        reason: "`backup_only` needs it to prevent forwarding loops.",
        covers: |step, d| {
            let is_receiver = d.key.subject == "sync" && d.theirs.is_empty() && !d.ours.contains("Master");
            is_receiver && step.settings.layout() == Layout::Local
        },
        consequences: None,
    },
    Intended {
        name: "owner-runs-sync",
        behavior: "A master that starts with priority 255 runs its `lvs_sync_daemon`.",
        reason: "keepalived can omit it, so that a failover loses the connections.",
        covers: |step, d| {
            let is_extra = d.key.subject == "sync" && d.theirs.is_empty() && d.ours.contains("role: Master");
            let is_owner = step.settings.text("start") == "owner" && step.settings.has_sync();
            is_extra && is_owner && step.serves_as_well()
        },
        consequences: Some(|_, _| false),
    },
    Intended {
        name: "stops-removed-sync",
        behavior: "Stops the sync daemons when a reload removes `lvs_sync_daemon`.",
        reason: "The site asked for that. keepalived leaves them running.",
        covers: |step, d| {
            let is_removed = step.old_settings.has_sync() && !step.settings.has_sync();
            is_reload(step)
                && is_removed
                && d.key.subject == "sync"
                && d.ours.is_empty()
                && step.serves_as_well()
        },
        consequences: Some(|_, _| false),
    },
    Intended {
        name: "keeps-persistence",
        behavior: "Keeps a persistent client on its server when a director returns.",
        reason: "The client keeps its session. keepalived schedules it again.",
        covers: |step, d| {
            let earlier =
                step.ours.state.get(&Topic::Choice.key(Node::Client, format!("{} earlier", d.key.subject)));
            d.key.topic == Topic::Choice && step.settings.is_on("persistence") && earlier == Some(&d.ours)
        },
        consequences: Some(|_, _| false),
    },
];
