//! `vrrpd is-master`: reports through its exit status whether this host is master and holds the VIPs.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::process::ExitCode;

use anyhow::{Context, Result, ensure};
use lvs_core::sys::output::Results;
use nix::ifaddrs::getifaddrs;

use super::client::read;
use super::output::print_error;
use crate::report::Report;

const EXIT_UNKNOWN: u8 = 2;

/// The state of the selected instances.
#[derive(Debug, PartialEq)]
struct Answer<'a> {
    /// Their common state, or MIXED.
    state: &'a str,
    /// A VIP that they do not hold.
    missing: Option<&'a str>,
}

/// Runs `vrrpd is-master` for an instance or sync group, or for all instances.
pub(super) fn run(socket: &str, name: Option<&str>) -> ExitCode {
    let is_master = read(socket).and_then(|report| {
        let Answer { state, missing } = answer(&report, name, &local_addresses()?)?;
        // The exit status carries the result.
        Results::print(&format!("{state}\n"));
        if let ("MASTER", Some(vip)) = (state, missing) {
            print_error(format_args!("{vip} is not on this host; 'vrrpd status' shows more"));
        }
        Ok(state == "MASTER" && missing.is_none())
    });
    ExitCode::from(is_master.map_or_else(
        |e| {
            print_error(&e);
            EXIT_UNKNOWN
        },
        |is_master| u8::from(!is_master),
    ))
}

/// `local` are the addresses in the kernel. The daemon reports a VIP as set as soon as it has decided to add it.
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
    let state = if selected.iter().all(|i| i.state == first.state) { &first.state } else { "MIXED" };
    let is_local = |prefix: &str| {
        prefix.split('/').next().and_then(|a| a.parse().ok()).is_some_and(|a| local.contains(&a))
    };
    let missing = selected.iter().flat_map(|i| &i.addresses).find(|vip| !vip.set || !is_local(&vip.address));
    Ok(Answer { state, missing: missing.map(|vip| vip.address.as_str()) })
}

fn local_addresses() -> Result<BTreeSet<IpAddr>> {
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
    use crate::report::Router;
    use crate::report::tests::{after_a_takeover, report};

    #[test]
    fn master_needs_every_selected_instance_and_its_vips() {
        let mut report = report(&after_a_takeover());
        report.instances[0].group = Some("G".to_owned());
        let local = [IpAddr::from([192, 168, 15, 111])].into();
        let master = Answer { state: "MASTER", missing: None };
        assert_eq!(answer(&report, None, &local).unwrap(), master);
        assert_eq!(answer(&report, None, &BTreeSet::new()).unwrap().missing, Some("192.168.15.111/32"));
        let (name, state) = ("VI_2".to_owned(), "BACKUP".to_owned());
        report.instances.push(Router { name, state, group: None, ..report.instances[0].clone() });
        assert_eq!(answer(&report, None, &local).unwrap().state, "MIXED");
        assert_eq!(answer(&report, Some("VI_2"), &local).unwrap().state, "BACKUP");
        assert_eq!(answer(&report, Some("G"), &local).unwrap(), master);
        assert!(answer(&report, Some("VI_3"), &local).is_err());
        assert!(answer(&Report::default(), None, &local).is_err());
    }
}
