//! Works out the host's role and runs the commands that apply to it.

mod capture;
mod configuration;
mod options;
mod probes;

use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_core::addr::Endpoint;
use lvs_core::runtime::config;
use lvs_core::runtime::daemon::start_failure;
use lvs_core::runtime::firewall::{Ruleset, rulesets};
use lvs_core::sys::clock;
use lvs_core::sys::clock::sleep;
use lvs_core::sys::kernel_version::KernelVersion;
use lvs_core::sys::process::deployment::Deployment;
use lvs_core::sys::resolver;
use lvs_core::time::Time;
use lvs_protocol::doctor::Code;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::options_file;
use lvs_protocol::options_file::is_reset_after_running;
use serde::de::DeserializeOwned;

use crate::evidence::{CheckStatus, ConfigFinding, Daemons, Evidence, Failure, Observed, Table, VrrpStatus};
use crate::observe::{
    connections, hash_order, ipvsadm_service, layout, network, programs, run_directories, sockets, units,
};
use crate::subprocess::Job;

/// The time limit for all subprocesses, which keeps a run under 5 seconds. Unfinished checks are reported as unknown.
const TIME_LIMIT: Duration = Duration::from_millis(4700);
/// How long to wait for a daemon's status, which names its configuration file, and then for the host names in that file.
const CONFIG_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum delay from the start of the run to the second `vrrpd status` call.
const MAX_SAMPLE_DELAY: Duration = Duration::from_millis(3500);
/// The time that two directors need to find each other again after a restart or a failover.
const SYNC_CONFIRMATION_TIME: Duration = Duration::from_millis(2500);
/// How long the probes wait for the firewall rules, which name the VIPs of firewall mark services.
const RULES_TIMEOUT: Duration = Duration::from_secs(2);

/// Reads the configuration and runs the status, check and probe commands that apply to this host.
///
/// # Errors
/// `file` was given and cannot be read.
pub(crate) fn collect(file: Option<&str>, id: Option<String>) -> Result<Evidence> {
    let start = clock::now();
    let deadline = start + TIME_LIMIT;
    resolver::limit_wait(CONFIG_LOOKUP_TIMEOUT);
    let mut daemons = find_daemons();
    let mut vrrp = start_status::<VrrpStatus>("vrrpd", &daemons);
    let mut checks = start_status::<CheckStatus>("tcpcheck", &daemons);
    daemons.vrrp_before = vrrp.peek(start + CONFIG_LOOKUP_TIMEOUT).cloned();
    let sampled_at = clock::now();
    let checked = checks.peek(start + CONFIG_LOOKUP_TIMEOUT);
    let has_daemon = daemons.vrrp_before.is_some() || checked.is_some() || !daemons.running.is_empty();

    let config = configuration::load(file, id, &daemons, checked)?;
    let mut evidence = Evidence { host: config::host_name(), config, daemons, ..Evidence::default() };
    evidence.kernel = KernelVersion::running();
    evidence.network.addresses = config::addresses();
    evidence.ipvsadm_service = evidence.config.has_rules.then(ipvsadm_service::read).flatten();
    let is_real_server = is_real_server(&evidence, has_daemon);
    evidence.is_director = has_daemon || !is_real_server;
    let (path, id) = (evidence.config.file.clone(), config::env().id);
    let config_args = ["--config", &path, "--config-id", &id];
    let config_args = if evidence.config.is_file_read { config_args.as_slice() } else { &[] };

    // Without a configuration, rs-prep checks the VIPs that it finds on this host.
    let omits_vips = evidence.config.summary.omits_vips_of(&evidence.network.addresses);
    let check_args = [&["check"][..], if omits_vips { &[] } else { config_args }].concat();
    let real_server = is_real_server.then(|| Job::start("rs-prep", &check_args));
    let option_checks = options::OptionChecks::start(&evidence, checked);
    evidence.rules = observe("firewall", clock::now() + RULES_TIMEOUT, || Some(Ruleset::parse(&rulesets()?)));
    if evidence.is_director || !evidence.config.is_file_read {
        let failed_servers = checked.map(failed_tcp_servers).unwrap_or_default();
        collect_director(&mut evidence, config_args, &failed_servers, deadline)?;
    }
    if let Some(job) = real_server {
        evidence.real_server = job.finish(deadline);
    }
    if let Some(check) = evidence.real_server.get() {
        evidence.vip_notes.clone_from(&check.notes);
        if check.vips.is_empty() {
            evidence.real_server = Observed::Skipped;
        }
    }

    let interval = evidence.daemons.vrrp_before.as_ref().map_or(Duration::ZERO, sample_interval);
    evidence.capture = capture::run(&evidence, sampled_at + interval, start + MAX_SAMPLE_DELAY);
    if evidence.daemons.vrrp_before.is_some() {
        sleep((sampled_at + interval).min(start + MAX_SAMPLE_DELAY).since(clock::now()));
        vrrp = start_status("vrrpd", &evidence.daemons);
    }
    // A slow probe may have used up the time, which must not make the daemon look unresponsive.
    let status_deadline = deadline.max(clock::now() + Duration::from_millis(200));
    if !evidence.ipvs.services().is_empty() {
        evidence.ipvs.connections = observe("connections", status_deadline, connections::sample);
    }
    evidence.daemons.vrrp = match (vrrp.finish(status_deadline), &evidence.daemons.vrrp_before) {
        (Observed::Failed(_), Some(before)) => Observed::Seen(before.clone()),
        (latest, _) => latest,
    };
    evidence.daemons.checks = checks.finish(deadline);
    evidence.options = option_checks.finish(&evidence.daemons, deadline);
    Ok(evidence)
}

