//! Lists the kernel's table in small batches, and sends the corrections to this host's sync receiver.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::rate_limit::RateLimiter;
use lvs_core::sys::clock;
use lvs_core::time::{Time, earliest};

use super::corrections::{Corrections, corrections, updated};
use super::ledger::Ledger;
use super::rounds::{Reason, Rounds};
use super::services::correctable;
use crate::peers::kernel::listing::Listing;
use crate::peers::kernel::record::{self, Record};
use crate::peers::multicast::MulticastSender;
use crate::peers::resync::cpu_budget::{CpuBudget, PERIODIC_BURST, URGENT_BURST, cpu_time};
use crate::peers::resync::role::Plan;
use crate::peers::resync::server_changes::LocalTable;
use crate::peers::sync_target::SyncTarget;

/// Table entries per batch. Their corrections fill about 40 datagrams; the kernel's queue holds about 90.
const BATCH_ENTRIES: usize = 256;
/// The shortest timeout of a record is one second, and the kernel's timers may be an eighth late.
const EXPIRY_TIME: Duration = Duration::from_millis(1200);
/// While templates are expiring, the thread notices within this time that its role has ended.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Corrects stale templates during one period as backup.
pub(in crate::peers::resync) struct Repair {
    target: SyncTarget,
    sender: MulticastSender,
    /// The VIPs whose services may be corrected. Without any, the repair stays inactive.
    standby_vips: BTreeSet<IpAddr>,
    services: BTreeSet<Endpoint>,
    master: Option<SocketAddr>,
    ledger: Ledger,
    rounds: Rounds,
    listing: Option<Listing>,
    /// The lines of the last batch. They wait for the records that the kernel had received before it listed them.
    batch: Vec<String>,
    /// The replacements for each batch, and when its stale templates will have expired.
    expiring: VecDeque<(Time, Vec<Record>)>,
    cpu: CpuBudget,
    error_log: RateLimiter,
}

impl Repair {
    pub(in crate::peers::resync) fn open(plan: &Plan) -> io::Result<Self> {
        Ok(Self {
            target: plan.target.clone(),
            sender: plan.target.local_sender()?,
            standby_vips: if plan.repairs_templates { plan.standby_vips.clone() } else { BTreeSet::new() },
            services: BTreeSet::new(),
            master: None,
            ledger: Ledger::default(),
            rounds: Rounds::default(),
            listing: None,
            batch: Vec::new(),
            expiring: VecDeque::new(),
            cpu: CpuBudget::default(),
            error_log: RateLimiter::default(),
        })
    }

    /// Updates the services to correct. Returns true if the master's table is needed for a new one.
    pub(in crate::peers::resync) fn select_services(&mut self, table: &LocalTable) -> bool {
        let mut services = correctable(table);
        services.retain(|vip| self.standby_vips.contains(&vip.addr));
        let has_new = !services.is_subset(&self.services);
        if has_new || services.is_empty() {
            self.forget();
        }
        self.services = services;
        has_new
    }

    /// Sets the master whose templates count, or `None` unless there is exactly one. Returns true if its table
    /// is needed.
    pub(in crate::peers::resync) fn follow(&mut self, master: Option<SocketAddr>) -> bool {
        if master == self.master {
            return false;
        }
        self.master = master;
        self.forget();
        self.is_active()
    }

    /// Discards what is known about the templates. Those that are already expiring are still replaced.
    pub(in crate::peers::resync) fn forget(&mut self) {
        (self.ledger, self.rounds, self.listing) = (Ledger::default(), Rounds::default(), None);
        self.batch.clear();
    }

    /// Requests a comparison of all templates, because the master's whole table has arrived.
    pub(in crate::peers::resync) fn verify(&mut self) {
        if self.is_active() {
            self.rounds.request(Reason::Verification);
        }
    }

    /// Reads the templates in a sync message.
    pub(in crate::peers::resync) fn on_data(&mut self, from: IpAddr, message: &[u8]) {
        if !self.is_active() {
            return;
        }
        // The master's kernel sends from another port than its vrrpd.
        let is_from_master = self.master.is_some_and(|master| master.ip() == from);
        for record in record::split(message).filter_map(Record::parse) {
            let is_selected = record.is_tcp() && self.services.contains(&record.vip);
            if is_selected && self.ledger.on_record(record, is_from_master) {
                self.rounds.request(Reason::Change);
            }
        }
    }

