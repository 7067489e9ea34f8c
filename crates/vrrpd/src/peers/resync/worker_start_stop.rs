//! Starts and stops the worker thread from the event loop.

use std::io;
use std::sync::mpsc::{self, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

use lvs_core::rate_limit::RateLimiter;
use lvs_core::time::Time;
use lvs_protocol::vrrpd::ConnectionSync;

use super::backup_role::Receiving;
use super::role::Plan;
use super::worker::Worker;
use crate::peers::kernel::refresh_period::RefreshPeriod;
use crate::peers::services::Site;
use crate::peers::threads::{self, Shared};
use crate::report::connection_sync::{Condition, SyncStatus};

/// How often the worker thread's settings and role are recomputed without a known change.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// The settings and role must be stable for this long before a worker thread starts, because many instances often
/// change state together.
const SETTLE_TIME: Duration = Duration::from_millis(100);

/// The event loop's handle to the thread that resynchronizes IPVS connections. No method waits for the thread.
#[derive(Default)]
pub(in crate::peers) struct Resync {
    plan: Option<Plan>,
    settled_at: Time,
    /// Dropping the sender stops the thread.
    worker: Option<(Sender<()>, JoinHandle<()>)>,
    status: Shared<SyncStatus>,
    site: Shared<Site>,
    /// The thread's latest decision as a master. The event loop applies it, because handovers change the same sysctl.
    needs_refresh_period: Shared<bool>,
    refresh_period: RefreshPeriod,
    /// When [`Self::apply`] must be called.
    pub(in crate::peers) deadline: Option<Time>,
    error_log: RateLimiter,
}

impl Resync {
    /// Requests a call of [`Self::apply`] because an instance or a link has changed.
    pub(in crate::peers) fn on_change(&mut self) {
        if self.plan.is_some() {
            self.deadline = Some(Time::ZERO);
        }
    }

    /// Stops the worker thread if its settings or role have changed, and starts one if `plan` needs it.
    pub(in crate::peers) fn apply(&mut self, plan: Option<Plan>, site: impl FnOnce() -> Site, now: Time) {
        if plan.is_some() {
            *self.site.lock() = site();
        }
        let is_master = plan.as_ref().is_some_and(|plan| plan.scope.is_some());
        let is_needed = is_master && *self.needs_refresh_period.lock();
        self.refresh_period.update(is_needed);

        if plan != self.plan {
            (self.plan, self.worker, self.settled_at) = (plan, None, now + SETTLE_TIME);
            let is_down = self.plan.as_ref().is_some_and(|plan| plan.link.is_none());
            let down = Condition::Down("the interface is down or missing".to_owned());
            self.set_condition(if is_down { down } else { Condition::Syncing });
        }
        let is_settled = now >= self.settled_at;
        let next_review = if is_settled { now + REVIEW_INTERVAL } else { self.settled_at };
        self.deadline = if self.plan.is_some() { Some(next_review) } else { None };
        if !is_settled || self.worker.as_ref().is_some_and(|(_, thread)| !thread.is_finished()) {
            return;
        }
        if let Err(e) = self.start_worker(now) {
            let error = format!("cannot start the resynchronization: {e}");
            if self.error_log.pass(now).is_some() {
                log::warn!("lvs_sync_daemon: {error}; idle connections may not survive a failover");
            }
            self.set_condition(Condition::Down(error));
        }
    }

    fn start_worker(&mut self, now: Time) -> io::Result<()> {
        let Some(plan @ Plan { link: Some(link), .. }) = &self.plan else { return Ok(()) };
        if plan.scope.is_none() && !plan.is_backup {
            return Ok(());
        }
        let (stop_sender, stop) = mpsc::channel();
        let (status, site) = (self.status.share(), self.site.share());
        let worker =
            Worker::open(plan.clone(), *link, status, site, self.needs_refresh_period.share(), stop)?;
        let receiving = if plan.is_backup { Some(Receiving::open(plan, now)?) } else { None };
        self.worker = Some((stop_sender, threads::spawn("resync", || worker.run(receiving))?));
        Ok(())
    }

    fn set_condition(&self, condition: Condition) {
        let mut status = self.status.lock();
        status.condition = condition;
        status.peers.clear();
    }

    /// Returns the state of connection sync, or `None` without `lvs_sync_daemon`.
    pub(in crate::peers) fn report(&self, is_displaced: bool) -> Option<ConnectionSync> {
        Some(self.status.lock().report(&self.plan.as_ref()?.target.interface, is_displaced))
    }
}
