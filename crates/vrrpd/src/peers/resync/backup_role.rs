//! The worker thread's state as a backup: combines what has arrived with what the kernel has made of it.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use lvs_core::time::Time;
use lvs_protocol::vrrpd::TransferSummary;

use super::backup_progress::Backup;
use super::cpu_budget::{cpu_time, poll_pause};
use super::message::{Message, Progress};
use super::receiver_check::{Problem, ReceiverProbe};
use super::role::Plan;
use super::server_changes::{LocalTable, ServerChanges};
use super::templates::Repair;
use crate::peers::services::Site;
use crate::peers::threads::Shared;
use crate::report::connection_sync::Condition;

/// The minimum time between two reports of a backup.
const MIN_REPORT_INTERVAL: Duration = Duration::from_millis(100);

/// The state of the backup role.
pub(super) struct Receiving {
    pub(super) backup: Backup,
    pub(super) repair: Repair,
    pub(super) has_receiver: bool,
    probe: ReceiverProbe,
    servers: ServerChanges,
    next_reading: Time,
    last_report: Option<Message>,
    last_report_at: Time,
}

impl Receiving {
    pub(super) fn open(plan: &Plan, now: Time) -> io::Result<Self> {
        Ok(Self {
            backup: Backup::default(),
            repair: Repair::open(plan)?,
            has_receiver: true,
            probe: ReceiverProbe::new(plan.target.clone(), now),
            servers: ServerChanges::default(),
            next_reading: Time::ZERO,
            last_report: None,
            last_report_at: Time::ZERO,
        })
    }

    /// Handles a datagram with connections.
    pub(super) fn on_data(&mut self, from: SocketAddr, datagram: &[u8]) {
        self.backup.on_data(from);
        self.repair.on_data(from.ip(), datagram);
    }

    /// Handles a control message. Returns a summary if the message ends a transfer without losses.
    pub(super) fn on_message(
        &mut self,
        from: SocketAddr,
        message: Message,
        now: Time,
    ) -> Option<TransferSummary> {
        if matches!(message, Message::End { .. }) && self.backup.is_receiving_from(from) {
            self.check_kernel(now);
        }
        let was_complete = self.backup.is_complete();
        let summary = self.backup.on_message(from, message, now);
        self.follow_master();
        if !was_complete && self.backup.is_complete() {
            self.repair.verify();
        }
        summary
    }

    /// Forgets silent masters, and checks the kernel's receiver.
    pub(super) fn on_heartbeat(&mut self, now: Time) {
        self.backup.expire_peers(now);
        self.check_kernel(now);
        self.follow_master();
    }

    /// Reads this director's services if that is due.
    pub(super) fn watch_services(&mut self, site: &Shared<Site>, now: Time) {
        if now < self.next_reading {
            return;
        }
        let before = cpu_time();
        let site = site.lock().clone();
        // A reading fails if a service is deleted meanwhile. The next one shows that change.
        if let Ok(table) = LocalTable::read(&site) {
            let has_new_service = self.repair.select_services(&table);
            if self.servers.on_reading(table, now) || has_new_service {
                self.backup.request_table();
            }
        }
        self.next_reading = now + poll_pause(before);
    }

    /// Returns the time of the next step that no datagram causes.
    pub(super) fn deadline(&self, now: Time) -> Time {
        self.repair.deadline(now).map_or(self.next_reading, |due| due.min(self.next_reading))
    }

    /// Returns the condition to report if the last transfer was complete.
    pub(super) fn condition(&self) -> Condition {
        if self.servers.is_request_pending() {
            Condition::Syncing
        } else if self.repair.is_settled() {
            Condition::InSync
        } else {
            Condition::Correcting
        }
    }

    /// Returns the report to send now, if any.
    pub(super) fn next_report(&mut self, is_heartbeat_due: bool, now: Time) -> Option<Message> {
        let mut report = self.backup.report().filter(|_| self.has_receiver)?;
        let is_behind = !matches!(self.condition(), Condition::InSync);
        if let (Message::Report { progress, .. }, true) = (&mut report, is_behind) {
            // A master of any release then shows `syncing`, without sending its table again.
            *progress = Progress::Receiving.min(*progress);
        }

        let has_news =
            self.last_report != Some(report) && now.since(self.last_report_at) >= MIN_REPORT_INTERVAL;
        if !is_heartbeat_due && !has_news {
            return None;
        }
        (self.last_report, self.last_report_at) = (Some(report), now);
        Some(report)
    }

    fn follow_master(&mut self) {
        if self.repair.follow(self.backup.sole_master()) {
            self.backup.request_table();
        }
    }

    fn check_kernel(&mut self, now: Time) {
        let problem = self.probe.check(now);
        let had_receiver =
            std::mem::replace(&mut self.has_receiver, !matches!(problem, Some(Problem::NoReceiver)));
        match problem {
            Some(Problem::Drops) => {
                self.backup.on_local_loss();
                // The kernel may have received newer templates than this thread.
                self.repair.forget();
            }
            None if had_receiver => {}
            _ => self.backup.forget_masters(),
        }
    }
}
