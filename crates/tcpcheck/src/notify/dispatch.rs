//! Delivers each event to standard output, notify scripts, FIFOs and email, without blocking the checks.

use std::collections::BTreeSet;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use lvs_core::conf::Config;
use lvs_core::conf::model::Command;
use lvs_core::ipvs::table::{ServiceKey, Table};
use lvs_core::runtime::daemon::line_queue::SendError;
use lvs_core::runtime::notify::KEEPALIVED_EXIT_DELAY;
use lvs_core::runtime::notify::mail::Mailer;
use lvs_core::runtime::notify::{NotifyPipes, NotifyScripts, NotifyStatus};
use lvs_core::sys::clock;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;
use nix::sys::signal::Signal;

use crate::allowed_scripts::{Programs, pipes};
use crate::monitor::MonitoredService;
use crate::monitor::event::Event;
use crate::notify::events_output::EventOutput;
use crate::notify::scripts::{self, MAX_CONCURRENT_SCRIPTS, SHUTDOWN_WAIT, ScriptCall};
use crate::notify::{fifo, mail};

/// All destinations for events.
pub(crate) struct Notifications {
    stdout: Option<EventOutput>,
    /// The number of lines dropped because the reader of standard output was too slow.
    lost_lines: u64,
    /// True with `--ipvs`. A read-only daemon runs no notify scripts, writes no FIFOs and sends no email.
    manages_table: bool,
    programs: Arc<Programs>,
    /// The queued and running scripts, keyed by their virtual server or real server.
    scripts: NotifyScripts<String>,
    pipes: NotifyPipes,
    mailer: Mailer,
}

impl Notifications {
    /// Creates the notifier. Only standard output gets events until [`Self::configure`] is called.
    pub(crate) fn new(stdout: Option<EventOutput>, manages_table: bool) -> io::Result<Self> {
        Ok(Self {
            stdout,
            lost_lines: 0,
            manages_table,
            programs: Arc::default(),
            scripts: NotifyScripts::new(MAX_CONCURRENT_SCRIPTS)?,
            pipes: NotifyPipes::new(Signal::SIGTERM)?,
            mailer: Mailer::default(),
        })
    }

    /// Sets the programs that may be run. FIFO scripts use them from the next [`Self::configure`].
    pub(crate) fn set_programs(&mut self, programs: Arc<Programs>) {
        self.pipes.set_compatibility(programs.compatibility());
        self.programs = programs;
    }

    /// Opens the FIFOs and applies the email settings of a configuration.
    pub(crate) fn configure(&mut self, config: &Config) {
        if self.manages_table {
            self.mailer.configure(&config.global);
            let subjects = scripts::subjects(config);
            self.scripts.retain_failures(|subject| subjects.contains(subject));
            let reader = |command: &Command| self.programs.job(command);
            let wanted = pipes(config).map(|fifo| (fifo.clone(), fifo.script.as_ref().and_then(reader)));
            let failed = self.pipes.configure(wanted, &mut self.programs.accounts());
            failed.iter().for_each(|why| log::error!("cannot open a notification FIFO: {why}"));
        }
    }

    /// Starts the shutdown. From now on, a notify script waits only briefly for earlier ones.
    pub(crate) fn begin_shutdown(&mut self, now: Time) {
        self.scripts.begin_shutdown(now);
    }

    /// Sends an event to every destination.
    pub(crate) fn report(
        &mut self,
        config: &Config,
        services: &[MonitoredService],
        event: &Event,
        now: Time,
    ) {
        match self.stdout.as_ref().map(|out| out.print(event)) {
            Some(Ok(())) if self.lost_lines > 0 => {
                log::warn!("{} event lines were lost: their reader is too slow", self.lost_lines);
                self.lost_lines = 0;
            }
            Some(Err(SendError::Full)) => self.lost_lines += 1,
            _ => {}
        }
        if self.manages_table {
            self.notify_programs(config, event, now);
            if let Some(mail) = mail::mail(config, services, event) {
                self.mailer.send(mail);
            }
        }
    }

