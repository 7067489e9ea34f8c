//! Loads the files as a reload would, and prints the plan.

use std::collections::HashMap;
use std::path::{self, Path};
use std::time::Duration;

use anyhow::{Context, ensure};
use lvs_core::addr::Endpoint;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Config, Diag, Parsed, Severity};
use lvs_core::desired;
use lvs_core::sys::netlink::ipvs;
use lvs_core::sys::output::Results;
use lvs_core::sys::resolver::Hosts;
use lvs_protocol::candidates::Kind;
use lvs_protocol::options_file::{
    ChangedOption, CheckCommand, Daemon, Invocation, PlanError, PlannedOptions, Presence,
};
use lvs_protocol::plan::{
    Difference, Health, Plan, RunningServices, Service, Settings, UnsavedEdits, digest,
};
use lvs_protocol::running_table::loaded_hosts;
use lvs_protocol::tcpcheck::{Client, Drained, Request, Status, UnusedCheck};

use super::{new_checks, option_differences, server_health};
use crate::allowed_scripts::Programs;
use crate::config::build_checks::configured_checks;
use crate::config::check_options::masked;
use crate::config::via_vip::all_vips;
use crate::control::services_json::{add_check, describe};
use crate::control::settings_json::summarize;
use crate::daemon::args::WatchArgs;
use crate::daemon::start::read_host_services;
use crate::drain::drain_file::DrainFile;
use crate::drain::drain_list::DrainList;
use crate::error::UsageError;
use crate::kernel::scheduler_probe::require_schedulers;
use crate::rules::{self, HostServices};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Prints the plan. An invalid file is a [`UsageError`].
pub(crate) fn run(args: &CheckCommand) -> anyhow::Result<u8> {
    args.substitute_candidates();
    Results::print(&(serde_json::to_string(&plan()?)? + "\n"));
    Ok(0)
}

fn plan() -> anyhow::Result<Plan<Service>> {
    let presence = Presence::query(Daemon::Tcpcheck)?;
    let planned = match PlannedOptions::<WatchArgs>::read(&presence) {
        Ok(Some(planned)) => planned,
        Ok(None) => return Ok(Plan::default()),
        Err(PlanError::Invalid(why)) => return Err(UsageError(why.to_string()).into()),
        Err(e) => return Err(e.into()),
    };
    let PlannedOptions { options, have_changed, mut other_changes, obstacle, warnings } = planned;
    let mut args = options.with_implied();
    args.braces = presence.compatibility().into();
    args.id.apply();
    let mut plan = Plan { has_changed: have_changed, obstacle, warnings, ..Plan::default() };
    let mut running = RunningServices::default();
    if let Some(invocation) = presence.invocation() {
        running = Client::ask_first(&Request::Services, TIMEOUT)?.context("tcpcheck has just stopped")?;
        plan.is_running = true;
        plan.has_changed |= args.rules.is_none() && invocation.has_config_changed(Daemon::Tcpcheck);
    }
    let invalid = |why: anyhow::Error| UsageError(format!("{why:#}"));
    let loaded = presence.invocation().map(Invocation::settings);
    let (config, hosts) = load(&args, loaded, &mut plan).map_err(invalid)?;
    if matches!(presence, Presence::Stopped) && args.rules.is_none() && config.virtual_servers.is_empty() {
        return Ok(Plan::default());
    }
    let drains = planned_drains(&args, &running, &config, &hosts).map_err(invalid)?;
    plan.planned = describe(&config, &drains);
    plan.running = running.services;
    if let Some(loaded) = loaded.filter(|_| plan.has_changed) {
        plan.differences = differences(loaded, &summarize(&config));
        // Without this option, the default may still share the drains.
        let is_default = |option: &ChangedOption| {
            option.name == "share-drains" && !args.share_drains && args.shares_drains()
        };
        other_changes.iter_mut().for_each(|options| options.retain(|option| !is_default(option)));
        plan.differences.extend(option_differences::describe(other_changes, plan.planned.len()));
        plan.differences.dedup();
        add_connections(&mut plan.running);
    }
    plan.new_unused_checks = new_unused_checks(&args, &config);
    add_health(&mut plan, &config, &args)?;
    Ok(plan)
}

fn new_unused_checks(args: &WatchArgs, config: &Config) -> Vec<UnusedCheck> {
    let mut unused = args.unused(&desired::keys(config).concat());
    if unused.is_empty() {
        return unused;
    }

    if let Ok(Some(status)) = Client::ask_first::<Status>(&Request::Status, TIMEOUT) {
        // The daemon masks the queries for a client that it does not trust.
        for old in &status.unused_checks {
            unused.retain(|new| {
                old.option != new.option || old.check != new.check && old.check != masked(new).check
            });
        }
    }
    unused.iter().map(masked).collect()
}

/// Adds the daemon's connection counts. They only lead to a note or a question, so the plan does not fail without them.
fn add_connections(running: &mut [Service]) {
    let Ok(Some(status)) = Client::ask_first::<Status>(&Request::StatusWithConnections, TIMEOUT) else {
        return;
    };

    let evacuated: Vec<Drained> = status.evacuated.iter().filter_map(|server| server.parse().ok()).collect();

    // Both lists are in configuration order.
    for (service, counted) in running.iter_mut().zip(status.services) {
        for (server, counted) in service.servers.iter_mut().zip(counted.servers) {
            server.connections = counted.connections.unwrap_or_default().active;
            let endpoint = Endpoint::new(server.address.ip(), server.address.port());
            server.is_evacuated = evacuated.iter().any(|one| one.selects(endpoint));
        }
    }
}

