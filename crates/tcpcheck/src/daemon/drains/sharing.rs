//! The daemon's part of `--share-drains`. It has no timer, because vrrpd asks for the entries every 2 s.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::io;
use std::net::IpAddr;

use lvs_core::conf::Config;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::sys::clock;
use lvs_core::sys::poll::Interest;
use lvs_core::time::Time;
use lvs_protocol::shared_drains::{
    Confirmations, DrainEntry, DrainState, FromTcpcheck, FromVrrpd, MAX_ENTRIES_PER_MESSAGE,
};
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use super::rolls::visibility;
use crate::control::drain_request::{DrainRequest, SharedEffect};
use crate::control::spare_capacity::can_spare;
use crate::daemon::RELAYS;
use crate::drain::drain_list::{DrainList, selections};
use crate::drain::evacuation::Visibility;
use crate::drain::shared::directors::Directors;
use crate::drain::shared::merge;
use crate::drain::shared::relays::Relays;
use crate::engine::Engine;
use crate::monitor::Monitor;

/// What the daemon keeps while it shares its drains.
pub(in crate::daemon) struct Sharing {
    relays: Relays,
    directors: Directors,
    /// The configured servers and their hosts. Most reloads never need them.
    configured: OnceCell<BTreeSet<Drained>>,
    clock_log: RateLimiter,
    /// True once another director has shared its drains.
    has_had_peer: bool,
}

impl Sharing {
    /// Opens the connections to vrrpd unless they are `running`, and forgets what depends on the configuration.
    pub(in crate::daemon) fn configure(running: Option<Self>, engine: &Engine, now: Time) -> Option<Self> {
        let opened = running.map_or_else(|| Self::open(engine, now), Ok);
        let mut sharing = opened.inspect_err(|e| log::error!("--share-drains has no effect: {e}")).ok()?;
        sharing.configured.take();
        sharing.listen();
        Some(sharing)
    }

    fn open(engine: &Engine, now: Time) -> io::Result<Self> {
        let relays = Relays::new(now)?;
        engine.watch(&relays, RELAYS, Interest::Read)?;
        let (directors, configured, clock_log) = Default::default();
        Ok(Self { relays, directors, configured, clock_log, has_had_peer: false })
    }

    /// Creates the socket for vrrpd unless it exists.
    pub(in crate::daemon) fn listen(&mut self) {
        self.relays.listen();
    }

    /// Returns a batch of messages from vrrpd.
    pub(in crate::daemon) fn receive(&mut self, now: Time) -> Vec<FromVrrpd> {
        self.relays.receive(now)
    }

    pub(in crate::daemon) fn is_configured(&self, server: Drained, config: &Config) -> bool {
        self.configured.get_or_init(|| selections(config)).contains(&server)
    }

    /// Returns what vrrpd knows about this director's role.
    pub(super) fn cluster(&self, now: Time) -> Confirmations {
        let mut cluster =
            Confirmations { is_starting: self.relays.is_starting(now), ..Confirmations::default() };
        for review in self.relays.reviews(now) {
            cluster.is_relayed = true;
            cluster.is_backup |= review.is_backup;
            cluster.is_master |= review.is_master;
            cluster.masters.get_or_insert_default().extend(&review.masters);
        }
        cluster
    }

    /// Returns the list after a request, with the stamps that make it the newest. `has_roll` is true while one runs here.
    pub(in crate::daemon) fn stamped(
        &self,
        request: &DrainRequest,
        monitor: &Monitor,
        has_roll: bool,
        now: Time,
    ) -> DrainList {
        let (mut drains, own, directors) = (request.drains.clone(), monitor.drains(), &self.directors);
        if request.shared_effect == SharedEffect::Keep {
            return drains;
        }

        let mut rolled = Vec::new();
        if request.shared_effect == SharedEffect::Repeat {
            for &server in &request.servers {
                let Some(latest) = own.shared_entry(server).max(directors.latest(server)) else { continue };
                // As without the option, a drain takes a server from a roll on the director that would run it.
                let is_taken = latest.state.is_rolled
                    && (has_roll || visibility(monitor, server, &self.cluster(now)) == Visibility::All);
                if !is_taken {
                    merge::keep_repeated(&mut drains, latest);
                    rolled.extend(drains.shared_entry(server).filter(|entry| entry.state.is_rolled));
                }
            }
        }

        let received = |server| directors.latest(server);
        merge::stamp(&mut drains, own, &request.servers, received, wall_milliseconds());

        // A roll's entry keeps its stamp, so that it cannot win over a drain that is typed on the master at the same time.
        for entry in rolled {
            drains.set_shared_entry(entry);
        }
        drains
    }

