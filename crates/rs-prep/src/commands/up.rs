//! The `up` subcommand: applies the ARP settings, then adds the VIPs.

use std::path::Path;

use anyhow::{Context, Result, bail};
use clap::ValueEnum;

use super::persist_default;
use super::persist_option::{self, BootFiles, REFUSED};
use super::vip_args::{VipArgs, skip_unconfigured_tunnels, vip_constructor};
use crate::checks::rp_filter;
use crate::cluster::vip::Vip;
use crate::error::{SUCCESS, UsageError};
use crate::host::kernel::Kernel;
use crate::host::step::Step;
use crate::host::{HostState, run_steps};
use crate::observe::caller::{self, RuntimeOnly};
use crate::observe::{persisted, route_lookups};
use crate::output::{Output, print_notice};
use crate::plan::address_labels;
use crate::plan::up_steps;
use crate::plan::up_validation::{UpError, UpOptions};
use crate::state_file::StateFile;

/// The heading of the options that few hosts need.
const SPECIAL: &str = "Special setups";

/// The options of `up`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    pub which: VipArgs,
    /// The VIPs use tunneling (lb_kind TUN): add them to tunl0 or ip6tnl0 instead of lo
    #[arg(long, conflicts_with = "config", help_heading = SPECIAL)]
    pub tunnel: bool,
    /// Address scope [default: host for a new IPv4 VIP, so that this host never uses it as a source address]
    #[arg(long, value_enum, help_heading = SPECIAL)]
    pub scope: Option<Scope>,
    /// Label for a single IPv4 VIP [default: the next free one of lo:0, lo:1, ...]
    #[arg(long, value_name = "LABEL", value_parser = address_labels::parse, help_heading = SPECIAL)]
    pub label: Option<String>,
    /// Do not add the customary host route; the kernel does not need it
    #[arg(long, help_heading = SPECIAL)]
    pub no_route: bool,
    /// Add the VIPs only until the next reboot
    #[arg(long, conflicts_with = "persist")]
    pub runtime: bool,
    /// Write the boot files even from a hook or without systemd, and change nothing if that is impossible
    #[arg(long, help_heading = SPECIAL)]
    pub persist: bool,
    /// Print the equivalent commands without changing anything
    #[arg(short = 'n', long)]
    pub dry_run: bool,
}

/// The scope of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Scope {
    /// The default of `ip address add` and ifconfig.
    Global,
    /// Valid only within this host.
    Host,
}

/// Runs `up` and returns its exit status.
///
/// # Errors
/// Fails if a VIP is rejected or a step fails. The steps already applied are rolled back.
pub(crate) fn up(dir: &Path, args: &Args, out: &mut Output) -> Result<u8> {
    let host_scope = args.scope.map(|scope| scope == Scope::Host);
    let route = !args.no_route;
    let mut options = UpOptions { route, host_scope, label: args.label.clone(), ..UpOptions::default() };
    if args.persist {
        persist_option::ensure_storable(&options).context(REFUSED)?;
    }

    let mut kernel = Kernel::open()?;
    let vips = args.which.resolve(
        || kernel.read(),
        vip_constructor(args.tunnel),
        |role, host| {
            options.director_vips.clone_from(&role.director_vips);
            options.sync_mode = role.sync_mode;
            skip_unconfigured_tunnels(role, host)
        },
    )?;
    options.host_scoped = persisted::host_scoped(&vips);
    // The unit itself gives both families with --scope host.
    if !matches!(caller::runtime_only(), Some(RuntimeOnly::Hook(_))) {
        up_steps::ignored_options(&vips, &options).iter().for_each(print_notice);
    }

    let store = if args.dry_run { None } else { Some(StateFile::lock(dir)?) };
    if args.persist {
        add_and_persist(dir, store.as_ref(), &mut kernel, &vips, &options, out)?;
        return Ok(SUCCESS);
    }

    match &store {
        Some(store) => add_vips(store, &mut kernel, &vips, &options, out)?,
        None => planned(&kernel.read()?, &vips, &options)?.iter().try_for_each(|step| out.line(step))?,
    }
    if !args.runtime {
        let host = kernel.read()?;
        persist_default::Up { dir, host: &host, options: &options, dry_run: args.dry_run }
            .persist(&vips, out)?;
    }
    Ok(SUCCESS)
}

