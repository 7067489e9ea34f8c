//! The requests of tcpcheck's control socket, their text form, and who may send each.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::rule::{self, Command, NoNames};
use lvs_core::time::Time;

use super::{DrainMode, Drained, InvalidServer};
use crate::ipvs_sysctl::IpvsSysctl;

/// The prefix of the response lines that a client prints on standard error.
pub const WARNING_PREFIX: &str = "warning: ";

/// Which services must keep their quorum, or a drain is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    /// Those with several servers. One with a single server cannot stay up during its maintenance in any case.
    Redundant,
    /// All of them.
    All,
    /// None of them.
    Off,
}

impl Guard {
    /// Returns the end of a request line.
    fn suffix(self) -> &'static str {
        match self {
            Self::Redundant => "",
            Self::All => " quorum",
            Self::Off => " force",
        }
    }

    /// Splits the guard off the arguments of a request.
    fn split(arguments: &str) -> (&str, Self) {
        let strip = |guard: Self| Some((arguments.strip_suffix(guard.suffix())?, guard));
        strip(Self::All).or(strip(Self::Off)).unwrap_or((arguments, Self::Redundant))
    }
}

/// A request to the daemon. It displays as the line that is sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Returns the [`Status`](super::Status) as JSON.
    Status,
    /// Returns the status with each server's connection counts, for which the daemon reads the IPVS table.
    StatusWithConnections,
    /// Returns the metrics in Prometheus text format.
    Metrics,
    /// Returns the server tables for `vrrpd snmp`.
    Snmp,
    /// Lists the IPVS table entries of a real server, each as the rule line that would delete it.
    Entries(Drained),
    /// Reloads the configuration, and responds when it is applied.
    Reload,
    /// Like `Reload`, and also applies the options file.
    ReloadAll,
    /// Like `Reload`, even if the rules file drops unsaved edits.
    ForcedReload,
    /// Like `ReloadAll`, even if the rules file drops unsaved edits.
    ForcedReloadAll,
    /// Returns each [`UnprovenService`](super::UnprovenService) as JSON.
    Unproven,
    /// Returns the daemon's [`Invocation`](crate::options_file::Invocation) as JSON.
    Invocation,
    /// Returns the [`RunningServices`](crate::plan::RunningServices) as JSON.
    Services,
    /// Skips the warmup of the changed checks that have not run yet.
    SkipWarmup,
    /// Drains all of the servers, or none if the request fails.
    Drain {
        /// The servers to drain.
        servers: Vec<Drained>,
        /// What happens to their connections.
        mode: DrainMode,
        /// Which services must keep their quorum.
        guard: Guard,
    },
    /// Drains the servers if every service keeps its quorum. One that has left the table stays out.
    BeginEvacuation(Vec<Drained>),
    /// Removes drained servers from the services in which weight 0 does not move their clients.
    FinishEvacuation(Vec<Drained>),
    /// Removes drained servers from their firewall marks, in which they have UDP flows.
    LeaveMarks(Vec<Drained>),
    /// Like `FinishEvacuation`, but the other directors keep their plain drain.
    FinishOwnEvacuation(Vec<Drained>),
    /// Like `LeaveMarks`, but the other directors keep their plain drain.
    LeaveOwnMarks(Vec<Drained>),
    /// Ends the drains of these servers.
    Resume(Vec<Drained>),
    /// Returns the [`Confirmations`](crate::shared_drains::Confirmations) as JSON, or `null` without shared drains.
    Confirmations,
    /// Names a check of the server that has passed no attempt begun within this time. The response is empty if all have.
    Checked(Drained, Duration),
    /// Starts each check of these drained servers that has neither passed nor failed for good since this time.
    /// Names one of those checks. The response is empty if there is none.
    Recheck(Vec<Drained>, Time),
    /// Names a service in which the server gets no new clients. The response is empty if there is none.
    Serving(Drained),
    /// Returns the server's [`RollState`](super::RollState) as JSON.
    RollState(Drained),
    /// Returns the [`AddressDrain`](super::AddressDrain) of the server's address as JSON.
    AddressDrain(Drained),
    /// Drains a server on behalf of a roll, if every service keeps its quorum.
    RollDrain(Drained),
    /// Begins a roll, or the evacuation of these servers. It lasts until the client closes the connection.
    Attend(Vec<Drained>),
    /// Like [`Self::Drain`], for a drain inside a roll's update command. The servers then belong to the roll.
    JoinRoll {
        /// The servers to drain.
        servers: Vec<Drained>,
        /// Which services must keep their quorum.
        guard: Guard,
    },
    /// Fails if the daemon cannot move the clients of these servers, or only together with those of another.
    CanMove(Vec<Drained>),
    /// Returns as JSON whether `--reset-after` is in effect.
    Resets,
    /// Sent before `ipvsctl` deletes a service or server of the running table, which it may add again.
    Deleting,
    /// Reports a change that `ipvsctl` has made. The response is a note on its effect, which may be empty.
    Typed(Op),
    /// Sent before and after `ipvsctl` uses the running table. The daemon schedules the edits that it has not applied yet.
    /// If there are none, it first stores the edits that other programs have made in the kernel.
    SyncRules,
}

