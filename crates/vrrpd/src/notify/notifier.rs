//! Delivers events: runs notify scripts, writes to the FIFOs and sends email.

use std::collections::BTreeMap;
use std::os::fd::{AsFd, BorrowedFd};
use std::rc::Rc;
use std::{fmt, io};

use lvs_core::conf::model::{Command, Fifo, Mail, Notify};
use lvs_core::runtime::notify::mail::{Email, Mailer};
use lvs_core::runtime::notify::{NotifyPipes, NotifyScripts, NotifyStatus};
use lvs_core::runtime::scripts::job::Job;
use lvs_core::sys::poll::{Interest, Poll};
use lvs_core::time::Time;
use nix::sys::signal::Signal;

use super::event::Event;
use super::exit_wait::Progress;
use super::script_args::{ScriptCall, script_calls};
use crate::config::notify::{NotifyConfig, SubjectKind};
use crate::keepalived_log;
use crate::script_lookup::pipes;

/// Limits the number of concurrent scripts, because each holds two file descriptors.
const MAX_CONCURRENT_SCRIPTS: usize = 256;

/// An instance or sync group. Displays as its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Subject(SubjectKind, String);

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.1)
    }
}

#[derive(Default)]
struct SubjectState {
    /// The configured scripts. Instances and groups without any share one value, because there can be hundreds of them.
    notify: Rc<Notify>,
    /// The scripts that passed validation.
    jobs: Vec<(Command, Job)>,
    /// The last reported state, to suppress duplicates.
    last: Option<Event>,
}

/// Delivers events to notify scripts, FIFOs and email.
pub struct Notifier {
    /// Watches the scripts and the FIFO readers.
    poll: Poll,
    scripts: NotifyScripts<Subject>,
    pipes: NotifyPipes,
    subjects: BTreeMap<Subject, SubjectState>,
    mail: Mail,
    mailer: Mailer,
}

impl Notifier {
    /// Creates a notifier that has no instances or sync groups yet.
    ///
    /// # Errors
    /// The process is out of file descriptors.
    pub fn new() -> io::Result<Self> {
        let (poll, scripts) = (Poll::new()?, NotifyScripts::new(MAX_CONCURRENT_SCRIPTS)?);
        let pipes = NotifyPipes::new(Signal::SIGTERM)?;
        poll.add(&scripts, 0, Interest::Read)?;
        poll.add(&pipes, 1, Interest::Read)?;
        Ok(Self {
            poll,
            scripts,
            pipes,
            subjects: BTreeMap::new(),
            mail: Mail::default(),
            mailer: Mailer::default(),
        })
    }

    /// Applies a configuration at startup or reload, and logs rejected scripts. Queued scripts stay queued.
    pub fn configure(&mut self, scripts: &NotifyConfig) {
        let wanted = |key: &Subject| scripts.notify.iter().any(|(w, n, _)| (*w, n) == (key.0, &key.1));
        // A removed instance is kept during its handover, so that its final event still runs its scripts.
        self.subjects
            .retain(|key, entry| wanted(key) || key.0 == SubjectKind::Instance && entry.awaits_final_event());
        self.scripts.retain_failures(|subject| scripts.notify.iter().any(|(_, name, _)| name == subject));
        let none = Rc::new(Notify::default());
        for (kind, name, notify) in &scripts.notify {
            let jobs = prepare_jobs(name, notify, scripts);
            let entry = self.subjects.entry(Subject(*kind, name.clone())).or_default();
            let notify = if *notify == *none { Rc::clone(&none) } else { Rc::new(notify.clone()) };
            (entry.notify, entry.jobs) = (notify, jobs);
        }
        self.mail = scripts.global.mail.clone();
        self.mailer.configure(&scripts.global);
        self.pipes.set_compatibility(scripts.programs.compatibility);
        let pipes = pipes(&scripts.global).map(|fifo| (fifo.clone(), reader(fifo, scripts)));
        for why in self.pipes.configure(pipes, &mut scripts.programs.accounts(&scripts.global)) {
            log::error!("cannot write state changes to a notify FIFO: {why}");
        }
    }

