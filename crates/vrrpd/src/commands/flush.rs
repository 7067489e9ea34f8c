//! `vrrpd flush`: removes what a killed daemon left on the host.

use std::collections::BTreeSet;
use std::io;
use std::process::ExitCode;

use anyhow::anyhow;
use lvs_core::sys::clock;
use lvs_core::sys::output::Results;
use lvs_protocol::vrrpd::run_dir::{self, RunDir};

use super::output::print_error;
use crate::config::{ConfigSource, DaemonConfig, GarpIntervals, Spec};
use crate::daemon::StartError;
use crate::host::addresses::no_accept::AcceptFilter;
use crate::host::error::HostError;
use crate::host::interface_sysctls::Sysctls;
use crate::host::leftovers::{self, Leftover};
use crate::host::sockets::network_io::NetworkIo;
use crate::host::state_file::{SavedState, StateFile};
use crate::host::sync_daemons;
use crate::peers::{self, Handover};
use crate::process::vrid_lock::VridLocks;

/// Runs `vrrpd flush`. It fails while a daemon is running, which would restore the addresses.
pub(super) fn flush(source: Option<impl ConfigSource>, socket: &str) -> ExitCode {
    let mut removed = String::new();
    let result = flush_all(source, socket, &mut removed);
    // What was removed before an error is reported too.
    Results::print(&removed);
    let Err(e) = result else { return ExitCode::SUCCESS };
    print_error(&e);
    ExitCode::from(if e.is::<InvalidConfig>() { 2 } else { 1 })
}

/// An error in the configuration, for which `vrrpd flush` exits with status 2.
#[derive(Debug, thiserror::Error)]
#[error("{0:#}")]
struct InvalidConfig(anyhow::Error);

fn flush_all(source: Option<impl ConfigSource>, socket: &str, removed: &mut String) -> anyhow::Result<()> {
    // The lock is held until the end, so that no daemon starts meanwhile.
    let run_dir = RunDir::take(run_dir::shared(), socket).map_err(|e| match e.kind() {
        io::ErrorKind::AddrInUse => anyhow!("a vrrpd runs here ({e}) and keeps its addresses: stop it first"),
        _ => anyhow!("{e}"),
    })?;
    let mut network =
        NetworkIo::open(GarpIntervals::default()).map_err(|e| StartError::io("open sockets", &e))?;
    let mut config = source.map(|mut source| source.read());
    config.iter_mut().flatten().for_each(DaemonConfig::continue_dual_role);
    // These locks are held too, because a daemon with another name may run the same virtual routers.
    let mut vrid_locks = VridLocks::default();
    if let Some(Ok(config)) = &config {
        if vrid_locks.take(config.instances.iter()).is_ok() {
            sync_daemons::load_module(config);
            let gone = peers::settle(&config.instances, &config.balanced, &mut network);
            gone.iter().for_each(|vip| *removed += &format!("removed {vip}\n"));
        }
    }
    let mut report = |what: Leftover| *removed += &format!("removed {what}\n");
    // What the state file lists is removed even if the configuration is invalid.
    let _lock =
        remove_recorded(run_dir, &mut network, &mut vrid_locks, &mut report).map_err(StartError::from)?;
    if let Some(config) = &config {
        if let Ok(config) = config {
            vrid_locks.take(config.instances.iter())?;
            remove_configured(config, &mut network, &mut report).map_err(StartError::from)?;
        }
        if Handover::clean(&mut network.rtnl)? > 0 {
            *removed += "removed the rules of a handover that was not finished\n";
        }
    }
    let filter_removed = AcceptFilter::new(socket).remove_leftover();
    config.transpose().map_err(InvalidConfig)?;
    Ok(filter_removed.map_err(StartError::from)?)
}

/// Removes everything that the state file lists from the host. The file still records maintenance mode afterwards.
fn remove_recorded(
    run_dir: RunDir,
    network: &mut NetworkIo,
    vrid_locks: &mut VridLocks,
    report: &mut dyn FnMut(Leftover),
) -> Result<StateFile, HostError> {
    let (mut state_file, saved) = StateFile::open(run_dir);
    leftovers::remove_recorded(&saved, network, vrid_locks, report).into_iter().try_for_each(Err)?;
    sync_daemons::stop_handover_daemons(report);
    let sync_daemons = sync_daemons::stop_recorded(saved.sync_daemons, report);
    // With nothing required, this restores every setting.
    Sysctls::inherit(saved.sysctls, clock::now()).prepare(&BTreeSet::new(), &network.host, clock::now());
    // If this fails, the file lists objects that no longer exist, which is harmless.
    let _ = state_file.save(SavedState { sync_daemons, ..SavedState::default() }, clock::now());
    Ok(state_file)
}

fn remove_configured(
    config: &DaemonConfig,
    network: &mut NetworkIo,
    report: &mut dyn FnMut(Leftover),
) -> Result<(), HostError> {
    let specs: Vec<&Spec> = config.instances.iter().collect();
    leftovers::remove_vips(&specs, network, |_| false, report)?;
    leftovers::remove_vmacs_and_routes(&specs, network, report).into_iter().try_for_each(Err)
}
