//! A director's host: its configuration file, its /run and its daemons.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;

use lvs_core::sys::rtnl::Rtnl;
use nix::mount::{MsFlags, mount};

use super::journal::Journal;
use super::process::{Loaded, Process};
use super::responder::Responder;
use crate::fixtures::readme_setup::FAST_FAILOVER_SYSCTLS;
use crate::storm::check::Outcome;
use crate::storm::plan::config::site::{SCRIPT_DIRECTORY, TRACKED_FILE};
use crate::storm::plan::config::{self, SCRIPT_FAILS_FILE};
use crate::storm::plan::topology::{ANNOUNCE_INTERFACE, IDENTITY_PORT, NIC};
use crate::storm::plan::{Corruption, DaemonOp, Director, Layout, Program, Settings, Software};
use crate::{Host, bin};

/// A directory on a separate file system, so that it stays writable while /run is full.
const WORK_DIRECTORY: &str = "/run/storm";
const CONFIG_FILE: &str = "/run/storm/keepalived.conf";
const RULES_FILE: &str = "/run/storm/rules";
/// The link through which vrrpd is the `keepalived` command.
const DROP_IN: &str = "/run/storm/keepalived";
/// The pid files of the `keepalived` command: that of the parent, then those of the children in the order of [`Program`].
pub(super) const PID_FILES: &[&str] =
    &["/run/storm/keepalived.pid", "/run/storm/checkers.pid", "/run/storm/vrrp.pid"];
const FILLER_FILE: &str = "/run/filler";
const RUN_BYTES: usize = 256 * 1024;

pub(super) struct DirectorHost {
    /// The `keepalived` command is listed as vrrpd.
    pub(super) processes: BTreeMap<Program, Process>,
    _identity: Responder,
    pub(super) host: Host,
    id: Director,
    layout: Layout,
    /// The options that select vrrpd's configuration.
    vrrpd_options: String,
    /// tcpcheck's options with a rules file.
    check_options: String,
    pub(super) software: Software,
    /// The daemons that the player talks to. A compared site sees none of them.
    programs: &'static [Program],
    pub(super) is_corrupt: bool,
    /// True once the table of a rules file has been edited. tcpcheck may then refuse to load a changed file without `--force`.
    pub(super) has_unsaved_edits: bool,
    journal: Journal,
}

