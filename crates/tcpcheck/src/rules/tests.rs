//! Plays random schedules of ipvsctl and the daemon on a fake kernel. Each side works in steps, between which the other side
//! runs as if this one were suspended, and after which it may be killed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

use lvs_core::addr::Endpoint;
use lvs_core::conf::Parsed;
use lvs_core::ipvs::plan::{Op, step};
use lvs_core::ipvs::table::{Forward, Server, ServiceKey, Table};
use lvs_core::rule::NoNames;
use lvs_core::time::Time;
use lvs_protocol::running_table::{Access, EditScope, Editor, RunningTable, Store, parse_rules, rule_text};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tempfile::TempDir;

use super::{FileComparison, HostServices, OutsideEdits, Rules, RulesReload, Settings, Trust};
use crate::checks::outcome::{Outcome, Reason};
use crate::config::options::Options;
use crate::log_lines::LogLines;
use crate::monitor::{Monitor, NextConfig, SavedState};
use crate::plan::tests::fixture::{Cycle, FakeKernel};

const RESYNC_INTERVAL: Duration = Duration::from_secs(10);
/// The server whose weight the admin changes in the file. It never fails, so that no failed server is kept as the last one.
const SERVER_OF_FILE: u8 = 9;
const FIRST_RULES: &str = "-A -t 10.0.0.100:80 -s wrr
    -a -t 10.0.0.100:80 -r 10.0.0.1:80 -g
    -a -t 10.0.0.100:80 -r 10.0.0.9:80 -g";

#[derive(Clone, Copy, Debug)]
enum Edit {
    Add(u8),
    SetWeight(u8),
    Delete(u8),
    Clear,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Begins this edit, or continues the one in progress.
    Ipvsctl(Edit),
    KillIpvsctl,
    /// Begins this task, or continues the one in progress. A stopped daemon starts.
    Daemon(Task),
    KillDaemon,
    Save,
    ChangeFile,
    FailOrRepair(u8),
}

#[derive(Clone, Copy, Debug)]
enum Task {
    TakeEdits,
    Resync,
    Reload,
    ForcedReload,
    Check,
}

fn any_step() -> impl Strategy<Value = Step> {
    let edit = prop_oneof![
        4 => (1..4u8).prop_map(Edit::Add),
        4 => (1..4u8).prop_map(Edit::SetWeight),
        3 => (1..4u8).prop_map(Edit::Delete),
        1 => Just(Edit::Clear),
    ];
    let task = proptest::sample::select(vec![
        Task::TakeEdits,
        Task::Resync,
        Task::Reload,
        Task::ForcedReload,
        Task::Check,
    ]);
    prop_oneof![
        12 => edit.prop_map(Step::Ipvsctl),
        1 => Just(Step::KillIpvsctl),
        12 => task.prop_map(Step::Daemon),
        2 => Just(Step::KillDaemon),
        2 => Just(Step::Save),
        2 => Just(Step::ChangeFile),
        2 => (1..4u8).prop_map(Step::FailOrRepair),
    ]
}

fn service() -> ServiceKey {
    ServiceKey::tcp([10, 0, 0, 100], 80)
}

fn endpoint(server: u8) -> Endpoint {
    Endpoint::new([10, 0, 0, server], 80)
}

fn weight_in(table: &Table, server: Endpoint) -> Option<u32> {
    Some(table.services.get(&service())?.servers.get(&server)?.weight)
}

/// An ipvsctl that has the lock, or has stopped waiting for it.
struct Ipvsctl {
    editor: Editor,
    op: Op,
    has_changed_kernel: bool,
}

/// The step that the daemon does next.
enum Stage {
    Idle,
    /// Finishes a start that has read this weight of [`SERVER_OF_FILE`].
    Start(Option<u32>),
    /// Applies a reload that has read this weight.
    Reload(Box<RulesReload>, Option<u32>),
    /// Applies edits, while it still has the lock.
    Apply(Option<Box<Parsed>>, Access),
}

/// The parts of the daemon that need no kernel, connected as in `daemon/adopt.rs`.
struct Daemon {
    rules: Rules,
    monitor: Monitor,
    cycle: Cycle,
}

impl Daemon {
    fn write_kernel(&mut self, now: Time) {
        let changed = self.monitor.settle().services;
        if !changed.is_empty() {
            self.rules.publish_withheld(&self.monitor, now);
        }
        self.cycle.run(&mut self.monitor, changed, now);
    }