fn differences(loaded: &Settings, planned: &Settings) -> Vec<Difference> {
    let mut differences = Vec::new();
    for (name, new) in &planned.sections {
        if let Some(old) = loaded.sections.get(name) {
            differences.extend(old.compare(new, &format!("service {name}")));
        }
    }
    differences.extend(loaded.global.compare(&planned.global, "tcpcheck"));
    differences
}

/// Returns the error for a scheduler that the kernel lacks. It does not load IPVS before the first start.
fn missing_scheduler(config: &Config) -> Option<String> {
    if !Path::new("/proc/net/ip_vs").exists() {
        return None;
    }
    let error =
        require_schedulers(&mut ipvs::Client::open().ok()?, &desired::with_all_alive(config)).err()?;
    Some(error.to_string())
}

/// Returns the configuration that a reload would apply, with the addresses of its host names. Adds what it has found to `plan`.
fn load(
    args: &WatchArgs,
    loaded: Option<&Settings>,
    plan: &mut Plan<Service>,
) -> anyhow::Result<(Config, Hosts)> {
    let mut parsed: Parsed;
    let mut hosts = Hosts::new();
    if let Some(settings) = args.rules_settings() {
        // Reading the kernel's table would load IPVS before the first start.
        let host = if plan.is_running { read_host_services() } else { HostServices::default() };
        let preview = rules::preview_reload(&settings, &host)?;
        plan.has_changed |= preview.has_changed;
        plan.dropped_edits = preview.dropped_edits.iter().map(ToString::to_string).collect();
        if !preview.kept_edits.is_empty() {
            let file = path::absolute(&settings.file)?.display().to_string();
            let rules = preview.kept_edits.iter().map(ToString::to_string).collect();
            plan.unsaved_edits = Some(UnsavedEdits { file, rules });
        }
        (parsed, hosts) = (preview.parsed, preview.hosts);
        args.adjust(&mut parsed)?;
    } else {
        ensure!(
            Kind::Rules.substitute().is_none(),
            "the options have no --rules, so nothing would read the rules"
        );
        if args.compatibility().tolerates_errors() {
            // A reload accepts the errors that the daemon already runs with. This load stands in for its start.
            let _ = args.load(true);
            if let Some(loaded) = loaded {
                plan.rejections = loaded.findings.new_errors(&args.config, Tool::Tcpcheck);
            }
        }
        parsed = args.load(false)?;
    }
    if args.ipvs && parsed.is_table {
        plan.rejections.extend(missing_scheduler(&parsed.config));
    }
    let mut warnings = parsed.findings;
    warnings.retain(|finding| finding.severity == Severity::Warning && finding.concerns(Tool::Tcpcheck));
    plan.warnings.extend(warnings.iter().map(Diag::headline));
    if let Some(loaded) = loaded {
        plan.new_warnings = loaded.findings.new_codes(&warnings);
    }
    // This removes the checks whose scripts the daemon refuses to run.
    let (_, notes) = Programs::prepare(&mut parsed.config, args.compatibility());
    plan.warnings.extend(notes.into_iter().map(|(_, line)| line));
    Ok((parsed.config, hosts))
}

fn planned_drains(
    args: &WatchArgs,
    running: &RunningServices,
    config: &Config,
    hosts: &Hosts,
) -> anyhow::Result<DrainList> {
    let Some(path) = &args.drain_file else {
        let mut drains = DrainList::parse(&running.drains).0.with_names(loaded_hosts());
        drains.follow_names(hosts, config);
        return Ok(drains);
    };
    let (of_rolls, _) = DrainList::parse(&running.drains_of_rolls);
    Ok(DrainFile::read_valid(path)?.replace(&DrainList::default()).with_all_of(&of_rolls))
}

/// Runs the new checks, takes the results of the others from the daemon, and combines them for each planned server.
fn add_health(plan: &mut Plan<Service>, config: &Config, args: &WatchArgs) -> anyhow::Result<()> {
    let mut results: HashMap<u64, Health> = HashMap::new();
    for server in plan.running.iter().flat_map(|service| &service.servers) {
        results.extend(server.checks.iter().map(|check| (check.digest, check.health.clone())));
    }
    let options = args.options();
    let mut checks = configured_checks(config, &options);
    checks.retain(|check| !check.key.task.needs_proof());
    let new: Vec<_> =
        checks.iter().map(|check| &check.key).filter(|key| !results.contains_key(&digest(key))).collect();
    let tried = new_checks::run(&new, all_vips(config)).context("cannot run the new checks")?;
    results.extend(new.into_iter().map(digest).zip(tried));
    for check in &checks {
        add_check(&mut plan.planned, &check.key, &check.servers, &results[&digest(&check.key)]);
    }
    let tasks = checks.iter().map(|check| (digest(&check.key), &*check.key.task)).collect();
    server_health::combine(&mut plan.planned, &plan.running, &tasks, options.may_ignore_probes);
    Ok(())
}
