//! Reduces a failing schedule to one from which no step and no setting can be removed.
//!
//! A run mostly waits, so candidates are tested in batches that the caller can run in parallel.

use std::time::Duration;

use super::{Schedule, Setting, Settings, Step};

/// A removable part of a schedule.
#[derive(Clone, Copy, PartialEq)]
enum Part {
    Step(usize),
    Setting(Setting),
}

/// Returns a minimal schedule that still fails. `fails` returns one result for each candidate, in the same order.
pub fn shrink(mut schedule: Schedule, mut fails: impl FnMut(&[Schedule]) -> Vec<bool>) -> Schedule {
    let mut chunk_size = parts(&schedule).len().div_ceil(8).max(1);
    loop {
        match remove_chunks(&schedule, chunk_size, &mut fails) {
            Some(smaller) => schedule = smaller,
            None if chunk_size == 1 => return schedule,
            None => {}
        }
        chunk_size = (chunk_size / 2).max(1);
    }
}

/// Shrinks a failing schedule. Finds each chunk of steps and settings without which it still fails, then removes as
/// many of those chunks together as possible. Returns `None` if no chunk can be removed.
fn remove_chunks(
    schedule: &Schedule,
    chunk_size: usize,
    fails: &mut impl FnMut(&[Schedule]) -> Vec<bool>,
) -> Option<Schedule> {
    let parts = parts(schedule);
    let singles: Vec<_> = parts.chunks(chunk_size).map(|chunk| without(schedule, chunk)).collect();
    let results = parts.chunks(chunk_size).zip(fails(&singles));
    let removable: Vec<_> = results.filter_map(|(chunk, fails)| fails.then_some(chunk)).collect();
    let first = without(schedule, removable.first()?);
    let unions: Vec<_> = (2..=removable.len()).map(|n| without(schedule, &removable[..n].concat())).collect();
    let smallest = fails(&unions).iter().rposition(|fails| *fails);
    Some(smallest.map_or(first, |index| unions[index].clone()))
}

fn parts(schedule: &Schedule) -> Vec<Part> {
    let settings = schedule.settings.changes_from(&Settings::default()).into_iter();
    // These decide which invariants apply.
    let settings =
        settings.filter(|setting| !matches!(setting.name(), "layout" | "planned" | "compare" | "jobs"));
    (0..schedule.steps.len()).map(Part::Step).chain(settings.map(Part::Setting)).collect()
}

/// Removes parts. The remaining steps keep their timing relative to each other.
fn without(schedule: &Schedule, parts: &[Part]) -> Schedule {
    let mut settings = schedule.settings.clone();
    for part in parts {
        if let Part::Setting(setting) = part {
            settings.set(setting.to_default());
        }
    }
    let (mut steps, mut delay) = (Vec::new(), Duration::ZERO);
    for (index, step) in schedule.steps.iter().enumerate() {
        delay += step.delay;
        if !parts.contains(&Part::Step(index)) {
            steps.push(Step { delay: std::mem::take(&mut delay), action: step.action.clone() });
        }
    }
    Schedule { settings, steps }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storm::plan::{Mode, generate};

    fn shrunk(text: &str, fails: impl Fn(&str) -> bool) -> String {
        let batch = |candidates: &[Schedule]| candidates.iter().map(|c| fails(&c.to_string())).collect();
        shrink(text.parse().unwrap(), batch).to_string()
    }

    #[test]
    fn keeps_only_the_causes_and_their_timing() {
        let text =
            "group=1 has.B=1 layout=dr; 1 fill d1; 1 kill d1 vrrpd; 2 free d1; 0.5 replug d2; 1 clear d1";
        let fails = |text: &str| ["group=1", "kill", "replug"].iter().all(|cause| text.contains(cause));
        assert_eq!(shrunk(text, fails), "group=1 layout=dr; 2 kill d1 vrrpd; 2.5 replug d2");
    }

    #[test]
    fn keeps_one_of_several_sufficient_causes() {
        let text = "; 1 replug d1; 1 fill d1; 1 replug d2; 1 replug d1";
        assert_eq!(shrunk(text, |text| text.contains("replug")), "; 4 replug d1");
    }

    #[test]
    fn returns_the_original_if_no_candidate_fails() {
        let text = generate(Mode::Vrrp, 1, 14).to_string();
        assert_eq!(shrunk(&text, |_| false), text);
    }

    #[test]
    fn needs_few_batches() {
        let mut schedule = generate(Mode::Cluster, 1, 30);
        schedule.steps.insert(20, "0 shell d1 true".parse().unwrap());
        let mut batches = 0;
        let minimal = shrink(schedule, |candidates| {
            batches += 1;
            candidates.iter().map(|candidate| candidate.to_string().contains("shell")).collect()
        });
        assert_eq!(minimal.steps.len(), 1);
        assert!(batches <= 10, "{batches}");
    }
}