/// Runs `up --persist`, which validates both halves before it changes either. A dry run has no `store`.
fn add_and_persist(
    dir: &Path,
    store: Option<&StateFile>,
    kernel: &mut Kernel,
    vips: &[Vip],
    options: &UpOptions,
    out: &mut Output,
) -> Result<()> {
    let host = kernel.read()?;
    let steps = planned(&host, vips, options)?;
    let boot = BootFiles::read()?;
    let changes = boot.add(dir, &host, vips, options).context(REFUSED)?;
    let Some(store) = store else {
        steps.iter().try_for_each(|step| out.line(step))?;
        return persist_option::print(&changes, out);
    };
    persist_option::ensure_writable(&changes).context(REFUSED)?;

    add_vips(store, kernel, vips, options, out)?;
    // Plan again, because the files depend on the settings and devices that have just changed.
    let changes = boot.add(dir, &kernel.read()?, vips, options)?;
    persist_option::apply(&changes, out)
        .context("the VIPs are ready, but not persisted; fix the cause and run the command again")?;
    boot.report_added(vips, &changes, out)
}

/// Adds the VIPs to the running host, and saves what `down` needs to undo that.
fn add_vips(
    store: &StateFile,
    kernel: &mut Kernel,
    vips: &[Vip],
    options: &UpOptions,
    out: &mut Output,
) -> Result<()> {
    let (host, steps) = prepare(kernel, vips, options)?;
    let saved = store.load()?;
    let next = saved.after_up(&host, vips, &steps);
    if next != saved {
        store.save(&next)?;
    }
    let verify_arp = vips.iter().any(|vip| vip.addr.is_ipv4());
    if let Err(failed) = run_steps::run(kernel, &steps, verify_arp) {
        if failed.rolled_back {
            store.save(&saved)?;
        }
        return Err(failed.error);
    }
    report(out, &host, vips, &steps)?;

    for nic in route_lookups::filtering_nics(&host, vips, |flow| kernel.route_lookup(flow)) {
        out.notes(&[rp_filter::note(&nic).report()])?;
    }
    Ok(())
}

/// Plans the steps. Invalid options become a [`UsageError`], so that they exit with status 2.
fn planned(host: &HostState, vips: &[Vip], options: &UpOptions) -> Result<Vec<Step>> {
    up_steps::up(host, vips, options).map_err(|rejection| match rejection {
        UpError::Usage(why) => UsageError(why).into(),
        UpError::Host(_) => rejection.into(),
    })
}

/// Returns the host state and the plan. Kernel modules are loaded first, because their settings affect both.
fn prepare(kernel: &mut Kernel, vips: &[Vip], options: &UpOptions) -> Result<(HostState, Vec<Step>)> {
    let host = kernel.read()?;
    let steps = planned(&host, vips, options)?;
    let (load, rest): (Vec<_>, Vec<_>) = steps.into_iter().partition(Step::is_load);
    if load.is_empty() {
        return Ok((host, rest));
    }
    load.iter().try_for_each(|step| kernel.run(step))?;
    let host = kernel.read()?;
    let steps = planned(&host, vips, options)?;
    match steps.iter().find(|step| step.is_load()) {
        None => Ok((host, steps)),
        Some(Step::LoadIpvs) => prepare(kernel, vips, &UpOptions { sync_mode: None, ..options.clone() }),
        Some(step) => bail!("{step}: loaded, but its device is not in this network namespace"),
    }
}

fn report(out: &mut Output, host: &HostState, vips: &[Vip], steps: &[Step]) -> Result<()> {
    for notice in up_steps::notices(host, vips, steps) {
        out.notice(notice);
    }
    for vip in vips {
        let placed = steps.iter().find_map(|step| match step {
            Step::AddAddress(p) if p.prefix.addr == vip.addr => Some(p.label.as_ref().unwrap_or(&p.device)),
            _ => None,
        });
        match placed {
            Some(place) => out.done(format_args!("{vip}: ready on {place}"))?,
            None if steps.is_empty() => out.done(format_args!("{vip}: was ready"))?,
            None => out.done(format_args!("{vip}: ready"))?,
        }
    }
    Ok(())
}
