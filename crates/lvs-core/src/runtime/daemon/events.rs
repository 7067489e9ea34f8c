//! The event sources that both daemons share: signals, the control socket, metrics, reloads and systemd.
//!
//! [`DaemonRuntime::next`] returns one [`DaemonEvent`] at a time for the daemon to handle. Nothing here blocks.

mod deletion_watch;
mod reload;

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;

use log::LevelFilter;

use crate::compatibility::Compatibility;
use crate::runtime::daemon::control_socket::{LineServer, Request};
use crate::runtime::daemon::metrics_server::MetricsServer;
use crate::runtime::daemon::systemd::Systemd;
use crate::sys::poll::{Interest, Poll};
use crate::sys::process::{capabilities, memory, privileged_launcher};
use crate::sys::signals::{ReceivedSignal, Signals};
use crate::time::{Time, earliest};
use deletion_watch::DeletionWatch;
use reload::Reload;

/// Limit on concurrent clients of the control socket.
const MAX_CLIENTS: usize = 32;

/// An event that the daemon must handle.
#[derive(Debug)]
pub enum DaemonEvent<C> {
    /// A signal has arrived.
    Signal(ReceivedSignal),
    /// A client of the control socket waits for [`DaemonRuntime::respond`].
    Request(Request),
    /// A metrics scrape waits for [`DaemonRuntime::send_metrics`].
    Metrics,
    /// A reload is starting. The daemon must pass its loader to [`DaemonRuntime::load_config`].
    Read,
    /// Loading the configuration has finished or failed. The daemon must report the outcome to [`DaemonRuntime::reloaded`].
    Config(Result<C, String>),
    /// A file in a watched directory may have been deleted. The control socket has already been restored.
    Deleted,
}

/// A daemon's signals, control socket, metrics listener and reload state. `C` is the loaded configuration.
pub struct DaemonRuntime<C> {
    poll: Poll,
    signals: Signals,
    /// The connection to the service manager.
    pub systemd: Systemd,
    control: Option<LineServer>,
    requests: VecDeque<Request>,
    metrics: Option<MetricsServer>,
    reload: Reload<C>,
    deletion_watch: DeletionWatch,
    /// Formats the result of a reload for clients of the control socket.
    format_reload: fn(&Result<String, String>) -> Vec<u8>,
    /// Set during shutdown, when reloads are rejected with this message.
    stop_reason: Option<String>,
}

/// Tunes the allocator, starts the script launcher, drops unneeded capabilities and starts the log. Call this before
/// reading from the network or starting other threads.
///
/// # Errors
/// Returns a message that names the step that failed.
pub fn init_process(
    compatibility: Compatibility,
    tool: &'static str,
    level: LevelFilter,
) -> Result<(), String> {
    memory::shrink_heaps_eagerly();
    privileged_launcher::init().map_err(|e| format!("cannot start the script launcher: {e}"))?;
    let confined = capabilities::confine();
    crate::runtime::daemon::log::init(compatibility, tool, level)
        .map_err(|e| format!("cannot start the log: {e}"))?;
    if let Err(e) = confined {
        log::warn!("cannot drop capabilities ({e}): keeping them; does SELinux or seccomp deny capset?");
    }
    Ok(())
}

/// Creates a control socket at `path` that every user can connect to.
///
/// A daemon under the `keepalived` command runs without the socket if it may not create one.
///
/// # Errors
/// As [`LineServer::listen`].
pub fn listen(compatibility: Compatibility, path: &Path) -> io::Result<Option<LineServer>> {
    match LineServer::listen(path, 0o666, MAX_CLIENTS) {
        Err(e) if e.kind() == io::ErrorKind::PermissionDenied && !compatibility.requires_control_socket() => {
            log::warn!(
                "{}: {e}: running without a control socket, so 'status' will not work",
                path.display()
            );
            Ok(None)
        }
        result => result.map(Some),
    }
}

