//! Stops the daemon: `--clear-on-exit`, `lvs_flush_on_stop` and `omega`.

use lvs_core::conf::model::FlushOnStop;
use lvs_core::sys::clock;

use super::Daemon;

impl Daemon {
    /// Shuts down. The table stays unless `--clear-on-exit` or `lvs_flush_on_stop` is set, in which case `omega` applies too.
    pub(super) fn shut_down(&mut self) {
        // The servers that `--suspect-after` has diverted have failed no check, but the next daemon could not tell.
        if self.monitor.has_overdue_server() {
            self.monitor.forget_overdue_checks();
            self.cycle(clock::now());
        }
        self.store_outside_edits(clock::now());
        self.runtime.begin_shutdown("the daemon is shutting down and cannot reload");
        self.checks.engine.terminate_commands();
        self.notify.begin_shutdown(clock::now());
        if let Some(announcement) = self.announcement.take() {
            announcement.end(&self.monitor);
            self.save_state(clock::now());
        }

        let flush = *self.monitor.config().global.flush_on_stop;
        let clears = self.source.args.clear_on_exit || flush != FlushOnStop::Nothing;
        if self.source.args.by_vip && !clears {
            self.monitor.services.mark_all();
            self.write(clock::now());
        }
        match &mut self.kernel {
            Some(kernel) if clears => {
                kernel.clear(flush == FlushOnStop::All, clock::now());
                self.notify.run_omega(self.monitor.config(), self.monitor.services(), clock::now());
                self.state_file.save_without_services(&self.monitor, &self.source.args);
                self.served.publish_nothing(clock::now());
            }
            Some(kernel) => kernel.leave(),
            None => {}
        }
        if let Some(store) = self.state_file.stored_drains.take() {
            store.finish();
        }
        self.notify.finish();
    }
}
