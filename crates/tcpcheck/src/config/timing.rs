//! When the servers of a table file are checked. No I/O.

use std::time::Duration;

use lvs_core::conf::model::{CheckKind, RealServer, VirtualServer};
use lvs_core::ipvs::table::ServiceKey;

use super::options::seconds;
use super::per_service::PerService;

/// The interval of HTTP checks, and of the probes of the VIP beside them.
const FREQUENT_INTERVAL: Duration = Duration::from_secs(1);
/// The interval of all other checks, because mail servers, SSH and databases log each connection, or limit their rate.
const QUIET_INTERVAL: Duration = Duration::from_secs(6);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3);
/// With its retries, this outlasts a gap of 15 s, which would otherwise move the sticky clients.
const PERSISTENT_TIMEOUT: Duration = Duration::from_secs(5);
const DEFAULT_RETRIES: u32 = 2;
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The values of `--interval`, `--timeout` and `--retries` that the admin has given.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Timings {
    pub interval: PerService<Duration>,
    pub timeout: PerService<Duration>,
    pub retries: PerService<u32>,
}

/// The timing of one service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timing {
    frequent_interval: Duration,
    pub quiet_interval: Duration,
    pub timeout: Duration,
    pub retries: u32,
}

impl Timing {
    /// Returns the interval of a check.
    pub(super) fn interval(self, kind: &CheckKind) -> Duration {
        if matches!(kind, CheckKind::Http(_) | CheckKind::Ssl(_)) {
            self.frequent_interval
        } else {
            self.quiet_interval
        }
    }

    /// Returns the interval of a server's probe. A firewall counts its SYNs as connections, so it is no faster than the checks.
    pub(super) fn probe_interval(self, server: &RealServer) -> Duration {
        let on_own_port = server.checks.iter().filter(|check| *check.probe.connect_to == *server.endpoint);
        on_own_port.map(|check| self.interval(&check.kind)).min().unwrap_or(self.quiet_interval)
    }
}

impl Timings {
    pub(super) fn of(&self, service: &VirtualServer, keys: &[ServiceKey]) -> Timing {
        let interval = self.interval.get(keys);
        let default_timeout =
            if service.persistence.is_some() { PERSISTENT_TIMEOUT } else { DEFAULT_TIMEOUT };
        Timing {
            frequent_interval: interval.unwrap_or(FREQUENT_INTERVAL),
            quiet_interval: interval.unwrap_or(QUIET_INTERVAL),
            timeout: self.timeout.get(keys).unwrap_or(default_timeout),
            retries: self.retries.get(keys).unwrap_or(DEFAULT_RETRIES),
        }
    }

    /// Returns the words that the directors compare. A default has the word of its usual value.
    pub(super) fn compared(self) -> Vec<String> {
        [
            self.interval.or(FREQUENT_INTERVAL).compared("--interval", seconds),
            self.timeout.or(DEFAULT_TIMEOUT).compared("--timeout", seconds),
            self.retries.or(DEFAULT_RETRIES).compared("--retries", u32::to_string),
        ]
        .concat()
    }
}
