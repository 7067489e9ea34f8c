//! The daemon's part of `tcpcheck drain --evacuate`: its requests, and the cleanup after a killed command.

use std::time::Duration;

use anyhow::{Result, ensure};
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::tcpcheck::{Drained, RequestError};

use crate::control::drain_request::{DrainRequest, SharedEffect};
use crate::daemon::Daemon;
use crate::drain::drain_list::DrainList;
use crate::sysctls::roll::{has_evacuation, restore_killed_evacuation};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Daemon {
    /// Responds to `Request::BeginEvacuation`.
    pub(in crate::daemon) fn begin_evacuation(
        &mut self,
        line: &str,
        servers: Vec<Drained>,
    ) -> Result<String> {
        ensure!(self.table.is_some(), RequestError::NoTable);
        self.watch_evacuation(clock::now());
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

        let has_roll = self.watch_rolls(now);
        self.evacuation_poll = has_roll.then(|| now + POLL_INTERVAL);

        if let Err(e) = restore_killed_evacuation() {
            log::warn!(
                "cannot restore the sysctls of a killed evacuation: {e:#}; repeat it, or run 'tcpcheck resume'"
            );
        } else if has_evacuation() {
            self.evacuation_poll = Some(now + POLL_INTERVAL);
        }
    }
}
