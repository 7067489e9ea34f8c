//! Computes an instance's effective priority and faults from the states of its tracked objects.
//!
//! The rules were measured with keepalived:
//!
//! * With weight 0, a failure is a fault. A positive weight is added while the object is up, a negative one while it is down.
//!   `reverse` negates a weight; with weight 0 it makes success the fault.
//! * A file adds its value times the weight. A product below -253 is a fault. With weight 0, any value but 0 is a fault.
//! * An object without a result does not change the priority. With weight 0, the instance waits for the first result.
//! * The interface of an address, route or rule is a fault while it is down or missing, unless the line has `no_track`. A weight
//!   for the same interface in `track_interface` is ignored.
//! * The effective priority stays between 1 and 254. The address owner's 255 never changes.
//!
//! In addition, the priority drops to 1 while no real server is reachable (`--follow-checks`) or the kernel rejects a VIP.
//!
//! A provisional object is one that keepalived ignores, so it may fail on every host, or on every backup. It causes a fault only if
//! it has passed and then begins to fail on the master. Any other failure makes the instance the last choice. The priority is then 1,
//! plus up to 2 for each weighted object, so that those still decide between two such hosts.

use std::fmt;

use lvs_core::conf::model::{Reference, Tracking, Weight};
use serde::Serialize;

use super::{Kind, TrackState};
use crate::protocol::event::Tracked;
use crate::protocol::params::OWNER;

/// The most that one object adds to the priority of a last choice.
const MAX_RANK: i64 = 2;

/// The effect of one tracked object on its instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Effect {
    /// The object has no effect.
    None,
    /// The instance must not start before the object has a result.
    Pending,
    /// This value is added to the priority.
    Weight(i32),
    /// The priority drops to about 1, so that any healthy router is preferred.
    Last,
    /// The instance goes to FAULT.
    Fault,
}

/// One tracked object of an instance, with its weight and state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The kind of the object.
    pub kind: Kind,
    /// The object's name in the configuration.
    pub name: String,
    weight: Weight,
    state: TrackState,
    is_provisional: bool,
    has_passed: bool,
    /// True if the instance was master when the current failure began.
    failed_on_master: bool,
}

impl Entry {
    /// Returns the current state of the object.
    pub fn state(&self) -> TrackState {
        self.state
    }

    /// Returns the object's current effect on the instance.
    pub fn effect(&self) -> Effect {
        let is_doubtful = self.is_unproven() || self.is_provisional && !self.failed_on_master;
        match self.full_effect() {
            Effect::Fault if is_doubtful => Effect::Last,
            effect => effect,
        }
    }

    /// Returns true if the object is provisional and has never passed, or is a script that no longer starts.
    pub fn is_unproven(&self) -> bool {
        self.state == TrackState::Doubtful || self.is_provisional && !self.has_passed
    }

    /// Returns true if the object would cause a fault if its failure could be trusted.
    pub fn is_doubtful(&self) -> bool {
        self.effect() != self.full_effect()
    }

    /// Returns what the object adds to the priority of a last choice, or `None` if it never adds anything.
    fn rank(&self) -> Option<i64> {
        match self.effect() {
            _ if self.weight.value == 0 && self.kind != Kind::Checks => None,
            Effect::Weight(1..) => Some(MAX_RANK),
            Effect::None => Some(1),
            _ => Some(0),
        }
    }

    fn full_effect(&self) -> Effect {
        let demotes = matches!(self.kind, Kind::Checks | Kind::Addresses);
        match self.state {
            TrackState::Down if demotes => Effect::Last,
            _ if demotes => Effect::None,
            TrackState::Unknown | TrackState::Presumed if self.weight.value == 0 => Effect::Pending,
            TrackState::Unknown | TrackState::Off => Effect::None,
            TrackState::Up => state_effect(self.weight, true),
            TrackState::Down | TrackState::Presumed | TrackState::Doubtful => {
                state_effect(self.weight, false)
            }
            TrackState::Value(number) => file_effect(self.weight, number),
        }
    }
}

fn state_effect(weight: Weight, up: bool) -> Effect {
    let sign = if weight.reverse { -1 } else { 1 };
    match weight.value {
        // With weight 0, `reverse` makes success the fault.
        0 if up == weight.reverse => Effect::Fault,
        w if (w > 0) == up && w != 0 => Effect::Weight(w * sign),
        _ => Effect::None,
    }
}

fn file_effect(weight: Weight, number: i64) -> Effect {
    /// The largest amount by which a tracked file can change the priority.
    const MAX_WEIGHT: i64 = 253;
    if weight.value == 0 {
        return if (number != 0) == weight.reverse { Effect::None } else { Effect::Fault };
    }
    let sign = if weight.reverse { -1 } else { 1 };
    match number.saturating_mul(i64::from(weight.value) * sign) {
        0 => Effect::None,
        sum if sum < -MAX_WEIGHT => Effect::Fault,
        sum => Effect::Weight(i32::try_from(sum.min(MAX_WEIGHT)).unwrap_or(0)),
    }
}

