//! `vrrpd check --plan`: compares the VIPs in the files with those of the running daemon.

use std::net::IpAddr;
use std::process::ExitCode;

use anyhow::Result;
use lvs_core::compatibility::Compatibility;
use lvs_core::sys::output::Results;
use lvs_core::sys::rtnl::Rtnl;
use lvs_protocol::options_file::{Daemon, PlanError, PlannedOptions, Presence, vrrpd_socket_name};
use lvs_protocol::plan::{Plan, Vip};
use lvs_protocol::vrrpd::{Router, State};

use super::args::DaemonArgs;
use super::client::read;
use super::output::print_error;
use crate::config::load_file::{ConfigFile, NothingToDo};
use crate::config::{DaemonConfig, Spec, StaticConfig};
use crate::daemon::check_interfaces;
use crate::host::snapshot::HostSnapshot;

/// A reload would refuse the files.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
struct Invalid(anyhow::Error);

/// Prints the plan. The exit status is 2 for an invalid file, and 1 for any other error.
pub(super) fn run() -> ExitCode {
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
    let PlannedOptions { options: mut args, have_changed, obstacle, warnings } = planned;
    args.braces = presence.compatibility().into();
    args.id.apply();
    let is_running = !matches!(presence, Presence::Stopped);
    let routers = if is_running { read(&vrrpd_socket_name())?.instances } else { Vec::new() };
    let has_changed =
        have_changed || presence.invocation().is_some_and(|its| its.has_config_changed(Daemon::Vrrpd));
    let mut plan = Plan {
        is_running,
        running: running_vips(&routers),
        has_changed,
        obstacle,
        warnings,
        ..Plan::default()
    };
    match load(&args) {
        Ok((config, _)) if !is_running && is_left_to_tcpcheck(&config)? => return Ok(Plan::default()),
        Ok((config, warnings)) => {
            let host = HostSnapshot::read(&mut Rtnl::open()?)?;
            let is_known = |spec: &Spec| routers.iter().any(|router| is_same_router(router, spec));
            check_interfaces(&config, &host, is_known).map_err(|e| Invalid(e.into()))?;
            plan.planned = planned_vips(&config, &routers);
            plan.warnings.extend(warnings);
        }
        Err(e) if e.is::<NothingToDo>() && !is_running => return Ok(Plan::default()),
        // The reload of the `keepalived` command stops a daemon that has nothing to do.
        Err(e) if e.is::<NothingToDo>() && args.braces.compatibility() == Compatibility::Keepalived => {}
        Err(e) => return Err(Invalid(e).into()),
    }
    Ok(plan)
}

/// Returns the configuration that a reload would apply, with its warnings.
fn load(args: &DaemonArgs) -> Result<(DaemonConfig, Vec<String>)> {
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

fn is_same_router(router: &Router, spec: &Spec) -> bool {
    router.vrid == spec.vrid && router.interface == spec.interface
}

fn other_master(router: &Router) -> Option<IpAddr> {
    router.master.filter(|_| router.state != State::Master)
}

fn running_vips(routers: &[Router]) -> Vec<Vip> {
    let mut vips = Vec::new();
    for router in routers {
        for prefix in &router.vips {
            let Ok(address) = prefix.split('/').next().unwrap_or_default().parse() else { continue };
            vips.push(Vip {
                address,
                interface: router.interface.clone(),
                vrid: router.vrid,
                master: other_master(router),
            });
        }
    }
    vips
}

fn planned_vips(config: &DaemonConfig, routers: &[Router]) -> Vec<Vip> {
    let mut vips = Vec::new();
    for spec in &config.instances {
        let master = routers.iter().find(|router| is_same_router(router, spec)).and_then(other_master);
        for vip in &spec.vips {
            // A VMAC may not exist yet.
            let is_on_vmac = spec.vmacs().any(|vmac| vmac.name == vip.dev);
            let interface = if is_on_vmac { &spec.interface } else { &vip.dev };
            vips.push(Vip {
                address: vip.prefix.addr,
                interface: interface.clone(),
                vrid: spec.vrid,
                master,
            });
        }
    }
    vips
}
