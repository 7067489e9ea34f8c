//! `vrrpd resume`: ends maintenance mode, and optionally waits for the election.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Result, bail};
use lvs_core::runtime::cli::Wait;
use lvs_protocol::vrrpd::control_protocol::Command;
use lvs_protocol::vrrpd::{Router, State};

use super::args::InstanceArgs;
use super::client::{change, read};
use super::is_master::{POLL_INTERVAL, local_addresses, missing_vip};

/// Runs `vrrpd resume` and returns its output.
pub(super) fn run(args: &InstanceArgs, timeout: Option<Duration>) -> Result<String> {
    let wait = timeout.map(Wait::start).transpose()?;
    let done = change(&args.target.socket, &Command::Resume(args.instance.clone()))?;
    let Some(wait) = wait else { return Ok(done) };
    loop {
        let (routers, local) = (read(&args.target.socket)?.instances, local_addresses()?);
        let Some(Router { name, state, .. }) = unsettled(&routers, args.instance.as_ref(), &local) else {
            return Ok(done);
        };
        if let Err(why) = wait.pause(POLL_INTERVAL) {
            bail!("resumed, but {why} while waiting for the election: {name} is {state}; see 'vrrpd status'");
        }
    }
}

/// Returns a router that neither holds its VIPs nor follows a master. A `name` selects an instance and its sync group.
fn unsettled<'a>(
    routers: &'a [Router],
    name: Option<&String>,
    local: &BTreeSet<IpAddr>,
) -> Option<&'a Router> {
    let group =
        routers.iter().find(|router| Some(&router.name) == name).and_then(|router| router.group.as_ref());
    let is_selected = |router: &&Router| {
        name.is_none() || Some(&router.name) == name || router.group.as_ref() == group.or(name)
    };
    routers.iter().filter(is_selected).find(|router| match router.state {
        State::Master => missing_vip(router, local).is_some(),
        State::Backup => router.master.is_none() || router.preempting,
        _ => true,
    })
}
