//! The `persist` subcommand: prints or installs the files from [`crate::plan::boot_files`].

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail};
use lvs_core::runtime::config;
use lvs_core::sys::file::{self, replace_file};

use crate::checks::next_boot;
use crate::cluster::role::SyncMode;
use crate::cluster::vip::Vip;
use crate::commands::up::Scope;
use crate::commands::vip_args::{VipArgs, skip_unconfigured_tunnels, vip_as_held, vip_constructor};
use crate::commands::{check, unpersist};
use crate::error::{SUCCESS, UsageError};
use crate::host::HostState;
use crate::host::kernel::Kernel;
use crate::observe::boot_config;
use crate::output::Output;
use crate::plan::boot_files::{self, FILE_HEADER, File, Format, MODULES, PATHS, Program, TUNNEL_SYSCTL};
use crate::state_file;

/// The options of `persist`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The VIPs to persist. Defaults to those on this host.
    #[command(flatten)]
    pub which: VipArgs,
    /// The given VIPs use tunneling (lb_kind TUN)
    #[arg(long, conflicts_with = "config")]
    pub tunnel: bool,
    /// Address scope of the given IPv4 VIPs; host needs --format unit [default: as persisted, or as on this host]
    #[arg(long, value_enum)]
    pub scope: Option<Scope>,
    /// The network configuration system of this host
    #[arg(long, value_enum)]
    pub format: Format,
    /// Write the files instead of printing them
    #[arg(long)]
    pub write: bool,
    /// Write the files below this root directory, for example in an image
    #[arg(long, value_name = "DIR", default_value = "/")]
    pub root: PathBuf,
}

/// Prints the boot files, or installs them with `--write`.
///
/// # Errors
/// Fails if a file exists that rs-prep did not write, or if a write fails. Each file written until then is reported.
pub(crate) fn persist(dir: &Path, args: &Args, out: &mut Output) -> Result<u8> {
    let host = Kernel::open()?.read()?;
    // Preserve backup_only if `up` set it because this host is also a director.
    let mut sync_mode = host.has_own_backup_only().then_some(SyncMode::AsBackup);
    let vips = if args.which.vips.is_empty() && args.which.config.is_none() {
        check::configured_vips(&host)
    } else {
        args.which.resolve(
            || Ok(host.clone()),
            |addr| named_vip(&host, addr, args),
            |role, host| {
                sync_mode = role.sync_mode.or(sync_mode);
                skip_unconfigured_tunnels(role, host)
            },
        )?
    };
    if vips.is_empty() {
        return Err(UsageError("no VIP is on this host; name it, or give --config FILE".to_owned()).into());
    }

    // Keep previously persisted VIPs. Files not written by rs-prep are rejected below.
    let existing_text = |format: Format| read_generated_file(&args.root.join(format.path()));
    let existing = existing_text(args.format)?;
    let host_scoped = host_scoped(args, &host, &vips, &existing)?;
    let replaced = vips_of_replaced_unit(args)?;
    let vips = boot_files::merge(&boot_files::merge(&boot_files::vips_in(&existing), &replaced), &vips);
    let sync_mode = sync_mode.or(boot_files::sync_mode_in(&existing_text(Format::Sysctl)?));

    let (mut files, apply_command) = files(dir, args.format, &vips, &host_scoped, &existing, sync_mode)?;
    let breaks_tunnel = vips.iter().any(|vip| host.tunnel_needs_rp_filter_off(vip.addr));
    if breaks_tunnel {
        files.retain(|file| file.path != TUNNEL_SYSCTL);
    }

    if !args.write {
        for file in &files {
            out.line(format_args!("# /{}\n{}", file.path, file.text))?;
        }
        return Ok(SUCCESS);
    }

    install(args, &files, !replaced.is_empty(), out)?;
    if breaks_tunnel {
        remove_leftover(&args.root.join(TUNNEL_SYSCTL), out)?;
    }
    if args.format == Format::Unit {
        enable(&args.root, out)?;
    }
    if args.format != Format::Sysctl {
        let list: Vec<_> = vips.iter().map(ToString::to_string).collect();
        out.done(format_args!("it holds: {} (to leave one out, unpersist first)", list.join(" ")))?;
        if args.root == Path::new("/") {
            warn_of_scope_changes(&host, &vips, &host_scoped, out);
        }
    }
    if warn_of_boot_problems(&args.root, args.format, out) {
        out.done(format_args!("takes effect at the next boot, or immediately with: {apply_command}"))?;
    }
    Ok(SUCCESS)
}

