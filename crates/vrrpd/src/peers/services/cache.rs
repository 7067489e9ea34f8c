//! Keeps a recent reading of the services, which the instances share.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use lvs_core::time::Time;

use super::{Services, Site};
use crate::config::Balanced;
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;
use crate::peers::kernel::ipvs_table::next_read;
use crate::peers::threads;

/// A reading counts as current for at least this long, so that instances that change state together share one.
const MIN_LIFETIME: Duration = Duration::from_millis(100);
/// The pause between two readings in the background, and its least multiple of a reading's duration.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
const REFRESH_PAUSE_FACTOR: u32 = 200;
const THREAD_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The configured services, and the latest reading of the kernel's.
#[derive(Default)]
pub(in crate::peers) struct ServiceCache {
    pub(in crate::peers) balanced: Arc<Balanced>,
    /// The latest reading, which may be several seconds old.
    pub(in crate::peers) latest: Arc<Services>,
    current_until: Time,
    /// The reading in the background, and when it began.
    refresh: Option<(JoinHandle<io::Result<Services>>, Time)>,
    /// When [`ServiceCache::tick`] is due.
    pub(in crate::peers) deadline: Time,
}

impl ServiceCache {
    pub(in crate::peers) fn configure(&mut self, balanced: Balanced) {
        *self = Self { balanced: balanced.into(), latest: self.latest.clone(), ..Self::default() };
    }

    pub(in crate::peers) fn site(&self, instances: &[Instance], host: &HostSnapshot) -> Site {
        Site::new(&self.balanced, instances.iter().map(|i| &i.spec), host)
    }

    /// Reads the services unless that has just been done. IPVS must be loaded.
    pub(in crate::peers) fn refresh(&mut self, instances: &[Instance], host: &HostSnapshot, now: Time) {
        if now < self.current_until {
            return;
        }
        match Services::read(self.site(instances, host)) {
            Ok(services) => (self.latest, self.refresh) = (services.into(), None),
            Err(e) => log::warn!("cannot read the IPVS services for the handover: {e}"),
        }
        self.current_until = next_read(now, MIN_LIFETIME).min(now + REFRESH_INTERVAL);
    }

    /// Starts or finishes a reading in the background. Returns true if it has finished one.
    pub(in crate::peers) fn tick(
        &mut self,
        is_enabled: bool,
        instances: &[Instance],
        host: &HostSnapshot,
        now: Time,
    ) -> bool {
        if let Some((thread, began)) = self.refresh.take_if(|(thread, _)| thread.is_finished()) {
            if let Ok(Ok(services)) = thread.join() {
                self.latest = services.into();
            }
            let longer = (now - began).saturating_sub(THREAD_POLL_INTERVAL) * REFRESH_PAUSE_FACTOR;
            self.deadline = now + longer.clamp(REFRESH_INTERVAL, 12 * REFRESH_INTERVAL);
            return true;
        }
        if is_enabled && self.refresh.is_none() {
            let site = self.site(instances, host);
            let thread = threads::spawn("services", || Services::read(site)).ok();
            self.refresh = thread.map(|thread| (thread, now));
        }
        self.deadline = now + if self.refresh.is_some() { THREAD_POLL_INTERVAL } else { REFRESH_INTERVAL };
        false
    }
}
