//! Shares one reading of the services among the instances that change state together.

use std::sync::Arc;
use std::time::Duration;

use lvs_core::time::Time;

use super::{Services, Site};
use crate::config::Balanced;
use crate::host::snapshot::HostSnapshot;
use crate::instance::Instance;

const LIFETIME: Duration = Duration::from_secs(1);

/// The configured services, and the latest reading of the kernel's.
#[derive(Default)]
pub(in crate::handover) struct ServiceCache {
    balanced: Balanced,
    latest: Arc<Services>,
    expires: Time,
}

impl ServiceCache {
    pub(in crate::handover) fn configure(&mut self, balanced: Balanced) {
        (self.balanced, self.expires) = (balanced, Time::ZERO);
    }

    pub(in crate::handover) fn site(&self, instances: &[Instance], host: &HostSnapshot) -> Site {
        Site::new(&self.balanced, instances.iter().map(|i| &i.spec), host)
    }

    /// Returns the services as of the last second. IPVS must be loaded.
    pub(in crate::handover) fn current(
        &mut self,
        instances: &[Instance],
        host: &HostSnapshot,
        now: Time,
    ) -> Arc<Services> {
        if now >= self.expires {
            let read = Services::read(self.site(instances, host));
            let read =
                read.inspect_err(|e| log::warn!("cannot read the IPVS services for the handover: {e}"));
            (self.latest, self.expires) = (Arc::new(read.unwrap_or_default()), now + LIFETIME);
        }
        Arc::clone(&self.latest)
    }
}
