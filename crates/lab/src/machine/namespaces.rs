//! Creates and enters the namespaces of a host.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use nix::sched::{CloneFlags, setns, unshare};

use crate::machine::binary_paths;
use crate::machine::command::{COMMAND_TIMEOUT, finish};

/// Handles to a host's namespaces. They can be entered while the host's process 1 is running.
pub(crate) struct Namespaces {
    pid: u32,
    pids: File,
    net: File,
    names: File,
    mounts: File,
}

impl Namespaces {
    /// Starts process 1 (`lab init NAME`) in new namespaces and waits until it has set them up.
    pub(crate) fn new(name: &str) -> Result<(Child, Self)> {
        let program = binary_paths::bin("lab");
        let mut init = in_thread(|| {
            let new = CloneFlags::CLONE_NEWNET
                | CloneFlags::CLONE_NEWNS
                | CloneFlags::CLONE_NEWUTS
                | CloneFlags::CLONE_NEWPID
                | CloneFlags::CLONE_NEWIPC;
            unshare(new).context("new namespaces (are we root?)")?;
            let mut command = Command::new(program);
            command.args(["init", name]).stdin(Stdio::piped()).stdout(Stdio::piped());
            command.spawn().context("process 1 of a host")
        })?;
        let mut line = String::new();
        BufReader::new(init.stdout.take().context("its standard output")?).read_line(&mut line)?;
        if line != "ready\n" {
            // The child has printed the reason to stderr.
            let _ = init.kill();
            let _ = init.wait();
        }
        ensure!(line == "ready\n", "host {name} did not come up");
        let pid = init.id();
        let open = |kind: &str| {
            let path = PathBuf::from(format!("/proc/{pid}/ns/{kind}"));
            File::open(&path).with_context(|| path.display().to_string())
        };
        let (pids, net, names, mounts) = (open("pid")?, open("net")?, open("uts")?, open("mnt")?);
        Ok((init, Self { pid, pids, net, names, mounts }))
    }

    /// Returns the PID of the host's process 1 as seen from outside the host.
    pub(crate) fn pid(&self) -> u32 {
        self.pid
    }

    /// Starts a command in the host's namespaces.
    pub(crate) fn start(&self, command: &mut Command) -> Result<Child> {
        in_thread(|| {
            // A thread that shares filesystem attributes with other threads cannot enter a mount namespace.
            unshare(CloneFlags::CLONE_FS)?;
            let all = [
                (&self.pids, CloneFlags::CLONE_NEWPID),
                (&self.net, CloneFlags::CLONE_NEWNET),
                (&self.names, CloneFlags::CLONE_NEWUTS),
                (&self.mounts, CloneFlags::CLONE_NEWNS),
            ];
            for (space, kind) in all {
                setns(space.as_fd(), kind).context("the host is powered off")?;
            }
            Ok(command.spawn()?)
        })
    }

    /// Runs `work` in a thread that is in this host's network namespace.
    pub(crate) fn on_net<T: Send>(&self, work: impl FnOnce() -> T + Send) -> Result<T> {
        in_thread(|| {
            setns(self.net.as_fd(), CloneFlags::CLONE_NEWNET)?;
            Ok(work())
        })
    }

    /// Runs `work` in a thread that is in this host's mount and network namespaces.
    pub(crate) fn in_mounts<T: Send>(&self, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        in_thread(|| {
            // With shared descriptors, another thread's child could inherit a script that is open for writing, and the
            // kernel would refuse to execute it.
            unshare(CloneFlags::CLONE_FS | CloneFlags::CLONE_FILES)?;
            setns(self.net.as_fd(), CloneFlags::CLONE_NEWNET)?;
            setns(self.mounts.as_fd(), CloneFlags::CLONE_NEWNS)?;
            work()
        })
    }

    /// Runs `ip -batch` with these lines on this host's interfaces.
    #[track_caller]
    pub(crate) fn ip(&self, lines: &str) {
        let mut command = binary_paths::command("ip");
        command.args(["-batch", "-"]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let child = self.on_net(|| command.spawn()).expect("its network").expect("ip (package iproute2)");
        let output = finish(child, format!("ip -batch:\n{lines}"), lines, COMMAND_TIMEOUT);
        assert_eq!(output.status, 0, "{output}");
    }
}

/// Runs `work` in a temporary thread, because entering a namespace changes the calling thread permanently.
fn in_thread<T: Send>(work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    std::thread::scope(|s| s.spawn(work).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}