/// Whether an instance tracks an object whose failure cannot be trusted. The members of a sync group share the greatest value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Doubt {
    /// It tracks no such object.
    None,
    /// It tracks a provisional object, which may make a peer the last choice.
    Possible,
    /// Such an object fails, so the instance is the last choice.
    LastChoice,
}

/// The base priority of one instance and the states of everything that it tracks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackedPriority {
    base: u8,
    entries: Vec<Entry>,
    faults: u32,
    /// The strongest doubt among the members of the sync group.
    group_doubt: Doubt,
    is_master: bool,
}

impl TrackedPriority {
    /// Creates the tracking state from the `track_*` blocks of an instance and of its sync group.
    ///
    /// `devs` names the interfaces of the instance's addresses, routes and rules.
    pub fn new(base: u8, own: &Tracking, group: &Tracking, devs: &[String]) -> Self {
        let mut this =
            Self { base, entries: Vec::new(), faults: 0, group_doubt: Doubt::None, is_master: false };
        let always = Weight { value: 0, reverse: false };
        devs.iter().for_each(|name| this.push(Kind::Interface, name.clone(), always));
        for (kind, r) in references(own).chain(references(group)) {
            if !this.entries.iter().any(|e| e.kind == kind && e.name == *r.name) {
                this.push(kind, r.name.value.clone(), *r.weight);
            }
        }
        this
    }

    fn push(&mut self, kind: Kind, name: String, weight: Weight) {
        self.entries.push(Entry {
            kind,
            name,
            weight,
            state: TrackState::Unknown,
            is_provisional: false,
            has_passed: false,
            failed_on_master: false,
        });
    }

    /// Starts tracking whether any real server behind the instance's VIPs is reachable.
    pub fn follow_checks(&mut self, instance: &str) {
        self.push(Kind::Checks, instance.to_owned(), Weight { value: 0, reverse: false });
    }

    /// Records whether the kernel rejects a VIP of this instance. Returns true if that changed.
    pub fn set_addresses_rejected(&mut self, instance: &str, refused: bool) -> bool {
        if refused && !self.entries.iter().any(|e| e.kind == Kind::Addresses) {
            self.push(Kind::Addresses, instance.to_owned(), Weight { value: 0, reverse: false });
        }
        self.set(Kind::Addresses, instance, if refused { TrackState::Down } else { TrackState::Up })
    }

    /// Selects the provisional objects.
    pub fn set_provisional(&mut self, is_provisional: impl Fn(Kind, &str) -> bool) {
        for e in &mut self.entries {
            e.is_provisional = is_provisional(e.kind, &e.name);
        }
    }

    /// Takes over what was known about the objects before a reload.
    pub fn inherit(&mut self, old: &Self) {
        for e in &mut self.entries {
            if let Some(known) = old.entries.iter().find(|known| known.kind == e.kind && known.name == e.name)
            {
                *e = Entry { weight: e.weight, ..known.clone() };
            }
        }
        self.group_doubt = old.group_doubt;
        self.is_master = old.is_master;
    }

    /// Records whether the instance is master, which decides the effect of provisional objects that fail from now on.
    pub fn set_master(&mut self, is_master: bool) {
        self.is_master = is_master;
    }

    /// Returns the doubt that the instance's own objects cause.
    pub fn own_doubt(&self) -> Doubt {
        if self.entries.iter().any(Entry::is_doubtful) {
            Doubt::LastChoice
        } else if self.entries.iter().any(|e| e.is_provisional && e.weight.value == 0) {
            Doubt::Possible
        } else {
            Doubt::None
        }
    }

    /// Sets the doubt of the instance's sync group, which can only fail over as a whole.
    pub fn set_group_doubt(&mut self, doubt: Doubt) {
        self.group_doubt = doubt;
    }

    fn doubt(&self) -> Doubt {
        self.own_doubt().max(self.group_doubt)
    }

    /// Returns true if the priority has dropped since `before` so that any healthy router is preferred.
    pub fn is_demoted_since(&self, before: Tracked) -> bool {
        let became_last_choice = self.doubt() == Doubt::LastChoice && !before.is_last_choice;
        (became_last_choice || self.cannot_serve().is_some()) && self.tracked().priority < before.priority
    }

    /// Returns the object that forces the priority to 1, if there is one.
    fn cannot_serve(&self) -> Option<&Entry> {
        self.entries.iter().find(|e| self.base != OWNER && e.full_effect() == Effect::Last)
    }

    /// Returns true if a tracked object has failed or lowers the priority.
    pub fn is_degraded(&self) -> bool {
        self.entries.iter().any(|e| {
            e.state == TrackState::Down || e.is_doubtful() || matches!(e.effect(), Effect::Weight(..0))
        })
    }