/// Returns the VIPs of a unit that only `up` has written, if another format is requested. That format takes them over, because
/// nobody has chosen the unit.
fn vips_of_replaced_unit(args: &Args) -> Result<Vec<Vip>> {
    let unit = read_generated_file(&args.root.join(Format::Unit.path()))?;
    let (vips, removable) = (boot_files::vips_in(&unit), boot_files::removable_in(&unit));
    let is_replaced = !matches!(args.format, Format::Unit | Format::Sysctl)
        && vips.iter().all(|vip| removable.contains(&vip.addr));
    Ok(if is_replaced { vips } else { Vec::new() })
}

/// Writes the files, and then removes the unit if they replace it.
fn install(args: &Args, files: &[File], replaces_unit: bool, out: &mut Output) -> Result<()> {
    // Check all files before writing the first, so that a conflict changes nothing.
    files.iter().try_for_each(|file| is_generated(&args.root.join(file.path)).map(|_| ()))?;
    reject_second_format(args, replaces_unit)?;
    for file in files {
        write(&args.root, file, out)?;
    }
    if replaces_unit {
        if let Some(link) = unpersist::enabled_link(&args.root) {
            unpersist::remove(&link, out)?;
        }
        unpersist::remove(&args.root.join(Format::Unit.path()), out)?;
    }
    Ok(())
}

/// Warns about anything that keeps the files of `format` from taking effect. Returns false if nothing reads them at boot.
pub(super) fn warn_of_boot_problems(root: &Path, format: Format, out: &Output) -> bool {
    if !matches!(format, Format::Unit | Format::Ifupdown) {
        for why in next_boot::overriding_lines(&boot_config::read_config(root)) {
            out.notice(why);
        }
    }
    let Some(why) = inactive_service_warning(root, format) else { return true };
    out.notice(format_args!("{why}; otherwise the VIPs are lost at the next boot"));
    false
}

/// Returns the VIPs that get scope host: those of the `existing` file, with `--scope` applied to the `requested` ones.
/// Without that option, a VIP that is new to this host's unit keeps the scope that it has.
fn host_scoped(
    args: &Args,
    host: &HostState,
    requested: &[Vip],
    existing: &str,
) -> Result<BTreeSet<IpAddr>, UsageError> {
    let persisted = boot_files::host_scoped_in(existing);
    let ipv4: BTreeSet<_> = requested.iter().map(|vip| vip.addr).filter(IpAddr::is_ipv4).collect();
    match args.scope {
        None if args.format == Format::Unit && args.root == Path::new("/") => {
            let listed = boot_files::vips_in(existing);
            let new = ipv4.into_iter().filter(|addr| listed.iter().all(|vip| vip.addr != *addr));
            Ok(new
                .filter(|addr| host.addresses_of(*addr).any(|held| held.host_scope))
                .chain(persisted)
                .collect())
        }
        None => Ok(persisted),
        Some(Scope::Global) => Ok(&persisted - &ipv4),
        Some(Scope::Host) if args.format != Format::Unit => {
            Err(UsageError("--scope host needs --format unit".to_owned()))
        }
        Some(Scope::Host) if ipv4.is_empty() => {
            Err(UsageError("IPv6 addresses have no scope host; leave --scope out".to_owned()))
        }
        Some(Scope::Host) => Ok(&persisted | &ipv4),
    }
}

/// Warns about each VIP whose scope on this host differs from the persisted one.
fn warn_of_scope_changes(host: &HostState, vips: &[Vip], host_scoped: &BTreeSet<IpAddr>, out: &Output) {
    for vip in vips {
        let Some(held) = host.addresses_of(vip.addr).find(|held| host.is_vip(held)) else { continue };
        match (held.host_scope, host_scoped.contains(&vip.addr)) {
            (true, false) => out.notice(format_args!(
                "{vip}: it has scope host now, but not after the next boot; --scope host with --format unit keeps it"
            )),
            (false, true) => out.notice(format_args!(
                "{vip}: it has scope global now, and the unit cannot start while it does; nothing else may add it at boot"
            )),
            _ => {}
        }
    }
}

pub(super) fn write(root: &Path, file: &File, out: &mut Output) -> Result<()> {
    let path = root.join(file.path);
    let directory = path.parent().map_or(Ok(()), file::create_dirs);
    directory
        .and_then(|()| replace_file(&path, file.text.as_bytes(), file.mode))
        .with_context(|| format!("{}: cannot be written", path.display()))?;
    Ok(out.done(format_args!("written: {}", path.display()))?)
}

/// Removes a file that is now left out, if an earlier run has written it.
fn remove_leftover(path: &Path, out: &mut Output) -> Result<()> {
    if is_generated(path).unwrap_or(false) {
        file::remove(path).with_context(|| format!("{}: cannot be removed", path.display()))?;
        out.done(format_args!("removed: {}", path.display()))?;
    }
    Ok(())
}

