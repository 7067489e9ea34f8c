//! The thread that sends and receives for the resynchronization.

use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError};
use std::time::Duration;

use lvs_core::rate_limit::RateLimiter;
use lvs_core::sys::clock;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::poll::readable_within;
use lvs_core::time::Time;
use lvs_protocol::vrrpd::TransferSummary;

use super::backup_role::Receiving;
use super::cpu_budget::{cpu_time, poll_pause};
use super::master_schedule::{Master, refresh_interval};
use super::message::{HEARTBEAT_INTERVAL, Message, Progress};
use super::role::{Plan, Scope};
use super::server_changes::LocalTable;
use super::table_batches::Transfer;
use super::templates::needs_refresh_period;
use crate::peers::multicast::{Listener, MulticastSender};
use crate::peers::services::Site;
use crate::peers::threads::Shared;
use crate::report::connection_sync::{Condition, SyncStatus};

/// Datagrams that are read before timers are checked again.
const RECEIVE_BATCH: usize = 256;
/// The pause after each batch of received datagrams. It limits the CPU time that a flood can use.
const RECEIVE_PAUSE: Duration = Duration::from_millis(5);
/// The largest possible sync message.
const MAX_DATAGRAM_BYTES: usize = 65_535;

/// Carries out one [`Plan`] until the sender of `stop` is dropped.
pub(super) struct Worker {
    plan: Plan,
    listener: Listener,
    sender: MulticastSender,
    /// Sends a backup's reports. It is separate from `sender`, whose datagrams the backups count.
    report_sender: MulticastSender,
    status: Shared<SyncStatus>,
    site: Shared<Site>,
    needs_refresh_period: Shared<bool>,
    stop: Receiver<()>,
    error_log: RateLimiter,
}

/// The state of the master role.
struct Sending {
    scope: Scope,
    master: Master,
    sequence: u32,
    interval: Duration,
    /// The running transfer and its start.
    transfer: Option<(Transfer, Time)>,
    error: Option<String>,
    next_reading: Time,
}

impl Worker {
    pub(super) fn open(
        plan: Plan,
        link: u32,
        status: Shared<SyncStatus>,
        site: Shared<Site>,
        needs_refresh_period: Shared<bool>,
        stop: Receiver<()>,
    ) -> io::Result<Self> {
        let listener = Listener::open(&plan.target.interface, link, plan.target.group)?;
        let sender = plan.target.remote_sender()?;
        let report_sender = plan.target.remote_sender()?;
        Ok(Self {
            plan,
            listener,
            sender,
            report_sender,
            status,
            site,
            needs_refresh_period,
            stop,
            error_log: RateLimiter::default(),
        })
    }

    /// `receiving` is the state of the backup role, if the plan has that role.
    pub(super) fn run(mut self, mut receiving: Option<Receiving>) {
        let mut next_heartbeat = clock::now();
        let mut sending = self.plan.scope.clone().map(|scope| Sending::new(scope, next_heartbeat));
        let mut buffer = vec![0; MAX_DATAGRAM_BYTES];
        loop {
            let is_up_to_date = self.receive(&mut buffer, sending.as_mut(), receiving.as_mut());
            let now = clock::now();
            let is_heartbeat_due = now >= next_heartbeat;
            if is_heartbeat_due {
                next_heartbeat = now + HEARTBEAT_INTERVAL;
            }
            if let Some(receiving) = &mut receiving {
                self.run_backup(receiving, is_heartbeat_due, is_up_to_date, now);
            }
            if let Some(sending) = &mut sending {
                self.run_master(sending, is_heartbeat_due, now);
            }
            self.publish(sending.as_ref(), receiving.as_ref());

            let (wake, pause) = match &sending {
                Some(Sending { master, transfer: Some(_), .. }) => {
                    (master.resumes_at(), master.batch_pause())
                }
                _ => (next_heartbeat, RECEIVE_PAUSE),
            };
            let wake = receiving.as_ref().map_or(wake, |receiving| wake.min(receiving.deadline(now)));
            readable_within(&self.listener, wake.min(next_heartbeat).since(clock::now()));
            if self.stop.recv_timeout(pause) != Err(RecvTimeoutError::Timeout) {
                break;
            }
        }

        if let Some(receiving) = &mut receiving {
            receiving.repair.finish();
        }
    }

    /// Handles a batch of datagrams. Returns true if no more are queued.
    fn receive(
        &self,
        buffer: &mut [u8],
        mut sending: Option<&mut Sending>,
        mut receiving: Option<&mut Receiving>,
    ) -> bool {
        for _ in 0..RECEIVE_BATCH {
            let Some((datagram, from)) = self.listener.receive_from(buffer) else { return true };
            match (self.plan.cluster.decode(datagram), &mut sending, &mut receiving) {
                (Some(Message::Report { progress, failures }), Some(sending), _) => {
                    sending.master.on_report(from.ip(), progress, failures, clock::now());
                }
                (Some(message), _, Some(receiving)) => {
                    if let Some(summary) = receiving.on_message(from, message, clock::now()) {
                        self.status.lock().record_transfer(summary);
                    }
                }
                (None, _, Some(receiving)) => receiving.on_data(from, datagram),
                _ => {}
            }
        }
        false
    }

