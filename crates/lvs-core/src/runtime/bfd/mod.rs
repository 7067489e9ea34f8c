//! BFD session state for `bfd_instance`, obtained from BIRD.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read, Write};
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use bird_reply::{SessionReport, is_complete, is_syntax_error, sessions};
use caps::{CapSet, Capability};

use crate::addr::Family;
use crate::conf::model::BfdSession;
use crate::sys::file;
use crate::sys::process::thread;
use crate::sys::rtnl::{Link, Rtnl};

mod bird_reply;

// Tracks the configured BFD sessions from the status that BIRD reports.

/// The state of a BFD session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum State {
    /// BIRD has not been polled yet, or the session has not been up since BIRD started.
    #[default]
    Unknown,
    /// The session is up, or the neighbour has disabled BFD.
    Up,
    /// The session was up and has failed.
    Down,
    /// BIRD is unreachable and has never reported the session as up or down.
    Untold,
}

/// What the running BIRD process has reported about a session so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum History {
    /// The session has not been up.
    #[default]
    Fresh,
    WasUp,
    /// The neighbour has disabled BFD, so a later timeout is not a failure.
    AdminDown,
}

/// A configured `bfd_instance`.
#[derive(Clone, Debug)]
struct Session {
    name: String,
    neighbour: IpAddr,
    state: State,
    history: History,
    /// True once the log has suggested the line to add to bird.conf for this session.
    has_logged_hint: bool,
}

/// Tracks the BFD sessions of a configuration.
#[derive(Default)]
pub struct BfdSessions {
    sessions: Vec<Session>,
    /// BIRD's control socket, or `None` for the default paths.
    socket: Option<PathBuf>,
    last: Option<BirdStatus>,
    /// Started when the first session is configured.
    poller: Option<BirdPoller>,
}

impl BfdSessions {
    /// Sets the path of BIRD's control socket. `None` selects the default paths.
    pub fn set_socket(&mut self, socket: Option<&Path>) {
        self.socket = socket.map(Path::to_owned);
    }