/// Why the daemon rejects a request. Clients recognize an older daemon by the text of the first variant.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The line is no request of this release.
    #[error("'{0}' is not understood: status, metrics, drain, resume or reload")]
    UnknownCommand(String),
    /// The client may only query the daemon.
    #[error("only root and the daemon's user may run this command")]
    Denied,
    /// An argument is not an address.
    #[error(transparent)]
    InvalidServer(#[from] InvalidServer),
    /// The argument is not a change of the table in ipvsadm's syntax.
    #[error("'{0}' is not a rule line")]
    InvalidRule(String),
    /// The address matches no real server.
    #[error("{0}: no configured virtual server has this real server")]
    UnknownServer(Drained),
    /// One port of a drained host cannot be resumed.
    #[error("{0}: its whole host is drained; resume the address without a port")]
    HostIsDrained(Drained),
    /// The drain that a command waits for has ended.
    #[error("{0} was resumed meanwhile, so it gets new clients")]
    Resumed(Drained),
    /// The named service needs the server of a roll.
    #[error("nothing is drained, because {0} would be left without its quorum; see 'tcpcheck status'")]
    NoQuorum(String),
    /// The named service needs the servers of a drain or an evacuation.
    #[error(
        "nothing is drained, because {0} would be left without its quorum, and lose its clients; see 'tcpcheck status', \
         or run a plain drain with --force"
    )]
    Guarded(String),
    /// A roll cannot drain a server on the other active directors.
    #[error(
        "a roll cannot drain the other active-active directors; use 'tcpcheck drain' and 'resume' on each"
    )]
    ActiveActive,
    /// Two commands could update the same server at once.
    #[error("another roll is running on this host, or an evacuation; wait until it has finished")]
    Busy,
    /// `expire_quiescent_template` applies to the whole host.
    #[error(
        "{0} has weight 0 in {1}, so its sticky clients would move too; wait until they have left, put it back into \
         service, or evacuate it first"
    )]
    MovesOthers(Endpoint, ServiceKey),
    /// The daemon cannot turn this sysctl on.
    #[error(
        "the daemon cannot move clients, because it may not change {0}; let it write that sysctl, or set it to 1"
    )]
    ReadOnly(IpvsSysctl),
    /// A roll or an evacuation would have no effect.
    #[error("this daemon runs without --ipvs, so it cannot keep clients away from a server")]
    NoTable,
}

impl Request {
    /// Parses a request and checks the client's permission. `trusted` is true for root and the daemon's user.
    ///
    /// # Errors
    /// The request is malformed or not permitted.
    pub fn parse(line: &str, trusted: bool) -> Result<Self, RequestError> {
        let unknown = || RequestError::UnknownCommand(line.to_owned());
        let servers = |list: &str| list.split(' ').map(str::parse).collect::<Result<Vec<Drained>, _>>();
        Ok(match line.split_once(' ').unwrap_or((line, "")) {
            ("status", "") => Self::Status,
            ("status", "connections") => Self::StatusWithConnections,
            ("metrics", "") => Self::Metrics,
            ("snmp", "") => Self::Snmp,
            ("places", server) => Self::Entries(server.parse()?),
            ("resets", "") => Self::Resets,
            // Any user may send the requests above.
            _ if !trusted => return Err(RequestError::Denied),
            ("reload", "") => Self::Reload,
            ("reload", "all") => Self::ReloadAll,
            ("reload", "force") => Self::ForcedReload,
            ("reload", "all force") => Self::ForcedReloadAll,
            ("unproven", "") => Self::Unproven,
            ("invocation", "") => Self::Invocation,
            ("services", "") => Self::Services,
            ("skip-warmup", "") => Self::SkipWarmup,
            ("sync", "rules") => Self::SyncRules,
            ("drain", arguments) => {
                let (arguments, guard) = Guard::split(arguments);
                let now = arguments.strip_suffix(" now").map(|list| (list, DrainMode::Now));
                let (list, mode) = now.unwrap_or((arguments, DrainMode::Graceful));
                Self::Drain { servers: servers(list)?, mode, guard }
            }
            ("begin-evacuation", list) => Self::BeginEvacuation(servers(list)?),
            ("finish-evacuation", list) => Self::FinishEvacuation(servers(list)?),
            ("leave-marks", list) => Self::LeaveMarks(servers(list)?),
            ("finish-own-evacuation", list) => Self::FinishOwnEvacuation(servers(list)?),
            ("leave-own-marks", list) => Self::LeaveOwnMarks(servers(list)?),
            ("resume", list) => Self::Resume(servers(list)?),
            ("confirmations", "") => Self::Confirmations,
            ("checked", arguments) => {
                let (server, milliseconds) = split_number::<u32>(arguments).ok_or_else(unknown)?;
                Self::Checked(server.parse()?, Duration::from_millis(milliseconds.into()))
            }
            ("recheck", arguments) => {
                let (list, since) = split_number(arguments).ok_or_else(unknown)?;
                Self::Recheck(servers(list)?, Time::from_nanos(since))
            }
            ("serving", server) => Self::Serving(server.parse()?),
            ("roll-state", server) => Self::RollState(server.parse()?),
            ("address-drain", server) => Self::AddressDrain(server.parse()?),
            ("roll-drain", server) => Self::RollDrain(server.parse()?),
            ("attend", "") => Self::Attend(Vec::new()),
            ("attend", list) => Self::Attend(servers(list)?),
            ("join-roll", arguments) => {
                let (list, guard) = Guard::split(arguments);
                Self::JoinRoll { servers: servers(list)?, guard }
            }
            ("can-move", list) => Self::CanMove(servers(list)?),
            ("deleting", "") => Self::Deleting,
            ("typed", rule) => Self::Typed(rule_line(rule).ok_or(RequestError::InvalidRule(rule.into()))?),
            _ => return Err(unknown()),
        })
    }
}