    fn configure(&mut self, parsed: Option<Parsed>, now: Time) {
        let Some(parsed) = parsed else { return };
        let mut next = NextConfig::new(&self.monitor.current(), parsed.config);
        if !self.monitor.settle().services.is_empty() {
            self.rules.publish_withheld(&self.monitor, now);
        }
        next.failed = self.rules.failed_servers(&next.config);
        self.monitor.reload(next, 1, now);
    }

    /// Returns the kernel's table, and how it differs from the cached one.
    fn read_kernel(&self) -> (Table, OutsideEdits<'static>) {
        let found = self.cycle.kernel.table();
        let edits = self.cycle.reconciler.edits_in(&found, |_| true);
        (found, OutsideEdits { edits, trust: &|| Trust::All })
    }

    /// Reads the whole table and adopts all edits. Returns the new configuration if there is one.
    fn adopt_all(&mut self, access: &Access, now: Time) -> Option<Parsed> {
        let (found, outside) = self.read_kernel();
        self.cycle.reconciler.replace(found);
        self.monitor.services.mark_all();
        if self.rules.has_stored_edits(now) {
            self.rules.take_stored_edits(access, outside, (RESYNC_INTERVAL, BTreeSet::new()), now)
        } else {
            self.rules.publish_withheld(&self.monitor, now);
            self.rules.adopt(access, outside, now)
        }
    }

    fn adopt_before_write(&mut self, now: Time) {
        let (found, outside) = self.read_kernel();
        if !self.monitor.has_changes() || !self.rules.accepts_outside_edits() || outside.edits.is_empty() {
            return;
        }
        let Ok(access) = self.rules.try_lock(now) else { return };
        if let Some(parsed) = self.rules.adopt(&access, outside, now) {
            self.cycle.reconciler.replace(found);
            self.configure(Some(parsed), now);
        }
    }

    fn resync(&mut self, now: Time) {
        let Ok(access) = self.rules.try_lock(now) else { return };
        let comparison = FileComparison::read(self.rules.running());
        let parsed = self.adopt_all(&access, now);
        self.configure(parsed, now);
        self.write_kernel(now);
        drop(access);
        if let Some(save) = comparison.save {
            self.rules.record_save(save, now);
        }
    }

    /// Runs every check often enough to use up its retries.
    fn check(&mut self, failed: &BTreeSet<Endpoint>, now: Time) {
        for number in (0..10).flat_map(|number| [number; 3]) {
            let Some(check) = self.monitor.checks.get(number) else { continue };
            let outcome = if failed.contains(&self.monitor.endpoint(check.servers[0])) {
                Outcome::Fail(Reason::Refused)
            } else {
                Outcome::Pass { weight: None, latency: Duration::ZERO }
            };
            self.monitor.observe(number, outcome, now);
        }
        self.adopt_before_write(now);
        self.write_kernel(now);
    }
}

struct Host {
    directory: TempDir,
    kernel: FakeKernel,
    options: Options,
    ipvsctl: Option<Ipvsctl>,
    daemon: Option<(Daemon, Stage)>,
    failed: BTreeSet<Endpoint>,
    /// The weight, or the absence, that was last acknowledged for each server, unless it has been reported as dropped.
    promised: BTreeMap<Endpoint, Option<u32>>,
    last_weight: u32,
    now: Time,
}

impl Host {
    fn new(reset_after: Option<Duration>) -> Self {
        let mut host = Self {
            directory: tempfile::tempdir().unwrap(),
            kernel: FakeKernel::default(),
            options: Options {
                keeps_last_server: true,
                is_editable: true,
                reset_after: reset_after.into(),
                ..Options::default()
            },
            ipvsctl: None,
            daemon: None,
            failed: BTreeSet::new(),
            promised: BTreeMap::new(),
            last_weight: 1,
            now: Time::ZERO,
        };
        fs::write(host.file(), FIRST_RULES).unwrap();
        host.finish_daemon_task(Task::Check);
        host
    }

    fn file(&self) -> String {
        self.directory.path().join("saved").display().to_string()
    }

    fn in_file(&self) -> Table {
        parse_rules(&fs::read_to_string(self.file()).unwrap())
    }

    fn store(&self) -> Store {
        Store::in_directory(self.directory.path())
    }

