//! `vrrpd is-master`: reports through its exit status whether this host is master and holds the VIPs.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use lvs_core::runtime::cli::Wait;
use lvs_core::sys::output::Results;
use lvs_protocol::vrrpd::{Report, Router, State};
use nix::ifaddrs::getifaddrs;

use super::args::InstanceArgs;
use super::client::read;
use super::output::print_error;

const EXIT_UNKNOWN: u8 = 2;
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The state of the selected instances.
#[derive(Debug, PartialEq)]
struct Answer<'a> {
    /// Their common state, or MIXED.
    state: State,
    /// A VIP that they do not hold.
    missing: Option<&'a str>,
}

/// Runs `vrrpd is-master` for an instance or sync group, or for all instances.
pub(super) fn run(args: &InstanceArgs, quiet: bool, timeout: Option<Duration>) -> ExitCode {
    match is_master(args, quiet, timeout.unwrap_or_default()) {
        Ok(_) if Results::error().is_some() => ExitCode::from(EXIT_UNKNOWN),
        Ok(is_master) => ExitCode::from(u8::from(!is_master)),
        Err(e) => {
            print_error(&e);
            ExitCode::from(EXIT_UNKNOWN)
        }
    }
}

fn is_master(args: &InstanceArgs, quiet: bool, timeout: Duration) -> Result<bool> {
    // Without a wait, signals keep their default action.
    let wait = if timeout.is_zero() { None } else { Some(Wait::start(timeout)?) };
    let pause = || wait.as_ref().is_some_and(|wait| wait.pause(POLL_INTERVAL).is_ok());
    loop {
        let report = match read(&args.target.socket) {
            // The daemon may be starting.
            Err(_) if pause() => continue,
            report => report?,
        };
        let Answer { state, missing } = answer(&report, args.instance.as_deref(), &local_addresses()?)?;
        let is_master = state == State::Master && missing.is_none();
        if !is_master && pause() {
            continue;
        }
        if !quiet {
            Results::print(&format!("{state}\n"));
        }
        if let (State::Master, Some(vip)) = (state, missing) {
            print_error(format_args!("{vip} is not on this host; 'vrrpd status' shows more"));
        }
        return Ok(is_master);
    }
}

fn answer<'a>(report: &'a Report, name: Option<&str>, local: &BTreeSet<IpAddr>) -> Result<Answer<'a>> {
    ensure!(!report.instances.is_empty(), "vrrpd runs without a vrrp_instance");
    let mut selected: Vec<_> =
        report.instances.iter().filter(|i| name.is_none_or(|name| i.name == name)).collect();
    if selected.is_empty() {
        selected = report.instances.iter().filter(|i| i.group.as_deref() == name).collect();
    }
    let first = selected.first().with_context(|| {
        let names: Vec<&str> = report.instances.iter().map(|i| i.name.as_str()).collect();
        format!("there is no instance {}; there are: {}", name.unwrap_or_default(), names.join(" "))
    })?;
    let state = if selected.iter().all(|i| i.state == first.state) { first.state } else { State::Mixed };
    Ok(Answer { state, missing: selected.iter().find_map(|router| missing_vip(router, local)) })
}

/// Returns a VIP that is not among the kernel's `local` addresses. The daemon reports a VIP as set as soon as it has
/// decided to add it.
pub(super) fn missing_vip<'a>(router: &'a Router, local: &BTreeSet<IpAddr>) -> Option<&'a str> {
    let is_local = |prefix: &str| {
        prefix.split('/').next().and_then(|a| a.parse().ok()).is_some_and(|a| local.contains(&a))
    };
    let missing = router.addresses.iter().find(|vip| !vip.set || !is_local(&vip.address))?;
    Some(&missing.address)
}

pub(super) fn local_addresses() -> Result<BTreeSet<IpAddr>> {
    let all = getifaddrs().context("cannot list this host's addresses")?.filter_map(|entry| entry.address);
    Ok(all
        .filter_map(|a| {
            a.as_sockaddr_in().map(|a| a.ip().into()).or(a.as_sockaddr_in6().map(|a| a.ip().into()))
        })
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::tests::{after_a_takeover, report};

    #[test]
    fn master_needs_every_selected_instance_and_its_vips() {
        let mut report = report(&after_a_takeover());
        report.instances[0].group = Some("G".to_owned());
        let local = [IpAddr::from([192, 168, 15, 111])].into();
        let master = Answer { state: State::Master, missing: None };
        assert_eq!(answer(&report, None, &local).unwrap(), master);
        assert_eq!(answer(&report, None, &BTreeSet::new()).unwrap().missing, Some("192.168.15.111/32"));
        let (name, state) = ("VI_2".to_owned(), State::Backup);
        report.instances.push(Router { name, state, group: None, ..report.instances[0].clone() });
        assert_eq!(answer(&report, None, &local).unwrap().state, State::Mixed);
        assert_eq!(answer(&report, Some("VI_2"), &local).unwrap().state, State::Backup);
        assert_eq!(answer(&report, Some("G"), &local).unwrap(), master);
        assert!(answer(&report, Some("VI_3"), &local).is_err());
        assert!(answer(&Report::default(), None, &local).is_err());
    }
}
