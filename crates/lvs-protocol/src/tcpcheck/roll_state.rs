//! What `tcpcheck roll` needs to know about a real server.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// The state of a real server in all of its services.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RollState {
    /// Who has drained the server or one of its ports.
    pub drained_by: Option<DrainOwner>,
    /// True if the server is up, and the last attempt of none of its checks has failed.
    pub is_passing: bool,
    /// How the server's checks have failed.
    pub history: CheckHistory,
    /// A service in which the server has weight 0 even without a drain.
    pub idle_in: Option<String>,
    /// A service in which the server is up, and the other passing servers do not make a quorum.
    pub needed_by: Option<String>,
    /// A sentence that names a port of the server whose application is not checked.
    pub weak_checks: Option<String>,
    /// The VIPs of the server's services. A firewall mark has none.
    pub vips: BTreeSet<IpAddr>,
    /// All real servers of those services.
    pub real_servers: BTreeSet<IpAddr>,
}

/// The current and past failures of a real server.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct CheckHistory {
    /// True if the server is down in one of its services.
    pub is_down: bool,
    /// True if the server is up in one of its services.
    #[serde(default)]
    pub is_up: bool,
    /// True if the server is up, and only timeouts keep it from passing.
    pub is_only_slow: bool,
    /// When the server last went down, in nanoseconds of the monotonic clock.
    pub went_down: Option<u64>,
    /// When a check of the server's own port, rather than of a health agent, last began to get HTTP status 503.
    pub own_503: Option<u64>,
    /// The latest failed attempts of all its checks.
    pub latest: FailureTimes,
}

/// When an attempt last failed in each way, in nanoseconds of the monotonic clock.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct FailureTimes {
    /// Nothing listened on the port.
    pub refusal: Option<u64>,
    /// An attempt timed out, and the one before it had not failed.
    pub single_timeout: Option<u64>,
    /// Any other failure, such as a reset, a wrong status or a repeated timeout.
    pub other: Option<u64>,
    /// A series of responses with HTTP status 503 began. They also count as `other`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_503: Option<u64>,
    /// Any failure but that status took the check down, or kept it down.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub down_without_503: Option<u64>,
}

impl FailureTimes {
    /// Keeps the later time of each kind.
    pub fn merge(&mut self, times: Self) {
        self.refusal = self.refusal.max(times.refusal);
        self.single_timeout = self.single_timeout.max(times.single_timeout);
        self.other = self.other.max(times.other);
        self.first_503 = self.first_503.max(times.first_503);
        self.down_without_503 = self.down_without_503.max(times.down_without_503);
    }
}

/// How an address is drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressDrain {
    /// None of its ports is drained.
    None,
    /// A drain has named the address without a port.
    Whole,
    /// Drains have named only some or all of its ports.
    Ports,
    /// A running roll has drained the address or one of its ports.
    Rolled,
}

/// The origin of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DrainOwner {
    /// A roll, which is still running or has failed.
    Roll,
    /// `tcpcheck drain` or the drain file.
    Other,
}