    fn stored(&self) -> RunningTable {
        self.store().read().unwrap().unwrap()
    }

    fn server_with_new_weight(&mut self) -> Server {
        self.last_weight += 1;
        Server::new(Forward::Route, self.last_weight)
    }

    fn play(&mut self, step: Step) {
        self.now = self.now + Duration::from_secs(1);
        match step {
            Step::Ipvsctl(edit) => self.step_ipvsctl(edit),
            Step::KillIpvsctl => self.ipvsctl = None,
            Step::Daemon(task) => self.step_daemon(task),
            Step::KillDaemon => self.daemon = None,
            Step::Save if self.stored().is_cleared() => {}
            Step::Save => fs::write(self.file(), self.stored().rules()).unwrap(),
            Step::ChangeFile => self.change_file(),
            Step::FailOrRepair(server) if self.failed.remove(&endpoint(server)) => {}
            Step::FailOrRepair(server) => drop(self.failed.insert(endpoint(server))),
        }
    }

    /// Changes the file by hand, once `ipvsctl -S` has recorded its save.
    fn change_file(&mut self) {
        if self.ipvsctl.is_some() {
            return;
        }
        if self.stored().detect_save(&NoNames) {
            self.open_editor(EditScope::Table).commit(&NoNames).unwrap();
        }
        let mut table = self.in_file();
        step(&mut table, &Op::EditServer(service(), endpoint(SERVER_OF_FILE), self.server_with_new_weight()));
        fs::write(self.file(), rule_text(&table)).unwrap();
        self.promised.remove(&endpoint(SERVER_OF_FILE));
    }

    fn open_editor(&self, scope: EditScope) -> Editor {
        let mut editor = Editor::open(self.store(), scope, |_| {}).unwrap().unwrap();
        editor.read_withheld().unwrap();
        editor
    }

    fn step_ipvsctl(&mut self, edit: Edit) {
        let Some(mut ipvsctl) = self.ipvsctl.take() else {
            let op = match edit {
                Edit::Add(n) => Op::AddServer(service(), endpoint(n), self.server_with_new_weight()),
                Edit::SetWeight(n) => Op::EditServer(service(), endpoint(n), self.server_with_new_weight()),
                Edit::Delete(n) => Op::DelServer(service(), endpoint(n)),
                Edit::Clear => Op::Flush,
            };
            let editor = self.open_editor(EditScope::of(&std::slice::from_ref(&op)));
            self.ipvsctl = Some(Ipvsctl { editor, op, has_changed_kernel: false });
            return;
        };
        let promise = match ipvsctl.op {
            Op::AddServer(_, server, with) | Op::EditServer(_, server, with) => {
                Some((server, Some(with.weight)))
            }
            Op::DelServer(_, server) => Some((server, None)),
            _ => None,
        };
        if ipvsctl.has_changed_kernel {
            // After a `-C`, the kernel may have a service that the running table lacks. Its edits are not stored.
            let is_stored = ipvsctl.editor.owns(&ipvsctl.op);
            if ipvsctl.editor.commit(&NoNames).is_ok() && is_stored {
                self.promised.extend(promise);
            }
            return;
        }
        let loaded = ipvsctl.editor.load(&mut self.kernel, &[ipvsctl.op.clone()], &mut || None);
        if loaded.refused.is_empty() {
            // Until it is acknowledged, the edit may or may not last.
            if let Some((server, _)) = promise {
                self.promised.remove(&server);
            }
            self.ipvsctl = Some(Ipvsctl { has_changed_kernel: true, ..ipvsctl });
        }
    }

    fn step_daemon(&mut self, task: Task) {
        let Some((mut daemon, stage)) = self.daemon.take() else { return self.begin_start() };
        let next = match stage {
            Stage::Idle => self.begin_task(&mut daemon, task),
            Stage::Start(weight) => {
                daemon.write_kernel(self.now);
                if daemon.rules.finish_start() {
                    self.promise_file(weight);
                    Stage::Idle
                } else {
                    self.begin_task(&mut daemon, Task::Reload)
                }
            }
            Stage::Reload(mut reload, weight) => {
                let adopted = daemon.adopt_all(reload.access(), self.now);
                daemon.configure(adopted, self.now);
                if let Ok((parsed, notes)) =
                    daemon.rules.reload(&mut reload, &HostServices::default(), |_| Ok(()))
                {
                    self.forget_dropped(&notes);
                    daemon.configure(Some(parsed), self.now);
                    self.promise_file(weight);
                }
                daemon.write_kernel(self.now);
                Stage::Idle
            }
            Stage::Apply(parsed, _access) => {
                daemon.configure(parsed.map(|parsed| *parsed), self.now);
                daemon.write_kernel(self.now);
                Stage::Idle
            }
        };
        self.daemon = Some((daemon, next));
    }

