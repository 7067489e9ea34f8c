//! Sends readiness, status and watchdog notifications to systemd (sd_notify(3)).
//!
//! Under the `keepalived` command, its parent process receives them instead. Without either, every function does nothing.

use std::ffi::OsString;
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

use crate::sys::process::pid1_init;
use crate::time::Time;

/// The longest reason for a refused reload that is sent. A datagram must fit into the socket's buffer.
const MAX_REASON_CHARS: usize = 8000;

/// The connection to systemd.
#[derive(Debug, Default)]
pub struct Systemd {
    socket: Option<UnixDatagram>,
    /// The watchdog ping interval: half of systemd's timeout.
    interval: Option<Duration>,
    next: Option<Time>,
    status: String,
}

impl Systemd {
    /// Connects to the socket in `NOTIFY_SOCKET`, if that is set, or to the `keepalived` command that has started this daemon.
    pub fn from_env(now: Time) -> Self {
        if let Some((socket, micros)) = pid1_init::notify_socket() {
            return Self::with_socket(socket.try_clone().ok().map(UnixDatagram::from), *micros, now);
        }
        let for_us = std::env::var("WATCHDOG_PID").map_or(true, |p| p == std::process::id().to_string());
        let micros = std::env::var("WATCHDOG_USEC").ok().filter(|_| for_us).and_then(|t| t.parse().ok());
        Self::new(std::env::var_os("NOTIFY_SOCKET"), micros, now)
    }

    /// Connects to the socket at `path`, where `@name` is an abstract socket. `watchdog_micros` is systemd's watchdog
    /// timeout.
    pub(crate) fn new(path: Option<OsString>, watchdog_micros: Option<u64>, now: Time) -> Self {
        let socket = path.and_then(|path| match connect(&path) {
            Ok(socket) => Some(socket),
            Err(e) => {
                log::warn!("cannot notify systemd: {}: {e}", std::path::Path::new(&path).display());
                None
            }
        });
        Self::with_socket(socket, watchdog_micros, now)
    }

    fn with_socket(socket: Option<UnixDatagram>, watchdog_micros: Option<u64>, now: Time) -> Self {
        let interval = watchdog_micros.filter(|t| *t > 0).map(|t| Duration::from_micros(t) / 2);
        let interval = interval.filter(|_| socket.is_some());
        Self { socket, interval, next: interval.map(|i| now + i), status: String::new() }
    }

    /// Reports that startup or a reload has finished.
    pub fn ready(&mut self) {
        self.send("READY=1");
    }

    /// Reports that a reload started at the time `monotonic`. [`Systemd::ready`] reports its end.
    pub(crate) fn reloading(&mut self, monotonic: Time) {
        self.send(&format!("RELOADING=1\nMONOTONIC_USEC={}", monotonic.as_nanos() / 1000));
    }

    /// Reports the end of a reload. The `keepalived` command also gets the reason for a refusal, to pass it on to its client.
    pub(super) fn reloaded(&mut self, result: &Result<String, String>) {
        if let (Err(why), Some(_)) = (result, pid1_init::notify_socket()) {
            self.send(&format!("X_REFUSED={why:.MAX_REASON_CHARS$}"));
        }
        self.ready();
    }

    /// Reports that the daemon is shutting down.
    pub fn stopping(&mut self) {
        self.send("STOPPING=1");
    }

    /// Sets the text that `systemctl status` shows. `text` is called only under systemd, and only changes are sent.
    pub fn status(&mut self, text: impl FnOnce() -> String) {
        let Some(text) = self.socket.as_ref().map(|_| text()).filter(|text| *text != self.status) else {
            return;
        };
        self.send(&format!("STATUS={}", text.replace('\n', " ")));
        self.status = text;
    }

    /// Returns the time at which [`Systemd::tick`] must be called next.
    pub fn deadline(&self) -> Option<Time> {
        self.next
    }

