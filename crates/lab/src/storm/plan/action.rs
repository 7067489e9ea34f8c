//! Operator actions and faults, and their text form.
//!
//! An action that makes no sense when its turn comes does nothing, so every subset of a schedule is a valid schedule.

use std::fmt;
use std::str::FromStr;

use super::{Director, Instance, Job, Node, ParseError, Program, Server, Setting, SiteOp, keywords};

keywords! {
    /// An operation on a daemon.
    DaemonOp {
        /// Starts the daemon, after waiting for a stop that is in progress.
        Start = "start",
        /// Sends SIGTERM.
        Stop = "stop",
        /// Sends SIGKILL.
        Kill = "kill",
        /// Sends SIGSTOP.
        Freeze = "freeze",
        /// Sends SIGCONT.
        Thaw = "thaw",
        /// Requests a reload on the control socket and waits for the result.
        Reload = "reload",
        /// Sends SIGHUP.
        Hup = "hup",
    }
}

keywords! {
    /// An operation on a director's host.
    HostOp {
        /// Runs `vrrpd flush`, as the systemd unit does after vrrpd has exited.
        Flush = "flush",
        /// Cuts the power and boots the host again.
        Reboot = "reboot",
        /// Deletes the network interface and creates it again.
        Replug = "replug",
        /// Replaces a corrupt configuration file with the correct one.
        Repair = "repair",
        /// Fills /run.
        Fill = "fill",
        /// Frees the space in /run again.
        Free = "free",
        /// Runs `ipvsctl -C`.
        Clear = "clear",
    }
}

keywords! {
    /// An error in the configuration file.
    Corruption { Empty = "empty", Truncated = "truncated", Typo = "typo", }
}

keywords! {
    /// Whether a drained server stays in the table with weight 0 or is removed at once.
    DrainMode { Graceful = "graceful", Now = "now", }
}

keywords! {
    /// The new state of a link, cable, script or service.
    UpDown { Up = "up", Down = "down", }
}

/// One operator action or fault. In a schedule's text, a `None` weight is written as `out` and any other `None` as
/// `all`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Changes the configuration file of every director, without a reload.
    Set(Setting),
    /// Starts, signals or reloads a daemon.
    Daemon(DaemonOp, Director, Program),
    /// Changes something on a director's host.
    Host(HostOp, Director),
    /// Changes something around the `keepalived` command. It applies only to compared sites.
    Site(SiteOp, Director),
    /// Writes a configuration file with an error.
    Corrupt(Director, Corruption),
    /// `vrrpd release`.
    Release(Director, Option<Instance>),
    /// `vrrpd resume`.
    Resume(Director, Option<Instance>),
    /// `tcpcheck drain` for the server's IPv4 address.
    Drain(Director, Server, DrainMode),
    /// `tcpcheck resume` for the server's IPv4 address.
    Undrain(Director, Server),
    /// `tcpcheck drain --evacuate` on a director that has the VIP. It applies only with shared drains.
    Evacuate(Server),
    /// Uses `ipvsctl` to change a server's weight in the main service, or to delete the server.
    Weight(Director, Server, Option<u32>),
    /// Sets the director's interface up or down.
    Link(Director, UpDown),
    /// Connects or disconnects a host's cable.
    Cable(Node, UpDown),
    /// Makes the tracked script succeed or fail.
    Script(Director, UpDown),
    /// Starts or stops a real server's service.
    Service(Server, UpDown),
    /// Drops all frames from the first director to the second. `None` matches every host.
    Cut(Option<Director>, Option<Director>),
    /// Ends the frame loss that a `Cut` with the same arguments started.
    Join(Option<Director>, Option<Director>),
    /// Starts one of an admin's jobs. It applies only with the setting `jobs`.
    Job(Job),
    /// Runs a shell command whose effect the invariants do not expect. It is never generated.
    Shell(Node, String),
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Set(setting) => write!(f, "set {setting}"),
            Self::Daemon(op, director, program) => write!(f, "{op} {director} {program}"),
            Self::Host(op, director) => write!(f, "{op} {director}"),
            Self::Site(op, director) => write!(f, "{op} {director}"),
            Self::Corrupt(director, corruption) => write!(f, "corrupt {director} {corruption}"),
            Self::Release(director, instance) => write!(f, "release {director} {}", show(*instance, "all")),
            Self::Resume(director, instance) => write!(f, "resume {director} {}", show(*instance, "all")),
            Self::Drain(director, server, mode) => write!(f, "drain {director} {server} {mode}"),
            Self::Undrain(director, server) => write!(f, "undrain {director} {server}"),
            Self::Evacuate(server) => write!(f, "evacuate {server}"),
            Self::Weight(director, server, to) => {
                write!(f, "weight {director} {server} {}", show(*to, "out"))
            }
            Self::Link(director, state) => write!(f, "link {director} {state}"),
            Self::Cable(node, state) => write!(f, "cable {node} {state}"),
            Self::Script(director, state) => write!(f, "script {director} {state}"),
            Self::Service(server, state) => write!(f, "service {server} {state}"),
            Self::Cut(from, to) => write!(f, "cut {} {}", show(*from, "all"), show(*to, "all")),
            Self::Join(from, to) => write!(f, "join {} {}", show(*from, "all"), show(*to, "all")),
            Self::Job(job) => write!(f, "job {job}"),
            Self::Shell(node, command) => write!(f, "shell {node} {command}"),
        }
    }
}

