//! With `--rules`: applies the configurations that [`Rules`] returns to the monitor and the kernel.

use lvs_core::conf::Parsed;
use lvs_core::ipvs::plan::Op;
use lvs_core::ipvs::table::Table;
use lvs_core::sys::clock;
use lvs_core::time::Time;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;
use lvs_protocol::running_table::Access;

use crate::daemon::Daemon;
use crate::daemon::reload::{ReloadInput, prepare};
use crate::log_lines::{LogLines, log_all};
use crate::rules::{HostServices, Rules, RulesReload};
use crate::table::KernelTable;
use crate::table::backup_only::host_allows_dual_role;

impl Daemon {
    /// Applies the edits that ipvsctl has stored, or tries again soon if another one is in progress.
    pub(in crate::daemon) fn apply_stored_edits(&mut self, now: Time) {
        let Some(rules) = &mut self.rules else { return };
        if let Ok(access) = rules.try_lock(now) {
            self.apply_stored_edits_with(&access, now);
        }
    }

    fn apply_stored_edits_with(&mut self, access: &Access, now: Time) {
        let (Some(rules), Some(kernel)) = (&mut self.rules, &self.table) else { return };
        let services_of_others = || kernel.owner.services_of_others();
        if let Some(parsed) = rules.take_stored_edits(access, kernel.interval, services_of_others, now) {
            self.reread_table(now);
            self.apply_edited_table(parsed, now);
        }
    }

    /// Reads the kernel's table after ipvsctl has changed it. The pending changes come first, because they were decided
    /// without those edits.
    fn reread_table(&mut self, now: Time) {
        self.apply_changes(now);
        if let Some(kernel) = &mut self.table {
            kernel.reread(now);
        }
    }

    /// Runs a resync, unless ipvsctl is changing the kernel's table.
    pub(in crate::daemon) fn resync_under_lock(&mut self, now: Time) {
        let (Some(rules), Some(kernel)) = (&mut self.rules, &mut self.table) else { return };
        let access = match rules.try_lock(now) {
            Ok(access) => access,
            Err(retry) => {
                kernel.next_resync = retry;
                return;
            }
        };
        self.apply_stored_edits_with(&access, now);
        // The table may have been saved through a pipe.
        if self.rules.as_ref().is_some_and(|rules| rules.running().has_unsaved_edits()) {
            self.start_file_comparison(now);
        }
        self.adopt_edits_before_write(Some(&access), now);
        self.apply_changes(now);
        self.resync(now);
        let Some(rules) = &mut self.rules else { return };
        rules.publish_withheld(&self.monitor, now);
        if let Some(parsed) = rules.finish_resync(&access, now) {
            self.apply_edited_table(parsed, now);
        }
    }

    /// Responds to ipvsctl, which is about to edit the table or has just done so.
    pub(in crate::daemon) fn sync_rules(&mut self, now: Time) {
        self.adopt_outside_edits_now(now);

        // A borrowed sysctl would move the sticky clients of a server that has just got weight 0.
        if let Some(kernel) =
            self.table.as_mut().filter(|_| IpvsSysctl::ExpireQuiescentTemplate.is_temporary())
        {
            kernel.writer().sysctls.request_update(now);
        }
    }

    /// Adopts the edits of other programs without waiting for the next resync, unless those of ipvsctl are still to be applied.
    pub(in crate::daemon) fn adopt_outside_edits_now(&mut self, now: Time) {
        if !self.rules.as_ref().is_some_and(Rules::accepts_outside_edits) {
            return;
        }
        if let Some(kernel) = &mut self.table {
            kernel.require_full_read();
        }
        self.resync_under_lock(now);
        if self.table.as_ref().is_some_and(KernelTable::is_decision_deferred)
            && !host_allows_dual_role(self.config())
        {
            self.resync_under_lock(now);
        }
    }

    /// Adopts the edits of other programs in the services that are about to be written. The write could overwrite them,
    /// and no resync would then see them. `access` is the lock, if the caller holds it.
    pub(in crate::daemon) fn adopt_edits_before_write(&mut self, access: Option<&Access>, now: Time) {
        let (Some(rules), Some(kernel)) = (&mut self.rules, &mut self.table) else { return };
        if self.monitor.changing_keys().next().is_none() || !rules.accepts_outside_edits() {
            return;
        }
        let edits = kernel.outside_edits(self.monitor.changing_keys());
        if edits.is_empty() {
            return;
        }

        // If ipvsctl holds the lock, the edits may be its own.
        let own_access = if access.is_none() { rules.try_lock(now).ok() } else { None };
        let Some(access) = access.or(own_access.as_ref()) else { return };

        let may_be_handover = host_allows_dual_role(self.monitor.config());
        rules.adopt_outside_edits(&edits, kernel.contents(), may_be_handover);
        let Some(parsed) = rules.finish_resync(access, now) else { return };

        // Reading any other service would hide the edits in it, and the next write would undo them.
        self.apply_changes(now);
        if let Some(kernel) = &mut self.table {
            kernel.reread_services(edits.iter().filter_map(Op::service).copied().collect());
        }
        self.apply_edited_table(parsed, now);
    }

    /// Enters the edits that a resync found into the running table. Returns `want` with them, so that they are not reverted.
    pub(in crate::daemon) fn adopt_into_rules(&mut self, edits: &[Op], want: &Table) -> Option<Table> {
        let may_be_handover = host_allows_dual_role(self.config());
        self.rules.as_mut()?.adopt_outside_edits(edits, want, may_be_handover)
    }

    /// Reloads the rules file, and returns messages for the admin. After an error, the running table is unchanged.
    pub(in crate::daemon) fn reload_rules(
        &mut self,
        mut reload: RulesReload,
        input: ReloadInput,
        now: Time,
    ) -> anyhow::Result<LogLines> {
        self.apply_stored_edits_with(reload.access(), now);
        let (Some(rules), Some(kernel)) = (&mut self.rules, &self.table) else { return Ok(Vec::new()) };
        let claim = |table: Table| Ok(kernel.owner.change(table.services.into_keys().collect())?);
        let host = HostServices {
            in_kernel: kernel.keys().collect(),
            of_other_daemons: kernel.owner.services_of_others(),
        };
        let (parsed, notes) = rules.reload(&mut reload, &host, claim)?;
        log_all(&notes);
        self.reread_table(now);
        self.apply_running_table(parsed, Some(input), now)?;
        Ok(notes)
    }

    fn apply_edited_table(&mut self, parsed: Parsed, now: Time) {
        if let Err(why) = self.apply_running_table(parsed, None, now) {
            log::error!("the edited table cannot be applied: {why}");
        }
        if let Some(rules) = &mut self.rules {
            rules.record_apply_time(clock::now() - now);
        }
    }

    fn apply_running_table(
        &mut self,
        mut parsed: Parsed,
        input: Option<ReloadInput>,
        now: Time,
    ) -> anyhow::Result<()> {
        let args = input.as_ref().and_then(ReloadInput::new_args).unwrap_or(&self.args).clone();
        args.adjust(&mut parsed)?;
        self.apply_reload(prepare(&args, self.monitor.current(), parsed, input), now)
    }
}