/// Returns the VIP for an address on the command line.
fn named_vip(host: &HostState, addr: IpAddr, args: &Args) -> Vip {
    match args.format {
        // This format holds no address, so the VIP's device does not matter.
        Format::Sysctl => vip_constructor(args.tunnel)(addr),
        _ => vip_as_held(host, addr, args.tunnel),
    }
}

/// Enables the unit by creating the symlink directly, because `systemctl` cannot run in an image.
pub(super) fn enable(root: &Path, out: &mut Output) -> Result<()> {
    let link = root.join(boot_files::UNIT_SYMLINK);
    let result = link.parent().map_or(Ok(()), file::create_dirs);
    match result.and_then(|()| file::symlink(Path::new("/").join(Format::Unit.path()), &link)) {
        Err(e) if e.kind() == ErrorKind::AlreadyExists => Ok(()),
        result => {
            result.with_context(|| {
                format!("{}: cannot create the symlink, so the unit is not enabled", link.display())
            })?;
            Ok(out.done(format_args!("enabled: {}", link.display()))?)
        }
    }
}

/// Returns a warning with a remedy if nothing will read the files of `format` at boot.
fn inactive_service_warning(root: &Path, format: Format) -> Option<String> {
    let unit = boot_files::reader(format)?;
    // Do not follow the symlink: in an image, its target is relative to another root.
    if root.join(boot_files::UNIT_SYMLINK).with_file_name(unit).symlink_metadata().is_err() {
        return Some(format!("{unit} reads these files, but is not enabled here: systemctl enable {unit}"));
    }
    if format == Format::NetworkManager && root == Path::new("/") {
        let version = Command::new("NetworkManager").arg("--version").stdin(Stdio::null()).output().ok()?;
        return boot_files::outdated_network_manager(&String::from_utf8_lossy(&version.stdout));
    }
    let interfaces = root.join("etc/network/interfaces");
    let sources_directory =
        || boot_files::sources_interfaces_d(&config::text(&interfaces).unwrap_or_default());
    (format == Format::Ifupdown && !sources_directory())
        .then(|| format!("{}: add the line 'source /etc/network/interfaces.d/*'", interfaces.display()))
}

/// Generates the files of `format`. Paths are made absolute, because the unit runs in another working directory.
fn files(
    dir: &Path,
    format: Format,
    vips: &[Vip],
    host_scoped: &BTreeSet<IpAddr>,
    existing: &str,
    sync_mode: Option<SyncMode>,
) -> Result<(Vec<File>, String)> {
    let (file, dir) = (executable()?, custom_state_dir(dir)?);
    Ok(boot_files::files(
        format,
        vips,
        Program {
            file: &file,
            state_dir: dir.as_deref(),
            host_scoped,
            removable: &boot_files::removable_in(existing),
        },
        sync_mode,
    )?)
}

pub(super) fn executable() -> Result<PathBuf> {
    std::env::current_exe().context("cannot determine the path of rs-prep")
}

/// Returns the absolute path of the state directory, unless it is the default.
pub(super) fn custom_state_dir(dir: &Path) -> Result<Option<PathBuf>> {
    let dir = std::path::absolute(dir).with_context(|| dir.display().to_string())?;
    Ok(Some(dir).filter(|dir| dir != Path::new(state_file::DEFAULT_DIR)))
}

/// Returns the contents of a file written by rs-prep, or an empty string if there is no such file.
pub(super) fn read_generated_file(path: &Path) -> Result<String> {
    if !is_generated(path).unwrap_or(false) {
        return Ok(String::new());
    }
    config::text(path).with_context(|| path.display().to_string())
}

/// Rejects a second format, because a forgotten file in the first would bring back VIPs that were removed.
fn reject_second_format(args: &Args, replaces_unit: bool) -> Result<()> {
    let (_settings, addresses) = PATHS.split_last().unwrap_or((&"", &[]));
    let others = addresses.iter().filter(|path| ![MODULES, TUNNEL_SYSCTL, args.format.path()].contains(path));
    let others = others.filter(|path| !(replaces_unit && **path == Format::Unit.path()));
    let mut others =
        others.map(|path| args.root.join(path)).filter(|path| is_generated(path).unwrap_or(false));
    match others.next().filter(|_| args.format != Format::Sysctl) {
        Some(other) => bail!(
            "{}: already persists VIPs in another format; run rs-prep unpersist first (this host keeps its VIPs \
             meanwhile), then persist all of them in the new format",
            other.display()
        ),
        None => Ok(()),
    }
}

/// Returns true if rs-prep wrote the file and false if it does not exist. Any other file is an error.
pub(super) fn is_generated(path: &Path) -> Result<bool> {
    match config::text(path) {
        Ok(text) if text.starts_with(FILE_HEADER) => Ok(true),
        Ok(_) => bail!("{}: the file already exists and was not written by rs-prep", path.display()),
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(false),
        Err(e) => Err(e).with_context(|| path.display().to_string()),
    }
}
