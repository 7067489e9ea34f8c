//! Runs keepalived and vrrpd against each other with one configuration, in either role.

use std::time::Duration;

use lab::fixtures::vrrp_routers::{Program, routers};
use lab::{Daemon, Host, SECONDS, Signal, wait};

use super::interop_cases;

/// Number of cases run in parallel. They spend most of their time waiting.
const PARALLEL_CASES: usize = 6;

/// A configuration for both programs. PRIO stands for the priority, HERE and PEER for the last octets of the two
/// hosts.
pub(crate) struct Case {
    pub(crate) name: &'static str,
    pub(crate) file: String,
    /// Strings that the output of `show_command` must contain on the master and only there.
    pub(crate) marks: Vec<&'static str>,
    /// The command that shows the master's addresses, routes or rules.
    pub(crate) show_command: &'static str,
    /// True if the higher-priority router preempts when it returns.
    pub(crate) preempts: bool,
    /// The advertisement interval.
    pub(crate) interval: Duration,
}

/// Returns a `vrrp_instance` block with the given extra lines.
pub(crate) fn instance(lines: &str) -> String {
    format!("vrrp_instance VI_1 {{\n interface ens192\n virtual_router_id 51\n priority PRIO\n {lines}\n}}\n")
}

impl Case {
    /// Creates an IPv4 VRRPv3 case with one VIP, a 0.1 s interval and the given extra lines.
    pub(crate) fn quick(name: &'static str, lines: &str) -> Self {
        let vip = "virtual_ipaddress {\n 192.168.15.111\n }";
        let lines = format!("version 3\n advert_int 0.1\n {vip}\n {lines}");
        Self::whole(name, &instance(&lines), &["192.168.15.111/32"])
    }

    /// Creates a VRRPv2 case with a 1 s interval.
    pub(crate) fn slow(name: &'static str, lines: &str) -> Self {
        let vip = "virtual_ipaddress {\n 192.168.15.111\n }";
        let file = instance(&format!("advert_int 1\n {vip}\n {lines}"));
        Self { interval: SECONDS, ..Self::whole(name, &file, &["192.168.15.111/32"]) }
    }

    /// Creates a case from a complete configuration.
    pub(crate) fn whole(name: &'static str, file: &str, marks: &[&'static str]) -> Self {
        Self {
            name,
            file: file.to_owned(),
            marks: marks.to_vec(),
            show_command: "ip -o address",
            preempts: true,
            interval: SECONDS / 10,
        }
    }

    pub(crate) fn marks(mut self, marks: &[&'static str]) -> Self {
        self.marks = marks.to_vec();
        self
    }

    /// Sets the command that shows the master's state and the strings expected in its output.
    pub(crate) fn seen_by(mut self, show_command: &'static str, marks: &[&'static str]) -> Self {
        (self.show_command, self.marks) = (show_command, marks.to_vec());
        self
    }

    pub(crate) fn stays(mut self) -> Self {
        self.preempts = false;
        self
    }

    /// Runs the case with `high` as the higher-priority router.
    fn run(&self, high: Program, low: Program) {
        let pair = RouterPair::new(self, high, low);
        pair.run_failovers();
    }

    /// Returns a timeout that covers three intervals, the largest skew and startup on a slow machine.
    fn timeout(&self) -> Duration {
        self.interval * 5 + 40 * SECONDS
    }
}

struct RouterPair<'a> {
    case: &'a Case,
    hosts: [Host; 2],
    programs: [Program; 2],
    context: String,
}

impl<'a> RouterPair<'a> {
    fn new(case: &'a Case, high: Program, low: Program) -> Self {
        let files = [("100", "101", "150"), ("101", "100", "100")].map(|(here, peer, priority)| {
            case.file.replace("PRIO", priority).replace("HERE", here).replace("PEER", peer)
        });
        let hosts = routers(files.each_ref().map(String::as_str));
        hosts.iter().for_each(|host| host.script("/etc/reader", "exec cat \"$1\" >/dev/null"));
        let context = format!("{}: {high:?} above {low:?}", case.name);
        Self { case, hosts, programs: [high, low], context }
    }

    fn start(&self, i: usize) -> Daemon {
        self.programs[i].start(&self.hosts[i])
    }

    /// Waits until only host `i` has the addresses, routes or rules that the case expects on the master.
    fn master_is(&self, i: usize) {
        let what = format!("{}: {} is master", self.context, self.hosts[i].name());
        wait(self.case.timeout(), &what, || self.holds(i, true) && self.holds(1 - i, false));
    }

    fn holds(&self, i: usize, all: bool) -> bool {
        let state = self.hosts[i].ok(self.case.show_command);
        let has = |m: &&str| state.contains(*m);
        if all { self.case.marks.iter().all(has) } else { !self.case.marks.iter().any(has) }
    }

    /// Runs an election, a graceful stop, a restart and a crash. The outcome must not depend on which program has
    /// which role.
    fn run_failovers(&self) {
        let (low, high) = if self.case.preempts {
            let (low, high) = (self.start(1), self.start(0));
            self.master_is(0);
            (low, high)
        } else {
            // Without preemption the first master stays, so make the higher-priority router the first.
            let high = self.start(0);
            self.master_is(0);
            (self.start(1), high)
        };
        wait(self.case.timeout(), "the lower-priority router to be backup", || {
            low.log().to_lowercase().contains("backup")
        });
        high.stop(10 * SECONDS);
        self.master_is(1);
        let high = self.start(0);
        if self.case.preempts {
            self.master_is(0);
            high.signal(Signal::SIGSTOP);
            self.hosts[0].unplug();
            wait(self.case.timeout(), "takeover after a crash", || self.holds(1, true));
        } else {
            wait(self.case.timeout(), "the higher-priority router to be backup", || {
                high.log().to_lowercase().contains("backup")
            });
            lab::pause(self.case.interval * 5);
            self.master_is(1);
        }
    }
}

/// Runs every case twice, once with each program as the higher-priority router.
fn both_roles(cases: &[Case]) {
    let roles = [(Program::Vrrpd, Program::Keepalived), (Program::Keepalived, Program::Vrrpd)];
    let all: Vec<_> = cases.iter().flat_map(|c| roles.map(|(high, low)| (c, high, low))).collect();
    for batch in all.chunks(PARALLEL_CASES) {
        std::thread::scope(|scope| {
            for (case, high, low) in batch {
                scope.spawn(|| case.run(*high, *low));
            }
        });
    }
}

#[test]
fn version_2() {
    both_roles(&interop_cases::version_2());
}

#[test]
fn protocol() {
    both_roles(&interop_cases::protocol());
}

/// This case needs the virtual clock. After a short stall of the machine, the wrong router would stay master.
#[test]
fn nopreempt() {
    both_roles(&[Case::quick("nopreempt", "nopreempt").stays()]);
}

#[test]
fn firewall_rules() {
    if !lab::lacks_firewall() {
        both_roles(&interop_cases::accept_mode());
    }
}

#[test]
fn daemon_settings() {
    both_roles(&interop_cases::daemon_settings());
}

#[test]
fn addresses_and_tracking() {
    both_roles(&interop_cases::addresses_and_tracking());
}
