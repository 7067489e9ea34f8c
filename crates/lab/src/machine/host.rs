//! A simulated machine, and the commands that tests run on it.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use lvs_protocol::{tcpcheck, vrrpd};
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::sys::socket::SockaddrStorage;

use crate::machine::command::{COMMAND_TIMEOUT, CommandLine, Output, finish};
use crate::machine::daemon::Daemon;
use crate::machine::namespaces::Namespaces;
use crate::machine::switch::Lab;
use crate::machine::wait::{SECONDS, fail};

/// A machine on the switch. Clones refer to the same machine, which powers off when the last clone is dropped.
#[derive(Clone)]
pub struct Host(Arc<Machine>);

struct Machine {
    name: String,
    /// The lab that the machine belongs to, or `None` if the machine is the switch itself.
    lab: Option<Lab>,
    /// Process 1; None once the host is powered off.
    init: Mutex<Option<Child>>,
    namespaces: Namespaces,
}

impl Host {
    /// Starts a machine without interfaces other than lo.
    pub(crate) fn boot(name: &str, lab: Option<Lab>) -> Result<Self> {
        let (init, namespaces) = Namespaces::new(name)?;
        Ok(Self(Arc::new(Machine { name: name.to_owned(), lab, init: Mutex::new(Some(init)), namespaces })))
    }

    /// Returns the host name.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Returns the PID of the host's process 1 as seen from outside. Use `nsenter -t PID -a` to enter the host.
    pub fn pid(&self) -> u32 {
        self.0.namespaces.pid()
    }

    /// Runs a command and returns its output. Panics if it cannot be started or takes more than 30 s.
    #[track_caller]
    pub fn run(&self, line: &(impl CommandLine + ?Sized)) -> Output {
        self.run_for(line, COMMAND_TIMEOUT)
    }

    /// Runs a command with a custom timeout. On timeout, kills the command and panics.
    #[track_caller]
    pub fn run_for(&self, line: &(impl CommandLine + ?Sized), deadline: Duration) -> Output {
        let words = line.words();
        finish(self.start(&words, Stdio::null()), self.shown(&words), "", deadline)
    }

    /// Runs a command with `text` as its standard input.
    #[track_caller]
    pub fn input(&self, line: &(impl CommandLine + ?Sized), text: &str) -> Output {
        let words = line.words();
        finish(self.start(&words, Stdio::piped()), self.shown(&words), text, COMMAND_TIMEOUT)
    }

    /// Runs a command and returns its stdout. Panics with the full output if the command fails.
    #[track_caller]
    pub fn ok(&self, line: &(impl CommandLine + ?Sized)) -> String {
        let output = self.run(line);
        assert_eq!(output.status, 0, "{output}");
        output.stdout
    }

    /// Runs a shell script (`sh -c`).
    #[track_caller]
    pub fn sh(&self, script: &str) -> Output {
        self.run(&["sh", "-c", script])
    }

    /// Starts a background process. Its output is available from [`Daemon::log`].
    #[track_caller]
    pub fn spawn(&self, line: &(impl CommandLine + ?Sized)) -> Daemon {
        let words = line.words();
        Daemon::new(self.shown(&words), self.start(&words, Stdio::null()))
    }

    /// Starts a test server, such as `lab server` or `lab http`, and waits until it is listening.
    #[track_caller]
    pub fn serve(&self, line: &(impl CommandLine + ?Sized)) -> Daemon {
        let server = self.spawn(line);
        // Each test server prints its first line once it is listening.
        server.wait_for_line("", 10 * SECONDS);
        server
    }

    /// Creates a named pipe and returns a process that prints its lines. The reader keeps running when a writer closes.
    #[track_caller]
    pub fn pipe(&self, path: &str) -> Daemon {
        let read = format!("exec 3<>{path}; while read -r line <&3; do echo \"$line\"; done");
        self.ok(&["mkfifo", path]);
        self.spawn(&["sh", "-c", &read])
    }