fn find_daemons() -> Daemons {
    let deployment = Deployment::detect();
    let mut daemons = Daemons {
        deployment,
        layout: layout::read(),
        units: units::read(),
        privileges: programs::privileges(),
        start_failure: start_failure::read(),
        full_directory: run_directories::find_full(),
        is_masked: deployment.unit("vrrpd").is_some_and(programs::is_masked),
        ..Daemons::default()
    };
    for name in ["vrrpd", "tcpcheck", "keepalived"] {
        let processes = programs::daemons(name);
        let Some((pid, args)) = processes.first() else { continue };
        daemons.running.insert(name);
        if programs::is_isolated(*pid) == Some(true) {
            daemons.isolated.insert(name, *pid);
        }
        // `keepalived -r FILE` starts vrrpd with a socket of its own.
        let Some(socket) = options_file::value_in(args, "--socket") else { continue };
        if processes.len() == 1 && socket != name {
            daemons.socket_options.insert(name, format!("--socket={socket}"));
        }
    }
    daemons
}

fn start_status<T: DeserializeOwned>(name: &str, daemons: &Daemons) -> Job<T> {
    match daemons.socket_options.get(name) {
        Some(option) => Job::start(name, &["status", option]),
        None => Job::start(name, &["status"]),
    }
}

/// Returns the real servers of TCP services whose health checks fail.
pub(crate) fn failed_tcp_servers(status: &CheckStatus) -> Vec<Endpoint> {
    let tcp = status.services.iter().filter(|service| service.name.parse::<Endpoint>().is_ok());
    let failed = tcp.flat_map(|service| &service.servers).filter(|server| !server.up);
    failed.filter_map(|server| server.address.parse().ok()).filter(|at: &Endpoint| at.port != 0).collect()
}

