//! Waits for the first attempts of the health checks that a reload has changed.

use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::runtime::cli::{Wait, WaitError};
use lvs_protocol::tcpcheck::{Client, ClientError, Request, UnprovenService};

const MAX_WAIT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn tcpcheck_daemons() -> impl Iterator<Item = Client> {
    Client::all(MAX_WAIT)
}

/// Returns a warning for each service in which no server passes in time.
pub(super) fn wait() -> Result<Vec<String>> {
    for daemon in tcpcheck_daemons() {
        // The next request reports a daemon that does not respond.
        let _ = daemon.send(&Request::SkipWarmup);
    }
    let wait = Wait::start(MAX_WAIT)?;
    let mut services = unproven_services()?;
    while services.iter().any(|service| service.is_pending) {
        match wait.pause(POLL_INTERVAL) {
            Ok(()) => services = unproven_services()?,
            Err(WaitError::TimedOut) => break,
            Err(e) => return Err(e.into()),
        }
    }
    Ok(services.iter().map(warning).collect())
}

fn unproven_services() -> Result<Vec<UnprovenService>> {
    let mut services = Vec::new();
    for daemon in tcpcheck_daemons() {
        match daemon.unproven_services() {
            Err(ClientError::NotRunning(_)) => {}
            result => services.extend(result.context("tcpcheck")?),
        }
    }
    Ok(services)
}

fn warning(UnprovenService { name, is_pending, failure }: &UnprovenService) -> String {
    let result = if *is_pending {
        format!("no real server has passed the changed checks within {} s", MAX_WAIT.as_secs())
    } else {
        "all real servers fail the changed checks".to_owned()
    };
    let reason = failure.as_ref().map(|why| format!(": {why}")).unwrap_or_default();
    format!("{name}: {result}{reason}; see 'tcpcheck status'")
}
