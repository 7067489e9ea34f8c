//! Plans the changes to the boot files for `up` and `down`. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::path::Path;

use anyhow::{Result, bail};
use clap::ValueEnum;

use super::boot_files::{self, File, Format, MODULES, Program, REMOVABLE_FILE, TUNNEL_SYSCTL, UNIT_SYMLINK};
use super::up_validation::UpOptions;
use crate::cluster::role::SyncMode;
use crate::cluster::vip::{Forwarding, Vip};
use crate::host::HostState;

/// The files that the unit needs on a real server that is also a director.
fn settings_paths() -> [&'static str; 2] {
    [MODULES, Format::Sysctl.path()]
}

/// The boot files that rs-prep has written on this host.
#[derive(Clone, Debug, Default)]
pub(crate) struct Installed {
    /// The text of each file, by its path relative to the root directory.
    pub files: BTreeMap<&'static str, String>,
    /// True if the symlink that enables the unit exists.
    pub is_enabled: bool,
}

/// One change to the boot files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Write(File),
    Remove(&'static str),
    /// Creates the symlink that enables the unit.
    Enable,
}

impl Change {
    /// Returns the affected path, relative to the root directory.
    pub(crate) fn path(&self) -> &'static str {
        match self {
            Self::Write(file) => file.path,
            Self::Remove(path) => path,
            Self::Enable => UNIT_SYMLINK,
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self {
            Self::Write(_) => "write",
            Self::Remove(_) => "remove",
            Self::Enable => "create the symlink",
        };
        write!(f, "{verb} /{}", self.path())
    }
}

impl Installed {
    /// Returns the format that holds the VIPs, or [`Format::Unit`] if there is none yet.
    ///
    /// # Errors
    /// Fails if several formats are in use.
    pub(crate) fn format(&self) -> Result<Format> {
        let mut used = Format::value_variants().to_vec();
        used.retain(|format| *format != Format::Sysctl && self.files.contains_key(format.path()));
        match used[..] {
            [] => Ok(Format::Unit),
            [format] => Ok(format),
            [one, other, ..] => bail!(
                "/{} and /{} both persist VIPs; run rs-prep unpersist (this host keeps its VIPs meanwhile), then rs-prep up \
                 --persist for those that should stay",
                one.path(),
                other.path()
            ),
        }
    }

    /// Returns the text of the format's main file, which is empty if the file does not exist.
    pub(crate) fn text(&self, format: Format) -> &str {
        self.files.get(format.path()).map_or("", String::as_str)
    }

    /// Returns true if the format's main file has anything that writing it again would lose.
    pub(crate) fn is_edited(&self, format: Format) -> bool {
        let text = self.text(format);
        let executable = boot_files::executable_in(text).unwrap_or_default();
        let Ok(files) = regenerate(format, text, &boot_files::vips_in(text), &executable) else {
            return true;
        };
        // `persist` lists the VIPs in the order of its arguments, which is not read back.
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<BTreeSet<_>>();
        !text.is_empty() && files.last().is_none_or(|file| words(&file.text) != words(text))
    }

    /// Returns true if `up` has created this file of settings.
    fn is_removable(&self, path: &str) -> bool {
        self.files.get(path).is_some_and(|text| text.contains(REMOVABLE_FILE))
    }

    fn has(&self, file: &File) -> bool {
        self.files.get(file.path) == Some(&file.text)
    }
}

/// Returns the changes that add `vips` to the boot files, each with the scope that it has after `up`. `state_dir`
/// replaces that of an existing unit.
///
/// # Errors
/// Fails if the format in use cannot store a VIP.
pub(crate) fn add(
    installed: &Installed,
    host: &HostState,
    vips: &[Vip],
    options: &UpOptions,
    executable: &Path,
    state_dir: Option<&Path>,
) -> Result<Vec<Change>> {
    let format = installed.format()?;
    let text = installed.text(format);

    let mut host_scoped = boot_files::host_scoped_in(text);
    for vip in vips {
        if has_host_scope(host, *vip, options) {
            host_scoped.insert(vip.addr);
        } else {
            host_scoped.remove(&vip.addr);
        }
        check_format(format, *vip, &host_scoped)?;
    }

    let listed = boot_files::vips_in(text);
    let mut removable = boot_files::removable_in(text);
    removable
        .extend(vips.iter().map(|vip| vip.addr).filter(|addr| listed.iter().all(|vip| vip.addr != *addr)));

    let mut all = boot_files::merge(&listed, vips);
    // The unit is read back in this order, so a second run generates the same text.
    all.sort_by_key(|vip| (vip.forwarding, host_scoped.contains(&vip.addr), vip.addr.is_ipv6()));
    let current_mode = host.has_own_backup_only().then_some(SyncMode::AsBackup);
    let sync_mode =
        options.sync_mode.or(current_mode).or(boot_files::sync_mode_in(installed.text(Format::Sysctl)));

    let persisted_dir = boot_files::state_dir_in(text);
    let state_dir = state_dir.or(persisted_dir.as_deref());
    let program = Program { file: executable, state_dir, host_scoped: &host_scoped, removable: &removable };
    let (mut files, _) = boot_files::files(format, &all, program, sync_mode)?;
    if all.iter().any(|vip| host.tunnel_needs_rp_filter_off(vip.addr)) {
        files.retain(|file| file.path != TUNNEL_SYSCTL);
    }
    for file in
        files.iter_mut().filter(|file| format == Format::Unit && settings_paths().contains(&file.path))
    {
        if !installed.files.contains_key(file.path) || installed.is_removable(file.path) {
            file.add_comment(REMOVABLE_FILE);
        }
    }

    let cleanup = tunnel_cleanup(installed, &files);
    let mut changes: Vec<_> =
        files.into_iter().filter(|file| !installed.has(file)).map(Change::Write).collect();
    changes.extend(cleanup);
    if format == Format::Unit && !installed.is_enabled {
        changes.push(Change::Enable);
    }
    Ok(changes)
}

