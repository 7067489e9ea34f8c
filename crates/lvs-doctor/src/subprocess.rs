//! Runs the other lvs-tools commands concurrently and parses their JSON, within a deadline.

use std::io::Read;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;
use std::{env, thread};

use lvs_core::sys::clock;
use lvs_core::sys::process::sibling;
use lvs_core::sys::resolver;
use lvs_core::time::Time;
use serde::de::DeserializeOwned;

use crate::evidence::{Failure, Observed};

type Outcome<T> = Result<T, Failure>;

/// `vrrpd status` gives up on a daemon that hangs after this time. Without a daemon, it fails at once.
const HANG_TIME: Duration = Duration::from_secs(2);

/// What a command printed, and how long it ran.
struct Output {
    stdout: String,
    stderr: String,
    elapsed: Duration,
}

/// A running command. It is killed when dropped.
pub(crate) struct Job<T> {
    /// The command without its options, for messages.
    name: String,
    running: Option<(Child, Receiver<Output>)>,
    outcome: Option<Outcome<Vec<T>>>,
}

impl<T: DeserializeOwned> Job<T> {
    /// Starts a command with `--json`. A program in the same directory as this one is preferred to one in `PATH`.
    pub(crate) fn start(program: &str, args: &[&str]) -> Self {
        let words: Vec<_> = args.iter().copied().take_while(|arg| !arg.starts_with('-')).collect();
        let name = format!("{program} {}", words.join(" "));
        let mut command = Command::new(sibling::program(program));
        command.args(args).arg("--json").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.envs([resolver::wait_variable()]);
        // The PATH of cron and of monitoring agents often lacks the directories of nft and iptables.
        command.env("PATH", env::var("PATH").unwrap_or_else(|_| "/usr/bin".to_owned()) + ":/usr/sbin:/sbin");
        let start = clock::now();
        match command.spawn() {
            Ok(mut child) => {
                let (sender, receiver) = mpsc::channel();
                let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
                thread::spawn(move || {
                    let errors = thread::spawn(|| read_all(stderr));
                    let (stdout, stderr) = (read_all(stdout), errors.join().unwrap_or_default());
                    sender.send(Output { stdout, stderr, elapsed: clock::now().since(start) })
                });
                Self { name, running: Some((child, receiver)), outcome: None }
            }
            Err(e) => {
                let failure = Failure::new(&name, format!("cannot run {program}: {e}"));
                Self { name, running: None, outcome: Some(Err(failure)) }
            }
        }
    }

    /// Waits until `deadline` at most, and returns the first JSON value if the command has printed one by then.
    pub(crate) fn peek(&mut self, deadline: Time) -> Option<&T> {
        if let (None, Some((_, receiver))) = (&self.outcome, &self.running) {
            let output = receiver.recv_timeout(deadline.since(clock::now())).ok();
            self.outcome = output.map(|output| self.parse(&output));
        }
        self.outcome.as_ref()?.as_ref().ok()?.first()
    }

    /// Returns every JSON value that the command printed.
    pub(crate) fn finish_lines(mut self, deadline: Time) -> Outcome<Vec<T>> {
        self.peek(deadline);
        self.outcome.take().unwrap_or(Err(Failure::timeout(&self.name)))
    }

    /// Returns the JSON value that the command printed.
    pub(crate) fn finish(self, deadline: Time) -> Observed<T> {
        let empty = Failure::new(&self.name, "it printed nothing".to_owned());
        self.finish_lines(deadline).and_then(|mut values| values.pop().ok_or(empty)).into()
    }

    /// Parses the JSON values in `stdout`. The exit status is ignored, because a command also exits with a nonzero
    /// status when it finds a problem.
    fn parse(&self, Output { stdout, stderr, elapsed }: &Output) -> Outcome<Vec<T>> {
        if let Some(error) = stderr.lines().next().filter(|_| stdout.trim().is_empty()) {
            return Err(Failure {
                timed_out: *elapsed >= HANG_TIME,
                ..Failure::new(&self.name, error.to_owned())
            });
        }
        let values: Result<_, _> = serde_json::Deserializer::from_str(stdout).into_iter().collect();
        values.map_err(|e| Failure::new(&self.name, format!("unexpected output: {e}")))
    }
}

fn read_all(pipe: Option<impl Read>) -> String {
    let mut bytes = Vec::new();
    // Truncated output fails to parse, which is reported.
    if let Some(mut pipe) = pipe {
        let _ = pipe.read_to_end(&mut bytes);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

impl<T> Drop for Job<T> {
    fn drop(&mut self) {
        if let Some((child, _)) = &mut self.running {
            // No blocking wait: a child that is stuck on a dead file server would delay the report.
            let _ = child.kill().and_then(|()| child.try_wait());
        }
    }
}