    /// Sends a watchdog ping if one is due. Call this from the main loop, so that systemd restarts a hung daemon.
    pub fn tick(&mut self, now: Time) {
        if let (Some(next), Some(interval)) = (self.next, self.interval) {
            if next <= now {
                self.next = Some(now + interval);
                self.send("WATCHDOG=1");
            }
        }
    }

    fn send(&self, text: &str) {
        if let Some(socket) = &self.socket {
            // Never blocks: an unresponsive systemd must not delay an advertisement or a health check.
            let _ = socket.send(text.as_bytes());
        }
    }
}

fn connect(path: &OsString) -> io::Result<UnixDatagram> {
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    let address = match path.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(path)?,
    };
    socket.connect_addr(&address)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(socket: &UnixDatagram) -> Vec<String> {
        let mut bytes = [0; 256];
        let mut all = Vec::new();
        while let Ok(n) = socket.recv(&mut bytes) {
            all.push(String::from_utf8_lossy(&bytes[..n]).into_owned());
        }
        all
    }

    fn manager(name: &str) -> UnixDatagram {
        let address = SocketAddr::from_abstract_name(name).unwrap();
        let socket = UnixDatagram::bind_addr(&address).unwrap();
        socket.set_nonblocking(true).unwrap();
        socket
    }

    #[test]
    fn sends_notifications_and_skips_repeated_status() {
        let name = format!("lvs-systemd-{}", std::process::id());
        let manager = manager(&name);
        let at = |ms: u64| Time::ZERO + Duration::from_millis(ms);
        let mut systemd = Systemd::new(Some(format!("@{name}").into()), Some(2_000_000), at(0));
        systemd.ready();
        systemd.status(|| "1 instance: 1 MASTER".to_owned());
        systemd.status(|| "1 instance: 1 MASTER".to_owned());
        assert_eq!(systemd.deadline(), Some(at(1000)));
        systemd.tick(at(999));
        systemd.tick(at(1000));
        systemd.tick(at(1001));
        systemd.reloading(at(1500));
        systemd.stopping();
        let wanted = [
            "READY=1",
            "STATUS=1 instance: 1 MASTER",
            "WATCHDOG=1",
            "RELOADING=1\nMONOTONIC_USEC=1500000",
            "STOPPING=1",
        ];
        assert_eq!(received(&manager), wanted);
    }

    #[test]
    fn unresponsive_manager_does_not_block() {
        let name = format!("lvs-systemd-deaf-{}", std::process::id());
        let manager = manager(&name);
        let mut systemd = Systemd::new(Some(format!("@{name}").into()), None, Time::ZERO);
        for i in 0..10_000 {
            systemd.status(|| i.to_string());
        }
        assert!(!received(&manager).is_empty());
    }

    #[test]
    fn without_systemd_nothing_is_due() {
        let mut systemd = Systemd::new(None, Some(1000), Time::ZERO);
        systemd.ready();
        systemd.status(|| unreachable!("not called without systemd"));
        assert_eq!(systemd.deadline(), None);
    }
    #[test]
    fn the_units_never_run_beside_keepalived() {
        for unit in [
            include_str!("../../../../../systemd/vrrpd.service"),
            include_str!("../../../../../systemd/tcpcheck.service"),
        ] {
            // Without After=, systemd stops one unit while it is already starting the other.
            for line in ["Conflicts=keepalived.service", "After=keepalived.service"] {
                assert!(unit.lines().any(|l| l == line), "{line}");
            }
        }
        // systemd before 243 refuses to switch between two units that are each ordered after the other.
        let keepalived = include_str!("../../../../../systemd/on-demand/keepalived.service");
        let mut after =
            keepalived.lines().filter_map(|l| l.strip_prefix("After=")).flat_map(str::split_whitespace);
        assert_eq!(after.find(|unit| ["vrrpd.service", "tcpcheck.service"].contains(unit)), None);
    }
}
