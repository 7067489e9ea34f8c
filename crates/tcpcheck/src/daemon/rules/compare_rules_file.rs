//! With `--rules`: reads the rules file on a background thread, for `status` and to detect saves. The file may be large, or on
//! a file system that hangs.

use std::mem::take;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use lvs_core::sys::poll::Interest;
use lvs_core::sys::process::background_task::Background;
use lvs_core::time::Time;

use crate::daemon::control_requests::StatusRequest;
use crate::daemon::{Daemon, RULES_FILE};
use crate::rules::FileComparison;

const STACK_BYTES: usize = 1 << 20;
/// How long a `status` request waits for the file.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// The read of the rules file that is in progress, and the requests that wait for one.
#[derive(Default)]
pub(in crate::daemon) struct RulesFileReader {
    /// The running read, and the time after which nobody waits for it.
    read: Option<(Background<FileComparison>, Time)>,
    /// The requests that get the result of the running read.
    waiting: Vec<StatusRequest>,
    /// The requests that arrived after it began, and may be about a later version of the file.
    queued: Vec<StatusRequest>,
}

impl RulesFileReader {
    /// Returns when [`Daemon::finish_file_comparison`] must run even if the read has not finished.
    pub(in crate::daemon) fn deadline(&self) -> Option<Time> {
        let (_, deadline) = self.read.as_ref()?;
        (!self.waiting.is_empty() || !self.queued.is_empty()).then_some(*deadline)
    }
}

impl Daemon {
    /// Responds to a `status` request as soon as the rules file has been read.
    pub(in crate::daemon) fn respond_after_file_comparison(&mut self, request: StatusRequest, now: Time) {
        self.rules_file.queued.push(request);
        self.start_file_comparison(now);
    }

    /// Starts comparing the rules file with the running table as it is now, unless a comparison is in progress.
    pub(super) fn start_file_comparison(&mut self, now: Time) {
        let (Some(rules), None) = (&self.rules, &self.rules_file.read) else { return };
        self.rules_file.waiting = take(&mut self.rules_file.queued);
        let running = rules.running().clone();
        let read = Background::spawn("rules", STACK_BYTES, move || FileComparison::read(&running));
        match read.and_then(|read| self.engine.watch(&read, RULES_FILE, Interest::Read).map(|()| read)) {
            Ok(read) => self.rules_file.read = Some((read, now + READ_TIMEOUT)),
            Err(e) => {
                log::debug!("cannot start the thread that reads the rules file: {e}");
                self.use_file_comparison(None, now);
            }
        }
    }

    /// Uses the result of the comparison. If it takes too long, the waiting requests get their responses without it.
    pub(in crate::daemon) fn finish_file_comparison(&mut self, now: Time) {
        let reader = &mut self.rules_file;
        let Some((read, deadline)) = &reader.read else { return };
        match read.value() {
            Err(TryRecvError::Empty) if now < *deadline => {}
            Err(TryRecvError::Empty) => {
                reader.waiting.append(&mut reader.queued);
                self.use_file_comparison(None, now);
            }
            result => {
                reader.read = None;
                self.use_file_comparison(result.ok(), now);
                if !self.rules_file.queued.is_empty() {
                    self.start_file_comparison(now);
                }
            }
        }
    }

    fn use_file_comparison(&mut self, comparison: Option<FileComparison>, now: Time) {
        let Some(rules) = &mut self.rules else { return };
        let comparison = comparison.unwrap_or_else(|| FileComparison::without_file(rules.running()));
        if let Some(save) = comparison.save {
            rules.record_save(save, now);
        }
        if comparison.loaded.is_some() {
            self.loaded_config = comparison.loaded;
        }
        for request in take(&mut self.rules_file.waiting) {
            self.respond_with_status(request, Some(comparison.unsaved_changes));
        }
    }
}
