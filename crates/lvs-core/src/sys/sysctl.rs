//! Kernel settings under /proc/sys, of the network namespace that this process is in.

use std::fmt;
use std::fs;
use std::io;

use serde::{Deserialize, Serialize};

use crate::addr::Family;
use crate::sys::process::permission_hint::permission_hint;
use crate::sys::rtnl::Rtnl;

/// The name of one setting; prints as sysctl(8) writes it, `net.ipv4.conf.all.arp_ignore`.
///
/// Kept as the path below /proc/sys, because there an interface called `ens192.100` is not ambiguous.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Key(String);

impl Key {
    /// Returns the key of the setting `name` of an interface, or of `all` or `default`.
    pub fn conf(family: Family, interface: &str, name: &str) -> Self {
        let version = match family {
            Family::Inet => "ipv4",
            Family::Inet6 => "ipv6",
        };
        Self(format!("net/{version}/conf/{interface}/{name}"))
    }

    /// Returns the key for a path below /proc/sys, such as `net/ipv4/ip_forward`.
    pub fn path(path: &str) -> Self {
        Self(path.to_owned())
    }

    /// Returns the interface name, `all` or `default` if this is a per-interface setting.
    pub fn interface(&self) -> Option<&str> {
        let mut parts = self.0.split('/').skip(2);
        parts.next().filter(|part| *part == "conf").and_then(|_| parts.next())
    }

    /// Returns the key of this setting for another interface.
    #[must_use]
    pub fn of(&self, interface: &str) -> Self {
        let swap = |(n, part)| if n == 3 { interface } else { part };
        Self(self.0.split('/').enumerate().map(swap).collect::<Vec<_>>().join("/"))
    }

    fn file(&self) -> String {
        format!("/proc/sys/{}", self.0)
    }
}

impl fmt::Display for Key {
    /// sysctl(8)'s notation: dots between the parts, and a slash for a dot inside a part.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let swapped = self.0.chars().map(|c| match c {
            '/' => '.',
            '.' => '/',
            c => c,
        });
        f.write_str(&swapped.collect::<String>())
    }
}

/// An error reading or writing a setting. Its message includes a hint.
#[derive(Debug, thiserror::Error)]
pub enum SysctlError {
    /// Reading or writing the file failed.
    #[error("{key}: {}", reason(.error))]
    Io {
        /// The affected setting.
        key: Key,
        /// The underlying error. It is not exposed as the source, because the message already includes it.
        error: io::Error,
    },
    /// The file does not hold a number.
    #[error("{key}: '{text}' is not a number")]
    NotANumber {
        /// The affected setting.
        key: Key,
        /// The contents of the file.
        text: String,
    },
}

fn reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            format!("{error}: {}", permission_hint())
        }
        io::ErrorKind::ReadOnlyFilesystem => {
            format!("{error}: /proc/sys is mounted read-only; set it on the host of the container")
        }
        io::ErrorKind::NotFound => format!("{error}: this kernel or interface has no such setting"),
        _ => error.to_string(),
    }
}

/// Reads a setting that holds one number; `None` if the kernel has no such setting (the interface is gone, IPv6
/// is off).
pub fn read(key: &Key) -> Result<Option<i32>, SysctlError> {
    let text = match fs::read_to_string(key.file()) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(SysctlError::Io { key: key.clone(), error }),
    };
    let number = text.trim().parse();
    number.map(Some).map_err(|_| SysctlError::NotANumber { key: key.clone(), text: text.trim().to_owned() })
}

/// Writes a setting. The kernel takes the value whole or not at all.
pub fn write(key: &Key, value: i32) -> Result<(), SysctlError> {
    // Not fs::write: it would create a file, and /proc answers that with a misleading reason.
    let written = fs::OpenOptions::new()
        .write(true)
        .open(key.file())
        .and_then(|mut file| io::Write::write_all(&mut file, value.to_string().as_bytes()));
    written.map_err(|error| SysctlError::Io { key: key.clone(), error })
}

/// Like [`write()`], but falls back to netlink, which can change some settings of an interface where /proc/sys is
/// read-only, as in a container. The error is that of /proc/sys.
pub fn write_for_interface(key: &Key, value: i32) -> Result<(), SysctlError> {
    write(key, value).or_else(|error| {
        let (family, interface, name) = match key.0.split('/').collect::<Vec<_>>()[..] {
            ["net", "ipv4", "conf", interface, name] => (Family::Inet, interface, name),
            ["net", "ipv6", "conf", interface, name] => (Family::Inet6, interface, name),
            _ => return Err(error),
        };
        let is_set = Rtnl::open().is_ok_and(|mut rtnl| rtnl.set_sysctl(interface, family, name, value));
        if is_set { Ok(()) } else { Err(error) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_prints_as_sysctl_writes_it() {
        assert_eq!(Key::conf(Family::Inet, "all", "arp_ignore").to_string(), "net.ipv4.conf.all.arp_ignore");
        let vlan = Key::conf(Family::Inet6, "ens192.100", "accept_dad");
        assert_eq!(vlan.to_string(), "net.ipv6.conf.ens192/100.accept_dad");
    }

    #[test]
    fn key_exposes_and_replaces_its_interface() {
        let key = Key::conf(Family::Inet, "ens192.100", "arp_ignore");
        assert_eq!(key.interface(), Some("ens192.100"));
        assert_eq!(key.of("lan0").to_string(), "net.ipv4.conf.lan0.arp_ignore");
        assert_eq!(Key::path("net/ipv4/ip_forward").interface(), None);
    }

    #[test]
    fn missing_setting_reads_as_none_and_fails_to_write() {
        let key = Key::conf(Family::Inet, "no-such-nic", "arp_ignore");
        assert!(matches!(read(&key), Ok(None)));
        let error = write(&key, 1).unwrap_err().to_string();
        assert!(error.starts_with("net.ipv4.conf.no-such-nic.arp_ignore: "), "{error}");
        assert!(error.ends_with("this kernel or interface has no such setting"), "{error}");
    }

    #[test]
    fn reads_numbers_and_rejects_text() {
        assert!(read(&Key::path("net/ipv4/ip_forward")).unwrap().is_some_and(|v| (0..=1).contains(&v)));
        assert!(matches!(read(&Key::path("kernel/ostype")), Err(SysctlError::NotANumber { .. })));
    }
}
