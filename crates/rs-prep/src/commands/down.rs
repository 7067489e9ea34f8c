//! The `down` subcommand: removes VIPs and restores the original settings after the last one.

use std::path::Path;

use anyhow::{Context, Result};
use lvs_core::sys::sysctl;

use super::persist_default;
use super::persist_option::{self, BootFiles, REFUSED};
use super::vip_args::VipArgs;
use crate::cluster::vip::Vip;
use crate::error::{SUCCESS, UsageError};
use crate::host::kernel::Kernel;
use crate::host::{HostState, run_steps};
use crate::observe::caller::{self, RuntimeOnly};
use crate::observe::persisted::Persisted;
use crate::output::Output;
use crate::plan::down_steps;
use crate::state_file::{self, StateFile};

/// The options of `down`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub which: VipArgs,
    /// Remove every VIP that rs-prep added to this host
    #[arg(long, conflicts_with_all = ["vips", "config"])]
    pub all: bool,
    /// Leave the boot files as they are, so that the VIPs return at the next boot
    #[arg(long, conflicts_with = "persist")]
    pub runtime: bool,
    /// Remove the VIPs from the boot files even if up did not write them there; with --all, every VIP in them
    #[arg(long)]
    pub persist: bool,
    /// Print the equivalent commands without changing anything
    #[arg(short = 'n', long)]
    pub dry_run: bool,
}

/// Runs `down` and returns its exit status.
///
/// # Errors
/// Fails if the state file cannot be used or a step fails.
pub(crate) fn down(dir: &Path, args: &Args, out: &mut Output) -> Result<u8> {
    let mut kernel = Kernel::open()?;
    let store = if args.dry_run { None } else { Some(StateFile::lock(dir)?) };
    let saved = match &store {
        Some(store) => store.load()?,
        None => state_file::read_unlocked(dir)?,
    };
    let host = kernel.read()?;
    let vips = match args.all {
        true => saved.vips.clone(),
        false if args.which.vips.is_empty() && args.which.file().is_none() => {
            return Err(UsageError("no VIP was given; specify a VIP or --all".to_owned()).into());
        }
        false => args.which.resolve(|| Ok(host.clone()), Vip::direct, |_, _| Ok(()))?,
    };

    let plan = down_steps::down(&host, &vips, &saved, |key| sysctl::read(key).ok().flatten());
    let runtime_only = caller::runtime_only();
    let (mut retired, mut changes) = (Vec::new(), Vec::new());
    if args.persist {
        let boot = BootFiles::read()?;
        retired = if args.all { boot.vips() } else { vips.clone() };
        changes = boot.remove(&host, &retired)?;
    } else if !args.runtime && runtime_only.is_none() {
        changes = persist_default::removals(&host, (!args.all).then_some(&vips), args.dry_run, out);
    }
    plan.notices.iter().for_each(|notice| out.notice(notice));

    let Some(store) = store else {
        plan.steps.iter().try_for_each(|step| out.line(step))?;
        persist_option::print(&changes, out)?;
        return Ok(SUCCESS);
    };

    persist_option::ensure_writable(&changes).context(REFUSED)?;
    run_steps::run_each(&mut kernel, &plan.steps)
        .context("not all undone; fix the cause and run down again")?;
    if plan.saved != saved {
        store.save(&plan.saved)?;
    }
    for vip in &plan.gone {
        out.done(format_args!("{vip}: gone from this host"))?;
    }

    persist_option::apply(&changes, out)
        .context("the VIPs would return at the next boot; fix the cause and run the command again")?;
    if args.persist && changes.is_empty() {
        out.done("nothing to remove from the boot files of rs-prep")?;
    }

    warn_if_left(&host, &retired, &vips, out);
    // When a unit stops or a hook runs, the VIPs are meant to return.
    if !args.runtime && !matches!(runtime_only, Some(RuntimeOnly::Hook(_))) {
        warn_if_persisted(&vips, out);
    }
    Ok(SUCCESS)
}

/// Warns about `retired` VIPs that `--all` leaves on this host, because something else has added them.
fn warn_if_left(host: &HostState, retired: &[Vip], removed: &[Vip], out: &Output) {
    for vip in retired {
        if host.has_on_non_arp_device(vip.addr) && removed.iter().all(|other| other.addr != vip.addr) {
            out.notice(format_args!(
                "{vip}: stays until the next boot, because rs-prep has no record of adding it; to remove it now: rs-prep down {vip}"
            ));
        }
    }
}

fn warn_if_persisted(vips: &[Vip], out: &Output) {
    let Some(persisted) = Persisted::read() else { return };
    let returning: Vec<_> = vips.iter().filter(|vip| persisted.has(vip.addr)).map(Vip::to_string).collect();
    if !returning.is_empty() {
        out.notice(format_args!(
            "/{} adds {} again at the next boot; to prevent that, run: {}",
            persisted.format.path(),
            returning.join(" "),
            persisted.retire_command(vips)
        ));
    }
}