    fn run_backup(&self, receiving: &mut Receiving, is_heartbeat_due: bool, is_up_to_date: bool, now: Time) {
        if is_heartbeat_due {
            receiving.on_heartbeat(now);
        }
        receiving.watch_services(&self.site, now);
        receiving.repair.advance(is_up_to_date, now);

        if let Some(report) = receiving.next_report(is_heartbeat_due, now) {
            // A lost report is repeated with the next heartbeat.
            let _ = self.report_sender.send(&self.plan.cluster.encode(report));
        }
    }

    fn review_refresh_period(&self) -> io::Result<()> {
        let site = self.site.lock().clone();
        let timeouts = Client::open().map_err(io::Error::other)?.timeouts().map_err(io::Error::other)?;
        let is_needed = needs_refresh_period(&LocalTable::read(&site)?, timeouts);
        *self.needs_refresh_period.lock() = is_needed;
        Ok(())
    }

    fn run_master(&mut self, sending: &mut Sending, is_heartbeat_due: bool, now: Time) {
        if is_heartbeat_due {
            sending.master.expire_peers(now);
            self.send_control(Message::Heartbeat { sequence: sending.sequence }, &mut sending.sequence);
        }
        if self.plan.repairs_templates && is_heartbeat_due && now >= sending.next_reading {
            let before = cpu_time();
            // The previous decision stays. A transfer reports a lasting error.
            let _ = self.review_refresh_period();
            sending.next_reading = now + poll_pause(before);
        }
        if sending.master.restarts_transfer(now) {
            sending.transfer = None;
        }
        let is_due = match sending.transfer {
            Some(_) => now >= sending.master.resumes_at(),
            None => sending.master.start_transfer(now),
        };
        if !is_due {
            return;
        }
        let before = cpu_time();
        let result = self.advance_transfer(sending, now);
        sending.master.charge(cpu_time().saturating_sub(before), clock::now());
        if let Err(e) = result {
            let error = format!("cannot read the connection table: {e}");
            if self.error_log.pass(now).is_some() {
                log::warn!("lvs_sync_daemon: {error}; idle connections may not survive a failover");
            }
            sending.error = Some(error);
            sending.master.on_transfer_end(Duration::ZERO, sending.interval, now);
        }
    }

    /// Sends one batch, starting a transfer if none is running.
    fn advance_transfer(&self, sending: &mut Sending, now: Time) -> io::Result<()> {
        let (mut transfer, started) = match sending.transfer.take() {
            Some(running) => running,
            None => {
                let mut client = Client::open().map_err(io::Error::other)?;
                sending.interval = refresh_interval(client.timeouts().map_err(io::Error::other)?);
                let site = self.site.lock().clone();
                let transfer =
                    Transfer::open(&sending.scope, site, sending.master.horizon(sending.interval, now))?;
                self.send_control(Message::Begin { sequence: sending.sequence }, &mut sending.sequence);
                (transfer, now)
            }
        };
        let send = |datagram: &[u8]| self.send(datagram, &mut sending.sequence);
        if !transfer.send_batch(&sending.scope, self.plan.target.packer(), send)? {
            sending.transfer = Some((transfer, started));
            return Ok(());
        }
        let (connections, end) = (transfer.connections, clock::now());
        self.send_control(Message::End { sequence: sending.sequence, connections }, &mut sending.sequence);
        sending.master.on_transfer_end(end.since(started), sending.interval, end);
        sending.error = None;
        self.status.lock().record_transfer(TransferSummary::new(connections, end.since(started)));
        Ok(())
    }

    fn send_control(&self, message: Message, sequence: &mut u32) {
        self.send(&self.plan.cluster.encode(message), sequence);
    }

    /// A datagram that cannot be sent still uses a sequence number, so the backup detects the loss.
    fn send(&self, datagram: &[u8], sequence: &mut u32) {
        if !self.is_stopped() {
            let _ = self.sender.send(datagram);
        }
        *sequence = sequence.wrapping_add(1);
    }

    fn is_stopped(&self) -> bool {
        self.stop.try_recv() != Err(TryRecvError::Empty)
    }

    fn publish(&self, sending: Option<&Sending>, receiving: Option<&Receiving>) {
        let backups = sending.into_iter().flat_map(|s| s.master.peers());
        let peers: Vec<_> = backups.chain(receiving.into_iter().flat_map(|r| r.backup.peers())).collect();
        let condition = if let Some(error) = sending.and_then(|s| s.error.clone()) {
            Condition::Down(error)
        } else if receiving.is_some_and(|r| !r.has_receiver) {
            Condition::Down(
                "the kernel's backup sync daemon is not running, or has other settings".to_owned(),
            )
        } else {
            match peers.iter().map(|(_, progress)| *progress).min() {
                Some(Progress::Complete) => receiving.map_or(Condition::InSync, Receiving::condition),
                Some(_) => Condition::Syncing,
                None if sending.is_some() => Condition::NoBackup,
                None => Condition::NoMaster,
            }
        };
        let mut status = self.status.lock();
        // Checked under the lock, so that a stopped worker cannot overwrite the status of its successor.
        if !self.is_stopped() {
            status.condition = condition;
            status.has_had_peer |= !peers.is_empty();
            status.peers = peers.into_iter().map(|(address, _)| address).collect();
        }
    }
}

impl Sending {
    fn new(scope: Scope, now: Time) -> Self {
        let interval = HEARTBEAT_INTERVAL;
        Self {
            scope,
            master: Master::new(now),
            sequence: 0,
            interval,
            transfer: None,
            error: None,
            next_reading: now,
        }
    }
}
