//! Loads the configuration on a background thread, because a large file would delay advertisements and health checks.

use std::io;
use std::mem::take;
use std::sync::mpsc::TryRecvError;
use std::time::Duration;

use crate::sys::process::background_task::Background;
use crate::sys::process::memory_budget;
use crate::time::Time;

/// Abandons a load that hangs, for example on a dead file server or on a pipe without a writer.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// Large, because the parser recurses into nested blocks.
const STACK_BYTES: usize = 8 << 20;

/// The control socket client that requested a reload, or `None` for a signal.
type Requester = Option<u64>;

/// The running reload and the requests that wait for the next one.
pub(super) struct Reload<C> {
    /// The running load and its deadline.
    work: Option<(Background<Result<C, String>>, Time)>,
    /// The reason why the last load could not start.
    failed: Option<String>,
    /// The requesters that receive the result of the running reload.
    requesters: Vec<Requester>,
    /// The requesters that arrived after the running reload started.
    queued: Vec<Requester>,
}

impl<C> Default for Reload<C> {
    fn default() -> Self {
        Self { work: None, failed: None, requesters: Vec::new(), queued: Vec::new() }
    }
}

impl<C: Send + 'static> Reload<C> {
    pub(super) fn request(&mut self, requester: Requester) {
        self.queued.push(requester);
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.work.as_ref().map(|(_, end)| *end)
    }

    /// Starts the next reload if one is queued and none is running. Returns true if it did.
    pub(super) fn begin(&mut self) -> bool {
        let begins = self.requesters.is_empty() && !self.queued.is_empty();
        if begins {
            self.requesters = take(&mut self.queued);
        }
        begins
    }

    /// Starts the loader thread. `watch` registers it with the event loop.
    pub(super) fn read(
        &mut self,
        now: Time,
        read: impl FnOnce() -> Result<C, String> + Send + 'static,
        watch: impl FnOnce(&Background<Result<C, String>>) -> io::Result<()>,
    ) {
        log::debug!("reading the configuration");
        memory_budget::share_heap_if_limited();
        let work = Background::spawn("configuration", STACK_BYTES, move || {
            memory_budget::enforce_on_this_thread();
            read()
        });
        match work.and_then(|work| watch(&work).map(|()| work)) {
            Ok(work) => self.work = Some((work, now + READ_TIMEOUT)),
            Err(e) => self.failed = Some(format!("cannot read the configuration: {e}")),
        }
    }

    /// Returns the result of the load, or `None` while it is still running.
    pub(super) fn take(&mut self, now: Time) -> Option<Result<C, String>> {
        if let Some(why) = self.failed.take() {
            return Some(Err(why));
        }
        let (work, end) = self.work.take()?;
        Some(match work.value() {
            Ok(config) => config,
            Err(TryRecvError::Empty) if now < end => {
                self.work = Some((work, end));
                return None;
            }
            Err(TryRecvError::Empty) => Err(format!(
                "not read within {READ_TIMEOUT:?}: reading the file, or one that it includes, is blocked"
            )),
            Err(TryRecvError::Disconnected) => {
                Err("the configuration loader crashed: please report this bug".to_owned())
            }
        })
    }

    /// Ends the running reload and returns its requesters.
    pub(super) fn finish(&mut self) -> Vec<Requester> {
        take(&mut self.requesters)
    }

    /// Cancels the running and queued reloads and returns all their requesters.
    pub(super) fn end(&mut self) -> Vec<Requester> {
        (self.work, self.failed) = (None, None);
        let mut requesters = take(&mut self.requesters);
        requesters.append(&mut self.queued);
        requesters
    }
}
