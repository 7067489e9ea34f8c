//! A director's host: its configuration file, its /run and its daemons.

use std::collections::BTreeMap;
use std::fs;

use lvs_core::sys::rtnl::Rtnl;
use nix::mount::{MsFlags, mount};

use super::journal::Journal;
use super::process::{Loaded, Process};
use super::responder::Responder;
use crate::Host;
use crate::storm::check::Outcome;
use crate::storm::plan::config::{self, SCRIPT_FAILS_FILE};
use crate::storm::plan::topology::{ANNOUNCE_INTERFACE, IDENTITY_PORT, NIC};
use crate::storm::plan::{Corruption, DaemonOp, Director, Layout, Program, Settings};

/// A directory on a separate file system, so that it stays writable while /run is full.
const WORK_DIRECTORY: &str = "/run/storm";
const CONFIG_FILE: &str = "/run/storm/keepalived.conf";
const FILLER_FILE: &str = "/run/filler";
const RUN_BYTES: usize = 256 * 1024;

pub(super) struct DirectorHost {
    pub(super) processes: BTreeMap<Program, Process>,
    _identity: Responder,
    pub(super) host: Host,
    id: Director,
    layout: Layout,
    pub(super) runs_keepalived: bool,
    pub(super) is_corrupt: bool,
    journal: Journal,
}

impl DirectorHost {
    /// Prepares a booted host and writes its configuration. The daemons are not started.
    pub(super) fn new(id: Director, host: Host, settings: &Settings, journal: &Journal) -> Self {
        host.in_mounts(|| {
            fs::create_dir(WORK_DIRECTORY)?;
            mount(Some("storm"), WORK_DIRECTORY, Some("tmpfs"), MsFlags::empty(), Some("mode=755"))?;
            let size = format!("size={RUN_BYTES}");
            Ok(mount(None::<&str>, "/run", None::<&str>, MsFlags::MS_REMOUNT, Some(size.as_str()))?)
        });
        let mut director = Self {
            processes: BTreeMap::new(),
            _identity: Responder::start(&host, &[IDENTITY_PORT], None),
            host,
            id,
            layout: settings.layout(),
            runs_keepalived: settings.runs_keepalived(id),
            is_corrupt: false,
            journal: journal.clone(),
        };
        director.write_config(settings, None, &[]);
        if director.layout == Layout::Local {
            director.host.ok(&format!("rs-prep up --config {CONFIG_FILE}"));
        }
        director
    }

    /// Replaces the configuration file atomically. `readers` are the daemons that need a reload afterwards.
    pub(super) fn write_config(
        &mut self,
        settings: &Settings,
        corruption: Option<Corruption>,
        readers: &[Program],
    ) {
        let mut text = config::render(settings, self.id);
        if let Some(corruption) = corruption {
            text = config::corrupt(&text, corruption);
        }
        let path = self.host.path(CONFIG_FILE);
        let temporary = path.with_extension("new");
        fs::write(&temporary, text)
            .and_then(|()| fs::rename(&temporary, &path))
            .expect("a writable configuration");
        self.is_corrupt = corruption.is_some();
        for (_, process) in self.processes.iter_mut().filter(|(program, _)| readers.contains(program)) {
            process.loaded = Loaded::Outdated;
            process.exit.started_with_corrupt_file |= self.is_corrupt && !process.is_ready;
        }
    }

    pub(super) fn operate(&mut self, op: DaemonOp, program: Program) {
        if self.runs_keepalived && program == Program::Vrrpd {
            return self.operate_keepalived(op);
        }
        if op == DaemonOp::Start {
            return self.start(program);
        }
        let Some(process) = self.processes.get_mut(&program) else { return };
        match op {
            DaemonOp::Stop => process.terminate(),
            DaemonOp::Kill => process.kill(),
            DaemonOp::Freeze | DaemonOp::Thaw => process.set_frozen(op == DaemonOp::Freeze),
            DaemonOp::Hup => process.hang_up(),
            DaemonOp::Reload if process.request("reload", None) == Outcome::Accepted => {
                process.loaded = Loaded::Current;
            }
            DaemonOp::Reload | DaemonOp::Start => {}
        }
    }

    /// keepalived is the peer and is not under test, so it is only stopped and started. A reload is a restart.
    fn operate_keepalived(&mut self, op: DaemonOp) {
        let process = self.processes.get_mut(&Program::Vrrpd).filter(|process| !process.exit.terminated);
        match (op, process) {
            (DaemonOp::Start, _) => self.start(Program::Vrrpd),
            (DaemonOp::Stop | DaemonOp::Kill, Some(process)) => process.terminate(),
            (DaemonOp::Reload | DaemonOp::Hup, Some(process)) => {
                process.terminate();
                self.start(Program::Vrrpd);
            }
            _ => {}
        }
    }

