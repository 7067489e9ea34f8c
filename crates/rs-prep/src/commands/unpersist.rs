//! The `unpersist` subcommand: removes the boot files that `persist` wrote.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use lvs_core::sys::file;

use crate::commands::persist::is_generated;
use crate::error::SUCCESS;
use crate::output::Output;
use crate::plan::boot_files::{self, Format, PATHS};

/// The options of `unpersist`.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Remove the files below this root directory, for example in an image
    #[arg(long, value_name = "DIR", default_value = "/")]
    pub root: PathBuf,
}

/// Removes every file that `persist` wrote, addresses before ARP settings.
///
/// # Errors
/// Fails if a file cannot be removed. The other address files are still removed, but the ARP settings are kept so that
/// a remaining VIP does not leak.
pub(crate) fn unpersist(args: &Args, out: &mut Output) -> Result<u8> {
    let (settings, addresses) = PATHS.split_last().context("no files")?;
    // Remove the symlink before the unit: a dangling one makes later systemctl calls fail.
    let link = enabled_link(&args.root).map_or(Ok(()), |link| remove(&link, out));
    let must_keep = |path: &&&str| link.is_err() && **path == Format::Unit.path();
    let paths: Vec<_> =
        addresses.iter().filter(|path| !must_keep(path)).map(|path| args.root.join(path)).collect();
    let mut failed: Vec<_> = link.err().into_iter().collect();
    failed.extend(paths.iter().filter_map(|path| remove_generated(path, out).err()));
    let settings = args.root.join(settings);
    match failed.is_empty() {
        true => failed.extend(remove_generated(&settings, out).err()),
        false if is_generated(&settings).unwrap_or(false) => {
            out.notice(format_args!(
                "{}: kept, because the VIPs in the remaining files need these ARP settings",
                settings.display()
            ));
        }
        false => {}
    }
    let last = failed.pop();
    failed.iter().for_each(|error| out.notice(format_args!("{error:#}")));
    last.map_or(Ok(SUCCESS), Err)
}

/// Removes a file if rs-prep wrote it.
fn remove_generated(path: &Path, out: &mut Output) -> Result<()> {
    match is_generated(path) {
        Ok(true) => remove(path, out)?,
        Ok(false) => {}
        Err(other) => out.notice(format_args!("{other:#}; left alone")),
    }
    Ok(())
}

pub(super) fn remove(path: &Path, out: &mut Output) -> Result<()> {
    file::remove(path).with_context(|| format!("{}: cannot be removed", path.display()))?;
    Ok(out.done(format_args!("removed: {}", path.display()))?)
}

/// Returns the symlink that enables the rs-prep unit, even if the unit file is missing.
pub(super) fn enabled_link(root: &Path) -> Option<PathBuf> {
    let (link, unit) = (root.join(boot_files::UNIT_SYMLINK), Format::Unit.path());
    let target = fs::read_link(&link).ok()?;
    let points_to_unit = target == Path::new("/").join(unit) || target == Path::new("../rs-prep.service");
    (points_to_unit && is_generated(&root.join(unit)).is_ok()).then_some(link)
}
