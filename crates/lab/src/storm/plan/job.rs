//! An admin's jobs, the faults that overlap with them, and their text form.
//!
//! A job runs in the background, so the next step does not wait for it.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use lvs_core::time::parse_duration;

use super::action::{optional, show};
use super::{ParseError, Program, Server, keywords};

keywords! {
    /// The command that edits the table.
    Tool { Ipvsctl = "ipvsctl", Ipvsadm = "ipvsadm", }
}

keywords! {
    /// The directors on which a job begins. The admin repeats it on the other one where the manual requires that.
    Place { Master = "master", Backup = "backup", Both = "both", }
}

keywords! {
    /// What happens while a roll updates its first server.
    RollEnd { Succeeds = "succeeds", Fails = "fails", Killed = "killed", }
}

keywords! {
    /// A sysctl that both the admin and tcpcheck set.
    Sysctl { NodestConn = "expire_nodest_conn", QuiescentTemplate = "expire_quiescent_template", }
}

/// A job or a fault. In a schedule's text, a `None` weight is written as `out`, and a `None` time as `forever`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Job {
    /// A server's application refuses connections for this time.
    Crash(Server, Duration),
    /// A server's host disappears for this time.
    Vanish(Server, Option<Duration>),
    /// A server's application answers nothing for this time, while its kernel still accepts connections.
    Hang(Server, Option<Duration>),
    /// Adds, edits or deletes a server in all services of both directors.
    Edit(Server, Tool, Option<u32>),
    /// An old script, which sets weight 0, stops the server for this time, and restores the weight at once.
    Script(Server, Tool, Duration),
    /// `ipvsctl save`.
    Save,
    /// Changes a server in the configuration file, with `lvs-apply`.
    Apply(Server, Option<u32>),
    /// `tcpcheck drain`.
    Drain(Server, Place),
    /// `tcpcheck drain --evacuate`. After a success, the admin switches the server off.
    Evacuate(Server, Place),
    /// Switches the server on, and runs `tcpcheck resume`.
    Resume(Server, Place),
    /// `tcpcheck roll`.
    Roll(RollEnd, Vec<Server>),
    /// Sets a sysctl to 1, and saves it.
    Sysctl(Sysctl),
    /// Restarts a daemon with SIGTERM.
    Restart(Place, Program),
    /// Kills tcpcheck, and starts it again a second later.
    Kill(Place),
    /// `vrrpd release` on the master, and `vrrpd resume` a few seconds later.
    Release,
    /// Saves the table, and reboots the backup.
    Reboot,
    /// Another program sets a server's weight in its own service.
    Other(Server, u32),
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |time: &Duration| time.as_millis() as f64 / 1000.0;
        match self {
            Self::Crash(server, time) => write!(f, "crash {server} {}", seconds(time)),
            Self::Vanish(server, time) => {
                write!(f, "vanish {server} {}", show(time.as_ref().map(seconds), "forever"))
            }
            Self::Hang(server, time) => {
                write!(f, "hang {server} {}", show(time.as_ref().map(seconds), "forever"))
            }
            Self::Edit(server, tool, weight) => write!(f, "edit {server} {tool} {}", show(*weight, "out")),
            Self::Script(server, tool, time) => write!(f, "script {server} {tool} {}", seconds(time)),
            Self::Save => f.write_str("save"),
            Self::Apply(server, weight) => write!(f, "apply {server} {}", show(*weight, "out")),
            Self::Drain(server, place) => write!(f, "drain {server} {place}"),
            Self::Evacuate(server, place) => write!(f, "evacuate {server} {place}"),
            Self::Resume(server, place) => write!(f, "resume {server} {place}"),
            Self::Roll(end, servers) => {
                let names: Vec<_> = servers.iter().map(Server::to_string).collect();
                write!(f, "roll {end} {}", names.join(" "))
            }
            Self::Sysctl(name) => write!(f, "sysctl {name}"),
            Self::Restart(place, program) => write!(f, "restart {place} {program}"),
            Self::Kill(place) => write!(f, "kill {place}"),
            Self::Release => f.write_str("release"),
            Self::Reboot => f.write_str("reboot"),
            Self::Other(server, weight) => write!(f, "other {server} {weight}"),
        }
    }
}

impl FromStr for Job {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let invalid = || ParseError::new(text, "job");
        let time = |word| parse_duration(word).map_err(|_| invalid());
        let weight = |word| optional(word, "out").map_err(|_| invalid());
        Ok(match text.split_whitespace().collect::<Vec<_>>()[..] {
            ["crash", server, seconds] => Self::Crash(server.parse()?, time(seconds)?),
            ["vanish", server, "forever"] => Self::Vanish(server.parse()?, None),
            ["vanish", server, seconds] => Self::Vanish(server.parse()?, Some(time(seconds)?)),
            ["hang", server, "forever"] => Self::Hang(server.parse()?, None),
            ["hang", server, seconds] => Self::Hang(server.parse()?, Some(time(seconds)?)),
            ["edit", server, tool, to] => Self::Edit(server.parse()?, tool.parse()?, weight(to)?),
            ["script", server, tool, seconds] => Self::Script(server.parse()?, tool.parse()?, time(seconds)?),
            ["save"] => Self::Save,
            ["apply", server, to] => Self::Apply(server.parse()?, weight(to)?),
            ["drain", server, place] => Self::Drain(server.parse()?, place.parse()?),
            ["evacuate", server, place] => Self::Evacuate(server.parse()?, place.parse()?),
            ["resume", server, place] => Self::Resume(server.parse()?, place.parse()?),
            ["roll", end, ref servers @ ..] if !servers.is_empty() => {
                Self::Roll(end.parse()?, servers.iter().map(|name| name.parse()).collect::<Result<_, _>>()?)
            }
            ["sysctl", name] => Self::Sysctl(name.parse()?),
            ["restart", place, program] => Self::Restart(place.parse()?, program.parse()?),
            ["kill", place] => Self::Kill(place.parse()?),
            ["release"] => Self::Release,
            ["reboot"] => Self::Reboot,
            ["other", server, to] => Self::Other(server.parse()?, to.parse().map_err(|_| invalid())?),
            _ => return Err(invalid()),
        })
    }
}
