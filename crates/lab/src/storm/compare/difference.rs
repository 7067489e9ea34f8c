//! Finds the differences between two observations of the same step.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use super::observation::is_vip;
use super::{Event, Key, Observation, Topic};
use crate::storm::plan::{Action, Instance};

/// A site can rely on the order of two events if keepalived leaves this much time between them.
const RELIABLE_GAP: Duration = Duration::from_millis(400);
/// How much later than under keepalived an event may come. The phases of two periodic checks can differ by their interval.
const TOLERATED_DELAY: Duration = Duration::from_millis(3500);
/// The same for a takeover that waits for no check. It is less than the time that a lost advertisement with priority 0 costs.
const TOLERATED_TAKEOVER_DELAY: Duration = Duration::from_millis(1800);

/// One thing that differs. A value is empty if the thing does not exist or did not happen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) key: Key,
    pub(crate) theirs: String,
    pub(crate) ours: String,
}

impl Difference {
    pub(super) fn is(&self, topic: Topic, theirs: &str, ours: &str) -> bool {
        self.key.topic == topic && self.theirs == theirs && self.ours == ours
    }
}

/// Returns the differences, the most important first.
pub(super) fn differences(action: &Action, theirs: &Observation, ours: &Observation) -> Vec<Difference> {
    let (their_values, our_values) = (values(theirs), values(ours));
    let keys: BTreeSet<_> = their_values.keys().chain(our_values.keys()).collect();
    let compare = |key: &Key| {
        let [theirs, ours] =
            [&their_values, &our_values].map(|all| all.get(key).cloned().unwrap_or_default());
        // Whether a script has run at all, who has answered a connection, and which servers exist, are topics of their own.
        let is_comparable = match key.topic {
            Topic::Context | Topic::Connection | Topic::Choice => !(theirs.is_empty() || ours.is_empty()),
            Topic::Sequence => {
                BTreeSet::from_iter(theirs.split(", ")) == BTreeSet::from_iter(ours.split(", "))
            }
            _ => true,
        };
        (theirs != ours && is_comparable).then(|| Difference { key: key.clone(), theirs, ours })
    };
    let mut found: Vec<_> = keys.into_iter().filter_map(compare).collect();
    let is_timed = |event: &&Event| event.key.topic != Topic::Log && found.iter().all(|d| d.key != event.key);
    let pairs = pair_up(theirs.events.iter().filter(is_timed), &ours.events);
    found.extend(pairs.iter().filter_map(|pair| reordering(*pair, &pairs)));
    found.extend(pairs.iter().filter_map(|pair| delay(action, *pair)));
    found.sort_by(|a, b| a.key.cmp(&b.key));
    found
}

/// Returns the state, and the events of each key as one value.
fn values(observation: &Observation) -> BTreeMap<Key, String> {
    let mut histories = BTreeMap::<_, Vec<&str>>::new();
    for event in &observation.events {
        histories.entry(&event.key).or_default().push(&event.text);
    }
    let join = |(key, mut texts): (&Key, Vec<&str>)| {
        if key.topic == Topic::Script {
            // Two runs of a script may overlap.
            texts.sort_by(|a, b| b.cmp(a));
        }
        (key.clone(), texts.join(", "))
    };
    observation.state.clone().into_iter().chain(histories.into_iter().map(join)).collect()
}

/// An event under keepalived, and the time of the same event under lvs-tools.
type Pair<'a> = (&'a Event, Duration);

fn pair_up<'a>(theirs: impl Iterator<Item = &'a Event>, ours: &[Event]) -> Vec<Pair<'a>> {
    let mut unpaired: Vec<_> = ours.iter().collect();
    let pair = |event: &'a Event| {
        let index = unpaired.iter().position(|our| our.key == event.key && our.text == event.text)?;
        Some((event, unpaired.remove(index).at))
    };
    theirs.filter_map(pair).collect()
}

/// Returns a difference if an event that follows `first` under keepalived comes before it.
fn reordering((first, our_time): Pair<'_>, pairs: &[Pair<'_>]) -> Option<Difference> {
    let overtakes = |(second, at): &&Pair<'_>| {
        // Nothing depends on an event coming before the end of a script.
        second.text != "end"
            && second.at >= first.at + RELIABLE_GAP
            && *at < our_time
            && !is_polled(first)
            && !is_polled(second)
            // The timers of two instances have unrelated phases.
            && vip(first).zip(vip(second)).is_none_or(|(a, b)| a == b)
    };
    let (second, _) = pairs.iter().find(overtakes)?;
    let other = format!("{} {}", second.key, second.text);
    Some(Difference {
        key: timing_key(Topic::Order, first),
        theirs: format!("before {other}"),
        ours: "after it".to_owned(),
    })
}

/// Returns the VIP that an event is about, or the main VIP of the instance that it names.
fn vip(event: &Event) -> Option<IpAddr> {
    let find =
        |word: &str| word.parse().map(Instance::vip).ok().or(word.parse().ok().filter(|_| is_vip(word)));
    event.key.subject.split([' ', '"']).find_map(find)
}

/// Returns true for the results of health checks, which run at random times.
fn is_polled(event: &Event) -> bool {
    ["RS ", "VS "].iter().any(|kind| event.key.subject.starts_with(kind))
}

fn delay(action: &Action, (event, our_time): Pair<'_>) -> Option<Difference> {
    let is_takeover = event.key.topic == Topic::Move && event.text == "added";
    let waits_for_check = matches!(action, Action::Script(..));
    let tolerance = if is_takeover && !waits_for_check { TOLERATED_TAKEOVER_DELAY } else { TOLERATED_DELAY };
    (our_time > event.at + tolerance).then(|| Difference {
        key: timing_key(Topic::Delay, event),
        theirs: format!("after {:.1?}", event.at),
        ours: format!("after {our_time:.1?}"),
    })
}

fn timing_key(topic: Topic, Event { key, text, .. }: &Event) -> Key {
    topic.key(key.host, format!("{} {} {text}", key.topic, key.subject))
}
