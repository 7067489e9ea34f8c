//! Compares the reports of several directors for differences that would break a failover. Pure.

mod fixes;
mod hash_order;
mod own_problems;
mod rules;

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use lvs_core::shell::word;
use lvs_protocol::tcpcheck::Drained;
use lvs_protocol::vrrpd::State;

use self::fixes::Editing;
use crate::config_summary::{ConfigSummary, Instance, Keywords, Service};
use crate::report::Severity::{Critical, Note, Warning};
use crate::report::{Code, Director, Problem, Problems, Report, Subject};

const DIAGNOSE_EACH: &str = "on each director: lvs-doctor";

/// One director's report.
#[derive(Clone, Copy)]
struct Node<'a> {
    host: &'a str,
    state: &'a Director,
    setup: &'a ConfigSummary,
    notes: &'a [Problem],
    /// The same for all directors.
    editing: Editing<'a>,
}

impl Node<'_> {
    /// Reports a difference from another director, which an edit of the configuration ends.
    fn report_difference(self, code: Code, subject: &str, cause: &str, found: &mut Problems) {
        let fix = self.editing.align(&code);
        found.add(Warning, code, subject, cause, &fix);
    }
}

/// Compares the reports of several directors and returns the problems that would break a failover.
///
/// # Errors
/// A report is not a director's, lacks the configuration, or was given twice.
pub(crate) fn compare(reports: &[Report]) -> Result<Report> {
    let mut found = Problems::default();
    let editing = Editing::of(reports);
    let mut nodes = Vec::new();
    for report in reports {
        let host = report.host.as_str();
        let state = report.director.as_ref().with_context(|| format!("{host} is not a director"))?;
        let setup = state.config.as_ref().with_context(|| {
            format!("{host} could not read its configuration; run lvs-doctor there as root")
        })?;
        ensure!(
            nodes.iter().all(|node: &Node<'_>| node.state.addresses != state.addresses),
            "two of the reports are from {host}"
        );
        nodes.push(Node { host, state, setup, notes: &report.notes, editing });
    }
    for (index, a) in nodes.iter().enumerate() {
        for b in &nodes[index + 1..] {
            for (one, other) in [(*a, *b), (*b, *a)] {
                missing(one, other, &nodes, &mut found);
                ineffective_settings(one, other, &mut found);
            }
            differences(*a, *b, &mut found);
            rules::compare(*a, *b, &mut found);
        }
    }
    let mut unexplained = BTreeSet::new();
    for (index, node) in nodes.iter().enumerate() {
        for instance in &node.setup.instances {
            if nodes[..index].iter().all(|earlier| counterpart(instance, *earlier).is_none()) {
                unexplained.extend(election(instance, &nodes, editing, &mut found));
            }
        }
    }
    hash_order::compare(&nodes, &mut found);
    own_problems::add(reports, unexplained, &mut found);
    Ok(found.into_report(nodes.iter().map(|node| node.host).collect::<Vec<_>>().join(", ")))
}

/// Finds the same virtual router on another director. Instance names are local and may differ.
fn counterpart<'a>(instance: &Instance, node: Node<'a>) -> Option<&'a Instance> {
    let by_address = node.setup.instances.iter().find(|other| !other.vips.is_disjoint(&instance.vips));
    by_address.or(node.setup.instances.iter().find(|other| other.name == instance.name))
}

