//! The `probe` subcommand: finds the hosts that answer for a VIP and tests whether the real servers accept its traffic.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use lvs_core::addr::{Endpoint, Mac};
use lvs_core::ipvs::table::{Forward, Table};
use lvs_core::runtime::cli::{dynamic_candidates, interfaces};
use lvs_protocol::rs_prep::{DirectServer, Holder, ProbeReport};

use super::vip_args::{self, address};
use crate::error::{FAILURE, SUCCESS};
use crate::finding::{self, Finding};
use crate::firewall;
use crate::host::kernel::{Kernel, ipvs_table};
use crate::output::Output;
use crate::probe::findings;
use crate::probe::networks::Networks;
use crate::probe::survey::{Server, Survey};
use crate::probe::syn_nat_tunnel::{self, RoutedResult};
use crate::probe::timing::Timing;
use crate::probe::{Probe, instances, removed_servers, targets};

/// The options of `probe`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The VIP
    #[arg(value_parser = address)]
    pub vip: IpAddr,
    /// Use only this interface [default: the one on the VIP's network, and the one towards each server]
    #[arg(short, long, value_name = "IFACE", add = dynamic_candidates(interfaces))]
    pub dev: Option<String>,
    /// Also send a SYN to this port of each real server, at the VIP and at its own address
    #[arg(short, long, value_parser = vip_args::port())]
    pub port: Option<u16>,
    /// A real server [default: those of this host's IPVS table]
    #[arg(short, long, value_name = "RIP", conflicts_with = "config")]
    pub real_server: Vec<IpAddr>,
    /// Read the VIP's real servers and ports from this keepalived.conf
    #[arg(long, short = 'f', value_name = "FILE", help_heading = vip_args::KEEPALIVED_CONF)]
    pub config: Option<PathBuf>,
    /// Time to wait for responses, in seconds or with a unit (500ms)
    #[arg(short, long, value_name = "TIME", default_value = "1", value_parser = duration)]
    pub timeout: Duration,
    /// Test whether the VIP is in use, and by which host
    #[arg(long)]
    pub dad: bool,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

const MIN_TIMEOUT: Duration = Duration::from_millis(1);
const MAX_TIMEOUT: Duration = Duration::from_secs(3600);

fn duration(text: &str) -> Result<Duration> {
    let duration = lvs_core::time::parse_duration(text).map_err(|e| anyhow!("{e}"))?;
    let is_in_range = (MIN_TIMEOUT..=MAX_TIMEOUT).contains(&duration);
    is_in_range
        .then_some(duration)
        .with_context(|| format!("the timeout must be {MIN_TIMEOUT:?} to {MAX_TIMEOUT:?}"))
}

/// Runs `probe`. Returns exit status 0 if no error was found and 1 otherwise.
///
/// # Errors
/// Fails if the real servers cannot be determined or the interface cannot be used.
pub(crate) fn probe(args: &Args, out: &mut Output) -> Result<u8> {
    let takes_servers_from_table = args.config.is_none() && args.real_server.is_empty();
    let (mut table, table_error) = match ipvs_table() {
        Ok(table) => (table, None),
        Err(error) if takes_servers_from_table && args.port.is_some() => return Err(error),
        // Finding the hosts that answer for the VIP needs no table.
        Err(error) => (Table::default(), Some(error)),
    };
    let needs_rules = table.services.iter().any(|(key, entry)| {
        key.vip().is_none_or(|at| {
            at.addr == args.vip && entry.servers.values().any(|s| s.forward == Forward::Masq)
        })
    });
    let rules = needs_rules.then(firewall::list_rules).flatten();
    let marks = rules.as_ref().map_or(&[][..], |rules| &rules.marks);
    if takes_servers_from_table && table_error.is_none() && !args.json {
        name_removed_servers(out, removed_servers::find(&table, args.vip, args.port, marks));
    }

    targets::resolve_marks(&mut table, args.vip, marks);
    // With --dad, an address of the other family serves only to name a host that answers for the VIP.
    let (of_other_family, named): (Vec<IpAddr>, Vec<IpAddr>) =
        args.real_server.iter().partition(|rip| args.dad && rip.is_ipv4() != args.vip.is_ipv4());
    let mut servers = targets::find(args.vip, args.port, &named, args.config.as_deref(), &table)?;
    servers.holders.extend(of_other_family);

    let host = Kernel::open()?.read()?;
    let (others, own) = targets::others(&host, servers.targets);
    servers.targets = others;
    name_own_addresses(out, &own, args.vip);

    let instances = instances::read(args.config.as_deref(), args.vip);
    let networks = match &args.dev {
        Some(device) => Networks::single(device, &servers),
        None => Networks::find(&host, args.vip, &instances, &servers)?,
    };
    let Args { vip, timeout, dad, .. } = *args;
    let probe = Probe {
        host: &host,
        table: &table,
        vip,
        instances: &instances,
        servers: &servers,
        networks,
        timeout,
        dad,
    };
    let (survey, others) = probe.run()?;
    let timing = Timing::without_deadline(args.timeout);
    let routed = syn_nat_tunnel::probe(&host, &survey.served, &servers.routed, rules.as_ref(), timing)?;

    let mut found = findings::evaluate(&survey);
    found.extend(others.iter().flat_map(findings::evaluate));
    found.extend(routed.iter().filter_map(RoutedResult::finding));
    let mut report = report(&survey, &others, &routed, &found);
    if let Some(error) = table_error.filter(|_| takes_servers_from_table) {
        report.not_checked.push(format!("leak, announces: the real servers are unknown: {error}"));
    }
    if args.json {
        out.line(serde_json::to_string(&report)?)?;
    } else {
        print(out, &survey, &routed, &report)?;
    }
    Ok(if report.well { SUCCESS } else { FAILURE })
}

