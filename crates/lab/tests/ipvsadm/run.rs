//! Runs a test case with one program in its own network namespace.

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use lvs_core::ipvs::plan::{DaemonRole, Op, Timeouts};
use lvs_core::rule::{self, NoNames};
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::rtnl::Rtnl;
use nix::sched::{CloneFlags, unshare};

use super::case_file::{Case, Line};

/// The exit status of ipvsadm for an invalid value.
const USAGE_STATUS: i32 = 2;
/// The beginnings of the other messages of ipvsadm and its scripts that are not refusals.
const USAGE_PREFIXES: [&str; 5] = ["Try `", "-", "ipvsadm-save:", " ", "grep:"];

/// The index of lo.
const LOOPBACK: u32 = 1;

/// An IPVS client for a fresh network namespace, used from the thread inside it.
pub(crate) struct Kernel(Client);

impl Kernel {
    /// Runs `work` in a new network namespace. lo is brought up, because the kernel rejects real servers otherwise.
    pub(crate) fn fresh<T: Send>(work: impl FnOnce(&mut Self) -> T + Send) -> T {
        let inside = || {
            unshare(CloneFlags::CLONE_NEWNET).expect("unshare succeeds (requires root)");
            Rtnl::open().expect("rtnetlink").set_up(LOOPBACK, true).expect("lo comes up");
            work(&mut Self(Client::open().expect("IPVS")))
        };
        std::thread::scope(|s| s.spawn(inside).join()).unwrap_or_else(|e| std::panic::resume_unwind(e))
    }

    /// Resets IPVS and loads the given rules.
    pub(crate) fn set_up(&mut self, lines: &[String]) {
        let timeouts = Timeouts { tcp: 900, tcp_fin: 120, udp: 300 };
        let stop = [DaemonRole::Master, DaemonRole::Backup].map(|role| Op::StopDaemon(role, 0));
        let clean = stop.into_iter().chain([Op::Flush, Op::SetTimeouts(timeouts)]);
        // Errors are ignored: they come from stopping sync daemons that are not running.
        self.0.write(&clean.collect::<Vec<_>>(), |_, _| {}).expect("the netlink write succeeds");
        for line in lines {
            let op = match rule::parse(line.split_ascii_whitespace(), &NoNames) {
                Ok(rule::Command::Op(op)) => Some(op),
                _ => None,
            };
            let mut refused = None;
            self.0.write(op.as_slice(), |_, e| refused = Some(e)).expect("the netlink write succeeds");
            assert!(op.is_some() && refused.is_none(), "{line}: {refused:?}");
        }
    }

    /// Returns the complete IPVS state as text for comparison.
    pub(crate) fn dump(&mut self) -> String {
        let mut services = Vec::new();
        self.0.services(|s| services.push(s)).expect("services");
        services.sort_by_key(|s| s.key);
        let mut text = String::new();
        for service in services {
            let mut servers = Vec::new();
            self.0.servers(&service.key, |s| servers.push(s)).expect("servers");
            servers.sort_by_key(|s| s.endpoint);
            writeln!(text, "{service:?}").expect("writing to a String succeeds");
            for server in servers {
                writeln!(text, "  {server:?}").expect("writing to a String succeeds");
            }
        }
        let (timeouts, daemons) = (self.0.timeouts().expect("timeouts"), self.0.daemons().expect("daemons"));
        writeln!(text, "{timeouts:?} {daemons:?}").expect("writing to a String succeeds");
        text
    }
}

/// The parts of a command's result that are compared.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) stdout: String,
    pub(crate) status: i32,
    pub(crate) stderr: String,
}

impl Answer {
    /// Returns true if a script that was written for this answer of ipvsadm also understands `ours`.
    fn is_matched_by(&self, ours: &Self) -> bool {
        let is_silent = self.stderr.is_empty();
        (&self.stdout, self.status, is_silent) == (&ours.stdout, ours.status, ours.stderr.is_empty())
            && self.refusals().all(|phrase| ours.stderr.contains(phrase))
    }

    /// Returns what ipvsadm has printed about refused commands, as opposed to invalid command lines and input.
    fn refusals(&self) -> impl Iterator<Item = &str> {
        let is_usage = |line: &str| USAGE_PREFIXES.iter().any(|prefix| line.starts_with(prefix));
        self.stderr.lines().filter(move |line| self.status != USAGE_STATUS && !is_usage(line))
    }
}

/// ipvsadm or ipvsctl, identified by the directory in which it is installed under ipvsadm's command names.
pub(crate) struct Side {
    dir: PathBuf,
}

impl Side {
    /// The installed ipvsadm.
    pub(crate) fn original() -> Self {
        let dir = PathBuf::from("/sbin");
        assert!(dir.join("ipvsadm").exists(), "no /sbin/ipvsadm: apt-get install ipvsadm");
        Self { dir }
    }

    pub(crate) fn at(dir: PathBuf) -> Self {
        Self { dir }
    }

    pub(crate) fn run(&self, line: &Line) -> Answer {
        let mut command = Command::new(self.dir.join(&line.program));
        // The scripts call ipvsadm by its name.
        command.args(&line.words).env("PATH", "/sbin:/usr/sbin:/bin:/usr/bin").env("LC_ALL", "C");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the program starts");
        // A program may close its input without reading it.
        let _ = child.stdin.take().expect("standard input").write_all(line.input.as_bytes());
        let output = child.wait_with_output().expect("the program's output is readable");
        Answer {
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            status: output.status.code().unwrap_or(-1),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

/// Describes the differences between the two results, or returns `None` if they are equal.
pub(crate) fn compare(
    case: &Case,
    original: &(Vec<Answer>, String),
    ours: &(Vec<Answer>, String),
) -> Option<String> {
    let different: Vec<_> = original.0.iter().zip(&ours.0).filter(|(o, m)| !o.is_matched_by(m)).collect();
    if different.is_empty() && original.1 == ours.1 {
        return None;
    }

    let mut text = case.title.clone();
    for (o, m) in different {
        write!(text, "\n  ipvsadm: {o:?}\n  ours:    {m:?}").expect("writing to a String succeeds");
    }
    if original.1 != ours.1 {
        write!(text, "\n  table of ipvsadm:\n{}  ours:\n{}", original.1, ours.1)
            .expect("writing to a String succeeds");
    }
    Some(text)
}
