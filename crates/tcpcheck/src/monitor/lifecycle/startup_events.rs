//! The events of a start.
//!
//! A restart repeats no events. A service that another program has set up, such as `ipvsadm --restore` at boot, keeps serving
//! too, but gets the events of a new one, because a site may add its VIP in `quorum_up`.

use std::sync::Arc;

use crate::config::build_checks::{ServerId, servers};
use crate::monitor::Monitor;
use crate::monitor::event::EventKind;

impl Monitor {
    /// Adds the events that need no check result, and marks the others as due. `serving` is `None` for a new virtual server.
    pub(super) fn add_startup_events(&mut self, serving: &[Option<Vec<bool>>]) {
        for (service, serving) in self.services.all().iter().zip(serving) {
            // As in keepalived, a new virtual server without a sorry server has no event until its quorum changes.
            let is_new = service.quorum().is_unreported || serving.is_none();
            if is_new
                && service.is_sorry_active()
                && service.health().update_quorum(service.config()).is_none()
            {
                self.events.push(service.event(EventKind::QuorumLost(true)));
            }
        }
        let config = Arc::clone(&self.config);
        for (id, _, server) in servers(&config) {
            let is_up = self.server(id).health().up;
            let is_foreign = self.services[id.vs].quorum().is_unreported;
            if is_foreign && (!is_up || self.checks_of(id).any(|check| check.key.alpha)) {
                self.services.edit_server(id).set_unreported(true);
            } else if is_up && *config.global.rs_init_notifies {
                self.add_event(id.vs, EventKind::Found(id, *server.endpoint));
            }
        }
    }

    /// Adds the event of an unreported server once its checks have confirmed the state that it had in the table.
    pub(in crate::monitor) fn report_confirmed_state(&mut self, id: ServerId) {
        if !self.server(id).is_unreported() || self.checks_of(id).any(|check| check.attempts.last().is_none())
        {
            return;
        }
        let kind = match self.down_reason(id) {
            Some(why) if self.checks_of(id).any(|check| check.attempts.failed() > 0) => {
                EventKind::Down(id, self.endpoint(id), why)
            }
            None if self.checks_of(id).all(|check| check.attempts.passed() > 0) => {
                EventKind::Up(id, self.endpoint(id))
            }
            _ => return,
        };
        self.services.edit_server(id).set_unreported(false);
        self.add_event(id.vs, kind);
    }
}
