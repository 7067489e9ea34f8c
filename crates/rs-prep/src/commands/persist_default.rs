//! What `up` and `down` do to the boot files without `--persist` or `--runtime`. Unlike with `--persist`, an obstacle is only
//! reported, and never keeps the running system from changing.

use std::path::Path;

use anyhow::Result;

use super::persist_option::{self, BootFiles};
use crate::checks::next_boot;
use crate::cluster::vip::Vip;
use crate::host::HostState;
use crate::observe::boot_config;
use crate::observe::caller::{self, RuntimeOnly};
use crate::observe::persisted::Persisted;
use crate::output::Output;
use crate::plan::boot_changes::Change;
use crate::plan::boot_files;
use crate::plan::up_validation::UpOptions;

/// A plain `up`.
pub(super) struct Up<'a> {
    /// The `--state-dir`.
    pub dir: &'a Path,
    pub host: &'a HostState,
    pub options: &'a UpOptions,
    pub dry_run: bool,
}

impl Up<'_> {
    /// Persists those of `vips` that no other file adds at boot, and reports each VIP that will not last.
    pub(super) fn persist(&self, vips: &[Vip], out: &mut Output) -> Result<()> {
        let persisted = Persisted::read();
        let listing = |vip: &Vip| persisted.as_ref().filter(|persisted| persisted.has(vip.addr));
        let mut pending = Vec::new();
        for vip in vips {
            match boot_config::file_adding(vip.addr).filter(|_| listing(vip).is_none()) {
                Some(file) => {
                    out.remark(format_args!(
                        "{vip}: gets no boot file, because {file} already configures it"
                    ));
                    self.hide_at_boot(*vip, out);
                }
                None => pending.push(*vip),
            }
        }
        if pending.is_empty() {
            return Ok(());
        }

        let Err(why) = self.write(&pending, out) else { return Ok(()) };
        for vip in &pending {
            let text = match listing(vip) {
                Some(persisted) => format!("{vip}: /{} stays as it is: {why:#}", persisted.format.path()),
                None => format!("{vip}: will not last beyond a reboot: {why:#}"),
            };
            if why.is::<RuntimeOnly>() { out.remark(text) } else { out.notice(text) }
        }
        Ok(())
    }

    /// Persists the ARP settings for a VIP that another file adds, which would otherwise answer ARP after the next boot.
    fn hide_at_boot(&self, vip: Vip, out: &mut Output) {
        let boot = boot_config::read_config(Path::new("/"));
        if !vip.addr.is_ipv4() || caller::runtime_only().is_some() || next_boot::hides_vip(&boot, vip.addr) {
            return;
        }
        let files = boot_files::settings_files(self.options.sync_mode);
        let changes: Vec<_> = files.into_iter().map(Change::Write).collect();
        let result = persist_option::ensure_no_setting_is_lost(&changes).and_then(|()| {
            if self.dry_run {
                persist_option::print(&changes, out)
            } else {
                persist_option::apply(&changes, out)
            }
        });
        if let Err(why) = result {
            out.notice(format_args!("{vip}: the ARP settings will not last beyond a reboot: {why:#}"));
        }
    }

    fn write(&self, vips: &[Vip], out: &mut Output) -> Result<()> {
        caller::runtime_only().map_or(Ok(()), Err)?;
        let boot = BootFiles::read_unedited()?;
        boot.ensure_no_other_vip_is_enabled(vips)?;
        let changes = boot.add(self.dir, self.host, vips, self.options)?;
        persist_option::ensure_no_setting_is_lost(&changes)?;
        if self.dry_run {
            return persist_option::print(&changes, out);
        }
        persist_option::ensure_writable(&changes)?;
        persist_option::apply(&changes, out)?;
        boot.report_added(vips, &changes, out)
    }
}

/// Returns the changes of a plain `down`, which takes out only what `up` has persisted. `None` selects all those VIPs. If
/// the files cannot be changed, the reason is printed.
pub(super) fn removals(host: &HostState, vips: Option<&[Vip]>, dry_run: bool, out: &Output) -> Vec<Change> {
    let mut retired = BootFiles::read().map(|boot| boot.removable_vips()).unwrap_or_default();
    retired.retain(|vip| vips.is_none_or(|vips| vips.iter().any(|other| other.addr == vip.addr)));
    if retired.is_empty() {
        return Vec::new();
    }
    let plan = || -> Result<_> {
        let changes = BootFiles::read_unedited()?.remove(host, &retired)?;
        if !dry_run {
            persist_option::ensure_writable(&changes)?;
        }
        Ok(changes)
    };
    plan().unwrap_or_else(|why| {
        out.notice(format_args!("the boot files stay as they are: {why:#}"));
        Vec::new()
    })
}
