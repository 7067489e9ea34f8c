//! Tracks the configured BFD sessions from the status that BIRD reports.

use std::io::{self, Read};
use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::{Path, PathBuf};

use crate::addr::Family;
use crate::conf::model::BfdSession;
use crate::runtime::bfd::bird_poller::{BirdPoller, BirdStatus, SOCKETS};
use crate::runtime::bfd::bird_reply::SessionReport;
use crate::sys::rtnl::{Link, Rtnl};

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
