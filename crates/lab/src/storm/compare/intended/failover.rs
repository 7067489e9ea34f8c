//! Intended differences in elections and failovers.

use super::*;

pub(super) const RULES: &[Intended] = &[
    Intended {
        name: "keeps-connections",
        behavior: "Keeps connections open in more failovers, and resets some that keepalived lets hang.",
        reason: "The client goes on, or reconnects sooner.",
        covers: |_, d| {
            d.key.topic == Topic::Connection
                && (d.ours == "kept" || d.ours == "reset" && d.theirs == "no answer")
        },
        consequences: None,
    },
    Intended {
        name: "waits-for-successor",
        behavior: "A master with load-balanced connections keeps its VIPs and its table until its successor has taken over, during a stop and after a crash of vrrpd.",
        reason: "It serves clients meanwhile, and hands their connections over. A slow stop script gets that time too.",
        covers: |step, d| {
            let waits = ["move", "exit", "script shutdown", "script RS", "script VS", "fifo RS", "fifo VS"];
            let is_later = matches!(d.key.topic, Topic::Order | Topic::Delay)
                && waits.iter().any(|kind| d.key.subject.starts_with(kind));
            let restarts_later = d.key.topic == Topic::Order && is_kill(step.action, d.key.host);
            let lets_script_end = d.is(Topic::Script, "start", "start, end");
            ((is_later || lets_script_end) && is_stop(step) || restarts_later)
                && step.settings.layout() != Layout::Vrrp
        },
        consequences: None,
    },
    Intended {
        name: "repairs-without-election",
        behavior: "Restores a deleted VIP or route, and applies a reload, without an election.",
        reason: "The master keeps serving, where keepalived drops its VIPs for up to 4 s.",
        covers: |step, d| {
            // Scripts that a reload has added first run in such an election, and what they start stays.
            let is_left_over = d.key.topic == Topic::Process
                && is_hook(d)
                && d.ours.is_empty()
                && step.has_changed("notify");
            // In such an election, the kernel chooses the interface of a route without `dev` again, and can choose a VMAC.
            let has_stayed = d.key.topic == Topic::Route
                && step.settings.text("route") == "metric"
                && ["vrrp.51", "vrrp.52"].iter().any(|vmac| d.theirs.replace(vmac, "ens192") == d.ours)
                && step.so_far().any(|action| is_site_op(action, SiteOp::Reapply, d.key.host));
            let is_spared =
                d.key.topic.is_event() && is_only_shorter(&d.ours, &d.theirs) && follows_election(step, d);
            (spares_an_election(step) && is_spared) || is_left_over || has_stayed
        },
        consequences: None,
    },
    Intended {
        name: "keeps-master",
        behavior: "With `nopreempt` or `preempt_delay`, the master then also stays the same.",
        reason: "The site asked for as few failovers as possible.",
        covers: |step, d| {
            let stays = step.settings.is_on("nopreempt") || step.settings.text("start") == "delayed";
            let is_same_master = d.key.topic == Topic::Client && d.ours.parse().ok() == operated_host(step);
            stays && spares_an_election(step) && is_same_master && step.serves_as_well()
        },
        consequences: Some(follows_election),
    },
    Intended {
        name: "changed-vip-list",
        behavior: "Keeps a single master while a reload changes the list of VIPs on one host after the other.",
        reason: "keepalived can ignore its peer's advertisements meanwhile, which causes split brain. That can bring back a deleted `no_track` VIP, but only by accident.",
        covers: |step, d| {
            let is_duplicate = is_vip_address(d) && step.theirs.holders(&d.key.subject).count() > 1;
            let was_deleted = |a: &Action| matches!(*a, Action::Site(SiteOp::DeleteVip, other) if d.key.host != Node::Director(other));
            let is_accident = d.is(Topic::Log, "MASTER", "")
                && step.settings.text("vip") == "no-track"
                && step.so_far().any(was_deleted)
                && step.theirs.transitions() == 1;
            is_reload(step)
                && step.has_changed("moving-vip")
                && (is_duplicate && step.serves_as_well() || is_accident)
        },
        consequences: Some(follows_election),
    },
    Intended {
        name: "hears-unicast-peer",
        behavior: "Still receives its unicast peer's advertisements after the host's address was removed and added again behind another one.",
        reason: "After its next start or reload, keepalived misses them and becomes master.",
        covers: |step, d| {
            let has_read_addresses = |action: &Action| match *action {
                Action::Daemon(DaemonOp::Start | DaemonOp::Kill | DaemonOp::Hup, director, _)
                | Action::Site(SiteOp::Restart, director) => d.key.host == Node::Director(director),
                _ => false,
            };
            let misses_peer = step.settings.is_on("unicast")
                && step
                    .so_far()
                    .skip_while(|a| !is_site_op(a, SiteOp::Reapply, d.key.host))
                    .any(has_read_addresses);
            let has_taken_over =
                is_vip_address(d) && d.ours.is_empty() && step.ours.holders(&d.key.subject).next().is_some();
            misses_peer && has_taken_over && step.serves_as_well()
        },
        consequences: Some(follows_election),
    },
    Intended {
        name: "rejoins-after-replug",
        behavior: "Takes part in the election again after its interface was deleted and created again.",
        reason: "keepalived often stays in `FAULT`, never takes over, cannot advertise over IPv6, or causes split brain.",
        covers: |step, d| is_stuck_after_replug(step, d) && step.serves_as_well(),
        consequences: Some(|step, d| follows_election(step, d) || is_about_vmac(d) && d.theirs.is_empty()),
    },
    Intended {
        name: "owner-group-starts-as-master",
        behavior: "A sync group whose members all have priority 255 starts as master, without `BACKUP`.",
        reason: "It serves sooner. keepalived does the same with `state MASTER` or a tracked script, and otherwise waits one interval.",
        covers: |step, d| {
            let is_alone = step.settings.is_on("group") && step.settings.instances() == [Instance::A];
            let log = Topic::Log.key(d.key.host, Instance::A);
            let is_sooner =
                step.theirs.history(&log) == ["BACKUP", "MASTER"] && step.ours.history(&log) == ["MASTER"];
            let without_backup =
                Vec::from_iter(d.theirs.split(", ").filter(|event| !event.starts_with("BACKUP")));
            let is_skipped = match d.key.topic {
                Topic::Log | Topic::Fifo => without_backup.join(", ") == d.ours,
                Topic::Script => d.key.subject.to_lowercase().contains("backup") && d.ours.is_empty(),
                _ => false,
            };
            is_alone
                && step.settings.text("start") == "owner"
                && starts_a_script(step)
                && is_sooner
                && is_skipped
        },
        consequences: None,
    },
    Intended {
        name: "logs-every-fault",
        behavior: "Logs `Entering FAULT STATE` for every member of a sync group.",
        reason: "keepalived omits the line for a member that has the same fault. The states and scripts are the same.",
        covers: |step, d| {
            let rest = d.ours.strip_prefix("FAULT").map(|rest| rest.trim_start_matches(", "));
            d.key.topic == Topic::Log && step.settings.is_on("group") && rest == Some(&d.theirs)
        },
        consequences: None,
    },
    Intended {
        name: "repairs-until-fault",
        behavior: "Restores a deleted VIP even if the host's own address is deleted next, and then goes from `MASTER` directly to `FAULT`.",
        reason: "The failover is the same. keepalived passes through `BACKUP`, and logs only that for the rest of a sync group.",
        covers: |step, d| {
            let has_tried = match d.key.topic {
                Topic::Move => d.ours.strip_prefix("removed, added, ") == Some(&d.theirs),
                Topic::Log => {
                    step.settings.is_on("group") && d.ours.replacen("FAULT", "BACKUP", 1) == d.theirs
                }
                _ => false,
            };
            has_tried && is_site_op(step.action, SiteOp::Reapply, d.key.host)
        },
        consequences: None,
    },
    Intended {
        name: "repairs-secondary-until-fault",
        behavior: "Can restore a VIP a second time before `FAULT`, if the kernel deletes it together with the host's primary address.",
        reason: "The kernel reports the VIP first. vrrpd removes it again when it reads the second report, so the failover is the same.",
        covers: |step, d| {
            let is_secondary = step.settings.text("prefix") == "24" && !step.settings.is_on("promote");
            let has_tried_twice = d.ours.strip_prefix("removed, added, removed, added, ") == Some(&d.theirs);
            d.key.topic == Topic::Move
                && is_secondary
                && has_tried_twice
                && is_site_op(step.action, SiteOp::Reapply, d.key.host)
        },
        consequences: None,
    },
    Intended {
        name: "elects-beside-owner",
        behavior: "An IPv6 instance becomes master on a host where an IPv4 instance starts with priority 255.",
        reason: "keepalived can leave it in `BACKUP` without any master.",
        covers: |step, d| {
            let is_stuck = d.key.subject == "C" && d.is(Topic::Log, "BACKUP", "BACKUP, MASTER");
            let has_no_master = step.theirs.holders(&Instance::C.vip().to_string()).next().is_none();
            is_stuck && has_no_master && step.settings.text("start") == "owner"
        },
        consequences: Some(follows_election),
    },
];
