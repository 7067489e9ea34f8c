//! With shared drains: a director without a VIP sees no packets, so it waits for the master's evacuation.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail};
use lvs_core::runtime::cli::Wait;
use lvs_core::sys::clock;
use lvs_core::sys::output::print_error;
use lvs_protocol::shared_drains::Confirmations;
use lvs_protocol::tcpcheck::{Client, Drained, Request};

use super::preconditions::are_evacuated;
use crate::commands::drain_wait::{check_still_drained, stays_drained};
use crate::drain::evacuation::Visibility;

/// How much later the master's command may be typed.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The master's last steps follow its wait, which may take the whole time.
const FINISH_TIME: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Returns true if a single master can evacuate the servers, and will share the result.
pub(super) fn has_leader(cluster: &Confirmations, visibility: Visibility) -> bool {
    let others = &cluster.directors;
    let are_sharing = !others.is_empty() && others.iter().all(|other| other.missing.is_some());
    let has_several_masters = others.len() > 1 && cluster.masters.iter().flatten().count() > 1;
    visibility == Visibility::None && !cluster.is_master && are_sharing && !has_several_masters
}

/// Waits until the master has evacuated the servers, or until this director must do that itself, as after a failover.
pub(super) fn wait_for_master(
    daemon: &Client,
    servers: &[Drained],
    timeout: Duration,
    visibility: impl Fn(&Confirmations) -> Result<Visibility>,
) -> Result<()> {
    let (signals, started) = (Wait::start(Duration::from_secs(u32::MAX.into()))?, clock::now());
    let (mut began, mut is_announced) = (None, false);
    loop {
        // A daemon that does not respond may be restarting, which keeps its drains.
        let state = daemon.confirmations().and_then(|cluster| Ok((cluster, daemon.status()?)));
        let mut has_no_master = false;
        if let Ok((cluster, status)) = &state {
            let Some(cluster) = cluster else { return Ok(()) };
            let is_leaderless = !cluster.is_starting && !has_leader(cluster, visibility(cluster)?);
            if are_evacuated(status, servers) || is_leaderless {
                return Ok(());
            }
            if adopt_declined(daemon, servers, cluster)? {
                return Ok(());
            }

            match check_still_drained(status, servers) {
                Ok(()) => began = began.or(Some(clock::now())),
                Err(resumed) if began.is_some() => bail!(resumed),
                Err(_) => {}
            }
            has_no_master = cluster.masters.as_ref().is_some_and(BTreeSet::is_empty);
        }

        let limit = timeout.saturating_add(FINISH_TIME);
        let (since, limit) = began.map_or((started, limit.min(START_TIMEOUT)), |began| (began, limit));
        if clock::now().since(since) >= limit {
            state?;
            match began {
                _ if has_no_master => return Ok(()),
                Some(_) => {
                    bail!("the master has finished no evacuation; run it there; {}", stays_drained(servers))
                }
                None => bail!(
                    "nothing is changed: this host has no VIP, so it cannot see the clients; evacuate on the master"
                ),
            }
        }

        if !std::mem::replace(&mut is_announced, true) {
            print_error(
                "tcpcheck",
                format_args!("this host has no VIP; waiting for the same command on the master"),
            );
        }
        signals.pause(POLL_INTERVAL)?;
    }
}

/// Adopts the master's finished evacuation of servers that this director has kept, because the command is now typed here too.
fn adopt_declined(daemon: &Client, servers: &[Drained], cluster: &Confirmations) -> Result<bool> {
    let mut declined = servers.to_vec();
    declined.retain(|server| cluster.evacuated_only_there.contains(server));
    if declined.is_empty() {
        return Ok(false);
    }

    daemon.send(&Request::BeginEvacuation(declined))?;
    Ok(are_evacuated(&daemon.status()?, servers))
}