impl<C: Send + 'static> DaemonRuntime<C> {
    /// Takes over signal handling and serves `control`. `format_reload` formats the result of a reload for its clients.
    ///
    /// # Errors
    /// Out of descriptors.
    pub fn new(
        control: Option<LineServer>,
        format_reload: fn(&Result<String, String>) -> Vec<u8>,
        now: Time,
    ) -> io::Result<Self> {
        let (poll, signals) = (Poll::new()?, Signals::take()?);
        let deletion_watch = DeletionWatch::new(&poll, now)?;
        for part in [signals.as_fd()].into_iter().chain(control.iter().map(AsFd::as_fd)) {
            poll.add(part, 0, Interest::Read)?;
        }
        let mut runtime = Self {
            poll,
            signals,
            systemd: Systemd::from_env(now),
            control,
            requests: VecDeque::new(),
            metrics: None,
            reload: Reload::default(),
            deletion_watch,
            format_reload,
            stop_reason: None,
        };
        if let Some(dir) = runtime.control.as_ref().and_then(|control| control.path().parent()) {
            runtime.deletion_watch.add(dir);
        }
        Ok(runtime)
    }

    /// Watches a directory and reports deletions in it as [`DaemonEvent::Deleted`].
    pub fn watch_deletions(&mut self, dir: &Path) {
        self.deletion_watch.add(dir);
    }

    /// Starts serving Prometheus metrics at `address`. A failure is only logged, because the daemon works without them.
    pub fn listen_for_metrics(&mut self, address: SocketAddr) {
        let listen = || {
            let server = MetricsServer::listen(address)?;
            self.poll.add(&server, 0, Interest::Read).map(|()| server)
        };
        match listen() {
            Ok(server) => self.metrics = Some(server),
            Err(e) => log::error!("--metrics-listen {address}: {e}: metrics are not served"),
        }
    }

    /// Returns the time at which [`Self::next`] must be called even if no descriptor is ready.
    pub fn deadline(&self) -> Option<Time> {
        let metrics = self.metrics.as_ref().and_then(MetricsServer::deadline);
        earliest([self.systemd.deadline(), metrics, self.reload.deadline(), self.deletion_watch.deadline()])
    }

    /// Returns the next pending event, if any. Also sends systemd's watchdog ping when it is due.
    pub fn next(&mut self, now: Time) -> Option<DaemonEvent<C>> {
        self.systemd.tick(now);
        if let Some(signal) = self.signals.next() {
            return Some(DaemonEvent::Signal(signal));
        }
        if let Some(control) = self.control.as_mut().filter(|_| self.requests.is_empty()) {
            let had_clients = !control.is_idle();
            self.requests.extend(control.requests());
            // A status response for thousands of servers can double the daemon's memory.
            if had_clients && control.is_idle() {
                memory::trim();
            }
        }
        if let Some(request) = self.requests.pop_front() {
            return Some(DaemonEvent::Request(request));
        }
        if let Some(config) = self.reload.take(now) {
            return Some(DaemonEvent::Config(config));
        }
        if self.reload.begin() {
            self.systemd.reloading(now);
            return Some(DaemonEvent::Read);
        }
        if self.metrics.as_mut().is_some_and(|server| server.needs_text(now)) {
            return Some(DaemonEvent::Metrics);
        }
        if self.deletion_watch.take_deletions(now) {
            self.restore_socket();
            return Some(DaemonEvent::Deleted);
        }
        None
    }

    /// Sends the response to a control socket request.
    pub fn respond(&mut self, client: u64, text: impl Into<Vec<u8>>) {
        if let Some(control) = &mut self.control {
            control.respond(client, text);
        }
    }

    /// Hands over the connection of a request instead of responding.
    pub fn detach(&mut self, client: u64) -> Option<UnixStream> {
        self.control.as_mut()?.detach(client)
    }

    /// Responds to the pending metrics scrapes with `text`.
    pub fn send_metrics(&mut self, now: Time, text: String) {
        if let Some(server) = &mut self.metrics {
            server.answer(now, text);
        }
    }

    /// Requests a reload. The result goes to `client`; without one, errors go to the log. A request during a reload
    /// causes another reload, because the file may have changed again.
    pub fn request_reload(&mut self, client: Option<u64>) {
        match self.stop_reason.clone() {
            Some(why) => self.report_reload(&[client], &Err(why)),
            None => self.reload.request(client),
        }
    }

    /// Runs `read` on a background thread. Its result arrives as [`DaemonEvent::Config`].
    pub fn load_config(&mut self, now: Time, read: impl FnOnce() -> Result<C, String> + Send + 'static) {
        let poll = &self.poll;
        self.reload.read(now, read, |work| poll.add(work, 0, Interest::Read));
    }

    /// Reports the result of a reload to systemd and to the clients that requested it.
    pub fn reloaded(&mut self, result: &Result<String, String>) {
        self.systemd.reloaded(result);
        let requesters = self.reload.finish();
        self.report_reload(&requesters, result);
    }

    /// Starts the shutdown. Pending and future reload requests fail with the message `why`.
    pub fn begin_shutdown(&mut self, why: &str) {
        self.systemd.stopping();
        self.stop_reason = Some(why.to_owned());
        let requesters = self.reload.end();
        self.report_reload(&requesters, &Err(why.to_owned()));
    }

    fn report_reload(&mut self, requesters: &[Option<u64>], result: &Result<String, String>) {
        let text = (self.format_reload)(result);
        for client in requesters.iter().flatten() {
            self.respond(*client, text.clone());
        }
        if let Some(why) = result.as_ref().err().filter(|_| requesters.contains(&None)) {
            why.lines().for_each(|line| log::error!("{line}"));
        }
    }

    /// Recreates the control socket if it was deleted.
    fn restore_socket(&mut self) {
        let Some(control) = self.control.as_mut().filter(|control| !control.exists()) else { return };
        let result = control.restore();
        let path = control.path().display();
        match result {
            Ok(()) => log::warn!("{path}: deleted by another process: recreated"),
            Err(e) => log::error!("{path}: deleted by another process, and cannot be recreated: {e}"),
        }
    }
}

/// Readable when [`DaemonRuntime::next`] has something to do.
impl<C> AsFd for DaemonRuntime<C> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

#[cfg(test)]
mod tests;
