//! The read-only requests of the control socket: `status`, `metrics`, and `places ADDRESS[:PORT]` for `drain --wait`.
//!
//! The daemon itself handles the requests that change state: `drain`, `resume`, `reload`, and `typed RULE`, with which
//! `ipvsctl` reports a manual edit.

use lvs_core::ipvs::plan::Op;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::clock;

use crate::control::status_json::Status;
use crate::drain::drain_list::Drained;
use crate::engine::Engine;
use crate::monitor::Monitor;
use crate::notify::Notifications;
use crate::passive::connection_counts::Counts;

/// Requests the status with each server's connection counts. It is a separate request because it reads the IPVS table.
pub(super) const STATUS_WITH_CONNECTIONS: &str = "status connections";

/// Returns the response to a read-only request, which is the line `ok` and a body. Returns `None` for any other request.
pub(crate) fn read(
    monitor: &Monitor,
    engine: &Engine,
    notify: &Notifications,
    config: Option<LoadedConfig>,
    line: &str,
) -> Option<String> {
    match line {
        "status" | STATUS_WITH_CONNECTIONS => {
            let mut status = Status { config, ..status(monitor, engine, notify) };
            if let Some(counts) = (line == STATUS_WITH_CONNECTIONS)
                .then(|| Counts::read(monitor.config(), &monitor.keys))
                .flatten()
            {
                status.set_connections(&counts.seen);
            }
            let status = serde_json::to_string(&status).unwrap_or_default();
            Some(format!("ok\n{status}\n"))
        }
        "metrics" => Some(format!("ok\n{}", metrics(monitor, engine, notify))),
        _ => Some(format!("ok\n{}", places(monitor, line.strip_prefix("places ")?.parse().ok()?))),
    }
}

/// Lists the IPVS table entries of a real server, each as the rule line that would delete it.
pub(crate) fn places(monitor: &Monitor, server: Drained) -> String {
    monitor.places(server).map(|(key, endpoint)| format!("{}\n", Op::DelServer(key, endpoint))).collect()
}

fn status(monitor: &Monitor, engine: &Engine, notify: &Notifications) -> Status {
    Status {
        notify: notify.status(),
        ..Status::of(monitor, engine.in_flight(), engine.limit(), clock::now())
    }
}

/// Returns the daemon's metrics in Prometheus text format.
pub(crate) fn metrics(monitor: &Monitor, engine: &Engine, notify: &Notifications) -> String {
    super::metrics::metrics(monitor, &status(monitor, engine, notify))
}
