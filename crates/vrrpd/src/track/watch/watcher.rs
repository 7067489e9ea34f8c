//! Combines all tracked objects except interfaces behind one file descriptor and one deadline.
//!
//! The daemon calls [`TrackWatcher::process_events`] when either fires, and applies each [`TrackChange`] to its instances.

use std::io;
use std::ops::RangeInclusive;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;

use lvs_core::conf::model::{BfdSession, Global, Script, TrackFile, TrackProcess};
use lvs_core::runtime::bfd::{BfdSessions, State};
use lvs_core::runtime::track_file::TrackedFiles;
use lvs_core::sys::poll::{Event, Interest, Poll};
use lvs_core::sys::process::proc_fs::ProcFs;
use lvs_core::time::{Time, earliest};
use lvs_protocol::safeguards::{Safeguard, SafeguardKind};

use super::follow_checks::{Follower, HealthCheckMonitor};
use super::process_monitor::ProcessMonitor;
use super::script_runner::ScriptRunner;
use crate::protocol::event::Tracked;
use crate::script_lookup::Programs;
use crate::track::script_rules::Runs;
use crate::track::{Kind, Setup, TrackState};

/// The configuration blocks that at least one instance tracks.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TrackedBlocks {
    /// The `vrrp_script` blocks.
    pub scripts: Vec<Script>,
    /// The `track_file` blocks.
    pub files: Vec<TrackFile>,
    /// The `vrrp_track_process` blocks.
    pub processes: Vec<TrackProcess>,
    /// The `bfd_instance` blocks.
    pub bfd: Vec<BfdSession>,
    /// The control socket of BIRD, which runs the BFD sessions. `None` tries the default paths.
    pub bird_socket: Option<PathBuf>,
    /// The instances whose priority depends on tcpcheck's health checks (`--follow-checks`).
    pub followers: Vec<Follower>,
    /// How the host is configured, for the `followers`.
    pub setup: Setup,
    /// `global_defs`, for the script user and script security.
    pub global: Global,
    /// The resolved programs of the scripts.
    pub programs: Programs,
}

/// The new state of a tracked object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrackChange {
    /// The kind of the object.
    pub kind: Kind,
    /// The object's name in the configuration.
    pub name: String,
    /// The object's new state.
    pub state: TrackState,
}

/// Observes all tracked scripts, files, processes, BFD sessions and health check results.
pub struct TrackWatcher {
    poll: Poll,
    events: Vec<Event>,
    scripts: ScriptRunner,
    files: TrackedFiles,
    pub(super) processes: ProcessMonitor,
    checks: HealthCheckMonitor,
    bfd: BfdSessions,
}

impl TrackWatcher {
    /// Creates a watcher that tracks nothing.
    ///
    /// # Errors
    /// The process is out of file descriptors.
    pub fn new() -> io::Result<Self> {
        Ok(Self {
            poll: Poll::new()?,
            events: Vec::new(),
            scripts: ScriptRunner::default(),
            files: TrackedFiles::default(),
            processes: ProcessMonitor::new(ProcFs::default()),
            checks: HealthCheckMonitor::default(),
            bfd: BfdSessions::default(),
        })
    }

    /// Applies a configuration at startup or reload. Unchanged objects keep their state.
    ///
    /// An object that cannot be observed is logged and gets [`TrackState::Off`].
    pub fn configure(&mut self, blocks: &TrackedBlocks, now: Time) {
        let poll = &self.poll;
        self.scripts.configure(blocks, now, |fd| poll.add(fd, 0, Interest::Read));
        self.files.set_compatibility(blocks.programs.compatibility);
        self.files.configure(&blocks.files, now, |fd| poll.add(fd, 1, Interest::Read));
        self.processes.configure(&blocks.processes, now, |fd| poll.add(fd, 2, Interest::Read));
        self.checks.configure(&blocks.followers, blocks.setup, now, |fd| poll.add(fd, 3, Interest::Read));
        self.bfd.set_socket(blocks.bird_socket.as_deref());
        self.bfd.configure(&blocks.bfd, |fd| poll.add(fd, 4, Interest::Read));
    }