impl FromStr for Action {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let invalid = || ParseError::new(text, "action");
        Ok(match text.split_whitespace().collect::<Vec<_>>()[..] {
            ["set", setting] => match setting.parse::<Setting>()? {
                fixed if fixed.readers().is_empty() => return Err(invalid()),
                setting => Self::Set(setting),
            },
            ["corrupt", director, corruption] => Self::Corrupt(director.parse()?, corruption.parse()?),
            ["release", director, instance] => Self::Release(director.parse()?, optional(instance, "all")?),
            ["resume", director, instance] => Self::Resume(director.parse()?, optional(instance, "all")?),
            ["drain", director, server, mode] => {
                Self::Drain(director.parse()?, server.parse()?, mode.parse()?)
            }
            ["undrain", director, server] => Self::Undrain(director.parse()?, server.parse()?),
            ["evacuate", server] => Self::Evacuate(server.parse()?),
            ["weight", director, server, to] => {
                Self::Weight(director.parse()?, server.parse()?, optional(to, "out").map_err(|_| invalid())?)
            }
            ["link", director, state] => Self::Link(director.parse()?, state.parse()?),
            ["cable", node, state] => Self::Cable(node.parse()?, state.parse()?),
            ["script", director, state] => Self::Script(director.parse()?, state.parse()?),
            ["service", server, state] => Self::Service(server.parse()?, state.parse()?),
            ["cut", from, to] => Self::Cut(optional(from, "all")?, optional(to, "all")?),
            ["join", from, to] => Self::Join(optional(from, "all")?, optional(to, "all")?),
            ["job", ref job @ ..] => Self::Job(job.join(" ").parse()?),
            ["shell", node, ref command @ ..] => Self::Shell(node.parse()?, command.join(" ")),
            [op, director, program] => Self::Daemon(op.parse()?, director.parse()?, program.parse()?),
            [op, director] => match op.parse() {
                Ok(op) => Self::Site(op, director.parse()?),
                Err(_) => Self::Host(op.parse()?, director.parse()?),
            },
            _ => return Err(invalid()),
        })
    }
}

pub(super) fn show(value: Option<impl ToString>, none: &str) -> String {
    value.map_or_else(|| none.to_owned(), |value| value.to_string())
}

pub(super) fn optional<T: FromStr>(word: &str, none: &str) -> Result<Option<T>, T::Err> {
    (word != none).then(|| word.parse()).transpose()
}