    /// Replaces the tracked sessions. `watch` registers the descriptor that becomes readable when [`Self::process_events`] has
    /// work.
    pub fn configure(&mut self, sessions: &[BfdSession], watch: impl Fn(BorrowedFd<'_>) -> io::Result<()>) {
        let old = std::mem::take(&mut self.sessions);
        let follow = |s: &BfdSession| {
            let known = old.iter().find(|o| o.neighbour == *s.neighbour);
            let (state, history) = known.map(|o| (o.state, o.history)).unwrap_or_default();
            let name = s.name.value.clone();
            Session { name, neighbour: *s.neighbour, state, history, has_logged_hint: false }
        };
        self.sessions = sessions.iter().map(follow).collect();
        if sessions.is_empty() {
            (self.poller, self.last) = (None, None);
        } else if self.poller.is_none() {
            let poller = BirdPoller::start(self.socket.clone()).and_then(|a| watch(a.as_fd()).map(|()| a));
            self.poller = poller.map_err(|e| log::error!("cannot monitor BFD sessions: {e}")).ok();
        }
        if let Some(last) = self.last.take() {
            self.take(last);
        }
    }

    /// Processes pending updates and returns the name and new state of each session that changed.
    pub fn process_events(&mut self) -> Vec<(String, State)> {
        let Some(poller) = &mut self.poller else { return Vec::new() };
        while let Ok(1..) = poller.wakeup.read(&mut [0; 64]) {}
        let updates: Vec<BirdStatus> = poller.updates.try_iter().collect();
        let before: Vec<State> = self.sessions.iter().map(|s| s.state).collect();
        updates.into_iter().for_each(|status| self.take(status));
        let changed = self.sessions.iter().zip(before).filter(|(s, before)| s.state != *before);
        changed.map(|(s, _)| (s.name.clone(), s.state)).collect()
    }

    fn take(&mut self, status: BirdStatus) {
        match &status {
            BirdStatus::Unreachable => self.handle_bird_loss(),
            BirdStatus::Sessions(all) => {
                for s in &mut self.sessions {
                    s.update(all.get(&s.neighbour).copied());
                }
            }
        }
        self.last = Some(status);
    }

    /// Handles the loss of the connection to BIRD. It may only be restarting, so sessions keep their last known state.
    fn handle_bird_loss(&mut self) {
        let socket = self.socket.as_deref().unwrap_or(Path::new(SOCKETS[0])).display();
        for s in &mut self.sessions {
            s.history = History::Fresh;
            match s.state {
                State::Unknown => {
                    s.state = State::Untold;
                    log::error!(
                        "bfd_instance {}: BIRD does not answer on {socket}: nothing depends on this session until it does",
                        s.name
                    );
                }
                State::Untold => {}
                State::Up | State::Down => log::warn!(
                    "bfd_instance {}: BIRD does not answer on {socket}: the session keeps its last state until it does",
                    s.name
                ),
            }
        }
    }

    /// Returns the state of the named session.
    pub fn state(&self, name: &str) -> State {
        self.all().find(|(known, _)| *known == name).map_or(State::Untold, |(_, state)| state)
    }

    /// Returns the name and state of every session.
    pub fn all(&self) -> impl Iterator<Item = (&str, State)> {
        self.sessions.iter().map(|s| (s.name.as_str(), s.state))
    }
}

/// Applies BIRD's report to a session. Only the loss of an established session indicates a path failure. A session that
/// has never been up, or that the neighbour disabled, does not (RFC 5882 4.1, RFC 5880 6.8.16).
fn next_state(known: State, history: History, report: Option<SessionReport>) -> (State, History) {
    let kept = if known == State::Untold { State::Unknown } else { known };
    match (report, history) {
        (Some(SessionReport::Up), _) => (State::Up, History::WasUp),
        (Some(SessionReport::AdminDown), _) => (State::Up, History::AdminDown),
        (Some(SessionReport::NeverUp), _) => (kept, History::Fresh),
        // BIRD drops the sessions of a local interface that goes down.
        (_, History::WasUp) | (Some(SessionReport::Ended), History::Fresh) => (State::Down, history),
        (Some(SessionReport::NotUp | SessionReport::Ended) | None, _) => (kept, history),
    }
}

impl Session {
    fn update(&mut self, report: Option<SessionReport>) {
        let before = self.state;
        (self.state, self.history) = next_state(before, self.history, report);
        let is_missing_in_bird = report.is_none() && self.state == State::Unknown;
        if self.state != before || (is_missing_in_bird && !self.has_logged_hint) {
            self.log(report);
        }
        self.has_logged_hint = is_missing_in_bird;
    }

