//! Loads the files as a reload would, and prints the plan.

use std::collections::BTreeSet;
use std::process::ExitCode;

use anyhow::Result;
use lvs_core::compatibility::Compatibility;
use lvs_core::conf::Diag;
use lvs_core::conf::schema::Tool;
use lvs_core::sys::output::Results;
use lvs_core::sys::rtnl::Rtnl;
use lvs_protocol::options_file::{
    CheckCommand, Daemon, Invocation, PlanError, PlannedOptions, Presence, vrrpd_socket_name,
};
use lvs_protocol::plan::{Difference, Plan, Settings, Vip, digest};

use super::{differences, vips};
use crate::commands::args::DaemonArgs;
use crate::commands::client::read;
use crate::commands::output::print_error;
use crate::config::load_file::{ConfigFile, NothingToDo};
use crate::config::{DaemonConfig, Spec, StaticConfig, have_secrets_changed};
use crate::daemon::check_interfaces;
use crate::host::snapshot::HostSnapshot;
use crate::host::vip_subnets;

/// A reload would refuse the files.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
struct Invalid(anyhow::Error);

/// Prints the plan. The exit status is 2 for an invalid file, and 1 for any other error.
pub(in crate::commands) fn run(args: &CheckCommand) -> ExitCode {
    args.substitute_candidates();
    match plan().and_then(|plan| Ok(serde_json::to_string(&plan)?)) {
        Ok(json) => {
            Results::print(&(json + "\n"));
            ExitCode::SUCCESS
        }
        Err(e) => {
            print_error(&e);
            ExitCode::from(if e.is::<Invalid>() { 2 } else { 1 })
        }
    }
}

fn plan() -> Result<Plan<Vip>> {
    let presence = Presence::query(Daemon::Vrrpd)?;
    let planned = match PlannedOptions::<DaemonArgs>::read(&presence) {
        Ok(Some(planned)) => planned,
        Ok(None) => return Ok(Plan::default()),
        Err(PlanError::Invalid(why)) => return Err(Invalid(why.into()).into()),
        Err(e) => return Err(e.into()),
    };
    let PlannedOptions { options: mut args, have_changed, other_changes, obstacle, warnings } = planned;
    args.braces = presence.compatibility().into();
    args.id.apply();

    let is_running = !matches!(presence, Presence::Stopped);
    let routers = if is_running { read(&vrrpd_socket_name())?.instances } else { Vec::new() };
    let has_changed =
        have_changed || presence.invocation().is_some_and(|its| its.has_config_changed(Daemon::Vrrpd));
    let mut plan = Plan {
        is_running,
        running: vips::running(&routers),
        has_changed,
        obstacle,
        warnings,
        ..Plan::default()
    };

    let (config, warnings) = match load(&args) {
        Ok((config, _)) if !is_running && is_left_to_tcpcheck(&config)? => return Ok(Plan::default()),
        Ok(read) => read,
        Err(e) if e.is::<NothingToDo>() && !is_running => return Ok(Plan::default()),
        // The reload of the `keepalived` command stops a daemon that has nothing to do.
        Err(e) if e.is::<NothingToDo>() && args.braces.compatibility() == Compatibility::Keepalived => {
            Default::default()
        }
        Err(e) => return Err(Invalid(e).into()),
    };

    let host = HostSnapshot::read(&mut Rtnl::open()?)?;
    let is_known = |spec: &Spec| routers.iter().any(|router| vips::is_same_router(router, spec));
    check_interfaces(&config, &host, is_known).map_err(|e| Invalid(e.into()))?;
    plan.planned = vips::planned(&config, &routers);
    plan.warnings.extend(warnings.iter().map(Diag::headline));
    if args.config_path().is_some() {
        plan.warnings.extend(vip_subnets::warnings(&config.instances, &host));
    }
    let loaded = presence.invocation().map(Invocation::settings);
    plan.has_changed |= loaded.is_some_and(|loaded| have_secrets_changed(&config, loaded));
    if !plan.has_changed {
        return Ok(plan);
    }

    plan.settling_time = differences::settling_time(&config);
    if let Some(loaded) = loaded {
        plan.differences = differences::list(&routers, loaded, &config);
        // The values stay unnamed, because one may be a password.
        let have_other_changes = other_changes.is_none_or(|options| !options.is_empty());
        plan.differences.extend(have_other_changes.then(|| Difference::Other("vrrpd".to_owned())));
        plan.differences.dedup();
        plan.changed_trackers = differences::changed_trackers(loaded, &config);
        plan.unusable_scripts = unusable_scripts(&config, loaded);
        plan.new_warnings = loaded.findings.new_codes(&warnings);
        if let Some(path) = args.config_path().filter(|_| args.braces.compatibility().tolerates_errors()) {
            plan.rejections = loaded.findings.new_errors(&path.to_string_lossy(), Tool::Vrrpd);
        }
    }
    Ok(plan)
}

/// Resolves the new scripts without running them, and returns the errors.
fn unusable_scripts(config: &DaemonConfig, loaded: &Settings) -> BTreeSet<String> {
    let mut errors = BTreeSet::new();
    for command in config.commands().filter(|command| !loaded.commands.contains(&digest(command))) {
        if let Err(why) = config.notify.programs.get(command, &config.notify.global) {
            errors.insert(why.to_string());
        }
    }
    errors
}

/// Returns the configuration that a reload would apply, with its warnings.
fn load(args: &DaemonArgs) -> Result<(DaemonConfig, Vec<Diag>)> {
    let Some(path) = args.config_path() else { return Ok((args.router.config()?, Vec::new())) };
    let preview = || ConfigFile::new(path.to_owned()).with_braces(args.braces.clone()).preview_reload();
    if args.braces.compatibility().tolerates_errors() {
        // A reload accepts the errors that the daemon already runs with. This load stands in for its start.
        let _ = preview();
    }
    preview()
}

/// Returns true if vrrpd's only job would be the connection sync, which `tcpcheck watch --announce` runs itself.
fn is_left_to_tcpcheck(config: &DaemonConfig) -> Result<bool> {
    if !config.instances.is_empty() || config.static_config != StaticConfig::default() {
        return Ok(false);
    }
    Ok(Presence::query(Daemon::Tcpcheck)?.has_option(Daemon::Tcpcheck, "--announce"))
}