/// Reports the parts of the configuration, such as VRRP instances, that director `one` has and `other` lacks.
fn missing(one: Node<'_>, other: Node<'_>, nodes: &[Node<'_>], found: &mut Problems) {
    let (a, b) = (one.host, other.host);
    let only = format!("on {a} but not on {b}");

    for instance in &one.setup.instances {
        let name = &instance.name;
        let Some(theirs) = counterpart(instance, other) else {
            // Three directors may form a ring of pairs.
            if nodes.iter().filter_map(|node| counterpart(instance, *node)).count() == 1 {
                let cause = format!("vrrp_instance {name} is {only}");
                one.report_difference(Code::InstanceMissing, name, &cause, found);
            }
            continue;
        };
        for vip in instance.vips.difference(&theirs.vips) {
            one.report_difference(
                Code::InstanceDiffers,
                name,
                &format!("{name}: VIP {vip} is {only}"),
                found,
            );
        }
        if !instance.peers.is_empty() && instance.peers.is_disjoint(&other.state.addresses) {
            let cause = format!("{name}: unicast_peer on {a} has no address of {b}");
            one.report_difference(Code::PeerMissing, name, &cause, found);
        }
    }

    for (name, what) in missing_services(one, other) {
        one.report_difference(Code::ServiceDiffers, name, &format!("{what} is {only}"), found);
    }
    if one.setup.sync.is_some() && other.setup.sync.is_none() {
        let cause = format!(
            "{} is {only}",
            if one.state.rules_file.is_some() { "connection sync" } else { "lvs_sync_daemon" }
        );
        one.report_difference(Code::SyncDiffers, "lvs_sync_daemon", &cause, found);
    }

    let (Some(ours), Some(theirs)) = (&one.state.drained, &other.state.drained) else { return };
    for server in ours.difference(theirs).filter(|server| has_lasting_drain(one.state, server)) {
        let cause = format!("real server {server} is drained {only}");
        let fix = if would_empty_a_service(other.setup, server, &(ours | theirs)) {
            format!("on {a}: resume the server if it can serve; repeating the drains would leave none")
        } else {
            format!("on {b}: tcpcheck drain {}", word(server))
        };
        found.add(Warning, Code::DrainDiffers, server, &cause, &fix);
    }
}

/// Returns true if a service of the real server `name` has no server with a weight besides those in `drained`.
fn would_empty_a_service(setup: &ConfigSummary, name: &str, drained: &BTreeSet<String>) -> bool {
    for service in setup.services.values().filter(|service| service.servers.contains_key(name)) {
        if service.servers.iter().all(|(address, server)| server.weight == 0 || drained.contains(address)) {
            return true;
        }
    }
    false
}

/// Returns false if only a running roll has drained a server.
fn has_lasting_drain(director: &Director, server: &str) -> bool {
    let (Some(compared), Ok(server)) = (&director.compared, server.parse()) else { return true };
    let mut drains = compared.drains.iter().map(|line| line.trim_end_matches(" now").parse::<Drained>());
    drains.any(|drain| drain.is_ok_and(|drain| drain.selects(server)))
}

/// Returns the virtual servers and real servers that only `one` has, each with the name of its service.
fn missing_services<'a>(one: Node<'a>, other: Node<'_>) -> Vec<(&'a str, String)> {
    // With this note, a notify script removes the services from a backup to prevent a forwarding loop.
    if other.setup.services.is_empty() && one.notes.iter().any(|note| note.code == Code::OwnTable) {
        return Vec::new();
    }
    // Database hosts often list only themselves, for the sake of `notify_down`.
    let is_self_check =
        [one, other].iter().all(|node| node.setup.has_only_real_server(&node.state.addresses));
    let mut missing = Vec::new();
    for (name, service) in &one.setup.services {
        match other.setup.services.get(name) {
            None => missing.push((name.as_str(), format!("virtual_server {name}"))),
            Some(_) if is_self_check => {}
            Some(theirs) => {
                let servers = service.servers.keys().filter(|server| !theirs.servers.contains_key(*server));
                missing
                    .extend(servers.map(|server| (name.as_str(), format!("{name}: real_server {server}"))));
            }
        }
    }
    missing
}

/// Notes the weights and `nopreempt` lines of `one` that have no effect with the priorities of `other`.
fn ineffective_settings(one: Node<'_>, other: Node<'_>, found: &mut Problems) {
    for instance in &one.setup.instances {
        let Some(peer) = counterpart(instance, other) else { continue };
        let Some((ours, theirs)) = instance.priorities.zip(peer.priorities) else { continue };
        let (name, [a, b]) = (&instance.name, [one.host, other.host]);
        if ours.failed < ours.healthy && ours.failed > theirs.healthy {
            let cause = format!(
                "{name}: the weights cannot move the VIP: a failure leaves {a} at priority {}, above the {} of {b}",
                ours.failed, theirs.healthy
            );
            let fix = "remove the weights on both, or make them larger";
            found.add(Note, Code::WeightNoFailover, name, &cause, fix);
        }
        if (instance.nopreempt, peer.nopreempt) == (Some(true), Some(false)) && ours.healthy < theirs.healthy
        {
            let cause = format!(
                "{name}: {b} takes the VIP back when it recovers, because only {a}, with the lower priority, has nopreempt"
            );
            let fix = format!("on {b}: write nopreempt and state BACKUP, then run lvs-apply");
            found.add(Note, Code::NopreemptDiffers, name, &cause, &fix);
        }
    }
}

