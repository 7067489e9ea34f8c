//! Reports whether open connections would survive a planned failover, and how the last one went.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use lvs_protocol::vrrpd::HandoverState::{Blocked, Off, Ready, Unconfirmed};
use lvs_protocol::vrrpd::HandoverStatus;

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

impl Readiness {
    pub(crate) fn status(self, interface: &str, to: SocketAddr) -> HandoverStatus {
        let (group, port) = (to.ip(), to.port());
        let silent = |peer: &str| {
            format!(
                "a planned failover may reset the connections: no {peer} responds (released, down, keepalived or \
                 an older vrrpd); if one runs, allow UDP port {port} to {group} on all directors"
            )
        };
        let resets = |why: &str| format!("a planned failover resets the connections: {why}");

        let (state, cause, detail) = match self {
            Self::Ready => (Ready, None, "a planned failover keeps the connections".to_owned()),
            Self::NotInElection => {
                (Unconfirmed, Some("not_in_election"), "this host takes no part in the election".to_owned())
            }
            Self::NoAnswer => (Unconfirmed, Some("no_answer"), silent("backup")),
            Self::NoOffer => (Unconfirmed, Some("no_offer"), silent("master")),
            Self::LocalServers => {
                (Blocked, Some("local_servers"), resets("the only real server is this host"))
            }
            Self::NoServices => {
                let why = "the backup lacks an IPVS service or real server of the VIPs; check tcpcheck there";
                (Blocked, Some("no_services"), resets(why))
            }
            Self::OtherReceiver => {
                let why = "another program's sync daemon on the backup discards them; replace it with lvs_sync_daemon or --sync-connections";
                (Blocked, Some("other_receiver"), resets(why))
            }
            Self::BackupOnly => {
                let why =
                    "the backup has net.ipv4.vs.backup_only set; add lvs_sync_daemon or --sync-connections";
                (Blocked, Some("backup_only"), resets(why))
            }
            Self::MixedFamilies => {
                let why = "the kernel cannot synchronize them while a real server has another address family";
                (Blocked, Some("mixed_families"), resets(why))
            }
            Self::Disabled => (Off, Some("disabled"), "--no-connection-handover is set".to_owned()),
        };

        HandoverStatus {
            state,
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
