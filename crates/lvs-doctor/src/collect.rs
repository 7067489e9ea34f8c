//! Works out the host's role and runs the commands that apply to it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail};
use lvs_core::addr::Prefix;
use lvs_core::runtime::config;
use lvs_core::sys::clock;
use lvs_core::sys::poll::Poll;
use lvs_core::sys::process::discovery;
use lvs_core::time::Time;

use crate::config_summary::ConfigSummary;
use crate::evidence::{CheckStatus, Evidence, Failure, Findings, Outcome, Table, VrrpStatus};
use crate::subprocess::Job;

/// The time limit for all subprocesses, which keeps a run under 5 seconds. Unfinished checks are reported as unknown.
const TIME_LIMIT: Duration = Duration::from_millis(4700);
/// How long to wait for a daemon's status, which names its configuration file, before starting the other commands.
const CONFIG_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum delay from the start of the run to the second `vrrpd status` call.
const MAX_SAMPLE_DELAY: Duration = Duration::from_millis(3500);
const PROBE_TIMEOUT: &str = "500ms";
/// The maximum number of `rs-prep probe` commands, each of which is a separate process.
const MAX_PROBES: usize = 64;

/// Reads the configuration and runs the status, check and probe commands that apply to this host.
///
/// # Errors
/// `file` was given and cannot be read.
pub(crate) fn collect(file: Option<&str>, id: Option<String>) -> Result<Evidence> {
    let start = clock::now();
    let deadline = start + TIME_LIMIT;
    let mut vrrp = Job::<VrrpStatus>::start("vrrpd", &["status"]);
    let mut checks = Job::<CheckStatus>::start("tcpcheck", &["status"]);
    let lookup = start + CONFIG_LOOKUP_TIMEOUT;
    let vrrp_before = vrrp.peek(lookup).cloned();
    let sampled_at = clock::now();
    let daemons =
        [vrrp_before.as_ref().map(|status| &status.daemon), checks.peek(lookup).map(|status| &status.daemon)];
    let has_daemon = daemons.iter().any(Option::is_some);
    let loaded = daemons.into_iter().flatten().filter_map(|daemon| daemon.config.clone()).next_back();
    config::set_config_id(id.or(loaded.as_ref().map(|config| config.id.clone())));

    let mut evidence = Evidence {
        host: config::host_name(),
        addresses: config::addresses(),
        processes: ["vrrpd", "tcpcheck", "keepalived"].into_iter().filter(|name| is_running(name)).collect(),
        config_file: file
            .map(str::to_owned)
            .or(loaded.map(|config| config.file))
            .unwrap_or_else(|| config::DEFAULT_PATH.to_owned()),
        vrrp_before,
        ..Evidence::default()
    };
    match load(&evidence.config_file) {
        Ok(setup) => evidence.setup = Some(setup),
        Err(failure) if file.is_some() => bail!("{}", failure.reason),
        Err(failure) if Path::new(&evidence.config_file).try_exists().unwrap_or(true) => {
            evidence.failures.push(failure);
        }
        Err(_) => {}
    }
    let has_daemon = has_daemon || !evidence.processes.is_empty();
    let is_real_server =
        evidence.setup.as_ref().map_or(!has_daemon, |setup| setup.has_real_server(&evidence.addresses));
    evidence.is_director = has_daemon || !is_real_server;
    let config_args = [evidence.config_file.clone(), config::env().id];
    let config_args = ["--config", &config_args[0], "--config-id", &config_args[1]];
    let config_args = if evidence.setup.is_some() { config_args.as_slice() } else { &[] };

    let real_server = is_real_server.then(|| Job::start("rs-prep", &[&["check"], config_args].concat()));
    if evidence.is_director || evidence.setup.is_none() {
        collect_director(&mut evidence, config_args, deadline);
    }
    let real_server = real_server.and_then(|job| keep(job.finish(deadline), &mut evidence.failures));
    evidence.real_server = real_server.filter(|found: &Findings| !found.vips.is_empty());
    if let Some(before) = &evidence.vrrp_before {
        Poll::new()?.wait(
            Some((sampled_at + sample_interval(before)).min(start + MAX_SAMPLE_DELAY)),
            &mut Vec::new(),
        )?;
        vrrp = Job::start("vrrpd", &["status"]);
    }
    // A slow probe may have used up the time, which must not make the daemon look unresponsive.
    let status_deadline = deadline.max(clock::now() + Duration::from_millis(200));
    let vrrp = vrrp.finish(status_deadline).or_else(|failure| evidence.vrrp_before.clone().ok_or(failure));
    evidence.vrrp = vrrp.map_err(|failure| evidence.status_failures.insert("vrrpd", failure)).ok();
    evidence.checks =
        checks.finish(deadline).map_err(|failure| evidence.status_failures.insert("tcpcheck", failure)).ok();
    Ok(evidence)
}

/// Returns true if the daemon runs. Clients of the same name, such as our own `status` jobs, do not count.
fn is_running(name: &'static str) -> bool {
    discovery::running(&[name]).into_iter().any(|(_, pid)| {
        let line = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        let first_argument = line.split(|byte| *byte == 0).nth(1).unwrap_or_default();
        match name {
            "vrrpd" => first_argument.starts_with(b"-"),
            "tcpcheck" => first_argument == b"watch",
            _ => true,
        }
    })
}