    /// Returns all tracked objects.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Sets the state of a tracked object. Returns true if the state changed.
    pub fn set(&mut self, kind: Kind, name: &str, state: TrackState) -> bool {
        let mut new = false;
        for e in self.entries.iter_mut().filter(|e| e.kind == kind && e.name == name) {
            new |= e.state != state;
            if e.full_effect() != Effect::Fault {
                e.failed_on_master = self.is_master;
            }
            e.state = state;
            let is_result = matches!(state, TrackState::Up | TrackState::Down | TrackState::Value(_));
            e.has_passed |= e.is_provisional && is_result && e.full_effect() != Effect::Fault;
        }
        new
    }

    /// Sets or clears a fault that no `track_*` block configures: link, source, peer or group. Returns true if that changed.
    pub fn fail(&mut self, kind: Kind, failed: bool) -> bool {
        let before = self.faults;
        self.faults = if failed { before | kind.bit() } else { before & !kind.bit() };
        self.faults != before
    }

    /// Returns the faults that were set with [`TrackedPriority::fail`].
    pub fn failed(&self) -> impl Iterator<Item = Kind> {
        Kind::ALL.iter().copied().filter(|k| self.faults & k.bit() != 0)
    }

    /// Returns the effective priority and the fault bits.
    pub fn tracked(&self) -> Tracked {
        let mut faults = self.faults;
        let mut sum = i64::from(self.base);
        for e in &self.entries {
            match e.effect() {
                Effect::Weight(w) => sum += i64::from(w),
                Effect::Fault => faults |= e.kind.bit(),
                Effect::None | Effect::Pending | Effect::Last => (),
            }
        }
        let ranks = self.entries.iter().filter_map(Entry::rank);
        let priority = match self.doubt() {
            _ if self.cannot_serve().is_some() => 1,
            Doubt::LastChoice => clamp_priority(sum.min(1 + ranks.clone().sum::<i64>())),
            _ if self.base == OWNER => OWNER,
            _ => clamp_priority(sum),
        };
        let last_choice_limit = match self.doubt() {
            Doubt::Possible => Some(clamp_priority(1 + MAX_RANK * ranks.count() as i64)),
            Doubt::None | Doubt::LastChoice => None,
        };
        let is_last_choice = self.doubt() == Doubt::LastChoice;
        Tracked { last_choice_limit, is_last_choice, ..Tracked::new(priority, faults) }
    }

    /// Returns true if the instance must wait for the first result of an object with weight 0.
    pub fn is_pending(&self) -> bool {
        self.entries.iter().any(|e| e.effect() == Effect::Pending)
    }

    /// Lists the faults for a log line, such as `link, script check`. The text is empty if there are none.
    pub fn failures(&self) -> String {
        let plain = self.failed().map(|k| k.name().to_owned());
        let entries = self.entries.iter().filter(|e| e.effect() == Effect::Fault);
        let named = entries.map(|e| format!("{} {}", e.kind.name(), e.name));
        plain.chain(named).collect::<Vec<_>>().join(", ")
    }
}

/// Returns the lines of all `track_*` blocks.
pub(crate) fn references(track: &Tracking) -> impl Iterator<Item = (Kind, &Reference)> {
    let lists = [
        (Kind::Interface, &track.interfaces),
        (Kind::Script, &track.scripts),
        (Kind::File, &track.files),
        (Kind::Process, &track.processes),
        (Kind::Bfd, &track.bfd),
    ];
    lists.into_iter().flat_map(|(kind, list)| list.iter().map(move |line| (kind, line)))
}

/// Keeps the priority off the reserved values 0 and 255 (RFC 9568, section 5.2.4).
fn clamp_priority(sum: i64) -> u8 {
    u8::try_from(sum.clamp(1, 254)).unwrap_or(1)
}

impl fmt::Display for TrackedPriority {
    /// Writes the calculation, such as `137 = 100 + 7 (script chk) + 30 (interface e1)`, then faults and pending objects.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} = {}", self.tracked().priority, self.base)?;
        for e in &self.entries {
            if let Effect::Weight(w) = e.effect() {
                let sign = if w < 0 { '-' } else { '+' };
                write!(f, " {sign} {} ({} {})", w.abs(), e.kind.name(), e.name)?;
            }
        }
        for e in self.entries.iter().filter(|e| e.is_doubtful()) {
            write!(f, "; last choice until {} {} passes", e.kind.name(), e.name)?;
        }
        if self.group_doubt == Doubt::LastChoice {
            f.write_str("; its sync group is the last choice")?;
        }
        if let Some(last) = self.cannot_serve() {
            f.write_str(match last.kind {
                Kind::Addresses => "; at most 1: the kernel refuses an address (addresses)",
                _ => "; at most 1: no real server is reached (checks)",
            })?;
        }
        let failures = self.failures();
        if !failures.is_empty() {
            write!(f, "; fault: {failures}")?;
        }
        for e in self.entries.iter().filter(|e| e.effect() == Effect::Pending) {
            write!(f, "; waits for {} {}", e.kind.name(), e.name)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
