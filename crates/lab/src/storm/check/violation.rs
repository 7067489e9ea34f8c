//! The list of invariants, and the entry point that checks a converged cluster.

use std::fmt;
use std::time::Duration;

use super::{Expected, Snapshot, agreement, election, host_state, shared_drains, table};
use crate::storm::plan::keywords;

keywords! {
    /// A property that must hold after every schedule.
    Invariant {
        /// Every daemon answers, runs the current configuration, and exits only when it is asked to.
        Daemon = "daemon",
        /// An instance is released exactly if the operator released it.
        Released = "released",
        /// Every instance is in a stable state, with the priority that its configuration and its script imply.
        State = "state",
        /// The members of a sync group are in the same state.
        Group = "group",
        /// Each instance has exactly one master, the best eligible director.
        Master = "master",
        /// Each VIP is on its master only, on the configured interface and with the configured prefix length.
        Vip = "vip",
        /// The VMAC interfaces are exactly the configured ones.
        Vmac = "vmac",
        /// Virtual routes and rules are on the master only, and no handover rule remains.
        Routes = "routes",
        /// The sync daemons match the VRRP state, and the receiver is in its multicast group.
        Sync = "sync",
        /// The IPVS table matches the configuration, server health, quorum, drains and manual changes.
        Table = "table",
        /// `tcpcheck status` matches server health and the IPVS table.
        Status = "status",
        /// With `--rules`, `vrrpd status` reports a difference between two directors exactly while there is one.
        Agreement = "agreement",
        /// With `--share-drains`, a director has every drain of the others, unless a service needs that server.
        Shared = "shared",
        /// No new client reaches a server after every director has confirmed its evacuation.
        Evacuated = "evacuated",
        /// With `--announce`, a VIP is set exactly while one of its services has quorum.
        Announce = "announce",
        /// A client that never expires its neighbor cache reaches the master at each VIP.
        Reachable = "reachable",
        /// New connections reach a server in service, and always the same one with persistence.
        Served = "served",
        /// No request fails during a schedule without faults.
        Lossless = "lossless",
        /// Stopped daemons leave nothing behind except the unchanged IPVS table.
        Stopped = "stopped",
        /// A backup takes over within the master down interval.
        OnTime = "on-time",
        /// Memory and file descriptors stay bounded.
        Growth = "growth",
        /// A site observes the same as under keepalived, except for the intended differences.
        Parity = "parity",
        /// `lvs-doctor` reports no problem on a converged cluster, and a critical one while clients fail.
        Doctor = "doctor",
        /// The admin's last command for each server holds, with any tool.
        Intent = "intent",
        /// A sticky client moves only for a reason that the manual gives.
        Sticky = "sticky",
        /// No proxy, pool or UDP flow keeps failing.
        Stranded = "stranded",
        /// A job that the manual describes succeeds on a healthy site.
        Supported = "supported",
        /// The sysctls end as the admin left them.
        Sysctls = "sysctls",
        /// A director that has just booted has the same table as one that saw all changes.
        History = "history",
        /// The test environment itself worked. A violation of this invariant does not indicate a bug in the daemons.
        Lab = "lab",
    }
}

/// A violated invariant with the evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The invariant.
    pub invariant: Invariant,
    /// What was observed and what was expected.
    pub detail: String,
}

impl Violation {
    /// Returns the invariant, with the subject for those whose details begin with one.
    pub fn kind(&self) -> String {
        use Invariant::{History, Intent, Parity, Sticky, Stranded, Supported, Sysctls};
        match self.invariant {
            Parity | Intent | Sticky | Stranded | Supported | Sysctls | History => {
                format!("{}: {}", self.invariant, self.detail.split(": ").next().unwrap_or_default())
            }
            _ => self.invariant.to_string(),
        }
    }

    /// Returns true if both are of the same kind.
    pub fn is_like(&self, other: &Self) -> bool {
        self.kind() == other.kind()
    }
}

impl Invariant {
    pub(crate) fn violated(self, detail: String) -> Violation {
        Violation { invariant: self, detail }
    }

    /// Returns a violation unless `holds` is true.
    pub(crate) fn require(self, holds: bool, detail: impl FnOnce() -> String) -> Option<Violation> {
        (!holds).then(|| self.violated(detail()))
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.invariant, self.detail)
    }
}

/// Checks the snapshots of all directors. No VRRP state may be younger than `stable_for`.
pub(crate) fn check_converged(
    expected: &Expected,
    snapshots: &[Snapshot],
    stable_for: Duration,
) -> Vec<Violation> {
    let mut found: Vec<_> =
        snapshots.iter().filter_map(|s| election::check_instance_list(expected, s)).collect();
    // The other checks need the state of every instance.
    if found.is_empty() {
        found.extend(election::check(expected, snapshots, stable_for));
        found.extend(agreement::check(expected, snapshots));
        found.extend(shared_drains::check(expected, snapshots));
        for snapshot in snapshots {
            found.extend(host_state::check(expected, snapshot));
            found.extend(table::check(expected, snapshot));
        }
    }
    found
}