    /// Delivers an event, unless it repeats the last reported state of the instance or sync group.
    pub fn notify(&mut self, kind: SubjectKind, name: &str, event: Event, priority: u8, now: Time) {
        let subject = Subject(kind, name.to_owned());
        let Some(entry) = self.subjects.get_mut(&subject) else { return };
        let event = match event {
            Event::Deleted if !*entry.notify.says_deleted => Event::Removed,
            event => event,
        };

        let state = !matches!(event, Event::LowerPriority | Event::Priority(_));
        if state && entry.last == Some(event) {
            return;
        }
        if matches!(event, Event::Master | Event::Backup | Event::Fault) {
            match kind {
                SubjectKind::Instance => {
                    keepalived_log::instance_state(name, event.name(), entry.last.is_none());
                }
                SubjectKind::Group => keepalived_log::group_state(name, event.name()),
            }
        }

        if state {
            entry.last = Some(event);
            self.scripts.clear_failures(&subject);
        }
        if matches!(event, Event::Priority(_)) && !*entry.notify.priority_changes {
            return;
        }

        for ScriptCall { keyword, command, arguments } in
            script_calls(&entry.notify, kind, name, event, priority)
        {
            match entry.jobs.iter().find(|(known, _)| known == command) {
                Some((_, job)) => self.scripts.push(subject.clone(), keyword, job.with(arguments), now),
                None => self.scripts.skip(&subject, keyword, command, now),
            }
        }

        let mails =
            self.mail.alerts_on_vrrp(entry.notify.mail) && !(event == Event::Fault && *self.mail.no_faults);
        if let Some(email) = email(kind, name, event).filter(|_| mails) {
            self.mailer.send(email);
        }
        self.write(kind, name, event, priority);
    }

    /// Records the state of a sync group that has reported none yet, without notifying anyone.
    pub fn assume_group_state(&mut self, name: &str, event: Event) {
        if let Some(entry) = self.subjects.get_mut(&Subject(SubjectKind::Group, name.to_owned())) {
            entry.last.get_or_insert(event);
        }
    }

    /// Writes an event to the FIFOs without running scripts or sending email.
    pub fn write(&mut self, kind: SubjectKind, name: &str, event: Event, priority: u8) {
        self.pipes.write(&fifo_line(kind, name, event, priority));
    }

    /// Returns when [`Notifier::process_events`] must next be called.
    pub fn deadline(&self) -> Option<Time> {
        self.scripts.deadline()
    }

    /// Reaps exited scripts and FIFO readers, and starts the scripts that are due.
    pub fn process_events(&mut self, now: Time) {
        self.scripts.process_events(now);
        self.pipes.process_events();
    }

    /// Returns the scripts that have failed.
    pub fn status(&self) -> NotifyStatus {
        self.scripts.status()
    }

    /// Starts the shutdown. From now on, a script waits only briefly for earlier ones.
    pub fn begin_shutdown(&mut self, now: Time) {
        self.scripts.begin_shutdown(now);
    }

    /// Returns how far the scripts have got.
    pub(crate) fn progress(&self) -> Progress {
        if self.scripts.is_idle() {
            Progress::Done
        } else if self.scripts.has_started_all() {
            Progress::Running
        } else {
            Progress::Queued
        }
    }
}

/// The descriptor is readable when [`Notifier::process_events`] has work to do.
impl AsFd for Notifier {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

impl SubjectState {
    /// Returns true if a state of the instance or sync group has been reported, but not yet its stop or removal.
    fn awaits_final_event(&self) -> bool {
        !matches!(self.last, None | Some(Event::Stop | Event::Deleted | Event::Removed))
    }
}

/// Returns the reader script of a FIFO. Logs the reason if it is rejected.
fn reader(fifo: &Fifo, scripts: &NotifyConfig) -> Option<Job> {
    let prepared = scripts.programs.get(fifo.script.as_ref()?, &scripts.global);
    let refused = |why| log::error!("{}: its script will not be run: {why}", fifo.path.value);
    prepared.map_err(refused).ok().map(|(job, _)| job)
}

/// Returns the scripts that pass validation, and logs the others.
fn prepare_jobs(name: &str, notify: &Notify, scripts: &NotifyConfig) -> Vec<(Command, Job)> {
    let mut jobs = Vec::new();
    for command in notify.commands() {
        match scripts.programs.get(command, &scripts.global) {
            Ok((job, warning)) => {
                if let Some(warning) = warning {
                    log::warn!("{name}: {warning}");
                }
                jobs.push((command.clone(), job));
            }
            Err(why) => log::error!("{name}: a notify script will not be run: {why}"),
        }
    }
    jobs
}

/// Formats an event for the notify FIFOs: `INSTANCE "VI_1" MASTER 100`.
fn fifo_line(kind: SubjectKind, name: &str, event: Event, priority: u8) -> String {
    format!("{kind} \"{name}\" {} {priority}\n", event.name())
}

/// Returns the email for a state change. Shutdown and removal send none, because the administrator caused them.
fn email(kind: SubjectKind, name: &str, event: Event) -> Option<Email> {
    if !matches!(event, Event::Master | Event::Backup | Event::Fault) {
        return None;
    }
    let state = event.name();
    let (what, body) = match (kind, event) {
        (SubjectKind::Group, _) => ("Group", format!("All VRRP group instances are now in {state} state")),
        (SubjectKind::Instance, Event::Master) => {
            ("Instance", "VRRP Instance is now owning VRRP VIPs".to_owned())
        }
        (SubjectKind::Instance, _) => ("Instance", "VRRP Instance is no longer owning VRRP VIPs".to_owned()),
    };
    let subject = format!("VRRP {what} {name} - Entering {state} state");
    Some(Email { subject, body: format!("=> {body} <=") })
}

#[cfg(test)]
mod tests;
