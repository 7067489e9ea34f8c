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

use crate::control::drain_request::{DrainRequest, SharedEffect};
use crate::daemon::{Daemon, RELAYS};
use crate::drain::drain_list::{DrainList, selections};
use crate::drain::shared::directors::Directors;
use crate::drain::shared::merge;
use crate::drain::shared::relays::Relays;
use crate::sysctls::roll;

/// What the daemon keeps while it shares its drains.
pub(in crate::daemon) struct Sharing {
    pub(in crate::daemon) relays: Relays,
    directors: Directors,
    /// The configured servers and their hosts. Most reloads never need them.
    configured: OnceCell<BTreeSet<Drained>>,
    clock_log: RateLimiter,
}

impl Sharing {
    fn is_configured(&self, server: Drained, config: &Config) -> bool {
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
}

impl Daemon {
    /// Applies the option and the configuration, at the start and in a reload.
    pub(in crate::daemon) fn configure_sharing(&mut self, now: Time) {
        if !self.args.share_drains {
            self.sharing = None;
        } else if self.sharing.is_none() {
            match self.open_relays(now) {
                Ok(relays) => {
                    let (directors, configured, clock_log) = Default::default();
                    self.sharing = Some(Sharing { relays, directors, configured, clock_log });
                }
                Err(e) => log::error!("--share-drains has no effect: {e}"),
            }
        }
        if let Some(sharing) = &mut self.sharing {
            sharing.configured.take();
            sharing.relays.listen();
        }

        // Without the option, commands do not renew the stamps. With it, a drain outlasts the deletion of its server.
        let (own, config) = (self.monitor.drains(), self.monitor.config());
        let mut drains = own.clone();
        drains.stamps_mut().retain(|server, _| {
            let sharing = self.sharing.as_ref();
            sharing.is_some_and(|sharing| own.covers(*server) || sharing.is_configured(*server, config))
        });
        if drains != *own {
            self.monitor.set_drains(drains, now);
        }
        self.schedule_roll_watch(now);
    }

    fn open_relays(&self, now: Time) -> io::Result<Relays> {
        let relays = Relays::new(now)?;
        self.engine.watch(&relays, RELAYS, Interest::Read)?;
        Ok(relays)
    }

    /// Returns the list after a request, with the stamps that make it the newest.
    pub(in crate::daemon) fn stamped(&self, request: &DrainRequest) -> DrainList {
        let (mut drains, own) = (request.drains.clone(), self.monitor.drains());
        let Some(sharing @ Sharing { directors, .. }) = &self.sharing else { return drains };
        if request.shared_effect == SharedEffect::Keep {
            return drains;
        }

        let mut rolled = Vec::new();
        if request.shared_effect == SharedEffect::Repeat {
            for &server in &request.servers {
                let Some(latest) = own.shared_entry(server).max(directors.latest(server)) else { continue };
                // As without the option, a drain takes a server from a roll on the director that would run it.
                let is_taken = latest.state.is_rolled
                    && (roll::is_running() || self.sees_all_clients(server, &sharing.cluster(clock::now())));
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
    pub(in crate::daemon) fn send_drains(&self) {
        let Some(sharing) = &self.sharing else { return };
        let own = self.monitor.drains();
        for entries in merge::messages(own) {
            sharing.relays.send(&FromTcpcheck::Entries(entries));
        }

        // A reload may have added such a server since.
        let mut foreign = sharing.directors.foreign_drains();
        foreign.retain(|entry| !sharing.is_configured(entry.server, self.monitor.config()));
        for entries in foreign.chunks(MAX_ENTRIES_PER_MESSAGE) {
            sharing.relays.send(&FromTcpcheck::Entries(entries.to_vec()));
        }
    }

    /// Handles a batch of messages from vrrpd.
    pub(in crate::daemon) fn receive_drains(&mut self, now: Time) {
        let Some(sharing) = &mut self.sharing else { return };
        let (mut is_reviewed, mut has_news) = (false, false);
        for message in sharing.relays.receive(now) {
            match message {
                FromVrrpd::Review(_) => is_reviewed = true,
                FromVrrpd::Entries(director, entries) => {
                    has_news |= self.merge_drains(director, entries, now);
                }
            }
        }

        if is_reviewed || has_news {
            self.send_drains();
        }
        if is_reviewed {
            self.send_peers(now);
        }
    }

    /// Merges one message. Returns true if the other directors should get this one's entries at once.
    fn merge_drains(&mut self, director: IpAddr, mut entries: Vec<DrainEntry>, now: Time) -> bool {
        let (Some(sharing), monitor) = (&mut self.sharing, &self.monitor) else { return false };
        let (own, wall) = (monitor.drains(), wall_milliseconds());
        if entries.iter().any(|entry| merge::is_too_new(entry.stamp, wall))
            && sharing.clock_log.pass(now).is_some()
        {
            log::warn!(
                "ignoring drains from {director} that are centuries in the future; compare the clocks"
            );
        }
        entries.retain(|entry| !merge::is_too_new(entry.stamp, wall));
        let (entries, foreign): (Vec<_>, Vec<_>) = entries.into_iter().partition(|entry| {
            own.shared_entry(entry.server).is_some() || sharing.is_configured(entry.server, monitor.config())
        });

        let is_new = sharing.directors.record(director, &entries, now);
        let has_foreign_news = sharing.directors.record_foreign(director, &foreign, now);
        let can_spare = |server, drains: &DrainList| monitor.can_spare(server, drains);
        let Some(merged) = merge::merge(own, &entries, can_spare) else { return is_new || has_foreign_news };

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

        // Unlike a command, this must take effect even if the state file cannot be written.
        self.apply_drains(merged, &changed, now);
        self.save_state(now);

        // The other director may have seen a resumed server pass, and drain the next one long before the next check here.
        for server in changed {
            for check in self.monitor.checks_that_keep_out(server) {
                self.engine.schedule(check, now);
            }
        }
        true
    }

    fn send_peers(&mut self, now: Time) {
        let Some(sharing) = &mut self.sharing else { return };
        sharing.directors.expire(now);

        let is_configured = |server| sharing.is_configured(server, self.monitor.config());
        let peers = sharing.directors.compare(
            self.monitor.drains(),
            &sharing.relays.live_directors(now),
            is_configured,
        );
        sharing.relays.send(&FromTcpcheck::Peers(peers));
    }

    /// Responds to `Request::Confirmations`.
    pub(in crate::daemon) fn confirmations(&mut self, now: Time) -> Option<Confirmations> {
        let (sharing, own) = (self.sharing.as_mut()?, self.monitor.drains());
        sharing.directors.expire(now);

        Some(Confirmations {
            directors: sharing.directors.confirmations(own, &sharing.relays.live_directors(now), now),
            evacuated_only_here: own.unshared().clone(),
            evacuated_only_there: sharing.directors.declined_evacuations(own),
            ..sharing.cluster(now)
        })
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