    fn start(&mut self, program: Program) {
        if self.is_running_after_reaping(program) {
            return;
        }
        let is_keepalived = self.runs_keepalived && program == Program::Vrrpd;
        let command = match program {
            _ if is_keepalived => format!("keepalived -G -n -l -P -f {CONFIG_FILE}"),
            Program::Vrrpd => format!("vrrpd --config {CONFIG_FILE}"),
            Program::Tcpcheck if self.layout == Layout::Announce => {
                format!("tcpcheck watch --ipvs --config {CONFIG_FILE} --announce {ANNOUNCE_INTERFACE}")
            }
            Program::Tcpcheck => format!("tcpcheck watch --ipvs --config {CONFIG_FILE}"),
        };
        let mut process = Process::start(&self.host, program, &command, &self.journal);
        process.exit.started_with_corrupt_file = self.is_corrupt;
        if is_keepalived {
            process.wait_until_logged("Startup complete");
            // If keepalived 2.2.7 starts without a link, an IPv6 instance with a VMAC can stay in FAULT until it is restarted.
            if !self.has_link() {
                process.loaded = Loaded::Outdated;
            }
        }
        self.processes.insert(program, process);
    }

    fn has_link(&self) -> bool {
        self.host.on_net(|| Rtnl::open().ok()?.link(NIC).ok()?).is_some_and(|link| link.usable())
    }

    /// Reaps a daemon that has exited or was asked to exit, and returns whether it still runs.
    pub(super) fn is_running_after_reaping(&mut self, program: Program) -> bool {
        match self.processes.remove(&program) {
            Some(process) if process.exit.terminated || process.exit.killed || !process.is_running() => {
                process.reap();
            }
            Some(process) => drop(self.processes.insert(program, process)),
            None => {}
        }
        self.processes.contains_key(&program)
    }

    /// Returns true if the daemon runs and handles requests now.
    pub(super) fn is_responsive(&mut self, program: Program) -> bool {
        let process = self.processes.get_mut(&program);
        process.is_some_and(|p| !p.is_frozen && !p.exit.terminated && !p.exit.killed && p.wait_until_ready())
    }

    pub(super) fn request(&mut self, program: Program, command: &str, argument: Option<&str>) -> Outcome {
        match self.processes.get_mut(&program) {
            Some(_) if self.runs_keepalived && program == Program::Vrrpd => Outcome::Refused,
            Some(process) => process.request(command, argument),
            None => Outcome::Refused,
        }
    }

    pub(super) fn loaded(&self, program: Program) -> Option<Loaded> {
        self.processes.get(&program).map(|process| process.loaded)
    }

    pub(super) fn flush(&mut self) {
        if !self.is_running_after_reaping(Program::Vrrpd) {
            self.run(&format!("vrrpd flush --config {CONFIG_FILE}"));
        }
    }

    /// Runs a command, logs its output and returns whether it succeeded.
    pub(super) fn run(&self, command: &str) -> bool {
        let output = self.host.run_for(command, 60 * crate::SECONDS);
        self.journal.note(output.to_string().replace('\n', " "));
        output.status == 0
    }

    /// Records that the interface is about to disappear, which may fail a start or a reload that is in progress.
    pub(super) fn expect_missing_interface(&mut self) {
        for process in self.processes.values_mut() {
            process.exit.started_without_interface |= !process.is_ready;
            if process.loaded == Loaded::Signaled {
                process.loaded = Loaded::Outdated;
            }
        }
    }

    pub(super) fn set_run_full(&self, is_full: bool) {
        let result = fs::write(self.host.path(FILLER_FILE), vec![0; if is_full { RUN_BYTES + 1 } else { 0 }]);
        assert_eq!(result.is_err(), is_full, "writing {FILLER_FILE}: {result:?}");
    }

    pub(super) fn set_script_fails(&self, fails: bool) {
        let path = self.host.path(SCRIPT_FAILS_FILE);
        if fails != path.exists() {
            if fails { fs::write(path, "") } else { fs::remove_file(path) }
                .expect("a writable work directory");
        }
    }

    pub(super) fn power_off(mut self) {
        self.processes.values_mut().for_each(|process| process.exit.killed |= process.is_running());
        self.host.power_off();
        std::mem::take(&mut self.processes).into_values().for_each(Process::reap);
    }
}
