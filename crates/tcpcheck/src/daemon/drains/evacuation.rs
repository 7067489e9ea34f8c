//! The daemon's part of `tcpcheck drain --evacuate`: its requests, and the cleanup after a killed command.

use std::time::Duration;

use anyhow::{Result, ensure};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Drained, RequestError};

use crate::control::drain_request::{DrainRequest, SharedEffect};
use crate::daemon::Daemon;
use crate::drain::drain_list::DrainList;
use crate::sysctls::roll;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Daemon {
    /// Responds to `Request::BeginEvacuation`.
    pub(in crate::daemon) fn begin_evacuation(
        &mut self,
        line: &str,
        servers: Vec<Drained>,
    ) -> Result<String> {
        ensure!(self.table.is_some(), RequestError::NoTable);
        self.evacuation_poll = Some(clock::now());
        self.change_drains(line, &DrainRequest::begin_evacuation(&self.monitor, servers)?)
    }

    /// Responds to the requests that record a step of an evacuation, such as `Request::LeaveMarks`.
    pub(in crate::daemon) fn advance_evacuation(
        &mut self,
        line: &str,
        servers: Vec<Drained>,
        step: fn(&mut DrainList, Drained) -> bool,
        effect: SharedEffect,
    ) -> Result<String> {
        let request = DrainRequest::finish_evacuation(&self.monitor, servers, step, effect)?;
        self.change_drains(line, &request)?;
        Ok(String::new())
    }

    /// Cleans up after a killed evacuation or a stopped roll, and schedules the next call while one may need that.
    pub(in crate::daemon) fn watch_evacuation(&mut self, now: Time) {
        self.evacuation_poll = None;
        if self.table.is_none() {
            return;
        }

        self.evacuate_after_roll(now);

        // A killed roll's sysctls stay while its server is drained, because the update may still run.
        let has_rolled_server = self.monitor.rolling_servers().next().is_some();
        let must_wait = (!has_rolled_server || roll::has_evacuation()) && self.restore_after_kill(now);
        self.evacuation_poll = (has_rolled_server || must_wait).then(|| now + POLL_INTERVAL);
    }

    /// Restores the sysctls of a killed roll or evacuation. Returns true if they belong to one that is still running.
    fn restore_after_kill(&mut self, now: Time) -> bool {
        if !roll::has_sysctls() {
            return false;
        }

        if let Err(e) = roll::restore_after_kill() {
            log::warn!(
                "cannot restore the sysctls of a killed roll or evacuation: {e:#}; repeat that command"
            );
            return false;
        }
        if roll::has_sysctls() {
            return true;
        }

        if let Some(table) = &mut self.table {
            table.writer().sysctls.request_update(now);
        }
        false
    }
}