    /// Writes an event to the FIFOs and runs its script.
    fn notify_programs(&mut self, config: &Config, event: &Event, now: Time) {
        if let Some(line) = (!self.pipes.is_empty()).then(|| fifo::line(config, event)).flatten() {
            self.pipes.write(&line);
        }
        if let Some(call) = scripts::of_event(config, event) {
            self.run(call, now);
        }
    }

    /// Queues a notify script behind the earlier scripts of the same virtual server or real server.
    fn run(&mut self, ScriptCall { subject, keyword, command }: ScriptCall<'_>, now: Time) {
        self.scripts.clear_failures(&subject);
        let Some(command) = command else { return };
        match self.programs.job(command) {
            Some(job) => self.scripts.push(subject, keyword, job, now),
            None => self.scripts.skip(&subject, keyword, command, now),
        }
    }

    /// Returns the scripts that have failed.
    pub(crate) fn status(&self) -> NotifyStatus {
        self.scripts.status()
    }

    /// Prints changed and removed services for `--events rules`. `whole` supplies the full table if the reader needs it.
    pub(crate) fn print_table(
        &mut self,
        changed: Option<(Table, BTreeSet<ServiceKey>)>,
        whole: impl FnOnce() -> Table,
    ) {
        if let Some(out) = &mut self.stdout {
            let (want, gone) = changed.unwrap_or_default();
            out.print_table(want, gone, whole);
        }
    }

    /// Returns true with `--events rules`.
    pub(crate) fn prints_table(&self) -> bool {
        matches!(self.stdout, Some(EventOutput::Rules { .. }))
    }

    /// Returns true if the reader has closed standard output.
    pub(crate) fn is_closed(&self) -> bool {
        self.stdout.as_ref().is_some_and(|out| out.writer().is_closed())
    }

    /// Returns the descriptors that become readable when [`Self::reap`] should run.
    pub(crate) fn descriptors(&self) -> [BorrowedFd<'_>; 2] {
        [self.scripts.as_fd(), self.pipes.as_fd()]
    }

    /// Returns the latest time at which [`Self::reap`] must run.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.scripts.deadline()
    }

    /// Collects finished scripts and starts those queued behind them.
    pub(crate) fn reap(&mut self, now: Time) {
        self.scripts.process_events(now);
        self.pipes.process_events();
    }

    /// Runs the down scripts and writes the FIFO lines that `omega` requests at shutdown.
    pub(crate) fn run_omega(&mut self, config: &Config, services: &[MonitoredService], now: Time) {
        for event in scripts::events_at_stop(services) {
            self.notify_programs(config, &event, now);
        }
    }

    /// Waits briefly for queued scripts to start and for standard output to be flushed. The scripts outlive the daemon,
    /// except under the `keepalived` command, which gives them and the FIFO readers a fixed time.
    pub(crate) fn finish(&mut self) {
        if let Err(e) = self.begin_all_scripts() {
            log::error!("cannot start the remaining notify scripts: {e}");
        }
        if let Some(out) = &self.stdout {
            out.writer().flush();
        }
    }

    fn begin_all_scripts(&mut self) -> io::Result<()> {
        let mut poll = Poll::new()?;
        poll.add(&self.scripts, 0, Interest::Read)?;
        let end = clock::now() + SHUTDOWN_WAIT;
        while clock::now() < end && !self.scripts.has_started_all() {
            poll.wait(Some(self.scripts.deadline().map_or(end, |at| at.min(end))), &mut Vec::new())?;
            self.scripts.process_events(clock::now());
        }
        let end = clock::now() + KEEPALIVED_EXIT_DELAY;
        while self.programs.compatibility().terminates_scripts_at_stop()
            && clock::now() < end
            && !(self.scripts.is_idle() && self.pipes.is_empty())
        {
            poll.wait(Some(end), &mut Vec::new())?;
            self.scripts.process_events(clock::now());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