fn name_removed_servers(out: &Output, removed: impl IntoIterator<Item = IpAddr>) {
    for rip in removed {
        out.remark(format_args!(
            "{rip}: not tested, because tcpcheck has removed it from the table; run 'tcpcheck explain {rip}', or for \
             direct routing add --real-server {rip}"
        ));
    }
}

fn name_own_addresses(out: &Output, own: &[IpAddr], vip: IpAddr) {
    for rip in own {
        out.remark(format_args!(
            "{rip}: skipped, because this host cannot probe itself; probe from the director, or run here: rs-prep check {vip}"
        ));
    }
}

/// Combines the survey of the VIP's network with those of the other networks.
fn report(survey: &Survey, others: &[Survey], routed: &[RoutedResult], findings: &[Finding]) -> ProbeReport {
    let answer = |mac: &Mac| Holder {
        mac: mac.to_string(),
        address: survey.address_of(*mac),
        vrid: survey.vrid_of(*mac),
    };
    let server = |server: &Server| DirectServer {
        rip: server.rip,
        macs: server.macs.iter().map(ToString::to_string).collect(),
        ports: server.ports.clone(),
    };
    let all = || others.iter().chain([survey]);
    let mut servers: Vec<_> = all().flat_map(Survey::selected).map(server).collect();
    servers.sort_by_key(|server| server.rip);

    ProbeReport {
        well: finding::ready(findings),
        vip: survey.vip,
        held_here: survey.held_here,
        answers: survey.answers.iter().map(answer).collect(),
        servers,
        routed: routed.iter().map(RoutedResult::report).collect(),
        findings: findings.iter().map(Finding::report).collect(),
        not_checked: Vec::from_iter(all().find_map(untested_announcements)),
    }
}

fn untested_announcements(survey: &Survey) -> Option<String> {
    let applies = survey.vip.is_ipv4() && !survey.dad && survey.selected().next().is_some();
    (applies && !survey.tests_announcements).then(|| {
        "announces: testing the servers' arp_announce from here could move clients to them".to_owned()
    })
}

/// Returns the last line of the report.
fn summary(survey: &Survey, report: &ProbeReport) -> String {
    let vip = survey.vip;
    if !survey.dad {
        return verdict(report);
    }
    let mut owners: Vec<_> = survey.answers.iter().map(|mac| survey.name(*mac)).collect();
    if survey.held_here || survey.active_active {
        owners.insert(0, "this host".to_owned());
    }
    if owners.is_empty() {
        format!("free: {vip}")
    } else {
        format!("in use: {vip}, by {}", owners.join(" and "))
    }
}

