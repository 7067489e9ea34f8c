//! With `--rules`: reads the rules file on a background thread, for `status` and to detect saves. The file may be large, or on
//! a file system that hangs.

use std::mem::take;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use lvs_core::sys::poll::Interest;
use lvs_core::sys::process::background_task::Background;
use lvs_core::time::Time;

use crate::daemon::RULES_FILE;
use crate::daemon::requests::StatusRequest;
use crate::engine::Engine;
use crate::rules::{FileComparison, Rules};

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
    /// Returns when [`Self::finish`] must run even if the read has not finished.
    pub(in crate::daemon) fn deadline(&self) -> Option<Time> {
        let has_requests = !self.waiting.is_empty() || !self.queued.is_empty();
        has_requests.then(|| self.read.as_ref().map_or(Time::ZERO, |(_, deadline)| *deadline))
    }

    /// Makes a `status` request wait for the next comparison.
    pub(in crate::daemon) fn queue(
        &mut self,
        request: StatusRequest,
        rules: &Rules,
        engine: &Engine,
        now: Time,
    ) {
        self.queued.push(request);
        self.start(rules, engine, now);
    }

    /// Starts comparing the rules file with the running table as it is now, unless a comparison is in progress.
    pub(in crate::daemon) fn start(&mut self, rules: &Rules, engine: &Engine, now: Time) {
        if self.read.is_some() {
            return;
        }
        self.waiting.append(&mut self.queued);
        let running = rules.running().clone();
        let read = Background::spawn("rules", STACK_BYTES, move || FileComparison::read(&running));
        match read.and_then(|read| engine.watch(&read, RULES_FILE, Interest::Read).map(|()| read)) {
            Ok(read) => self.read = Some((read, now + READ_TIMEOUT)),
            Err(e) => log::debug!("cannot start the thread that reads the rules file: {e}"),
        }
    }

    /// Returns the result of the comparison with the requests that wait for it. If the read takes too long, the result
    /// is one without the file.
    pub(in crate::daemon) fn finish(
        &mut self,
        rules: &Rules,
        engine: &Engine,
        now: Time,
    ) -> Option<(FileComparison, Vec<StatusRequest>)> {
        let result = self.read.as_ref().map(|(read, deadline)| (read.value(), *deadline));
        let comparison = match result {
            Some((Err(TryRecvError::Empty), deadline)) if now < deadline => return None,
            Some((Err(TryRecvError::Empty), _)) | None => {
                self.waiting.append(&mut self.queued);
                None
            }
            Some((result, _)) => {
                self.read = None;
                result.ok()
            }
        };

        let requests = take(&mut self.waiting);
        if !self.queued.is_empty() {
            self.start(rules, engine, now);
        }
        Some((comparison.unwrap_or_else(|| FileComparison::without_file(rules.running())), requests))
    }
}