    fn log(&self, report: Option<SessionReport>) {
        let Self { name, neighbour, .. } = self;
        match (self.state, report) {
            (State::Up, Some(SessionReport::AdminDown)) => {
                log::warn!("bfd_instance {name}: {neighbour} has switched BFD off: that is no failure");
            }
            (State::Up, _) => log::info!("bfd_instance {name}: the session with {neighbour} is up"),
            (State::Down, _) => log::warn!("bfd_instance {name}: the session with {neighbour} is down"),
            (State::Unknown | State::Untold, None) => log::warn!(
                "bfd_instance {name}: BIRD has no BFD session with {neighbour}; bird.conf needs: protocol bfd {{ {} }}",
                neighbour_line(*neighbour)
            ),
            (State::Unknown | State::Untold, Some(_)) => {
                log::info!("bfd_instance {name}: the session with {neighbour} has not been up yet");
            }
        }
    }
}

/// Returns the bird.conf line that creates a session with this neighbour, based on this host's routes.
fn neighbour_line(neighbour: IpAddr) -> String {
    let mut rtnl = Rtnl::open().ok();
    if matches!(neighbour, IpAddr::V6(six) if six.is_unicast_link_local()) {
        let known = rtnl.as_mut().and_then(|r| r.neighbours(Family::Inet6).ok()).unwrap_or_default();
        let links = rtnl.as_mut().and_then(|r| r.links().ok()).unwrap_or_default();
        let at = known.iter().find(|n| n.addr == neighbour).map(|n| n.link);
        let is_there = |l: &&Link| at.map_or(l.usable() && l.arp, |at| l.index == at);
        let link = links.iter().find(is_there).map_or("INTERFACE", |l| l.name.as_str());
        return format!("neighbor {neighbour} dev \"{link}\";");
    }
    let route = rtnl.and_then(|mut r| r.route_to(neighbour).ok()).flatten();
    match route.filter(|r| r.gateway.is_some()).and_then(|r| r.source) {
        Some(own) => format!("neighbor {neighbour} local {own} multihop;"),
        None => format!("neighbor {neighbour};"),
    }
}

// Polls BIRD's control socket for the state of its BFD sessions.
//
// Polling runs on its own thread, because BIRD may be busy with routes. Each poll costs both sides about 50 us.

/// BIRD's default control socket, then Debian's.
const SOCKETS: [&str; 2] = ["/run/bird/bird.ctl", "/run/bird.ctl"];
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// BIRD counts as unreachable if it does not reply within this time.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// The polling thread's stack size. It is small because `mlockall` locks the whole stack in memory.
const STACK_BYTES: usize = 128 * 1024;
const MAX_REPLY_BYTES: usize = 1 << 22;

/// The result of one poll.
#[derive(Clone, Debug, PartialEq, Eq)]
enum BirdStatus {
    /// BIRD is not running or does not reply.
    Unreachable,
    /// The BFD sessions, by neighbour address.
    Sessions(BTreeMap<IpAddr, SessionReport>),
}

/// Handle of the polling thread, which exits when the handle is dropped.
struct BirdPoller {
    /// Receives each status that differs from the previous one. A restart of BIRD always yields [`BirdStatus::Unreachable`].
    updates: Receiver<BirdStatus>,
    /// Receives one byte for each update.
    wakeup: UnixStream,
}

impl BirdPoller {
    /// Starts polling `socket`, or the default sockets.
    fn start(socket: Option<PathBuf>) -> io::Result<Self> {
        let (wakeup, waker) = UnixStream::pair()?;
        wakeup.set_nonblocking(true)?;
        waker.set_read_timeout(Some(POLL_INTERVAL))?;
        let (sender, updates) = channel();
        thread::start("bfd", STACK_BYTES, move || {
            // The socket belongs to BIRD's user. vrrpd holds this capability and raises it only on this thread.
            let _ = caps::raise(None, CapSet::Effective, Capability::CAP_DAC_OVERRIDE);
            poll_forever(socket.as_deref(), &sender, &waker);
        })?;
        Ok(Self { updates, wakeup })
    }
}

impl AsFd for BirdPoller {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wakeup.as_fd()
    }
}

/// Sends each change of status until the [`BirdPoller`] is dropped.
fn poll_forever(socket: Option<&Path>, sender: &Sender<BirdStatus>, mut waker: &UnixStream) {
    let mut bird = None;
    let mut last = None;
    loop {
        if bird.is_none() {
            bird = socket.map_or_else(
                || SOCKETS.iter().find_map(|path| Bird::connect(Path::new(path)).ok()),
                |path| Bird::connect(path).ok(),
            );
        }
        let status = bird
            .as_mut()
            .and_then(|bird| bird.query_sessions().ok())
            .map_or(BirdStatus::Unreachable, BirdStatus::Sessions);
        if status == BirdStatus::Unreachable {
            bird = None;
        }
        if last.as_ref() != Some(&status) {
            last = Some(status.clone());
            if sender.send(status).is_err() || waker.write_all(&[0]).is_err() {
                return;
            }
        }
        // The other end never writes, so this either sleeps for the poll interval or detects that it was closed.
        if !matches!(waker.read(&mut [0]), Err(e) if e.kind() == ErrorKind::WouldBlock) {
            return;
        }
    }
}