    fn begin_start(&mut self) {
        let store = self.store();
        let claim = store.claim().unwrap().unwrap();
        let settings = Settings { file: self.file(), is_editable: true };
        let (rules, parsed, notes) =
            Rules::start(store, claim, settings, &HostServices::default(), || self.kernel.table()).unwrap();
        self.forget_dropped(&notes);
        let found = self.kernel.table();
        let saved_state =
            SavedState { failed: rules.failed_servers(&parsed.config), ..SavedState::default() };
        let (monitor, _) =
            Monitor::start(parsed.config, self.options.clone(), saved_state, &found, 1, self.now);
        let daemon = Daemon { rules, monitor, cycle: Cycle::new(self.kernel.clone()) };
        self.daemon = Some((daemon, Stage::Start(weight_in(&self.in_file(), endpoint(SERVER_OF_FILE)))));
    }

    fn begin_task(&self, daemon: &mut Daemon, task: Task) -> Stage {
        match task {
            Task::TakeEdits => {
                let Ok(access) = daemon.rules.try_lock(self.now) else { return Stage::Idle };
                if daemon.rules.has_stored_edits(self.now) {
                    return Stage::Apply(daemon.adopt_all(&access, self.now).map(Box::new), access);
                }
            }
            Task::Resync => daemon.resync(self.now),
            Task::Reload | Task::ForcedReload => {
                let is_forced = matches!(task, Task::ForcedReload);
                let reload = RulesReload::read(self.store(), &self.file(), is_forced).unwrap();
                return Stage::Reload(reload.into(), weight_in(&self.in_file(), endpoint(SERVER_OF_FILE)));
            }
            Task::Check => daemon.check(&self.failed, self.now),
        }
        Stage::Idle
    }

    /// Records that a start or reload has loaded the file, unless that has been written again in the meantime.
    fn promise_file(&mut self, weight: Option<u32>) {
        let server = endpoint(SERVER_OF_FILE);
        self.promised.remove(&server);
        if weight == weight_in(&self.in_file(), server) {
            self.promised.insert(server, weight);
        }
    }

    fn forget_dropped(&mut self, notes: &LogLines) {
        let is_dropped = |server: &Endpoint| {
            notes
                .iter()
                .any(|(_, note)| note.contains("is dropped") && note.contains(&format!("-r {server}")))
        };
        self.promised.retain(|server, _| !is_dropped(server));
    }

    fn finish_daemon_task(&mut self, task: Task) {
        while !matches!(self.daemon, Some((_, Stage::Idle))) {
            self.step_daemon(task);
        }
        self.step_daemon(task);
    }

    /// Lets both sides finish, and runs enough resyncs for a cleared table to be restored.
    fn settle(&mut self) {
        while self.ipvsctl.is_some() {
            self.step_ipvsctl(Edit::Clear);
        }
        for task in [Task::Resync, Task::Resync, Task::Check, Task::Resync] {
            self.now = self.now + RESYNC_INTERVAL;
            self.finish_daemon_task(task);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn acknowledged_edits_last_and_the_kernel_follows(
        steps in proptest::collection::vec(any_step(), 0..60),
        reset_after in proptest::option::of(Just(RESYNC_INTERVAL)),
    ) {
        let mut host = Host::new(reset_after);
        for step in steps {
            host.play(step);
        }
        host.settle();

        let mut running = host.stored().table();
        for (server, weight) in &host.promised {
            prop_assert_eq!(weight_in(&running, *server), *weight, "{}", server);
        }
        let withheld = host.store().read_withheld().unwrap();
        let servers = &mut running.services.get_mut(&service()).unwrap().servers;
        for server in servers.keys() {
            prop_assert_eq!(withheld.contains(&service(), *server), host.failed.contains(server), "{}", server);
        }
        servers.retain(|server, _| !host.failed.contains(server));
        prop_assert_eq!(rule_text(&host.kernel.table()), rule_text(&running));
    }
}
