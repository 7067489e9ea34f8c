//! Takes both copies of a site through a schedule, and reports the differences that are not intended.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::sys::rtnl::Rtnl;

use super::twin::Twin;
use crate::pause;
use crate::storm::check::{Invariant, Violation};
use crate::storm::compare::{Difference, Observation, Step, Topic, Verdict};
use crate::storm::plan::{Action, DaemonOp, Program, Schedule, Settings};
use crate::storm::play::journal::Journal;
use crate::tools::stall_monitor::StallMonitor;

/// The time for which the machine may stall within [`STALL_WINDOW`]. A longer delay can change the order of events.
const TOLERATED_STALL: Duration = Duration::from_millis(400);
const STALL_WINDOW: Duration = Duration::from_secs(2);
const STALL_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A schedule has no result once this many of its plays have stalled.
const MAX_STALLED_PLAYS: usize = 4;
/// The time for which the machine must be calm before a site boots, and how often to wait for that.
const BOOT_GAP: Duration = Duration::from_millis(800);
const MAX_BOOT_GAPS: usize = 30;

/// How much of a schedule a comparison has covered.
#[derive(Clone, Copy, Debug, Default)]
pub struct Coverage {
    /// The number of steps with something to observe, including the first starts and the last stops.
    pub planned: usize,
    /// The number of those that were played and had only intended differences.
    pub compared: usize,
    /// The rule after which the remaining steps could not be compared.
    pub diverged_by: Option<&'static str>,
    /// The number of differences that a second play did not repeat. Their steps do not count as compared.
    pub unconfirmed: usize,
    /// The number of plays that were discarded because the machine stalled.
    pub stalled_plays: usize,
}

/// The result of one play.
#[derive(Default)]
struct Play {
    coverage: Coverage,
    violations: Vec<Violation>,
    /// The number of actions up to the last violation.
    actions_to_repeat: usize,
}

/// Reports the differences that appear in two plays. A single play can differ because one side lost a race.
pub(in crate::storm::play) fn compare(schedule: &Schedule, journal: &Journal) -> Coverage {
    let on_each =
        |op| schedule.settings.directors().iter().map(move |d| Action::Daemon(op, *d, Program::Vrrpd));
    let steps = schedule.steps.iter().map(|step| step.action.clone());
    let actions: Vec<_> = on_each(DaemonOp::Start).chain(steps).chain(on_each(DaemonOp::Stop)).collect();
    // Reading a link waits for the kernel's network lock, which all namespaces share.
    let mut rtnl = Rtnl::open().expect("a netlink socket");
    let stalls = StallMonitor::with_probe(STALL_CHECK_INTERVAL, move || drop(rtnl.link_at(1)));
    let mut stalled_plays = 0;
    let mut play_without_stall = |actions| {
        while stalled_plays < MAX_STALLED_PLAYS {
            match play(&schedule.settings, actions, &stalls, journal) {
                Some(play) => return play,
                None => stalled_plays += 1,
            }
        }
        journal.report([Invariant::Lab.violated("the machine keeps stalling; try fewer --jobs".to_owned())]);
        Play::default()
    };
    let Play { mut coverage, violations, actions_to_repeat } = play_without_stall(&actions);
    if !violations.is_empty() {
        journal.note("playing again to confirm the differences".to_owned());
        let repeated = play_without_stall(&actions[..actions_to_repeat]).violations;
        for violation in violations {
            if repeated.iter().any(|other| other.is_like(&violation)) {
                journal.report([violation]);
            } else {
                coverage.unconfirmed += 1;
            }
        }
    }
    let planned = actions.iter().filter(|action| !matches!(action, Action::Set(_))).count();
    Coverage { planned, stalled_plays, ..coverage }
}

/// Returns `None` if the machine has stalled.
fn play(settings: &Settings, actions: &[Action], stalls: &StallMonitor, journal: &Journal) -> Option<Play> {
    let mut twins = boot(settings, stalls, journal);
    let (mut play, mut reported) = (Play::default(), BTreeSet::new());
    let mut old_settings = settings.clone();
    for (index, action) in actions.iter().enumerate() {
        if matches!(action, Action::Set(_)) {
            old_settings = twins[1].settings().clone();
        }
        let start = clock::now();
        let [theirs, ours] = take_step(&mut twins, action);
        let stall = stalls.longest(STALL_WINDOW, start, clock::now());
        if stall > TOLERATED_STALL {
            journal.note(format!("the machine has stalled for {stall:.1?}: discarding this play"));
            return None;
        }
        let step = Step {
            settings: twins[1].settings(),
            old_settings: &old_settings,
            earlier: &actions[..index],
            action,
            theirs: &theirs,
            ours: &ours,
        };
        let Verdict { intended, unlisted, diverged_by } = step.judge();
        for (difference, rule) in intended {
            journal.note(format!("intended ({}): {}", rule.name, describe(&difference, action)));
            journal.note(format!("    {} {}", rule.behavior, rule.reason));
        }
        for difference in &unlisted {
            let detail = describe(difference, action);
            journal.note(format!("DIFFERENT {detail}"));
            if reported.insert(difference.key.clone()) {
                play.violations.push(Invariant::Parity.violated(detail));
                play.actions_to_repeat = index + 1;
            }
        }
        if unlisted.is_empty() && !matches!(action, Action::Set(_)) {
            play.coverage.compared += 1;
        }
        if diverged_by.is_some() || unlisted.iter().any(|difference| difference.key.topic == Topic::Client) {
            journal.note("the sites have diverged".to_owned());
            play.coverage.diverged_by = diverged_by;
            break;
        }
    }
    Some(play)
}

/// Boots both copies of a site once the machine is calm. Sites boot one at a time, because all plays end at the same stall,
/// and would cause the next one if they started again together.
fn boot(settings: &Settings, stalls: &StallMonitor, journal: &Journal) -> [Twin; 2] {
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    for _ in 0..MAX_BOOT_GAPS {
        let start = clock::now();
        pause(BOOT_GAP);
        if stalls.late(start, clock::now()) < BOOT_GAP / 10 {
            break;
        }
    }
    let mut original = settings.clone();
    original.set("keepalived=1".parse().expect("a valid setting"));
    [Twin::new(&original, journal.labeled("keepalived")), Twin::new(settings, journal.labeled("lvs-tools "))]
}

fn take_step(twins: &mut [Twin; 2], action: &Action) -> [Observation; 2] {
    thread::scope(|scope| {
        let threads = twins.each_mut().map(|twin| scope.spawn(|| twin.take_step(action)));
        threads.map(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

fn describe(Difference { key, theirs, ours }: &Difference, action: &Action) -> String {
    format!("{key}: after '{action}', keepalived has [{theirs}] and lvs-tools [{ours}]")
}