    /// Returns false while templates are stale or have not been compared.
    pub(in crate::peers::resync) fn is_settled(&self) -> bool {
        self.rounds.is_settled()
    }

    /// Returns when [`Self::advance`] is due.
    pub(in crate::peers::resync) fn deadline(&self, now: Time) -> Option<Time> {
        if !self.batch.is_empty() {
            return Some(now);
        }
        let replacement = self.expiring.front().map(|(due, _)| (now + STOP_CHECK_INTERVAL).min(*due));
        earliest([replacement, self.next_read()])
    }

    /// Performs the steps that are due. `is_up_to_date` is false while received datagrams are still queued.
    pub(in crate::peers::resync) fn advance(&mut self, is_up_to_date: bool, now: Time) {
        if self.deadline(now).is_none_or(|due| now < due) {
            return;
        }
        let before = cpu_time();
        if self.expiring.front().is_some_and(|(due, _)| *due <= now) {
            self.replace_oldest();
        }

        if is_up_to_date {
            self.correct_batch();
        }
        if is_up_to_date && self.next_read().is_some_and(|due| due <= now) {
            if let Err(e) = self.read_batch() {
                self.rounds.repeat();
                if self.error_log.pass(now).is_some() {
                    log::warn!(
                        "lvs_sync_daemon: cannot read the connection table: {e}; sticky clients may change \
                         their real server in a failover"
                    );
                }
            }
        }

        let is_idle = self.listing.is_none() && self.batch.is_empty() && self.expiring.is_empty();
        if is_idle && self.rounds.is_running() {
            self.end_round(now);
        }
        self.cpu.charge(cpu_time().saturating_sub(before), clock::now());
    }

    /// Sends all outstanding replacements. A template that has not expired yet gets its full timeout back.
    pub(in crate::peers::resync) fn finish(&mut self) {
        while !self.expiring.is_empty() {
            self.replace_oldest();
        }
    }

    fn is_active(&self) -> bool {
        self.master.is_some() && !self.services.is_empty()
    }

    fn next_read(&self) -> Option<Time> {
        // Routine rounds leave most of the budget for the time when templates are stale.
        let rested = self.cpu.resumes_at(if self.is_settled() { PERIODIC_BURST } else { URGENT_BURST });
        if self.listing.is_some() {
            return Some(rested);
        }
        Some(self.rounds.next_start()?.max(rested))
    }

    /// Reads the next batch, starting a round if none is running.
    fn read_batch(&mut self) -> io::Result<()> {
        let mut listing = match self.listing.take() {
            Some(listing) => listing,
            None => {
                self.rounds.start();
                Listing::open_with_origins()?
            }
        };
        // A line that stays in the buffer could be outdated when the CPU budget allows the next batch.
        while self.batch.len() < BATCH_ENTRIES || listing.has_buffered_lines() {
            let Some(line) = listing.next_line()? else {
                if !listing.is_exact {
                    self.rounds.request(Reason::Change);
                }
                return Ok(());
            };
            self.batch.push(line.into_owned());
        }
        self.listing = Some(listing);
        Ok(())
    }

    /// Lets the stale templates of the last batch expire.
    fn correct_batch(&mut self) {
        let Corrections { immediate, replacements } =
            corrections(&mut self.ledger, &self.services, &self.batch);
        self.batch.clear();

        self.send(immediate);
        if !replacements.is_empty() {
            self.rounds.repeat();
            self.expiring.push_back((clock::now() + EXPIRY_TIME, replacements));
        }
    }

    fn replace_oldest(&mut self) {
        let Some((_, records)) = self.expiring.pop_front() else { return };
        self.send(updated(&self.ledger, records));
    }

    fn end_round(&mut self, now: Time) {
        self.ledger.on_listing_end();
        if self.rounds.end(now) {
            log::warn!(
                "lvs_sync_daemon: cannot correct some persistence templates, so their clients would return to \
                 a former real server in a failover; check that the firewall accepts UDP port {} from this \
                 host's own address, and that net.ipv4.vs.sync_refresh_period is at least 4 on the master",
                self.target.group.port()
            );
        }
    }

    /// Ignores errors: the next round repeats a lost expiry, and the next transfer a lost replacement.
    fn send(&self, records: impl IntoIterator<Item = Record>) {
        let mut packer = self.target.packer();
        for record in records {
            let Some(message) = packer.push(&record.encode()) else { continue };
            let _ = self.sender.send(&message);
        }
        if let Some(message) = packer.finish() {
            let _ = self.sender.send(&message);
        }
    }
}
