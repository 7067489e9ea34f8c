//! Reports whether open connections would survive a planned failover, and how the last one went.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use lvs_core::text::pluralize;
use serde::{Deserialize, Serialize};

use super::status_json::round;
use super::status_text::age;

/// The state of the connection handover in `vrrpd status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HandoverStatus {
    /// `ready` if a planned failover would keep the connections; otherwise `unconfirmed`, `blocked` or `off`.
    pub state: String,
    /// A code for what prevents it.
    pub cause: Option<String>,
    /// An explanation of the state.
    pub detail: String,
    /// The interface on which the connections are sent.
    pub interface: String,
    /// The multicast group to which they are sent.
    pub group: IpAddr,
    /// The UDP port to which they are sent.
    pub port: u16,
    /// The other directors that would take part.
    pub peers: BTreeSet<IpAddr>,
    /// True while this host is handing connections over.
    pub in_progress: bool,
    /// The copy of the connection table, while the VIPs wait for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyProgress>,
    /// The result of the last handover from this host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<LastHandover>,
}

/// How far the copy of the connection table has got.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct CopyProgress {
    /// The part of the table that has been read.
    pub percent: u8,
    /// Seconds since the copy began.
    pub seconds: f64,
}

/// The result of a handover.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LastHandover {
    /// The number of open connections that were listed and sent.
    pub sent: u32,
    /// The most open connections that may have been lost.
    pub lost: u32,
    /// Why connections were lost.
    pub reason: Option<String>,
    /// Seconds since the handover ended.
    pub age: f64,
}

/// Whether a planned failover of an instance would keep its connections. A later variant is more important to report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Readiness {
    NotInElection,
    Ready,
    LocalServers,
    NoOffer,
    NoAnswer,
    NoServices,
    BackupOnly,
    OtherReceiver,
    MixedFamilies,
    Disabled,
}

impl HandoverStatus {
    pub(crate) fn new(readiness: Readiness, interface: &str, to: SocketAddr) -> Self {
        let (group, port) = (to.ip(), to.port());
        let silent = |peer: &str| {
            format!(
                "a planned failover may reset the connections: no {peer} is heard (down, keepalived or an older \
                 vrrpd); if one runs, allow UDP port {port} to {group} on all directors"
            )
        };
        let resets = |why: &str| format!("a planned failover resets the connections: {why}");
        let (state, cause, detail) = match readiness {
            Readiness::Ready => ("ready", None, "a planned failover keeps the connections".to_owned()),
            Readiness::NotInElection => {
                ("unconfirmed", Some("not_in_election"), "this host takes no part in the election".to_owned())
            }
            Readiness::NoAnswer => ("unconfirmed", Some("no_answer"), silent("backup")),
            Readiness::NoOffer => ("unconfirmed", Some("no_offer"), silent("master")),
            Readiness::LocalServers => {
                ("blocked", Some("local_servers"), resets("the only real server is this host"))
            }
            Readiness::NoServices => {
                let why = "the backup lacks an IPVS service or real server of the VIPs; check tcpcheck there";
                ("blocked", Some("no_services"), resets(why))
            }
            Readiness::OtherReceiver => {
                let why = "another program's sync daemon on the backup discards them; replace it with lvs_sync_daemon";
                ("blocked", Some("other_receiver"), resets(why))
            }
            Readiness::BackupOnly => {
                let why = "the backup has net.ipv4.vs.backup_only set; add lvs_sync_daemon";
                ("blocked", Some("backup_only"), resets(why))
            }
            Readiness::MixedFamilies => {
                let why = "the kernel cannot synchronize them while a real server has another address family";
                ("blocked", Some("mixed_families"), resets(why))
            }
            Readiness::Disabled => ("off", Some("disabled"), "--no-connection-handover is set".to_owned()),
        };
        Self {
            state: state.to_owned(),
            cause: cause.map(str::to_owned),
            detail,
            interface: interface.to_owned(),
            group,
            port,
            peers: BTreeSet::new(),
            in_progress: false,
            copy: None,
            last: None,
        }
    }
}

impl CopyProgress {
    pub(crate) fn new(percent: u8, duration: Duration) -> Self {
        Self { percent, seconds: round(duration.as_secs_f64()) }
    }
}

impl LastHandover {
    pub(crate) fn new(sent: u32, lost: u32, reasons: &[String], age: Duration) -> Self {
        let reason = (!reasons.is_empty()).then(|| reasons.join("; "));
        Self { sent, lost, reason, age: round(age.as_secs_f64()) }
    }
}

impl fmt::Display for HandoverStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "connection handover on {}: {}", self.interface, self.state)?;
        writeln!(f, "  {}", self.detail)?;
        self.peers.iter().try_for_each(|peer| writeln!(f, "  peer       {peer}"))?;
        self.copy.iter().try_for_each(|copy| writeln!(f, "  copying    {copy}"))?;
        self.last.iter().try_for_each(|last| writeln!(f, "  last       {} ago: {last}", age(last.age)))
    }
}

impl fmt::Display for CopyProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}% after {:.0} s", self.percent, self.seconds)
    }
}

impl fmt::Display for LastHandover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} sent to the successor", pluralize(self.sent as usize, "open connection"))?;
        self.reason.iter().try_for_each(|reason| write!(f, "; up to {} not handed over: {reason}", self.lost))
    }
}