/// Returns the summary without `--dad`. It says "healthy" only if a real server's port was tested.
fn verdict(report: &ProbeReport) -> String {
    let vip = report.vip;
    if !report.well {
        return format!("not healthy: {vip}");
    }

    let has_tested_port = report.servers.iter().any(|server| !server.ports.is_empty())
        || report.routed.iter().any(|server| server.rip.is_some() || server.client.is_some());
    if has_tested_port {
        return format!("healthy: {vip}");
    }

    let resolution = if vip.is_ipv4() { "ARP" } else { "neighbour discovery" };
    format!("{vip}: {resolution} is correct; no port was tested")
}

fn print(out: &mut Output, survey: &Survey, routed: &[RoutedResult], report: &ProbeReport) -> Result<()> {
    let vip = survey.vip;
    if survey.held_here {
        out.done(format_args!("{vip} is here"))?;
    }
    if survey.active_active {
        out.done(format_args!("{vip} is here, as one of several active-active directors"))?;
    }
    for mac in &survey.answers {
        let name = survey.address_of(*mac).map(|addr| format!(" ({addr})")).unwrap_or_default();
        let vrid =
            survey.vrid_of(*mac).map(|vrid| format!(", the master of VRID {vrid}")).unwrap_or_default();
        out.done(format_args!("{vip} is at {mac}{name}{vrid}"))?;
    }
    if survey.dad && survey.answers.is_empty() {
        out.done(format_args!("no other host answers for {vip}"))?;
    }
    for server in &report.servers {
        for tested in &server.ports {
            let at = Endpoint::new(server.rip, tested.port);
            out.done(format_args!("{at}: RIP {}, VIP {}", tested.rip, tested.vip))?;
        }
    }
    for result in routed {
        out.done(result)?;
    }
    out.findings(&report.findings)?;
    for what in &report.not_checked {
        out.done(format_args!("not checked: {what}"))?;
    }
    out.done(summary(survey, report))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    fn verdict_of(vip: &str, well: bool, servers: &[Value], routed: &[Value]) -> String {
        let report = json!({"well": well, "vip": vip, "held_here": true, "answers": [], "findings": [],
            "servers": servers, "routed": routed});
        verdict(&from_value(report).unwrap())
    }

    #[test]
    fn verdict_is_healthy_only_after_a_port_test() {
        let direct = |ports: &[Value]| [json!({"rip": "10.0.0.1", "macs": [], "ports": ports})];
        let routed =
            |method, rip: Option<&str>| [json!({"server": "10.0.0.1:80", "method": method, "rip": rip})];
        let open = json!({"port": 80, "vip": "open", "rip": "open"});
        let (vip, untested) = ("10.0.0.100", "10.0.0.100: ARP is correct; no port was tested");

        assert_eq!(verdict_of(vip, true, &direct(&[open]), &[]), "healthy: 10.0.0.100");
        assert_eq!(verdict_of(vip, true, &[], &routed("nat", Some("open"))), "healthy: 10.0.0.100");
        assert_eq!(verdict_of(vip, true, &direct(&[]), &routed("unsupported", None)), untested);
        assert_eq!(verdict_of(vip, true, &[], &[]), untested);
        assert_eq!(verdict_of(vip, false, &[], &[]), "not healthy: 10.0.0.100");
        assert!(verdict_of("fd00::1", true, &[], &[]).starts_with("fd00::1: neighbour discovery is correct"));
    }

    #[test]
    fn timeout_unit_is_optional() {
        assert_eq!(duration("2").unwrap(), Duration::from_secs(2));
        assert_eq!(duration("2s").unwrap(), Duration::from_secs(2));
        assert_eq!(duration("500ms").unwrap(), Duration::from_millis(500));
        assert_eq!(duration("2m").unwrap(), Duration::from_secs(120));
        for wrong in ["", "s", "-1", "0", "nan", "inf", "1e3", "0.1ms", "2h"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn timeout_error_shows_valid_range() {
        for out_of_range in ["100000", "0.1ms", "2h", "0"] {
            assert_eq!(
                duration(out_of_range).unwrap_err().to_string(),
                "the timeout must be 1ms to 3600s",
                "{out_of_range}"
            );
        }
        assert!(duration("soon").unwrap_err().to_string().contains("as 2, 0.5, 2s, 500ms or 5m"));
    }
}
