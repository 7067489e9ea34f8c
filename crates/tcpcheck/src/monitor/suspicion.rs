//! Suspicion: a server whose connections look like those of a dead one is checked early, and gets no new clients while it
//! fails such checks. Its removal is still decided by the tries that the file asks for.
//!
//! IPVS counts a connection as active until its server ends it. At a server that refuses or is gone every new one stays
//! active, and none becomes inactive.

pub(crate) mod counts;
pub(crate) mod pace;
pub(crate) mod usual;

use std::cmp::Ordering;
use std::time::Duration;

use lvs_core::time::Time;

use super::{Monitor, WatchedCheck};
use crate::checks::outcome::{Outcome, Reason};
use crate::config::checks::ServerId;
use crate::monitor::event::EventKind;

/// A real server that does not answer within so many times the time that it usually takes is silent.
const TIMES_USUAL: u32 = 4;
/// Silence is no shorter than this: a virtual machine or a full queue in a switch holds an answer up for tens of milliseconds.
const SHORTEST_SILENCE: Duration = Duration::from_millis(100);
/// Silence is no longer than this, unless a program is asked that usually takes a quarter of it or more.
const LONGEST_SILENCE: Duration = Duration::from_secs(1);
/// An early check is two tries. The second begins so long after the first, unless that has an answer: a host that is gone
/// answers neither, and is known after one silence and not after two.
const OVERLAP: Duration = Duration::from_millis(75);
/// The same where an error costs more: see [`Monitor::early_patience`].
const CAREFUL_OVERLAP: Duration = Duration::from_millis(400);
/// From an early try that failed to the next one: soon at first, so that a server that only paused has its clients back, then less
/// often.
const NEXT_TRY: Duration = Duration::from_millis(100);
const LATER_TRIES: Duration = Duration::from_secs(1);
/// After signs that led to an early check the next ones are ignored for so long, then for twice as long each time, up to the
/// limit: long connections and floods look like a death. The next connection that becomes inactive ends the long pauses.
const FIRST_REST: Duration = Duration::from_secs(1);
const LONGEST_REST: Duration = Duration::from_secs(8);
/// The active connections of a server are compared with those of this span and the one before.
const SPAN: Duration = Duration::from_secs(6);
/// So many looks that each found more active connections speak of a death, too. Those of a former death may have left just now,
/// and their number would hide a new one for seconds.
const RISES: u8 = 4;

/// The connections of a real server, as the kernel counts them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Connections {
    pub active: u32,
    pub inactive: u32,
}

/// What the connections of a real server looked like.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Signs {
    last: Connections,
    /// Looks that found more active connections than the one before, since one found fewer, or more inactive ones.
    rises: u8,
    /// The most active connections in this [`SPAN`] and in the last one that was looked at.
    highs: [u32; 2],
    /// Which one this is.
    span: u64,
    /// Until then signs are ignored.
    rest_until: Time,
    rest: Duration,
}

impl Signs {
    /// Whether the server should be checked now: it has more active connections than lately, and none became inactive.
    ///
    /// More than at the last look alone would not do. At a busy server as many leave as come, and every other look is like that.
    fn speak_of_death(&mut self, seen: Connections, now: Time) -> bool {
        let span = now.as_nanos() / SPAN.as_nanos() as u64;
        if std::mem::replace(&mut self.span, span) != span {
            self.highs = [0, self.highs[0]];
        }
        let is_most = seen.active > self.highs[0].max(self.highs[1]);
        self.highs[0] = self.highs[0].max(seen.active);
        let last = std::mem::replace(&mut self.last, seen);
        if seen.inactive > last.inactive {
            (self.rises, self.rest) = (0, Duration::ZERO);
            self.rest_until = self.rest_until.min(now + FIRST_REST);
            return false;
        }
        self.rises = match seen.active.cmp(&last.active) {
            Ordering::Less => 0,
            Ordering::Equal => self.rises,
            Ordering::Greater => self.rises.saturating_add(1),
        };
        if !(is_most || self.rises >= RISES) || now < self.rest_until {
            return false;
        }
        self.rest = (self.rest * 2).clamp(FIRST_REST, LONGEST_REST);
        self.rest_until = now + self.rest;
        true
    }
}

/// Early tries of a check that failed in a row.
#[derive(Clone, Debug)]
pub(crate) struct Suspicion {
    failures: u32,
    /// Why the last one failed.
    reason: Reason,
}

impl WatchedCheck {
    /// Why its servers should get no new clients: two early tries in a row have failed.
    pub(crate) fn suspicion(&self) -> Option<&Reason> {
        self.suspicion.as_ref().filter(|s| s.failures > 1 && self.state.is_up()).map(|s| &s.reason)
    }
}

/// How patient an early check is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Patience {
    /// Until the server's kernel has answered.
    pub kernel: Duration,
    /// Until all is done.
    pub all: Duration,
    /// From the begin of the first try to that of the second.
    pub overlap: Duration,
}

