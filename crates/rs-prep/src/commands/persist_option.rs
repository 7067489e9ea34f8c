//! Reads the boot files for `up` and `down`, and applies [`crate::plan::boot_changes`].

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use lvs_core::sys::file;
use nix::fcntl::{AT_FDCWD, AtFlags};
use nix::unistd::{AccessFlags, faccessat};

use super::{persist, unpersist};
use crate::cluster::vip::Vip;
use crate::error::UsageError;
use crate::host::HostState;
use crate::output::Output;
use crate::plan::boot_changes::{self, Change, Installed};
use crate::plan::boot_files::{self, Format, PATHS, UNIT_SYMLINK};
use crate::plan::up_validation::UpOptions;

const ROOT: &str = "/";

/// The beginning of the error when `--persist` cannot do its part.
pub(super) const REFUSED: &str = "nothing was changed, because --persist cannot be carried out";

/// Why the boot files are not changed without `--persist`.
#[derive(Debug, thiserror::Error)]
enum Obstacle {
    #[error("/{0} has been edited, and writing it again would lose that; --persist does so anyway")]
    Edited(&'static str),
    #[error("rs-prep.service is disabled, and has other VIPs; --persist enables it")]
    Disabled,
}

/// The boot files of this host, as they were before the command.
pub(super) struct BootFiles {
    installed: Installed,
    format: Format,
    executable: PathBuf,
}

impl BootFiles {
    /// Reads the files that rs-prep has written. Fails if they are of several formats.
    pub(super) fn read() -> Result<Self> {
        let root = Path::new(ROOT);
        let mut installed =
            Installed { is_enabled: unpersist::enabled_link(root).is_some(), ..Installed::default() };
        for path in PATHS {
            let text = persist::read_generated_file(&root.join(path))?;
            if !text.is_empty() {
                installed.files.insert(path, text);
            }
        }
        Ok(Self { format: installed.format()?, installed, executable: persist::executable()? })
    }

    /// Like [`Self::read`], but fails if the list of VIPs has been edited, and keeps the executable of an existing unit.
    pub(super) fn read_unedited() -> Result<Self> {
        let mut boot = Self::read()?;
        if boot.installed.is_edited(boot.format) {
            return Err(Obstacle::Edited(boot.format.path()).into());
        }
        let persisted = boot_files::executable_in(boot.installed.text(boot.format));
        boot.executable = persisted.filter(|file| file.exists()).unwrap_or(boot.executable);
        Ok(boot)
    }

    /// Fails if adding `vips` would enable a unit that also has other VIPs.
    pub(super) fn ensure_no_other_vip_is_enabled(&self, vips: &[Vip]) -> Result<()> {
        let has_others = self.vips().iter().any(|listed| vips.iter().all(|vip| vip.addr != listed.addr));
        if self.format == Format::Unit && !self.installed.is_enabled && has_others {
            return Err(Obstacle::Disabled.into());
        }
        Ok(())
    }

    /// Returns the VIPs that a plain `down` may remove.
    pub(super) fn removable_vips(&self) -> Vec<Vip> {
        let removable = boot_files::removable_in(self.installed.text(self.format));
        self.vips().into_iter().filter(|vip| removable.contains(&vip.addr)).collect()
    }

    /// Returns the persisted VIPs.
    pub(super) fn vips(&self) -> Vec<Vip> {
        boot_files::vips_in(self.installed.text(self.format))
    }

    /// Returns the changes that add `vips`. `dir` is the `--state-dir`.
    pub(super) fn add(
        &self,
        dir: &Path,
        host: &HostState,
        vips: &[Vip],
        options: &UpOptions,
    ) -> Result<Vec<Change>> {
        ensure_storable(options)?;
        let dir = persist::custom_state_dir(dir)?;
        let changes =
            boot_changes::add(&self.installed, host, vips, options, &self.executable, dir.as_deref())?;
        for change in &changes {
            if let Change::Write(file) = change {
                persist::is_generated(&Path::new(ROOT).join(file.path))?;
            }
        }
        Ok(changes)
    }