    /// Sends all entries to the other directors.
    pub(in crate::daemon) fn send_drains(&self, monitor: &Monitor) {
        for entries in merge::messages(monitor.drains()) {
            self.relays.send(&FromTcpcheck::Entries(entries));
        }

        // A reload may have added such a server since.
        let mut foreign = self.directors.foreign_drains();
        foreign.retain(|entry| !self.is_configured(entry.server, monitor.config()));
        for entries in foreign.chunks(MAX_ENTRIES_PER_MESSAGE) {
            self.relays.send(&FromTcpcheck::Entries(entries.to_vec()));
        }
    }

    /// Merges one message. Returns the new list with the servers that it changes, if any, and whether the other directors
    /// should get this one's entries at once.
    pub(in crate::daemon) fn merge(
        &mut self,
        director: IpAddr,
        mut entries: Vec<DrainEntry>,
        monitor: &Monitor,
        now: Time,
    ) -> (Option<(DrainList, Vec<Drained>)>, bool) {
        self.has_had_peer = true;
        let (own, wall) = (monitor.drains(), wall_milliseconds());
        if entries.iter().any(|entry| merge::is_too_new(entry.stamp, wall))
            && self.clock_log.pass(now).is_some()
        {
            log::warn!(
                "ignoring drains from {director} that are centuries in the future; compare the clocks"
            );
        }
        entries.retain(|entry| !merge::is_too_new(entry.stamp, wall));
        let (entries, foreign): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| {
            own.shared_entry(entry.server).is_some() || self.is_configured(entry.server, monitor.config())
        });

        let is_new = self.directors.record(director, &entries, now);
        let has_foreign_news = self.directors.record_foreign(director, &foreign, now);
        let can_spare = |server, drains: &DrainList| can_spare(monitor, server, drains);
        let Some(merged) = merge::merge(own, &entries, can_spare) else {
            return (None, is_new || has_foreign_news);
        };

        let mut changed = Vec::new();
        for DrainEntry { server, .. } in entries {
            let [old, new] = [own, &merged]
                .map(|list| list.shared_entry(server).map(|entry| entry.state).unwrap_or_default());
            if old != new {
                log::info!(
                    "director {director} shares that {server} is {}",
                    describe(new, merged.covers(server))
                );
                changed.push(server);
            }
        }
        (Some((merged, changed)), true)
    }

    /// Tells vrrpd how the other directors differ from this one.
    pub(in crate::daemon) fn send_peers(&mut self, monitor: &Monitor, now: Time) {
        self.directors.expire(now);

        let is_configured = |server| self.is_configured(server, monitor.config());
        let peers = self.directors.compare(monitor.drains(), &self.relays.live_directors(now), is_configured);
        self.relays.send(&FromTcpcheck::Peers(peers));
    }

    /// Returns true if no director has shared its drains, although one would have by now.
    pub(in crate::daemon) fn is_alone(&self, now: Time) -> bool {
        !self.has_had_peer && !self.relays.is_starting(now)
    }

    /// Responds to `Request::Confirmations`.
    pub(in crate::daemon) fn confirmations(&mut self, own: &DrainList, now: Time) -> Confirmations {
        self.directors.expire(now);

        Confirmations {
            directors: self.directors.confirmations(own, &self.relays.live_directors(now), now),
            evacuated_only_here: own.unshared().clone(),
            evacuated_only_there: self.directors.declined_evacuations(own),
            ..self.cluster(now)
        }
    }
}

fn wall_milliseconds() -> u64 {
    clock::unix().as_millis() as u64
}

fn describe(state: DrainState, is_drained: bool) -> &'static str {
    match state.mode {
        None if is_drained => "drained with its host",
        None => "resumed",
        Some(DrainMode::Now) => "out of the table",
        Some(DrainMode::Graceful) if state.is_evacuated => "evacuated",
        Some(DrainMode::Graceful) if state.is_rolled => "drained by a roll",
        Some(DrainMode::Graceful) => "drained",
    }
}
