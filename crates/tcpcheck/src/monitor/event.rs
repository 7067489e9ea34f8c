//! The events of virtual and real servers, and their log messages.

use std::fmt;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_protocol::tcpcheck::Symptom;

use crate::checks::outcome::Reason;
use crate::config::build_checks::ServerId;

/// An event of a virtual server or of one of its real servers.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Event {
    /// The index of the virtual server in the configuration.
    pub vs: u32,
    /// The virtual server's name.
    pub service: String,
    pub kind: EventKind,
}

/// The kinds of state change that the monitor reports.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum EventKind {
    /// A real server came up.
    Up(ServerId, Endpoint),
    /// A real server is up at startup, and `rs_init_notifies` is set.
    Found(ServerId, Endpoint),
    /// A real server went down for this reason.
    Down(ServerId, Endpoint, Reason),
    /// A real server passes again, but the hold-down keeps it out for this much longer.
    Held(ServerId, Endpoint, Duration),
    /// The virtual server gained its quorum.
    QuorumGained,
    /// The virtual server lost its quorum. The flag is true if a sorry server takes over.
    QuorumLost(bool),
    /// `--brake` or `--rules` keeps this many failed real servers in the table.
    Braked(usize),
    /// `--fail-open` keeps failed real servers that have this symptom.
    FailedOpen(Symptom),
    /// No failed real server is kept in the table any longer.
    Released,
    /// A real server was drained.
    Drained(ServerId, Endpoint),
    /// A real server was removed from the table by `drain --now`.
    Removed(ServerId, Endpoint),
    /// A drained real server was put back into service.
    Resumed(ServerId, Endpoint),
    /// Passive detection or `--suspect-after` diverts new clients from a real server. The flag is true if the service has persistence.
    Suspected(ServerId, Endpoint, Reason, bool),
    /// A suspected real server got its weight back.
    Cleared(ServerId, Endpoint),
    /// A reload or a stop removed a real server that was up.
    Left(ServerId, Endpoint),
    /// A reload or a stop removed a virtual server that had its quorum.
    QuorumLeft,
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.service)?;
        match &self.kind {
            EventKind::Up(_, e) | EventKind::Found(_, e) => write!(f, "real server {e} is up"),
            EventKind::Down(_, e, why) => write!(f, "real server {e} is down: {why}"),
            EventKind::Held(_, e, rest) => {
                write!(f, "real server {e} answers again: held down for {} more", seconds(*rest))
            }
            EventKind::QuorumGained => f.write_str("quorum gained"),
            EventKind::QuorumLost(true) => f.write_str("quorum lost: the sorry server takes over"),
            EventKind::QuorumLost(false) => f.write_str("quorum lost"),
            EventKind::Braked(n) => write!(
                f,
                "BRAKE: too many real servers are down at once; {n} of them stay in the table although they are dead"
            ),
            EventKind::FailedOpen(symptom) => f.write_str(&symptom.explain()),
            EventKind::Released => f.write_str("brake released: no dead real server stays in the table"),
            EventKind::Drained(_, e) => write!(f, "real server {e} drained: no new connections"),
            EventKind::Removed(_, e) => write!(f, "real server {e} taken out: its connections end"),
            EventKind::Resumed(_, e) => write!(f, "real server {e} resumed"),
            EventKind::Suspected(_, e, why, is_held) => {
                write!(f, "real server {e} is suspected: {why}: no new clients until a check passes")?;
                let held = "; those that persistence binds to it stay, unless expire_quiescent_template is 1";
                f.write_str(if *is_held { held } else { "" })
            }
            EventKind::Cleared(_, e) => write!(f, "real server {e} is no longer suspected"),
            EventKind::Left(_, e) => write!(f, "real server {e} is no longer in the file"),
            EventKind::QuorumLeft => f.write_str("no longer in the file"),
        }
    }
}

/// Formats a duration as `6 s` or `2.3 s`. It rounds up, so a remaining time never shows as 0.
pub(crate) fn seconds(time: Duration) -> String {
    format!("{} s", time.as_millis().div_ceil(100) as f64 / 10.0)
}
