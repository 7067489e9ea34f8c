//! Keeps the manual edits of a service's options. As in keepalived, such an edit lasts until the configured options change.

use lvs_core::desired::{self, ServiceHealth};
use lvs_core::ipvs::table::{Service, ServiceKey};

use super::edit::{EditEffect, ServiceChange, same_options};
use crate::monitor::Monitor;

impl Monitor {
    /// Iterates over the edits of services.
    pub(crate) fn service_edits(&self) -> impl Iterator<Item = &ServiceChange> {
        self.services().iter().flat_map(|service| service.edits().services.values())
    }

    /// Records an edit and returns its effect, or `None` if the service is not configured.
    pub(super) fn record_service_edit(&mut self, key: ServiceKey, given: &Service) -> Option<EditEffect> {
        let (vs, configured) = self.configured_service(&key)?;
        let edits = self.services.edit(vs).edits_mut();
        edits.is_unsaved = true;
        if same_options(given, &configured) {
            edits.services.remove(&key);
            return Some(EditEffect::AsConfigured);
        }
        edits.services.insert(key, ServiceChange { key, given: given.clone(), configured });
        Some(EditEffect::KeepsOptions)
    }

    /// Restores edits after a restart or reload, unless the configured options have changed. A `quorum_up` script that made
    /// one does not run again.
    pub(crate) fn restore_service_edits(&mut self, saved: impl IntoIterator<Item = ServiceChange>) {
        for change in saved {
            let Some((vs, configured)) = self.configured_service(&change.key) else { continue };
            if configured == change.configured {
                self.services.edit(vs).edits_mut().services.insert(change.key, change);
            }
        }
    }

    /// Returns the index of a service's virtual server, and its configured options.
    fn configured_service(&self, key: &ServiceKey) -> Option<(u32, Service)> {
        let index = self.owner(key)?;
        let vs = self.services[index].config();
        let (_, entry) = desired::entries(vs, &ServiceHealth::assumed(vs), &[*key]).next()?;
        Some((index, entry.service))
    }

    /// Returns the index of the virtual server that a service belongs to.
    pub(super) fn owner(&self, key: &ServiceKey) -> Option<u32> {
        Some(self.services().iter().find(|service| service.keys().contains(key))?.index())
    }
}
