//! Changes the drain list for a command, for another director, or after a roll has stopped.

use std::net::IpAddr;

use anyhow::{Result, bail, ensure};
use lvs_core::time::Time;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::shared_drains::FromVrrpd;
use lvs_protocol::tcpcheck::{AddressDrain, Drained, RequestError, WARNING_PREFIX};

use crate::control::drain_request::DrainRequest;
use crate::daemon::Daemon;
use crate::daemon::drains::sharing::Sharing;
use crate::daemon::scale_out::announcement::Announcement;
use crate::drain::drain_list::DrainList;
use crate::kernel::sysctls;
use crate::plan::facts::Control;
use crate::plan::observation::Reads;

impl Daemon {
    /// Saves a drain first, so that it survives a restart, and applies it to the table before the client gets the response.
    pub(super) fn change_drains(&mut self, line: &str, request: &DrainRequest, now: Time) -> Result<String> {
        let drains = match &self.sharing {
            Some(sharing) => sharing.stamped(request, &self.monitor, self.rolls.is_running(), now),
            None => request.drains.clone(),
        };
        let host_changes = self.announcement.as_ref().map(Announcement::host_changes).unwrap_or_default();
        if let Err(why) = self.state_file.write(&self.monitor, &drains, &self.source.args, host_changes) {
            log::error!("'{line}' is not done: {why}");
            bail!("'{line}' is not done: {why}");
        }

        self.apply_drains(drains, &request.servers, now);
        self.send_drains();
        let mut response = request.response(&self.monitor);
        let is_drain = request.servers.iter().any(|server| self.monitor.drains().covers(*server));
        let store = self.state_file.stored_drains.as_ref().filter(|_| is_drain);
        if let Some(why) = store.and_then(|store| store.safeguard().reason) {
            response = format!(
                "{}\n{WARNING_PREFIX}a reboot of this director ends the drain: {why}\n",
                response.trim_end()
            );
        }
        Ok(response)
    }

    /// Replaces the drain list, and writes the table. The new states of `servers` replace their manual edits.
    fn apply_drains(&mut self, drains: DrainList, servers: &[Drained], now: Time) {
        for server in servers {
            self.monitor.services.replace_manual_edits(*server);
        }
        self.monitor.set_drains(drains, now);
        self.rolls.review_soon(now);
        self.cycle(now);
        self.state_file.store_drains(self.monitor.drains());
        self.publish_checksums(now);
    }

    fn send_drains(&self) {
        if let Some(sharing) = &self.sharing {
            sharing.send_drains(&self.monitor);
        }
    }

