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
use lvs_protocol::shared_drains::{Confirmations, DrainEntry, DrainState, FromTcpcheck, FromVrrpd};
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use crate::control::drain_request::DrainRequest;
use crate::daemon::{Daemon, RELAYS};
use crate::drain::drain_list::{DrainList, selections};
use crate::drain::shared::directors::Directors;
use crate::drain::shared::relays::Relays;
use crate::drain::shared::{capacity, merge};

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
    }

    fn open_relays(&self, now: Time) -> io::Result<Relays> {
        let relays = Relays::new(now)?;
        self.engine.watch(&relays, RELAYS, Interest::Read)?;
        Ok(relays)
    }

    /// Returns the list after a request, with the stamps that make it the newest.
    pub(in crate::daemon) fn stamped(&self, request: &DrainRequest) -> DrainList {
        let mut drains = request.drains.clone();
        if self.sharing.is_some() {
            merge::stamp(&mut drains, self.monitor.drains(), &request.servers, wall_milliseconds());
        }
        drains
    }

    /// Sends all entries to the other directors.
    pub(in crate::daemon) fn send_drains(&self) {
        let Some(sharing) = &self.sharing else { return };
        for entries in merge::messages(self.monitor.drains()) {
            sharing.relays.send(&FromTcpcheck::Entries(entries));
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
                "ignoring drains from {director} that are more than a day in the future; compare the clocks"
            );
        }
        entries.retain(|entry| {
            let is_known = own.shared_entry(entry.server).is_some()
                || sharing.is_configured(entry.server, monitor.config());
            is_known && !merge::is_too_new(entry.stamp, wall)
        });

        let is_new = sharing.directors.record(director, &entries, now);
        let can_spare = |server, drains: &DrainList| capacity::can_spare(monitor, server, drains);
        let Some(merged) = merge::merge(own, &entries, can_spare) else { return is_new };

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
        let Sharing { relays, directors, .. } = self.sharing.as_mut()?;
        directors.expire(now);

        Some(Confirmations {
            is_relayed: relays.reviews(now).next().is_some(),
            is_starting: relays.is_starting(now),
            is_backup: relays.reviews(now).any(|review| review.is_backup),
            directors: directors.confirmations(self.monitor.drains(), &relays.live_directors(now)),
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