    /// Runs `work` in a thread that is in this host's network namespace. Threads that it starts inherit the namespace.
    #[track_caller]
    pub fn on_net<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        let done = self.namespaces().on_net(work);
        done.unwrap_or_else(|e| fail(&format!("{}: its network: {e:#}", self.name())))
    }

    /// Runs `work` in a thread that sees this host's files, including those in /proc/sys/net. Panics if it fails.
    #[track_caller]
    pub(crate) fn in_mounts<T: Send>(&self, work: impl FnOnce() -> Result<T> + Send) -> T {
        let done = self.namespaces().in_mounts(work);
        done.unwrap_or_else(|e| fail(&format!("{}: {e:#}", self.name())))
    }

    /// Returns the path through which this process can access a file of the host.
    pub(crate) fn path(&self, absolute: &str) -> PathBuf {
        format!("/proc/{}/root{absolute}", self.pid()).into()
    }

    /// Writes a file on this host. `/run`, `/etc` and `/var` are private to the host.
    #[track_caller]
    pub fn write(&self, path: &str, text: &str) {
        self.in_mounts(|| fs::write(path, text).with_context(|| path.to_owned()));
    }

    /// Writes an executable shell script on this host.
    #[track_caller]
    pub fn script(&self, path: &str, text: &str) {
        self.write(path, &format!("#!/bin/sh\n{text}\n"));
        self.in_mounts(|| Ok(fs::set_permissions(path, Permissions::from_mode(0o755))?));
    }

    /// Reads a file on this host. Panics if it does not exist.
    #[track_caller]
    pub fn read(&self, path: &str) -> String {
        self.try_read(path).unwrap_or_else(|| fail(&format!("{}: cannot read {path}", self.name())))
    }

    /// Reads a file on this host. Returns `None` if that fails.
    #[track_caller]
    pub fn try_read(&self, path: &str) -> Option<String> {
        // /proc/self exists only for the host's own processes, and /proc/net is a link to it.
        if path.starts_with("/proc/self/") || path.starts_with("/proc/net/") {
            return Some(self.run(&["cat", path])).filter(|cat| cat.status == 0).map(|cat| cat.stdout);
        }
        let bytes = self.in_mounts(|| Ok(fs::read(path).ok()))?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Returns true if the interface `nic` has this IPv4 address, such as `10.0.0.1/24`. This is much cheaper than running `ip`.
    #[track_caller]
    pub fn has_address(&self, nic: &str, address: &str) -> bool {
        let ipv4 = |address: Option<SockaddrStorage>| Some(address?.as_sockaddr_in()?.ip());
        let text = |found: InterfaceAddress| {
            Some(format!("{}/{}", ipv4(found.address)?, ipv4(found.netmask)?.to_bits().count_ones()))
        };
        let all = self.on_net(|| getifaddrs().expect("the host's addresses").collect::<Vec<_>>());
        // The name includes the address's label, as in eth0:1.
        let on_nic = all.into_iter().filter(|found| found.interface_name.split(':').next() == Some(nic));
        on_nic.filter_map(text).any(|found| found == address)
    }

    /// Returns true if ens192 has the IPv4 address `vip`, such as `10.0.0.100`, with the prefix length 32.
    #[track_caller]
    pub fn holds(&self, vip: &str) -> bool {
        self.has_address("ens192", &format!("{vip}/32"))
    }

    /// Loads rules in the format of `ipvsadm -S` with `ipvsctl -R`. Panics if that fails.
    #[track_caller]
    pub fn load_rules(&self, rules: &str) {
        let output = self.input("ipvsctl -R", rules);
        assert_eq!(output.status, 0, "{output}");
    }

    /// Returns the status of vrrpd. Panics if the daemon does not respond.
    #[track_caller]
    pub fn vrrpd_status(&self) -> vrrpd::Report {
        serde_json::from_str(&self.ok("vrrpd status --json")).expect("the status of vrrpd")
    }

    /// Returns the status of vrrpd, or an empty status if the daemon does not respond.
    #[track_caller]
    pub fn vrrpd_status_or_default(&self) -> vrrpd::Report {
        serde_json::from_str(&self.run("vrrpd status --json").stdout).unwrap_or_default()
    }

    /// Returns the status of tcpcheck, even if a real server is down. Panics if the daemon does not respond.
    #[track_caller]
    pub fn tcpcheck_status(&self) -> tcpcheck::Status {
        let output = self.run("tcpcheck status --json");
        serde_json::from_str(&output.stdout).unwrap_or_else(|e| fail(&format!("{e}: {output}")))
    }

    /// Returns the status of tcpcheck, or an empty status if the daemon does not respond.
    #[track_caller]
    pub fn tcpcheck_status_or_default(&self) -> tcpcheck::Status {
        serde_json::from_str(&self.run("tcpcheck status --json").stdout).unwrap_or_default()
    }

    /// Adds an interface `nic` on the switch, up, with these addresses (`10.0.0.1/24`, `fd00::1/64`). Its MAC address
    /// is 02:00 and the first IPv4 address in hexadecimal.
    #[track_caller]
    pub fn nic(&self, nic: &str, addresses: &[&str]) {
        self.nic_on("br0", nic, addresses);
    }

    /// Adds an interface on another segment of the switch, see [`crate::Lab::segment`].
    #[track_caller]
    pub fn nic_on(&self, segment: &str, nic: &str, addresses: &[&str]) {
        self.lab().connect(self, segment, nic, addresses);
    }

    /// Disconnects ens192 from the switch. The interface stays up but has no carrier.
    #[track_caller]
    pub fn unplug(&self) {
        self.lab().set(self.name(), "ens192", "down");
    }

    /// Reconnects ens192 to the switch.
    #[track_caller]
    pub fn plug(&self) {
        self.lab().set(self.name(), "ens192", "up");
    }

    /// Disconnects all interfaces and then kills all processes, so the host sends no further packet. The host name can
    /// then be reused.
    pub fn power_off(&self) {
        self.lab().remove(self.name());
        self.0.end();
    }

    /// Returns true unless the host has been powered off.
    pub fn is_on(&self) -> bool {
        self.0.init.lock().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// Returns the lab that this host belongs to.
    #[track_caller]
    pub fn lab(&self) -> &Lab {
        self.0.lab.as_ref().expect("the switch is on no network itself")
    }

    pub(crate) fn namespaces(&self) -> &Namespaces {
        &self.0.namespaces
    }

    /// Formats a command as `host# command` for messages.
    fn shown(&self, words: &[String]) -> String {
        format!("{}# {}", self.name(), words.join(" "))
    }

    #[track_caller]
    fn start(&self, words: &[String], stdin: Stdio) -> Child {
        let mut words = words.iter();
        let mut command = super::binary_paths::command(words.next().map_or("true", String::as_str));
        command.args(words).stdin(stdin).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.env("LC_ALL", "C").current_dir("/");
        let child = self.namespaces().start(&mut command);
        child.unwrap_or_else(|e| {
            let what = command.get_program().to_string_lossy();
            fail(&format!("{}: {what} cannot be started: {e:#}", self.name()))
        })
    }
}

impl Machine {
    fn end(&self) {
        let Some(mut init) = self.init.lock().unwrap_or_else(PoisonError::into_inner).take() else {
            return;
        };
        drop(init.stdin.take());
        // Process 1 exits only after the test has reaped every daemon of this host, so waiting here could deadlock.
        std::thread::spawn(move || init.wait());
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.end();
    }
}