    /// Terminates the tracked scripts, because the daemon is stopping. Each keeps its last state.
    pub fn stop_scripts(&mut self) {
        self.scripts.stop();
    }

    /// Returns when [`TrackWatcher::process_events`] must next be called.
    pub fn deadline(&self) -> Option<Time> {
        earliest([
            self.scripts.deadline(),
            self.files.deadline(),
            self.processes.deadline(),
            self.checks.deadline(),
        ])
    }

    /// Handles pending events and timers, and appends the state changes to `changes`.
    pub fn process_events(&mut self, now: Time, changes: &mut Vec<TrackChange>) {
        // The events are not needed, because each source polls its own descriptors.
        let _ = self.poll.ready(&mut self.events);
        self.scripts.process_events(now, changes);
        changes.extend(self.files.process_events(now).into_iter().map(file_change));
        self.processes.process_events(now, changes);
        self.checks.process_events(now, changes);
        changes.extend(self.bfd.process_events().into_iter().map(bfd_change));
    }

    /// Returns the current state of every tracked object, to initialize new instances.
    pub fn all(&self) -> Vec<TrackChange> {
        let mut all = self.scripts.all();
        all.extend(self.files.all().map(|(name, value)| file_change((name.to_owned(), value))));
        all.extend(self.processes.all());
        all.extend(self.checks.all());
        all.extend(self.bfd.all().map(|(name, state)| bfd_change((name.to_owned(), state))));
        all
    }

    /// Adds what `--follow-checks` knows about an instance to the result of its trackers.
    pub fn with_ability(&self, instance: &str, tracked: Tracked) -> Tracked {
        let Some(assessment) = self.checks.assessment(instance) else { return tracked };
        Tracked { ability: assessment.ability, is_unchecked: assessment.is_unchecked, ..tracked }
    }

    /// Returns true if a running tcpcheck reports a healthy server behind the VIPs of an instance.
    pub fn is_serving(&self, instance: &str) -> bool {
        self.checks.assessment(instance).is_some_and(|assessment| assessment.is_serving)
    }

    /// Records the first and the latest of the consecutive messages in which another director has reported that.
    pub fn set_serving_peer(&mut self, instance: &str, reports: Option<RangeInclusive<Time>>) {
        self.checks.set_serving_peer(instance, reports);
    }

    /// Returns whether the health checks decide the priority of an instance, and why not.
    pub fn checks_safeguard(&self, instance: &str) -> Safeguard {
        let kind = SafeguardKind::FollowChecks;
        let Some(assessment) = self.checks.assessment(instance) else {
            return kind.off("--no-follow-checks");
        };
        assessment.obstacle.map_or(kind.active(), |obstacle| kind.inactive(obstacle))
    }

    /// Returns true if keepalived would not run this script's program.
    pub fn is_provisional(&self, script: &str) -> bool {
        self.scripts.is_provisional(script)
    }

    /// Describes the runs of a script, for `vrrpd status`.
    pub fn runs(&self, script: &str, with_stderr: bool) -> Option<Runs> {
        self.scripts.runs(script, with_stderr)
    }
}

/// The descriptor is readable when [`TrackWatcher::process_events`] has work to do.
impl AsFd for TrackWatcher {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.as_fd()
    }
}

fn file_change((name, value): (String, i64)) -> TrackChange {
    TrackChange { kind: Kind::File, name, state: TrackState::Value(value) }
}

fn bfd_change((name, state): (String, State)) -> TrackChange {
    let state = match state {
        State::Unknown => TrackState::Unknown,
        State::Up => TrackState::Up,
        State::Down => TrackState::Down,
        State::Untold => TrackState::Off,
    };
    TrackChange { kind: Kind::Bfd, name, state }
}
