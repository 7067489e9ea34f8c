//! Applies a change of the drain list, from a command or from another director.

use anyhow::bail;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{DrainMode, Drained};

use crate::control::drain_request::DrainRequest;
use crate::daemon::Daemon;
use crate::drain::drain_list::DrainList;

impl Daemon {
    /// Responds to `Request::Drain`.
    pub(in crate::daemon) fn drain(
        &mut self,
        line: &str,
        servers: Vec<Drained>,
        mode: DrainMode,
        require_quorum: bool,
    ) -> anyhow::Result<String> {
        self.change_drains(line, &DrainRequest::new(&self.monitor, servers, Some(mode), require_quorum)?)
    }

    /// Saves a drain first, so that it survives a restart, and applies it to the table before the client gets the response.
    pub(in crate::daemon) fn change_drains(
        &mut self,
        line: &str,
        request: &DrainRequest,
    ) -> anyhow::Result<String> {
        let drains = self.stamped(request);
        if let Err(why) = self.write_state(&drains) {
            log::error!("'{line}' is not done: {why}");
            bail!("'{line}' is not done: {why}");
        }

        self.apply_drains(drains, &request.servers, clock::now());
        self.send_drains();
        Ok(request.response(&self.monitor))
    }

    /// Replaces the drain list, and writes the table. The new states of `servers` replace their manual edits.
    pub(super) fn apply_drains(&mut self, drains: DrainList, servers: &[Drained], now: Time) {
        for server in servers {
            self.monitor.replace_manual_edits(*server);
        }

        self.monitor.set_drains(drains, now);
        if let Some(table) = &mut self.table {
            table.writer().sysctls.request_immediate_update(now);
        }

        self.adopt_edits_before_write(None, now);
        self.apply_changes(now);
        self.publish_checksums(now);
        self.schedule_roll_watch(now);
    }
}