impl DirectorHost {
    /// Prepares a booted host and writes its configuration. The daemons are not started.
    pub(super) fn new(id: Director, host: Host, settings: &Settings, journal: &Journal) -> Self {
        let vrrpd = bin("vrrpd");
        host.in_mounts(|| {
            fs::create_dir(WORK_DIRECTORY)?;
            mount(Some("storm"), WORK_DIRECTORY, Some("tmpfs"), MsFlags::empty(), Some("mode=755"))?;
            symlink(&vrrpd, DROP_IN)?;
            let size = format!("size={RUN_BYTES}");
            Ok(mount(None::<&str>, "/run", None::<&str>, MsFlags::MS_REMOUNT, Some(size.as_str()))?)
        });
        if settings.is_on("fast-failover") {
            host.ok(&[&["sysctl", "-w"], FAST_FAILOVER_SYSCTLS].concat());
        }
        let mut director = Self {
            processes: BTreeMap::new(),
            _identity: Responder::start(&host, &[IDENTITY_PORT], None),
            host,
            id,
            layout: settings.layout(),
            vrrpd_options: match settings.layout() {
                Layout::Rules => config::rules::vrrpd_options(settings, id),
                _ => format!("--config {CONFIG_FILE}"),
            },
            check_options: config::rules::check_options(settings),
            software: settings.software(id),
            programs: if settings.is_compared() { &[] } else { settings.programs() },
            is_corrupt: false,
            has_unsaved_edits: false,
            journal: journal.clone(),
        };
        if director.layout == Layout::Local && !settings.has_own_server() {
            // Unlike keepalived, rs-prep refuses a file with an unbalanced brace.
            let mut correct = settings.clone();
            correct.set("typo=none".parse().expect("a valid setting"));
            director.write_config(&correct, None, &[]);
            director.host.ok(&format!("rs-prep up --config {CONFIG_FILE}"));
        }
        director.write_config(settings, None, &[]);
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
            text = config::corrupt(&text, self.layout, corruption);
        }
        let path = self.host.path(if self.layout == Layout::Rules { RULES_FILE } else { CONFIG_FILE });
        let temporary = path.with_extension("new");
        fs::write(&temporary, text)
            .and_then(|()| fs::rename(&temporary, &path))
            .expect("a writable configuration");
        self.is_corrupt = corruption.is_some();
        self.processes.values_mut().for_each(|process| process.has_unread_config = true);
        let readers: Vec<_> = readers.iter().map(|reader| self.owner(*reader)).collect();
        for (_, process) in self.processes.iter_mut().filter(|(program, _)| readers.contains(program)) {
            process.loaded = Loaded::Outdated;
            process.exit.started_with_corrupt_file |= self.is_corrupt && !process.is_ready;
        }
    }

    /// Returns the key of the process that runs a daemon.
    fn owner(&self, program: Program) -> Program {
        if self.is_supervised() { Program::Vrrpd } else { program }
    }

    /// Returns true if the `keepalived` command runs both daemons.
    pub(super) fn is_supervised(&self) -> bool {
        matches!(self.software, Software::DropIn | Software::Original)
    }

    fn is_peer(&self, program: Program) -> bool {
        self.software == Software::Peer && program == Program::Vrrpd
    }

    pub(super) fn process(&mut self, program: Program) -> Option<&mut Process> {
        self.processes.get_mut(&self.owner(program))
    }

    /// Under the `keepalived` command, only a kill affects one daemon alone.
    pub(super) fn operate(&mut self, op: DaemonOp, program: Program) {
        if self.is_peer(program) {
            return self.operate_keepalived(op);
        }
        if op == DaemonOp::Start {
            return self.start(program);
        }
        let is_supervised = self.is_supervised();
        let needs_force = self.has_unsaved_edits && program == Program::Tcpcheck;
        let Some(process) = self.process(program) else { return };
        match op {
            DaemonOp::Stop => process.terminate(),
            DaemonOp::Kill if is_supervised => process.kill_child(PID_FILES[1 + program as usize]),
            DaemonOp::Kill => process.kill(),
            DaemonOp::Freeze | DaemonOp::Thaw => process.set_frozen(op == DaemonOp::Freeze),
            DaemonOp::Hup => process.hang_up(if needs_force { process.loaded } else { Loaded::Signaled }),
            DaemonOp::Reload => process.reload(needs_force.then_some("force")),
            DaemonOp::Start => {}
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
        let is_keepalived = self.is_peer(program);
        let command = match program {
            _ if is_keepalived => format!("keepalived -G -n -l -P -f {CONFIG_FILE}"),
            _ if self.is_supervised() => self.keepalived_command(),
            Program::Vrrpd => format!("vrrpd {}", self.vrrpd_options),
            Program::Tcpcheck if self.layout == Layout::Rules => {
                format!("tcpcheck watch --rules {RULES_FILE} {}", self.check_options)
            }
            Program::Tcpcheck if self.layout == Layout::Announce => {
                format!("tcpcheck watch --ipvs --config {CONFIG_FILE} --announce {ANNOUNCE_INTERFACE}")
            }
            Program::Tcpcheck => format!("tcpcheck watch --ipvs --config {CONFIG_FILE}"),
        };
        let (name, programs, children) = if self.is_supervised() {
            ("keepalived", self.programs, &PID_FILES[1..])
        } else {
            (command.split(' ').next().unwrap_or_default(), &Program::ALL[program as usize..][..1], &[][..])
        };
        let mut process = Process::start(name, &self.host, programs, children, &command, &self.journal);
        process.exit.started_with_corrupt_file = self.is_corrupt && self.layout != Layout::Rules;
        if is_keepalived {
            process.wait_until_logged("Startup complete");
            // If keepalived 2.2.7 starts without a link, an IPv6 instance with a VMAC can stay in FAULT until it is restarted.
            if !self.has_link() {
                process.loaded = Loaded::Outdated;
            }
        }
        self.processes.insert(self.owner(program), process);
    }

    /// Returns the command line of the original or the drop-in, with an environment as small as that of a service.
    pub(super) fn keepalived_command(&self) -> String {
        let program = if self.software == Software::Original { "keepalived" } else { DROP_IN };
        let path = format!("{SCRIPT_DIRECTORY}:/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin");
        let pid_files = format!("-p {} -c {} -r {}", PID_FILES[0], PID_FILES[1], PID_FILES[2]);
        format!("env -i PATH={path} SITE=storm {program} -G -n -l -f {CONFIG_FILE} {pid_files}")
    }

    fn has_link(&self) -> bool {
        self.host.on_net(|| Rtnl::open().ok()?.link(NIC).ok()?).is_some_and(|link| link.usable())
    }

    /// Reaps a daemon that has exited or was asked to exit, and returns whether it still runs.
    pub(super) fn is_running_after_reaping(&mut self, program: Program) -> bool {
        let program = self.owner(program);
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
        let process = self.process(program);
        process.is_some_and(|p| !p.is_frozen && !p.exit.terminated && !p.exit.killed && p.wait_until_ready())
    }

    pub(super) fn request(&mut self, program: Program, command: &str, argument: Option<&str>) -> Outcome {
        let is_peer = self.is_peer(program);
        let process = self.process(program).filter(|_| !is_peer);
        process.map_or(Outcome::Refused, |process| process.request(program, command, argument))
    }

    pub(super) fn loaded(&self, program: Program) -> Option<Loaded> {
        self.processes.get(&self.owner(program)).map(|process| process.loaded)
    }

    pub(super) fn flush(&mut self) {
        if !self.is_running_after_reaping(Program::Vrrpd) {
            self.run(&format!("vrrpd --cleanup {}", self.vrrpd_options));
        }
    }

    /// Runs a command, logs its output and returns whether it succeeded.
    pub(super) fn run(&self, command: &str) -> bool {
        self.output_of(command).status == 0
    }

    pub(super) fn output_of(&self, command: &str) -> crate::Output {
        let output = self.host.run_for(command, 60 * crate::SECONDS);
        self.journal.note(output.to_string().replace('\n', " "));
        output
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

    pub(super) fn is_run_full(&self) -> bool {
        fs::metadata(self.host.path(FILLER_FILE)).is_ok_and(|filler| filler.len() > 0)
    }

    pub(super) fn set_script_fails(&self, fails: bool) {
        fs::write(self.host.path(TRACKED_FILE), format!("{}\n", u8::from(fails)))
            .expect("a writable work directory");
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
