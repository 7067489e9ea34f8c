//! The `down` subcommand: removes VIPs and restores the original settings after the last one.

use std::path::Path;

use anyhow::{Context, Result};
use lvs_core::sys::sysctl;

use super::vip_args::VipArgs;
use crate::cluster::vip::Vip;
use crate::error::SUCCESS;
use crate::host::kernel::Kernel;
use crate::host::run_steps;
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
        false => args.which.resolve(|| Ok(host.clone()), Vip::direct, |_, _| Ok(()))?,
    };
    let plan = down_steps::down(&host, &vips, &saved, |key| sysctl::read(key).ok().flatten());
    plan.notices.iter().for_each(|notice| out.notice(notice));
    let Some(store) = store else {
        plan.steps.iter().try_for_each(|step| out.line(step))?;
        return Ok(SUCCESS);
    };
    run_steps::run_each(&mut kernel, &plan.steps)
        .context("not all undone; fix the cause and run down again")?;
    if plan.saved != saved {
        store.save(&plan.saved)?;
    }
    for vip in &plan.gone {
        out.done(format_args!("{vip}: gone from this host"))?;
    }
    // systemd sets this variable for ExecStop. When the unit stops, its VIPs are meant to return.
    if std::env::var_os("SERVICE_RESULT").is_none() {
        warn_if_persisted(&vips, out);
    }
    Ok(SUCCESS)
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