/// A connection to BIRD's control socket.
struct Bird {
    stream: UnixStream,
    /// False once BIRD has rejected `show bfd sessions all`.
    supports_all: bool,
}

impl Bird {
    /// Connects and reads the greeting.
    fn connect(path: &Path) -> io::Result<Self> {
        let stream = UnixStream::connect(file::pin_socket(path)?.path())?;
        stream.set_read_timeout(Some(REPLY_TIMEOUT))?;
        stream.set_write_timeout(Some(REPLY_TIMEOUT))?;
        let mut bird = Self { stream, supports_all: true };
        bird.reply()?;
        Ok(bird)
    }

    fn query_sessions(&mut self) -> io::Result<BTreeMap<IpAddr, SessionReport>> {
        if self.supports_all {
            self.stream.write_all(b"show bfd sessions all\n")?;
            let reply = self.reply()?;
            self.supports_all = !is_syntax_error(&reply);
            if self.supports_all {
                return Ok(sessions(&reply));
            }
        }
        self.stream.write_all(b"show bfd sessions\n")?;
        Ok(sessions(&self.reply()?))
    }

    fn reply(&mut self) -> io::Result<String> {
        let mut text = Vec::new();
        let mut part = [0; 4096];
        while !is_complete(&text) {
            match self.stream.read(&mut part)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                _ if text.len() > MAX_REPLY_BYTES => return Err(ErrorKind::InvalidData.into()),
                n => text.extend_from_slice(&part[..n]),
            }
        }
        Ok(String::from_utf8_lossy(&text).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the state after each report. `-` stands for a restart of BIRD.
    fn states(report: &[&str]) -> Vec<State> {
        let (mut state, mut history) = (State::Unknown, History::Fresh);
        let mut after = |word: &&str| {
            let report = match *word {
                "-" => {
                    history = History::Fresh;
                    return state;
                }
                "up" => Some(SessionReport::Up),
                "not up" => Some(SessionReport::NotUp),
                "never up" => Some(SessionReport::NeverUp),
                "ended" => Some(SessionReport::Ended),
                "admin down" => Some(SessionReport::AdminDown),
                _ => None,
            };
            (state, history) = next_state(state, history, report);
            state
        };
        report.iter().map(&mut after).collect()
    }

    #[test]
    fn session_is_down_only_after_being_up() {
        use State::{Down, Unknown, Up};
        assert_eq!(
            states(&["none", "not up", "never up", "up", "not up"]),
            [Unknown, Unknown, Unknown, Up, Down]
        );
        assert_eq!(
            states(&["up", "none", "up"]),
            [Up, Down, Up],
            "the local interface went down and came back"
        );
        assert_eq!(states(&["ended"]), [Down], "it was up before the first poll");
    }

    #[test]
    fn bird_restart_keeps_state() {
        use State::{Down, Up};
        assert_eq!(states(&["up", "-", "none", "not up", "never up", "up"]), [Up; 6]);
        assert_eq!(states(&["up", "-", "not up", "up", "not up"]), [Up, Up, Up, Up, Down]);
        assert_eq!(states(&["up", "not up", "-", "not up", "up"]), [Up, Down, Down, Down, Up]);
    }

    #[test]
    fn admin_down_neighbour_is_not_a_failure() {
        use State::{Down, Up};
        assert_eq!(states(&["up", "admin down", "ended", "none"]), [Up; 4]);
        assert_eq!(states(&["up", "ended", "admin down", "up", "ended"]), [Up, Down, Up, Up, Down]);
    }

    #[test]
    fn neighbour_line_names_interface_for_link_local() {
        let line = |neighbour: &str| neighbour_line(neighbour.parse().unwrap());
        assert_eq!(line("127.0.0.1"), "neighbor 127.0.0.1;");
        assert!(line("fe80::7").starts_with("neighbor fe80::7 dev \""));
    }
}