fn is_real_server(Evidence { config, daemons, network, .. }: &Evidence, has_daemon: bool) -> bool {
    if !config.is_file_read {
        return !has_daemon && !config.has_vrrp_options;
    }
    // Database hosts often list only themselves, for the sake of `notify_down`. No other director sends them packets.
    let mut servers = config.virtual_servers().iter().flat_map(|service| &service.real_servers);
    let lists_itself = config.needs("vrrpd") && config.summary.has_only_real_server(&network.addresses);
    if lists_itself && (has_daemon || servers.any(|server| server.notify_down.is_some())) {
        return false;
    }
    // A director is often its own sorry server, also while its daemons are stopped.
    let is_meant_to_direct = has_daemon
        || daemons.start_failure.is_some()
        || daemons.deployment.unit("vrrpd") == Some("keepalived");
    config.summary.has_real_server(&network.addresses)
        || !is_meant_to_direct && !config.summary.sorry_servers.is_disjoint(&network.addresses)
}

/// Runs `read` in a thread, and gives up on it at `deadline`.
fn observe<T: Send + 'static>(name: &str, deadline: Time, read: fn() -> Option<T>) -> Observed<T> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(read()).is_ok());
    match receiver.recv_timeout(deadline.since(clock::now())) {
        Ok(Some(value)) => Observed::Seen(value),
        Ok(None) => Observed::Failed(Failure::new(name, "it cannot be read".to_owned())),
        Err(_) => Observed::Failed(Failure::timeout(name)),
    }
}

/// Returns the time after which a second status shows whether an error persists.
fn sample_interval(status: &VrrpStatus) -> Duration {
    let mut interval =
        if capture::is_sync_unconfirmed(status) { SYNC_CONFIRMATION_TIME } else { Duration::ZERO };
    for instance in &status.instances {
        if instance.error_counters().any(|(_, count)| count > 0) {
            // The other router may use the default interval of one second.
            interval = interval.max(Duration::from_secs_f64(instance.interval.clamp(1.0, 255.0) * 1.2));
        }
    }
    interval
}

fn collect_director(
    evidence: &mut Evidence,
    config_args: &[&str],
    failed_servers: &[Endpoint],
    deadline: Time,
) -> Result<()> {
    let Evidence { config, ipvs, .. } = evidence;
    let check = config.is_file_read.then(|| Job::start("tcpcheck", &[&["check"], config_args].concat()));

    // ipvsctl would load the module.
    let is_loaded = Path::new("/proc/net/ip_vs").exists();
    let has_services = !config.summary.services.is_empty();
    ipvs.is_missing = has_services && !is_loaded && !programs::has_ipvs_module();
    ipvs.table = Observed::Seen(Table::default());
    if is_loaded && (has_services || config.has_rules || !config.is_file_read) {
        ipvs.table = Job::start("ipvsctl", &["list"]).finish(deadline);
    }

    let mut settings = None;
    if is_loaded && (has_services || !ipvs.services().is_empty()) {
        evidence.is_director = true;
        settings = Some(Job::start("ipvsctl", &["settings"]));
        ipvs.has_reset_after = is_reset_after_running();
        ipvs.keeps_conntrack = IpvsSysctl::Conntrack.is_on();
        ipvs.hash_order = observe("server order", deadline, hash_order::read);
        ipvs.earlier_connections = observe("connections", deadline, connections::sample);
    }

    let floating = config.vips().collect();
    evidence.network =
        network::read(&floating, &evidence.balanced_vips()).context("cannot read the interfaces")?;
    evidence.sockets = observe("listeners", deadline, || Some(sockets::read()));
    evidence.probes = probes::run(evidence, config_args, failed_servers, deadline);
    network::find_dead_gateways(&mut evidence.network);

    if let (Some(job), Some(model)) = (check, evidence.config.model.get()) {
        let mut findings: Result<Vec<ConfigFinding>, _> = job.finish_lines(deadline);
        for finding in findings.iter_mut().flatten().filter(|finding| finding.code == Code::NoProgram) {
            finding.unexecutable_script = configuration::unexecutable_script(model, finding);
        }
        evidence.config.findings = findings.into();
    }
    if let Some(job) = settings {
        evidence.ipvs.settings = job.finish(deadline);
    }
    Ok(())
}
