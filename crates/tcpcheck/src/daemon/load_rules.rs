//! With `--rules`: combines the rules file and the running table at a start or reload.

use std::time::Duration;

use anyhow::ensure;
use log::Level;
use lvs_core::conf::model::Target;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Parsed, Severity};
use lvs_core::ipvs::plan::{Op, Timeouts};
use lvs_core::ipvs::table::ServiceKey;
use lvs_core::runtime::loaded_config::LoadedConfig;
use lvs_core::sys::lock::Lock;
use lvs_core::table_file::TableFile;
use lvs_core::text::pluralize;
use lvs_core::time::Time;
use lvs_protocol::running_table::{RunningTable, SharedFile};

use super::Daemon;
use super::args::WatchArgs;
use super::reload::prepare;
use crate::error::UsageError;
use crate::log_lines::{LogLines, log_all, shortened};
use crate::rules::merge::{edits_missing_from, merge, undo_clear};
use crate::rules::store::{LOCK_TIMEOUT, Store, read_file};
use crate::rules::withheld::WithheldFile;

/// The state of a daemon with `--rules`.
pub(super) struct Rules {
    pub store: Store,
    pub withheld: WithheldFile,
    /// The connection timeouts of a JSON file.
    timeouts: Option<Timeouts>,
    /// Keeps ipvsctl out until the start has written the kernel's table.
    start_lock: Option<Lock>,
    /// When to apply the edits that ipvsctl has announced.
    pub edits_due: Option<Time>,
    /// How long it took to apply the previous edits.
    pub apply_time: Duration,
    /// When to undo a `-C` that nothing has followed.
    pub restore_due: Option<Time>,
    /// The services that the start skipped because of bad rules, until the kernel has them or the file is reloaded.
    pub skipped_services: Vec<ServiceKey>,
}

impl Rules {
    /// Returns the state and configuration to start with, and messages for the log. It stores nothing yet.
    pub(super) fn start(args: &WatchArgs) -> anyhow::Result<(Self, Parsed, LogLines)> {
        let file = read_file(&args.config);
        let mut store = Store::claim()?;
        let start_lock = SharedFile::EditLock.lock(LOCK_TIMEOUT)?;
        let mut notes = LogLines::new();
        if let Err(e) = store.refresh() {
            notes.push((Level::Error, format!("{e}; unsaved edits of the table are lost")));
        }
        let running = &mut store.running;
        undo_clear(running);
        running.file = std::path::absolute(&args.config)?.display().to_string();
        running.is_editable = args.announce.is_none() && !args.by_vip;
        let (dropped, file) = match file.and_then(|file| Ok((merge(running, &file)?, file))) {
            Ok(merged) => merged,
            Err(why) if running.rules.is_empty() => return Err(UsageError(why.to_string()).into()),
            Err(why) => {
                notes.push((Level::Error, format!("continuing with the running table: {why}")));
                Default::default()
            }
        };
        let mut rules = Self {
            store,
            withheld: WithheldFile::read(),
            timeouts: file.timeouts,
            start_lock,
            edits_due: None,
            apply_time: Duration::ZERO,
            restore_due: None,
            skipped_services: Vec::new(),
        };
        notes.extend(rules.describe_merge(&dropped));
        let parsed = rules.config(args, file).map_err(|why| UsageError(why.to_string()))?;
        for left_out in &parsed.config.left_out {
            if let Some((Target::Addr(vip), protocol)) = left_out.service {
                rules.skipped_services.push(ServiceKey::Addr { protocol, vip });
            }
        }
        Ok((rules, parsed, notes))
    }

    /// Stores the running table, and lets ipvsctl edit it.
    pub(super) fn finish_start(&mut self) {
        self.store.write();
        self.start_lock = None;
    }

    /// Returns the running table as a configuration, with the findings of `file`.
    fn config(&self, args: &WatchArgs, mut file: TableFile) -> anyhow::Result<Parsed> {
        (file.table, file.timeouts) = (self.store.running.table(), self.timeouts);
        let mut parsed = file.into_config(&args.config);
        args.adjust(&mut parsed)?;
        Ok(parsed)
    }

    fn describe_merge(&self, dropped: &[Op]) -> LogLines {
        let (running, file) = (&self.store.running, &self.store.running.file);
        let lines =
            dropped.iter().map(|op| format!("{file} has changed, so an unsaved edit is dropped: {op}"));
        let mut notes: LogLines = shortened(lines.collect()).map(|line| (Level::Warn, line)).collect();
        let kept = edits_missing_from(running, &running.saved).len();
        if kept > 0 {
            let kept = pluralize(kept, "unsaved change");
            notes.push((Level::Warn, format!("keeping {kept}; to undo: ipvsctl apply --prune {file}")));
        }
        notes
    }
}

/// Returns the configuration that a start would use, without claiming or changing the running table.
pub(super) fn preview(args: &WatchArgs) -> anyhow::Result<Parsed> {
    let (mut file, mut running) = (read_file(&args.config)?, RunningTable::read()?.unwrap_or_default());
    merge(&mut running, &file)?;
    file.table = running.table();
    let mut parsed = file.into_config(&args.config);
    args.adjust(&mut parsed)?;
    Ok(parsed)
}

/// A valid rules file that has been read for a reload.
pub(super) struct RulesReload {
    file: TableFile,
    loaded: LoadedConfig,
    _lock: Lock,
}

impl RulesReload {
    /// Reads the file and waits for a running edit. Call it outside the event loop.
    pub(super) fn read(path: &str) -> anyhow::Result<Self> {
        let loaded = LoadedConfig::read(path.as_ref(), Tool::Tcpcheck);
        let file = read_file(path)?;
        let errors = file.findings.iter().filter(|finding| finding.severity == Severity::Error);
        let errors: Vec<_> = errors.map(ToString::to_string).collect();
        ensure!(errors.is_empty(), errors.join("\n"));
        Ok(Self { file, loaded, _lock: Lock::take(&SharedFile::EditLock.path()?)? })
    }
}

impl Daemon {
    /// Reloads the rules file, and returns messages for the admin. After an error, the running table is unchanged.
    pub(super) fn reload_rules(&mut self, reload: RulesReload, now: Time) -> anyhow::Result<LogLines> {
        self.follow_edits_locked(now);
        let (Some(rules), Some(table)) = (&mut self.rules, &self.table) else { return Ok(Vec::new()) };
        let mut running = rules.store.running.clone();
        let dropped = merge(&mut running, &reload.file)?;
        table.owner.change(running.table().services.into_keys().collect())?;
        (rules.store.running, rules.timeouts, rules.restore_due) = (running, reload.file.timeouts, None);
        rules.skipped_services.clear();
        let notes = rules.describe_merge(&dropped);
        log_all(&notes);
        self.apply_running_table(reload.file, Some(reload.loaded), now)?;
        Ok(notes)
    }

    /// Stores the running table and makes it the configuration. `file` and `loaded` are those of a reload.
    pub(super) fn apply_running_table(
        &mut self,
        file: TableFile,
        loaded: Option<LoadedConfig>,
        now: Time,
    ) -> anyhow::Result<()> {
        let Some(rules) = &mut self.rules else { return Ok(()) };
        rules.store.write();
        let parsed = rules.config(&self.args, file)?;
        self.apply_reload(prepare(&self.args, self.monitor.current(), parsed, loaded), now)
    }
}