/// Splits a number off the end of the arguments.
fn split_number<T: FromStr>(arguments: &str) -> Option<(&str, T)> {
    let (rest, number) = arguments.rsplit_once(' ')?;
    Some((rest, number.parse().ok()?))
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |servers: &[Drained]| servers.iter().map(Drained::to_string).collect::<Vec<_>>().join(" ");
        match self {
            Self::Status => f.write_str("status"),
            Self::StatusWithConnections => f.write_str("status connections"),
            Self::Metrics => f.write_str("metrics"),
            Self::Snmp => f.write_str("snmp"),
            Self::Entries(server) => write!(f, "places {server}"),
            Self::SyncRules => f.write_str("sync rules"),
            Self::Reload => f.write_str("reload"),
            Self::ReloadAll => f.write_str("reload all"),
            Self::ForcedReload => f.write_str("reload force"),
            Self::ForcedReloadAll => f.write_str("reload all force"),
            Self::Unproven => f.write_str("unproven"),
            Self::Invocation => f.write_str("invocation"),
            Self::Services => f.write_str("services"),
            Self::SkipWarmup => f.write_str("skip-warmup"),
            Self::Drain { servers, mode, guard } => {
                let now = if *mode == DrainMode::Now { " now" } else { "" };
                write!(f, "drain {}{now}{}", list(servers), guard.suffix())
            }
            Self::BeginEvacuation(servers) => write!(f, "begin-evacuation {}", list(servers)),
            Self::FinishEvacuation(servers) => write!(f, "finish-evacuation {}", list(servers)),
            Self::LeaveMarks(servers) => write!(f, "leave-marks {}", list(servers)),
            Self::FinishOwnEvacuation(servers) => write!(f, "finish-own-evacuation {}", list(servers)),
            Self::LeaveOwnMarks(servers) => write!(f, "leave-own-marks {}", list(servers)),
            Self::Resume(servers) => write!(f, "resume {}", list(servers)),
            Self::Confirmations => f.write_str("confirmations"),
            Self::Checked(server, age) => write!(f, "checked {server} {}", age.as_millis()),
            Self::Recheck(servers, since) => write!(f, "recheck {} {}", list(servers), since.as_nanos()),
            Self::Serving(server) => write!(f, "serving {server}"),
            Self::RollState(server) => write!(f, "roll-state {server}"),
            Self::AddressDrain(server) => write!(f, "address-drain {server}"),
            Self::RollDrain(server) => write!(f, "roll-drain {server}"),
            Self::Attend(servers) => f.write_str(format!("attend {}", list(servers)).trim_end()),
            Self::JoinRoll { servers, guard } => write!(f, "join-roll {}{}", list(servers), guard.suffix()),
            Self::CanMove(servers) => write!(f, "can-move {}", list(servers)),
            Self::Resets => f.write_str("resets"),
            Self::Deleting => f.write_str("deleting"),
            Self::Typed(op) => write!(f, "typed {op}"),
        }
    }
}

/// Parses an operation in the form in which it is displayed: ipvsadm's syntax with numeric addresses.
pub fn rule_line(line: &str) -> Option<Op> {
    match rule::parse(line.split_whitespace(), &NoNames) {
        Ok(Command::Op(op)) => Some(op),
        _ => None,
    }
}