/// Returns the changes that take `vips` out of the boot files. Files of settings stay unless `up` has created them and
/// `host` has no other VIP, because something else may add one that needs them.
///
/// # Errors
/// Fails if several formats are in use.
pub(crate) fn remove(
    installed: &Installed,
    host: &HostState,
    vips: &[Vip],
    executable: &Path,
) -> Result<Vec<Change>> {
    let format = installed.format()?;
    let text = installed.text(format);
    let (retired, kept): (Vec<_>, Vec<_>) = boot_files::vips_in(text)
        .into_iter()
        .partition(|vip| vips.iter().any(|other| other.addr == vip.addr));
    if retired.is_empty() {
        return Ok(Vec::new());
    }
    let files = regenerate(format, text, &kept, executable)?;
    let cleanup = tunnel_cleanup(installed, &files);
    let mut changes = Vec::new();
    if kept.is_empty() {
        // Remove the symlink before the unit: a dangling one makes later systemctl calls fail.
        if format == Format::Unit && installed.is_enabled {
            changes.push(Change::Remove(UNIT_SYMLINK));
        }
        changes.push(Change::Remove(format.path()));
        if host.non_arp_vips().all(|held| retired.iter().any(|vip| vip.addr == held.prefix.addr)) {
            let created = settings_paths().into_iter().filter(|path| installed.is_removable(path));
            changes.extend(created.map(Change::Remove));
        }
    } else {
        changes.extend(files.into_iter().filter(|file| file.path == format.path()).map(Change::Write));
    }
    changes.extend(cleanup);
    Ok(changes)
}

/// Returns the files for the `kept` VIPs, with the options that they have in `text`. The format's main file is the last.
fn regenerate(format: Format, text: &str, kept: &[Vip], executable: &Path) -> Result<Vec<File>> {
    let (host_scoped, state_dir) = (boot_files::host_scoped_in(text), boot_files::state_dir_in(text));
    let mut removable = boot_files::removable_in(text);
    removable.retain(|addr| kept.iter().any(|vip| vip.addr == *addr));
    let program = Program {
        file: executable,
        state_dir: state_dir.as_deref(),
        host_scoped: &host_scoped,
        removable: &removable,
    };
    Ok(boot_files::files(format, kept, program, None)?.0)
}

/// Returns true if `vip` has scope host, or will get it from `up`.
fn has_host_scope(host: &HostState, vip: Vip, options: &UpOptions) -> bool {
    let scope = match host.addresses_of(vip.addr).find(|held| host.is_vip(held)) {
        Some(held) => held.host_scope,
        None => options.host_scope.unwrap_or(options.host_scoped.contains(&vip.addr)),
    };
    scope && vip.addr.is_ipv4()
}

/// Rejects a VIP that only the unit can store, if another format is in use.
fn check_format(format: Format, vip: Vip, host_scoped: &BTreeSet<IpAddr>) -> Result<()> {
    let is_tunnel = vip.forwarding == Forwarding::Tunnel;
    if format == Format::Unit || !is_tunnel && !host_scoped.contains(&vip.addr) {
        return Ok(());
    }
    let (what, alternative) =
        if is_tunnel { ("a tunnel", "") } else { ("scope host", "use scope global, or ") };
    bail!(
        "{vip}: this host persists its VIPs in /{}, which cannot store {what}; {alternative}change to the unit: rs-prep \
         unpersist (this host keeps its VIPs meanwhile), then rs-prep up --persist for each VIP",
        format.path()
    )
}

/// Removes the unit's file for tunl0 if it is not among the `wanted` files.
fn tunnel_cleanup(installed: &Installed, wanted: &[File]) -> Option<Change> {
    let is_wanted = wanted.iter().any(|file| file.path == TUNNEL_SYSCTL);
    (installed.files.contains_key(TUNNEL_SYSCTL) && !is_wanted).then_some(Change::Remove(TUNNEL_SYSCTL))
}

#[cfg(test)]
mod tests;
