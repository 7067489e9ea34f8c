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

use std::fmt;

use lvs_core::conf::model::{Reference, Tracking, Weight};
use serde::Serialize;

use super::{Kind, TrackState};
use crate::protocol::event::Tracked;
use crate::protocol::params::OWNER;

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
    /// The priority drops to 1, so that any healthy router is preferred.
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
}

impl Entry {
    /// Returns the current state of the object.
    pub fn state(&self) -> TrackState {
        self.state
    }

    /// Returns the object's current effect on the instance.
    pub fn effect(&self) -> Effect {
        let demotes = matches!(self.kind, Kind::Checks | Kind::Addresses);
        match self.state {
            TrackState::Down if demotes => Effect::Last,
            _ if demotes => Effect::None,
            TrackState::Unknown | TrackState::Presumed if self.weight.value == 0 => Effect::Pending,
            TrackState::Unknown | TrackState::Off => Effect::None,
            TrackState::Up => state_effect(self.weight, true),
            TrackState::Down | TrackState::Presumed => state_effect(self.weight, false),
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

/// The base priority of one instance and the states of everything that it tracks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackedPriority {
    base: u8,
    entries: Vec<Entry>,
    faults: u32,
}

impl TrackedPriority {
    /// Creates the tracking state from the `track_*` blocks of an instance and of its sync group.
    ///
    /// `devs` names the interfaces of the instance's addresses, routes and rules.
    pub fn new(base: u8, own: &Tracking, group: &Tracking, devs: &[String]) -> Self {
        let mut this = Self { base, entries: Vec::new(), faults: 0 };
        let always = Weight { value: 0, reverse: false };
        devs.iter().for_each(|name| this.push(Kind::Interface, name.clone(), always));
        for tracking in [own, group] {
            this.add(Kind::Interface, &tracking.interfaces);
            this.add(Kind::Script, &tracking.scripts);
            this.add(Kind::File, &tracking.files);
            this.add(Kind::Process, &tracking.processes);
            this.add(Kind::Bfd, &tracking.bfd);
        }
        this
    }

    fn add(&mut self, kind: Kind, references: &[Reference]) {
        for r in references {
            let known = self.entries.iter().any(|e| e.kind == kind && e.name == *r.name);
            if !known {
                self.push(kind, r.name.value.clone(), *r.weight);
            }
        }
    }

    fn push(&mut self, kind: Kind, name: String, weight: Weight) {
        self.entries.push(Entry { kind, name, weight, state: TrackState::Unknown });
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

    /// Returns true if the priority is forced to 1 by [`Effect::Last`].
    pub fn is_demoted(&self) -> bool {
        self.base != OWNER && self.entries.iter().any(|e| e.effect() == Effect::Last)
    }

    /// Returns true if a tracked object has failed or lowers the priority.
    pub fn is_degraded(&self) -> bool {
        self.entries.iter().any(|e| e.state == TrackState::Down || matches!(e.effect(), Effect::Weight(..0)))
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
            e.state = state;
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
        Kind::ALL.into_iter().filter(|k| self.faults & k.bit() != 0)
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
        let priority = match self.base {
            OWNER => OWNER,
            _ if self.is_demoted() => 1,
            _ => clamp_priority(sum),
        };
        Tracked { priority, faults }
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
        if let Some(last) = self.entries.iter().find(|e| e.effect() == Effect::Last && self.is_demoted()) {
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
