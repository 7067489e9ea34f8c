//! Keeps a recent reading of the services, which the instances share.

use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use lvs_core::sys::clock;
use lvs_core::time::Time;

use super::{Services, Site};
use crate::config::{Balanced, Spec};
use crate::handover::ipvs_table::READ_PAUSE_FACTOR;
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;

/// A reading counts as current for at least this long, so that instances that change state together share one.
const MIN_LIFETIME: Duration = Duration::from_millis(100);
/// The pause between two readings in the background, and its least multiple of a reading's duration.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
const REFRESH_PAUSE_FACTOR: u32 = 200;
const THREAD_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Small, because `mlockall` locks the whole stack.
const STACK_BYTES: usize = 128 * 1024;

/// The configured services, and the latest reading of the kernel's.
#[derive(Default)]
pub(in crate::handover) struct ServiceCache {
    balanced: Balanced,
    latest: Arc<Services>,
    current_until: Time,
    /// The reading in the background, and when it began.
    refresh: Option<(JoinHandle<io::Result<Services>>, Time)>,
    /// When [`ServiceCache::tick`] is due.
    pub(in crate::handover) deadline: Time,
}

impl ServiceCache {
    pub(in crate::handover) fn configure(&mut self, balanced: Balanced) {
        *self = Self { balanced, latest: self.latest(), ..Self::default() };
    }

    /// Returns true if the configuration has a virtual server that may use one of the instance's VIPs.
    pub(in crate::handover) fn is_configured(&self, spec: &Spec) -> bool {
        !self.balanced.marks.is_empty()
            || spec.vips.iter().any(|v| self.balanced.addresses.contains(&v.prefix.addr))
    }

    pub(in crate::handover) fn site(&self, instances: &[Instance], host: &HostSnapshot) -> Site {
        Site::new(&self.balanced, instances.iter().map(|i| &i.spec), host)
    }

    /// Returns the latest reading, which may be several seconds old.
    pub(in crate::handover) fn latest(&self) -> Arc<Services> {
        Arc::clone(&self.latest)
    }

    /// Reads the services unless that has just been done. IPVS must be loaded.
    pub(in crate::handover) fn current(
        &mut self,
        instances: &[Instance],
        host: &HostSnapshot,
        now: Time,
    ) -> Arc<Services> {
        if now >= self.current_until {
            let read = Services::read(self.site(instances, host));
            let read =
                read.inspect_err(|e| log::warn!("cannot read the IPVS services for the handover: {e}"));
            (self.latest, self.refresh) = (Arc::new(read.unwrap_or_default()), None);
            let end = clock::now();
            self.current_until =
                end + ((end - now) * READ_PAUSE_FACTOR).clamp(MIN_LIFETIME, REFRESH_INTERVAL);
        }
        self.latest()
    }

    /// Starts or finishes a reading in the background. Returns true if it has finished one.
    pub(in crate::handover) fn tick(&mut self, site: impl FnOnce(&Self) -> Option<Site>, now: Time) -> bool {
        if let Some((thread, began)) = self.refresh.take_if(|(thread, _)| thread.is_finished()) {
            self.latest = thread.join().ok().and_then(Result::ok).map_or_else(|| self.latest(), Arc::new);
            let longer = (now - began).saturating_sub(THREAD_POLL_INTERVAL) * REFRESH_PAUSE_FACTOR;
            self.deadline = now + longer.clamp(REFRESH_INTERVAL, 12 * REFRESH_INTERVAL);
            return true;
        }
        if self.refresh.is_none() {
            let builder = thread::Builder::new().name("services".to_owned()).stack_size(STACK_BYTES);
            let thread = site(self).and_then(|site| builder.spawn(|| Services::read(site)).ok());
            self.refresh = thread.map(|thread| (thread, now));
        }
        self.deadline = now + if self.refresh.is_some() { THREAD_POLL_INTERVAL } else { REFRESH_INTERVAL };
        false
    }
}
