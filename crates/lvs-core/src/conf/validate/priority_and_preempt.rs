//! Checks `priority`, `nopreempt` and `preempt_delay` against the initial state.

use crate::conf::At;
use crate::conf::findings::Findings;
use crate::conf::model::{DEFAULT_PRIORITY, InitialState, Instance};

/// Notes an instance without a `priority` line.
pub(super) fn default_priority(i: &Instance, findings: &mut Findings) {
    if !i.priority.is_written() && i.priority.value == DEFAULT_PRIORITY {
        let message = format!("vrrp_instance {} has the default priority {DEFAULT_PRIORITY}", i.name.value);
        let help = "give each router a different priority: with equal priorities, the router with the higher IP address becomes master";
        findings.note("default-priority", i.name.place, message).help(help);
    }
}

/// `state MASTER` without a priority means priority 255, and the reverse (measured with keepalived 2.2.7).
pub(in crate::conf) fn default_master_priority(
    findings: &mut Findings,
    i: &mut Instance,
    has_priority: bool,
) {
    if i.state.value == InitialState::Master && !has_priority {
        let message =
            "state MASTER without a priority means priority 255: master at once, without an election";
        let help = "write a priority from 1 to 254, higher than that of the other routers";
        findings.warning("master-255", i.state.place, message.to_owned()).help(help);
        i.priority = At::assumed(255);
    }
    if i.priority.value == 255 && !i.state.is_written() {
        i.state = At::assumed(InitialState::Master);
    } else if i.priority.value == 255 && i.state.value == InitialState::Backup {
        let message = "with state BACKUP, priority 255 waits for an election, as in keepalived".to_owned();
        let help = "write state MASTER to take over at once, or a priority below 255";
        findings.warning("ambiguous", i.state.place, message).help(help);
    }
}

/// Resets `nopreempt` and `preempt_delay` where they have no effect, and reports them.
pub(in crate::conf) fn preemption(findings: &mut Findings, i: &mut Instance) {
    let master = i.state.value == InitialState::Master;
    if !i.preempt.value && (master || i.priority.value == 255) {
        let (why, help) = if i.priority.value == 255 {
            ("priority 255", "write a priority below 255")
        } else {
            ("state MASTER", "write state BACKUP on all routers of the group")
        };
        let message =
            format!("nopreempt has no effect with {why}: after a failure this router takes over again");
        findings.warning("master-nopreempt", i.preempt.place, message).help(help);
        i.preempt = At::assumed(true);
    }
    if i.preempt_delay.is_zero() {
        return;
    }
    let place = i.preempt_delay.place;
    if master {
        let message = "preempt_delay has no effect with state MASTER: it takes over at once".to_owned();
        findings.warning("master-preempt-delay", place, message).help("write state BACKUP");
    } else if !i.preempt.value {
        let message = "preempt_delay has no effect with nopreempt: it never takes over".to_owned();
        findings.warning("no-effect", place, message).help("remove one of the two lines");
    } else {
        return;
    }
    i.preempt_delay = At::default();
}
