//! The `--persist` option of `up` and `down`: reads the boot files and applies [`crate::plan::boot_changes`].

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use nix::fcntl::{AT_FDCWD, AtFlags};
use nix::unistd::{AccessFlags, faccessat};

use super::{persist, unpersist};
use crate::cluster::vip::Vip;
use crate::host::HostState;
use crate::output::Output;
use crate::plan::boot_changes::{self, Change, Installed};
use crate::plan::boot_files::{self, Format, PATHS};
use crate::plan::up_validation::UpOptions;

const ROOT: &str = "/";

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
        let dir = persist::custom_state_dir(dir)?;
        let changes =
            boot_changes::add(&self.installed, host, vips, options, &self.executable, dir.as_deref())?;
        for change in &changes {
            if let Change::Write(file) = change {
                persist::is_generated(&Path::new(ROOT).join(file.path))
                    .context("nothing was changed; move this file away, or leave out --persist")?;
            }
        }
        Ok(changes)
    }

    /// Returns the changes that remove `vips`.
    pub(super) fn remove(&self, vips: &[Vip]) -> Result<Vec<Change>> {
        boot_changes::remove(&self.installed, vips, &self.executable)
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

/// Fails if a directory that the changes need is read-only for this process.
pub(super) fn ensure_writable(changes: &[Change]) -> Result<()> {
    for change in changes {
        let path = Path::new(ROOT).join(change.path());
        let Some(directory) = path.ancestors().skip(1).find(|directory| directory.exists()) else { continue };
        // Without this flag, the kernel ignores the capabilities of a user other than root.
        let access = faccessat(AT_FDCWD, directory, AccessFlags::W_OK, AtFlags::AT_EACCESS);
        access.map_err(std::io::Error::from).with_context(|| {
            format!(
                "nothing was changed: cannot {change} (it needs write access to {}; or leave out --persist)",
                directory.display()
            )
        })?;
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
            Change::Remove(path) => unpersist::remove(&root.join(path), out)?,
            Change::Enable => persist::enable(root, out)?,
        }
    }
    Ok(())
}