    /// Returns the changes that remove `vips`.
    pub(super) fn remove(&self, host: &HostState, vips: &[Vip]) -> Result<Vec<Change>> {
        boot_changes::remove(&self.installed, host, vips, &self.executable)
    }

    /// Reports that `vips` are persisted, or what prevents that at the next boot.
    pub(super) fn report_added(&self, vips: &[Vip], changes: &[Change], out: &mut Output) -> Result<()> {
        let state = if changes.is_empty() { "was persisted" } else { "persisted" };
        for vip in vips {
            out.done(format_args!("{vip}: {state} in /{}", self.format.path()))?;
        }
        persist::warn_of_boot_problems(Path::new(ROOT), self.format, out);
        Ok(())
    }
}

/// Rejects the options that no boot file can store.
pub(super) fn ensure_storable(options: &UpOptions) -> Result<(), UsageError> {
    let option = match options {
        UpOptions { route: false, .. } => "--no-route",
        UpOptions { label: Some(_), .. } => "--label",
        _ => return Ok(()),
    };
    Err(UsageError(format!("the boot files cannot store {option}")))
}

/// Fails if a change would replace a file of sysctl.d that rs-prep has not written, or in which a setting was added or changed.
pub(super) fn ensure_no_setting_is_lost(changes: &[Change]) -> Result<()> {
    let settings = |text: &str| -> BTreeSet<String> {
        let lines = text.lines().filter(|line| !line.starts_with('#') && line.contains('='));
        // rs-prep changes this one itself, with the host's sync daemons.
        let lines = lines.map(|line| line.split_once("backup_only").map_or(line, |(prefix, _)| prefix));
        lines.map(|line| line.split_whitespace().collect()).collect()
    };
    for change in changes {
        let Change::Write(file) = change else { continue };
        let path = Path::new(ROOT).join(file.path);
        let is_replaced = persist::is_generated(&path)? && file.path == Format::Sysctl.path();
        if is_replaced && !settings(&persist::read_generated_file(&path)?).is_subset(&settings(&file.text)) {
            return Err(Obstacle::Edited(file.path).into());
        }
    }
    Ok(())
}

/// Fails if a directory that the changes need is read-only for this process.
pub(super) fn ensure_writable(changes: &[Change]) -> Result<()> {
    for change in changes {
        let path = Path::new(ROOT).join(change.path());
        let Some(directory) = path.ancestors().skip(1).find(|directory| directory.exists()) else { continue };
        // Without this flag, the kernel ignores the capabilities of a user other than root.
        let access = faccessat(AT_FDCWD, directory, AccessFlags::W_OK, AtFlags::AT_EACCESS);
        access
            .map_err(std::io::Error::from)
            .with_context(|| format!("cannot {change} (it needs write access to {})", directory.display()))?;
    }
    Ok(())
}

/// Prints the changes as comments, so that the output of `--dry-run` remains a shell script.
pub(super) fn print(changes: &[Change], out: &mut Output) -> Result<()> {
    for change in changes {
        out.line(format_args!("# {change}"))?;
    }
    Ok(())
}

/// Applies the changes. It never calls systemctl, because stopping the unit would remove every VIP.
pub(super) fn apply(changes: &[Change], out: &mut Output) -> Result<()> {
    let root = Path::new(ROOT);
    for change in changes {
        match change {
            Change::Write(file) => persist::write(root, file, out)?,
            Change::Remove(UNIT_SYMLINK) => {
                let link = root.join(UNIT_SYMLINK);
                unpersist::remove(&link, out)?;
                // Like `systemctl disable`, leave no empty directory. This fails if other units are enabled.
                let _ = link.parent().map(file::remove_dir);
            }
            Change::Remove(path) => unpersist::remove(&root.join(path), out)?,
            Change::Enable => persist::enable(root, out)?,
        }
    }
    Ok(())
}