/// Reports the settings that both directors have, but with different values.
fn differences(a: Node<'_>, b: Node<'_>, found: &mut Problems) {
    let mut check = |code: Code, subject: &str, ours: &Keywords, theirs: &Keywords| {
        for (keyword, value) in ours {
            let other = theirs.get(keyword).unwrap_or(value);
            if other != value {
                let cause =
                    format!("{subject}: {keyword} is {value} on {} but {other} on {}", a.host, b.host);
                a.report_difference(code.clone(), subject, &cause, found);
            }
        }
    };
    for instance in &a.setup.instances {
        let Some(theirs) = counterpart(instance, b) else { continue };
        check(Code::InstanceDiffers, &instance.name, &instance.keywords, &theirs.keywords);
    }
    // A weight that was typed on only one director is usually an oversight.
    let all_weights = a.state.rules_file.is_some() && b.state.rules_file.is_some();
    for (name, ours) in &a.setup.services {
        let Some(theirs) = b.setup.services.get(name) else { continue };
        let mut keywords = service_keywords(ours, all_weights);
        if !ours.servers.keys().eq(theirs.servers.keys()) {
            keywords.remove("real_server order");
        }
        check(Code::ServiceDiffers, name, &keywords, &service_keywords(theirs, all_weights));
    }
    if let (Some(ours), Some(theirs)) = (&a.setup.sync, &b.setup.sync) {
        check(Code::SyncDiffers, "lvs_sync_daemon", ours, theirs);
    }
}

fn service_keywords(service: &Service, all_weights: bool) -> Keywords {
    let mut keywords = service.keywords.clone();
    for (address, server) in &service.servers {
        keywords.insert(format!("lb_kind of {address}"), server.method.clone());
        // Other schedulers do not tie a client to a server, so directors may weight them differently.
        if all_weights || service.is_hashed() {
            keywords.insert(format!("weight of {address}"), server.weight.to_string());
        }
    }
    keywords
}

/// Checks that a virtual router has exactly one master and a backup that can take over.
///
/// Returns the subject of a split brain whose fix is only a guess, so that a director's own diagnosis should replace it.
fn election(
    instance: &Instance,
    nodes: &[Node<'_>],
    editing: Editing<'_>,
    found: &mut Problems,
) -> Option<Subject> {
    let (mut states, mut listed, mut has_replica) = (Vec::new(), Vec::new(), false);
    for node in nodes {
        let Some(Instance { name, .. }) = counterpart(instance, *node) else { continue };
        let Some(state) = node.state.states.get(name) else { continue };
        states.push(*state);
        listed.push(format!("{state} on {}", node.host));
        has_replica |= node.notes.iter().any(|n| n.code == Code::Replica && n.subject == Subject::of(name));
    }
    let (severity, code, what) = match states.iter().filter(|state| **state == State::Master).count() {
        _ if states.len() < 2 || states.contains(&State::Leaving) => return None,
        0 => (Critical, Code::NoHolder, "has no master"),
        1 if states.contains(&State::Backup) => return None,
        1 if states.contains(&State::Released) => (Note, Code::Released, "has no backup until it is resumed"),
        1 if has_replica => (Note, Code::Replica, "has no backup until a replica is promoted"),
        1 => (Warning, Code::NoStandby, "has no backup"),
        _ => (Critical, Code::SplitBrain, "has several masters"),
    };
    let mut cause = format!("{} {what}: {}", instance.name, listed.join(", "));
    let (mut fix, mut is_guess) = (DIAGNOSE_EACH, code == Code::SplitBrain);
    if code == Code::SplitBrain
        && instance.peers.is_empty()
        && !found.has(&Code::InstanceDiffers, &instance.name)
    {
        cause += "; they use multicast, which clouds and some switches drop";
        fix = editing.avoid_multicast();
        is_guess = editing == Editing::KeepalivedConf;
    }
    found.add(severity, code, &instance.name, &cause, fix);
    is_guess.then(|| Subject::of(&instance.name))
}

#[cfg(test)]
mod tests;