impl Monitor {
    /// How long an early try of a check may take. Only a program may take longer than a second: its kernel takes a connection at
    /// once, and where that once took long, this host was busy.
    ///
    /// Who is suspected gets more time, so that a suspicion that was rash ends with the next try. So does a server whose usual time
    /// is not known yet, or whose clients persistence would bind to another one for long.
    pub(crate) fn early_patience(&self, watched: &WatchedCheck) -> Patience {
        let usual = watched.usual.time() * TIMES_USUAL;
        let binds = |id: &ServerId| self.config.virtual_servers[id.vs as usize].persistence.is_some();
        let careful = watched.suspicion().is_some() || usual.is_zero() || watched.servers.iter().any(binds);
        let (least, overlap) =
            if careful { (LONGEST_SILENCE, CAREFUL_OVERLAP) } else { (SHORTEST_SILENCE, OVERLAP) };
        let kernel = usual.clamp(least, LONGEST_SILENCE);
        let all = if watched.key.task.asks_program() { usual.max(LONGEST_SILENCE) } else { kernel };
        let most = watched.state.timeout();
        Patience { kernel: kernel.min(most), all: all.min(most), overlap }
    }

    /// Takes the connections of the real servers of a virtual server. Returns the checks that should be made at once.
    pub(crate) fn look(&mut self, vs: u32, seen: &[Connections], now: Time) -> Vec<u32> {
        let mut early = Vec::new();
        for (rs, seen) in (0..).zip(seen) {
            let id = ServerId { vs, rs };
            // Most servers of a large file have no connections, and need no memory here.
            if *seen == Connections::default() {
                self.signs.remove(&id);
            } else if self.signs.entry(id).or_default().speak_of_death(*seen, now) {
                early.extend(self.servers[vs as usize][rs as usize].checks.iter());
            }
        }
        // A script may take longer than an early try waits.
        let fits = |c: &WatchedCheck| c.state.is_up() && c.key.task.asks_server();
        early.retain(|n| self.check(*n).is_some_and(fits));
        early
    }

    /// Takes the outcome of an early try. Returns when the next one is due; none if there is to be no other.
    pub(crate) fn observe_early(&mut self, check: u32, outcome: &Outcome, now: Time) -> Option<Time> {
        let watched = self.checks.get_mut(check as usize)?.as_mut()?;
        let before = watched.suspicion.take().map_or(0, |s| s.failures);
        let failures = if let Outcome::Fail(reason) = outcome {
            watched.suspicion = Some(Box::new(Suspicion { failures: before + 1, reason: reason.clone() }));
            before + 1
        } else {
            0
        };
        if (before > 1) != (failures > 1) {
            self.dirty.extend(watched.servers.iter().map(|id| id.vs));
        }
        let pause = if failures <= 2 { NEXT_TRY } else { LATER_TRIES };
        (failures > 0 && watched.state.is_up()).then(|| now + pause)
    }

    /// Brings the next regular try of a live server forward, unless one has failed already; true if it is due now.
    pub(crate) fn hasten(&mut self, check: u32, now: Time) -> bool {
        let Some(watched) = self.checks.get_mut(check as usize).and_then(Option::as_mut) else {
            return false;
        };
        let is_calm = watched.state.is_up() && watched.state.failures() == 0;
        if is_calm {
            watched.state.postpone(now);
        }
        is_calm
    }

    /// Why a real server looks dead, if it does.
    pub(crate) fn suspicion(&self, id: ServerId) -> Option<&Reason> {
        self.checks_of(id).find_map(WatchedCheck::suspicion)
    }

    /// Decides which suspected servers of a virtual server get no new clients.
    ///
    /// At least half of those that serve stay as they are: a suspicion of most of them speaks against this host rather than
    /// against them. The dead and the suspected together are no more than the brake lets go.
    pub(super) fn settle_suspicions(&mut self, v: u32) {
        let (i, id) = (v as usize, |r: usize| ServerId { vs: v, rs: r as u32 });
        let (servers, health) =
            (&self.config.virtual_servers[i].real_servers, &self.health.services[i].servers);
        let serves = |r: &usize| health[*r].counted(&servers[*r]) > 0 && !self.is_idle_by_hand(id(*r));
        let serving: Vec<_> = (0..health.len()).filter(serves).collect();
        let dead = health.iter().filter(|h| !h.up).count();
        let room = self.may_go(i).saturating_sub(dead).min(serving.len() / 2);
        let mut suspected: Vec<_> =
            serving.into_iter().filter(|r| self.suspicion(id(*r)).is_some()).collect();
        // Those that are suspected already come first.
        suspected.sort_by_key(|r| !health[*r].suspected);
        suspected.truncate(room);
        for r in 0..health.len() {
            let is = suspected.contains(&r);
            let h = &mut self.health.services[i].servers[r];
            if std::mem::replace(&mut h.suspected, is) == is {
                continue;
            }
            let (is_up, endpoint) = (h.up, self.endpoint(id(r)));
            match self.suspicion(id(r)).cloned().filter(|_| is) {
                Some(why) => {
                    let is_held = self.config.virtual_servers[i].persistence.is_some();
                    self.add_event(v, EventKind::Suspected(id(r), endpoint, why, is_held));
                }
                // That it has died is told by an event of its own.
                None if is_up => self.add_event(v, EventKind::Cleared(id(r), endpoint)),
                None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests;
