//! Takes both copies of a site through a schedule, and reports the differences that are not intended.

use std::collections::BTreeSet;
use std::thread;

use super::twin::Twin;
use crate::storm::check::{Invariant, Violation};
use crate::storm::compare::{Difference, Observation, Step, Verdict};
use crate::storm::plan::{Action, DaemonOp, Program, Schedule};
use crate::storm::play::journal::Journal;

/// Reports the differences that appear in two plays. A single play can differ because one side lost a race.
/// Returns the number of differences that appeared in only one play.
pub(in crate::storm::play) fn compare(schedule: &Schedule, journal: &Journal) -> usize {
    let first = play(schedule, journal);
    if first.is_empty() {
        return 0;
    }
    journal.note("playing again to confirm the differences".to_owned());
    let is_confirmed = |violation: &Violation| first.iter().any(|earlier| earlier.is_like(violation));
    let (confirmed, others): (Vec<_>, Vec<_>) = play(schedule, journal).into_iter().partition(is_confirmed);
    let unconfirmed = first.len().saturating_sub(confirmed.len()) + others.len();
    journal.report(confirmed);
    unconfirmed
}

fn play(schedule: &Schedule, journal: &Journal) -> Vec<Violation> {
    let mut original = schedule.settings.clone();
    original.set("keepalived=1".parse().expect("a valid setting"));
    let mut twins = [
        Twin::new(&original, journal.labeled("keepalived")),
        Twin::new(&schedule.settings, journal.labeled("lvs-tools ")),
    ];
    let on_each = |op| original.directors().iter().map(move |d| Action::Daemon(op, *d, Program::Vrrpd));
    let steps = schedule.steps.iter().map(|step| step.action.clone());
    let (mut violations, mut reported) = (Vec::new(), BTreeSet::new());
    let actions: Vec<_> = on_each(DaemonOp::Start).chain(steps).chain(on_each(DaemonOp::Stop)).collect();
    for (index, action) in actions.iter().enumerate() {
        let [theirs, ours] = take_step(&mut twins, action);
        let step = Step {
            settings: twins[1].settings(),
            earlier: &actions[..index],
            action,
            theirs: &theirs,
            ours: &ours,
        };
        let Verdict { intended, unlisted, has_diverged } = step.judge();
        intended
            .iter()
            .for_each(|difference| journal.note(format!("intended: {}", describe(difference, action))));
        for difference in unlisted {
            let detail = describe(&difference, action);
            journal.note(format!("DIFFERENT {detail}"));
            violations.extend(reported.insert(difference.key).then(|| Invariant::Parity.violated(detail)));
        }
        if has_diverged {
            journal.note("the sites have diverged".to_owned());
            break;
        }
    }
    violations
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