    /// Applies `--share-drains` and the configuration, at the start and in a reload.
    pub(in crate::daemon) fn configure_sharing(&mut self, now: Time) {
        let running = self.sharing.take().filter(|_| self.source.args.shares_drains());
        if self.source.args.shares_drains() {
            self.sharing = Sharing::configure(running, &self.checks.engine, now);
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
        self.rolls.review_soon(now);
    }

    /// Handles a batch of messages from vrrpd.
    pub(in crate::daemon) fn receive_drains(&mut self, now: Time) {
        let Some(sharing) = &mut self.sharing else { return };
        let (mut is_reviewed, mut has_news) = (false, false);
        for message in sharing.receive(now) {
            let (FromVrrpd::Entries(director, entries), Some(sharing)) = (message, &mut self.sharing) else {
                is_reviewed = true;
                continue;
            };
            let (merged, is_news) = sharing.merge(director, entries, &self.monitor, now);
            has_news |= is_news;
            if let Some((drains, changed)) = merged {
                self.adopt_drains(drains, &changed, now);
            }
        }

        if is_reviewed || has_news {
            self.send_drains();
        }
        if let Some(sharing) = self.sharing.as_mut().filter(|_| is_reviewed) {
            sharing.send_peers(&self.monitor, now);
        }
    }

    fn adopt_drains(&mut self, drains: DrainList, changed: &[Drained], now: Time) {
        // The other director may have seen a resumed server pass, and drain the next one long before the next check here.
        let resumed: Vec<_> = changed.iter().copied().filter(|server| !drains.covers(*server)).collect();
        self.recheck(&resumed, now, now);

        // Unlike a command, this must take effect even if the state file cannot be written.
        self.apply_drains(drains, changed, now);
        self.save_state(now);
    }

    /// Starts the checks of drained servers that have not decided after `since`. Names one of them, or returns an empty string.
    pub(super) fn recheck(&mut self, servers: &[Drained], since: Time, now: Time) -> String {
        let mut pending = None;
        for number in self.monitor.hasten_checks(servers, since, now) {
            let Some(check) = self.monitor.checks.get(number) else { continue };
            self.checks.engine.schedule(number, check.state.due());
            pending.get_or_insert_with(|| check.key.task.to_string());
        }
        pending.unwrap_or_default()
    }

    pub(super) fn address_drain(&self, address: IpAddr) -> AddressDrain {
        let drains = self.monitor.drains();
        if self.rolls.is_running() && drains.of_rolls().iter().any(|one| one.address() == address) {
            AddressDrain::Rolled
        } else if drains.covers(Drained::Host(address)) {
            AddressDrain::Whole
        } else if drains.entries().any(|one| one.address() == address) {
            AddressDrain::Ports
        } else {
            AddressDrain::None
        }
    }

    /// Begins a roll, or the evacuation of `servers`, for as long as this client stays connected.
    pub(super) fn attend(&mut self, client: u64, servers: Vec<Drained>, now: Time) -> Result<()> {
        ensure!(self.kernel.is_some(), RequestError::NoTable);
        self.notice_end_of_roll(now);
        ensure!(!self.rolls.is_running(), RequestError::Busy);

        if let Some(connection) = self.runtime.detach(client) {
            self.rolls.attend(connection, servers, &self.checks.engine)?;
            self.cycle(now);
            self.publish_checksums(now);
        }
        Ok(())
    }

    pub(in crate::daemon) fn notice_end_of_roll(&mut self, now: Time) {
        if self.rolls.notice_end(now) {
            self.cycle(now);
            self.publish_checksums(now);
        }
    }

    /// Fails if the sysctls that would move the clients of `servers` are read-only, or would move other clients too.
    pub(super) fn can_move(&mut self, servers: &[Drained], now: Time) -> Result<(), RequestError> {
        let kernel = self.kernel.as_mut().ok_or(RequestError::NoTable)?;
        let entries: Vec<_> =
            servers.iter().flat_map(|server| self.monitor.services.table_entries(*server)).collect();
        let nodest = IpvsSysctl::ExpireNodestConn;
        if sysctls::control(nodest) == Control::Off
            && !sysctls::may_loop(entries.iter().map(|(_, server)| server.addr))
        {
            return Err(RequestError::ReadOnly(nodest));
        }

        let is_sticky =
            |key| kernel.table().services.get(key).is_some_and(|entry| entry.service.persistence.is_some());
        if !entries.iter().any(|id| kernel.lists(id, now) && is_sticky(&id.0)) {
            return Ok(());
        }
        match sysctls::control(IpvsSysctl::ExpireQuiescentTemplate) {
            Control::On => Ok(()),
            Control::Off => Err(RequestError::ReadOnly(IpvsSysctl::ExpireQuiescentTemplate)),
            Control::Ours => {
                let observed = kernel.observe(&Reads { all_persistent: true, ..Reads::default() }, now);
                let bystander = self.planner.bystander(servers, &observed.listings);
                bystander.map_or(Ok(()), |(key, server)| Err(RequestError::MovesOthers(server, key)))
            }
        }
    }

    /// Records that the servers of a stopped roll have left their persistent services, so that all directors remove them.
    ///
    /// The stamps stay. The entries then win over the roll's drain, but not over its resume, which may be on its way.
    pub(in crate::daemon) fn evacuate_after_roll(&mut self, now: Time) {
        let servers: Vec<_> =
            self.rolls.finishable().filter(|server| self.planner.has_left(*server)).collect();
        if servers.is_empty() {
            return;
        }

        let mut drains = self.monitor.drains().clone();
        for server in &servers {
            log::info!("no roll runs here for {server}, so it is evacuated until it is resumed");
            drains.finish_evacuation(*server);
        }
        self.apply_drains(drains, &servers, now);
        self.save_state(now);
        self.send_drains();
    }
}
