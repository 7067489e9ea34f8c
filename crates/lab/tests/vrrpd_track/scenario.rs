//! A single router on a LAN, with its notify scripts logging to a file and its notify FIFO being read.

use lab::fixtures::vrrp_routers::{Program, router};
use lab::{Daemon, Deadline, Host, SECONDS, Signal, pause, wait};

/// Timeout for any step, sized for a slow machine.
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

/// A host that runs keepalived or vrrpd.
pub(crate) struct Scenario {
    pub(crate) program: Program,
    pub(crate) host: Host,
    pub(crate) daemon: Daemon,
    pipe: Daemon,
}

/// The `global_defs` of every scenario: scripts run as root, and states are written to the FIFO.
pub(crate) const GLOBALS: &str = "global_defs {\n vrrp_version 3\n script_user root\n vrrp_notify_fifo /run/pipe\n \
                                  vrrp_notify_priority_changes true\n}\n";

/// Returns an instance on ens192 with a 0.1 s interval and the given extra lines.
pub(crate) fn instance(name: &str, vrid: u8, priority: u8, lines: &str) -> String {
    instance_on("ens192", name, vrid, priority, lines)
}

/// Returns an instance on `nic` with a 0.1 s interval and the given extra lines.
pub(crate) fn instance_on(nic: &str, name: &str, vrid: u8, priority: u8, lines: &str) -> String {
    format!(
        "vrrp_instance {name} {{\n interface {nic}\n virtual_router_id {vrid}\n priority {priority}\n \
         advert_int 0.1\n virtual_ipaddress {{\n 192.168.15.{vrid}\n }}\n {lines}\n}}\n"
    )
}

/// Runs a scenario with keepalived and with vrrpd in parallel.
pub(crate) fn both(file: &str, steps: impl Fn(&Scenario) + Sync) {
    std::thread::scope(|scope| {
        for program in [Program::Keepalived, Program::Vrrpd] {
            let steps = &steps;
            scope.spawn(move || steps(&Scenario::start(program, file, |_| ())));
        }
    });
}

impl Scenario {
    /// Creates the host, calls `prepare` on it and starts the program.
    pub(crate) fn start(program: Program, file: &str, prepare: impl FnOnce(&Host)) -> Self {
        let host = router(file);
        host.nic("ens224", &["10.1.0.1/24"]);
        host.script("/etc/note", "echo \"$@\" >> /run/calls");
        prepare(&host);
        let pipe = host.pipe("/run/pipe");
        let daemon = program.start(&host);
        Self { program, host, daemon, pipe }
    }

    /// Returns the FIFO's notifications for `name`, such as `MASTER 100`.
    pub(crate) fn states(&self, name: &str) -> Vec<String> {
        let quoted = format!("\"{name}\" ");
        let after = |line: &str| line.split_once(&quoted).map(|(_, rest)| rest.to_owned());
        self.pipe.lines().iter().filter_map(|l| after(&l.text)).collect()
    }

    /// Waits until the latest FIFO notification for `name` is `state`.
    #[track_caller]
    pub(crate) fn until(&self, name: &str, state: &str) {
        let mut end = Deadline::new(TIMEOUT);
        while self.states(name).last().is_none_or(|s| s != state) {
            let (states, log) = (self.states(name), self.daemon.log());
            assert!(!end.is_over(), "{:?}: {name} is not {state} but {states:?}\n{log}", self.program);
            pause(SECONDS / 100);
        }
    }

    /// Waits until `name` is master with this priority, whether the state or the priority changed last.
    #[track_caller]
    pub(crate) fn until_master(&self, name: &str, priority: u8) {
        let (at_once, later) = (format!("MASTER {priority}"), format!("MASTER_PRIORITY {priority}"));
        self.wait(&format!("{name}: {at_once}"), || {
            self.states(name).last().is_some_and(|s| *s == at_once || *s == later)
        });
    }

    /// Returns the arguments of each notify script call.
    pub(crate) fn script_calls(&self) -> Vec<String> {
        self.host.sh("cat /run/calls 2>/dev/null").stdout.lines().map(str::to_owned).collect()
    }

    /// Stops the program and waits for the final notification `state` for `name`.
    pub(crate) fn stop(&self, name: &str, state: &str) {
        self.daemon.signal(Signal::SIGTERM);
        self.until(name, state);
        self.daemon.wait_for_exit(TIMEOUT);
    }

    pub(crate) fn wait(&self, what: &str, condition: impl FnMut() -> bool) {
        wait(TIMEOUT, &format!("{:?}: {what}\n{}", self.program, self.daemon.log()), condition);
    }
}