fn load(file: &str) -> Outcome<ConfigSummary> {
    let failure = |reason: &str| Failure::new("configuration", format!("{file}: {reason}"));
    if Path::new(file).metadata().is_ok_and(|metadata| !metadata.is_file()) {
        return Err(failure("not a regular file"));
    }
    config::load(file).map(|(config, _)| ConfigSummary::of(&config)).map_err(|reason| failure(&reason))
}

fn keep<T>(outcome: Outcome<T>, failures: &mut Vec<Failure>) -> Option<T> {
    outcome.map_err(|failure| failures.push(failure)).ok()
}

/// Returns the time after which an error counter has increased again if its cause persists.
fn sample_interval(status: &VrrpStatus) -> Duration {
    let suspects =
        status.instances.iter().filter(|instance| instance.error_counters().any(|(_, count)| count > 0));
    // The other router may use the default interval of one second.
    let seconds = suspects.map(|instance| instance.interval.clamp(1.0, 255.0) * 1.2).fold(0.0, f64::max);
    Duration::from_secs_f64(seconds)
}

fn collect_director(evidence: &mut Evidence, config_args: &[&str], deadline: Time) {
    let config =
        evidence.setup.is_some().then(|| Job::start("tcpcheck", &[&["check"], config_args].concat()));
    // ipvsctl would load the module.
    let is_loaded = Path::new("/proc/net/ip_vs").exists();
    let has_services = evidence.setup.as_ref().is_some_and(|setup| !setup.services.is_empty());
    let may_have_table = is_loaded && (has_services || evidence.setup.is_none());
    let table = may_have_table.then(|| Job::start("ipvsctl", &["list"]));
    let settings = may_have_table.then(|| Job::start("ipvsctl", &["settings"]));
    evidence.table =
        table.map_or(Some(Table::default()), |job| keep(job.finish(deadline), &mut evidence.failures));
    let is_balancing =
        has_services || evidence.table.as_ref().is_some_and(|table| !table.services.is_empty());
    evidence.is_director |= is_balancing;

    let mut targets = probe_arguments(evidence, config_args);
    if targets.len() > MAX_PROBES {
        let reason = format!("only {MAX_PROBES} of {} VIPs were probed", targets.len());
        evidence.failures.push(Failure::new("rs-prep probe", reason));
        targets.truncate(MAX_PROBES);
    }
    let probe = |target: &Vec<String>| {
        let target = target.iter().map(String::as_str);
        Job::start(
            "rs-prep",
            &["probe"].into_iter().chain(target).chain(["--timeout", PROBE_TIMEOUT]).collect::<Vec<_>>(),
        )
    };
    let probes: Vec<_> = targets.iter().map(probe).collect();
    let failures = &mut evidence.failures;
    evidence.config_findings =
        config.and_then(|job| keep(job.finish_lines(deadline), failures)).unwrap_or_default();
    let settings = settings.filter(|_| is_balancing);
    evidence.settings = settings.and_then(|job| keep(job.finish(deadline), failures)).unwrap_or_default();
    evidence.probes = probes.into_iter().filter_map(|job| keep(job.finish(deadline), failures)).collect();
}

/// Returns the arguments of one `rs-prep probe` for each service VIP, and for one address of every other VRRP instance.
fn probe_arguments(evidence: &Evidence, config_args: &[&str]) -> Vec<Vec<String>> {
    let mut probes: BTreeMap<(IpAddr, u16), Vec<String>> = BTreeMap::new();
    let configured = evidence.setup.iter().flat_map(|setup| setup.services.values());
    for vip in configured.filter(|service| !service.servers.is_empty()).filter_map(|service| service.vip) {
        probes.insert((vip, 0), config_args.iter().map(|&arg| arg.to_owned()).collect());
    }
    let listed = evidence.table.iter().flat_map(|table| &table.services).filter(|_| evidence.setup.is_none());
    for service in
        listed.filter(|service| service.protocol.as_deref() == Some("tcp") && !service.servers.is_empty())
    {
        if let (Some(vip), Some(port @ 1..)) = (service.address, service.port) {
            probes.insert((vip, port), vec![format!("--port={port}")]);
        }
    }
    let probed: BTreeSet<IpAddr> = probes.keys().map(|(vip, _)| *vip).collect();
    let running = evidence.vrrp_before.iter().flat_map(|status| &status.instances).filter_map(|instance| {
        let vip = instance.addresses.first()?;
        Some((vip.address.parse::<Prefix>().ok()?.addr, vip.interface.clone()))
    });
    let stopped =
        evidence.setup.iter().flat_map(|setup| &setup.instances).filter(|_| evidence.vrrp_before.is_none());
    let stopped = stopped.filter_map(|instance| Some((*instance.vips.first()?, instance.interface.clone()?)));
    for (vip, interface) in running.chain(stopped).filter(|(vip, _)| !probed.contains(vip)) {
        probes.insert((vip, 0), vec![format!("--dev={interface}")]);
    }
    probes.into_iter().map(|((vip, _), args)| [vec![vip.to_string()], args].concat()).collect()
}
