//! A single change to the host, displayed as the equivalent shell command.

use std::fmt;
use std::net::IpAddr;

use lvs_core::addr::{Family, Prefix};
use lvs_core::shell::word;
use lvs_core::sys::sysctl::Key;
use lvs_protocol::ipvs_sysctl::IpvsSysctl;

/// A single change to the host's network configuration. `up`, `down` and `check --fix` apply lists of steps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Load the kernel module that provides a tunnel device.
    Load {
        device: &'static str,
        /// The netlink link kind, such as `ipip`.
        kind: &'static str,
        module: &'static str,
    },
    /// Load ip_vs, which provides the `net.ipv4.vs` sysctls.
    LoadIpvs,
    /// Write a sysctl.
    Set {
        key: Key,
        /// The current value.
        from: i32,
        /// The new value.
        to: i32,
    },
    /// Bring an interface up.
    LinkUp { device: String },
    /// Take an interface down.
    LinkDown { device: String },
    /// Add the VIP.
    AddAddress(Placement),
    /// Remove an address.
    RemoveAddress { prefix: Prefix, device: String },
    /// Add a host route to the VIP in the main routing table.
    AddRoute { addr: IpAddr, device: String },
    /// Remove a host route.
    RemoveRoute { addr: IpAddr, device: String },
    /// Remove a proxy neighbour entry.
    RemoveProxy { addr: IpAddr, device: String },
}

/// Returns the key of the sysctl that disables IPVS forwarding while the backup sync daemon runs.
pub(crate) fn backup_only() -> Key {
    IpvsSysctl::BackupOnly.key()
}

/// The device, label and scope with which a VIP is added.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Placement {
    /// The VIP with /32 or /128.
    pub prefix: Prefix,
    /// The device: `lo` or a tunnel.
    pub device: String,
    /// The label (IPv4): `lo:0`.
    pub label: Option<String>,
    /// True for scope host, false for scope global.
    pub host_scope: bool,
}

impl Step {
    /// Returns true for preparatory steps, which must be applied before any address is added.
    pub(crate) fn is_setting(&self) -> bool {
        self.is_load() || matches!(self, Self::Set { .. } | Self::LinkUp { .. })
    }

    /// Returns true if the step loads a module, whose sysctls cannot be read until then.
    pub(crate) fn is_load(&self) -> bool {
        matches!(self, Self::Load { .. } | Self::LoadIpvs)
    }

    /// Returns the device that the step brings up, if any.
    pub(crate) fn brought_up(&self) -> Option<&str> {
        if let Self::LinkUp { device } = self { Some(device) } else { None }
    }

    /// Returns the step that undoes this one, or `None` if it is not rolled back.
    pub(crate) fn inverse(&self) -> Option<Self> {
        match self {
            Self::Set { key, from, to } => Some(Self::Set { key: key.clone(), from: *to, to: *from }),
            Self::AddAddress(p) => Some(Self::RemoveAddress { prefix: p.prefix, device: p.device.clone() }),
            Self::AddRoute { addr, device } => {
                Some(Self::RemoveRoute { addr: *addr, device: device.clone() })
            }
            Self::LinkUp { device } if device != "lo" => Some(Self::LinkDown { device: device.clone() }),
            // A loaded module and `lo` being up are harmless, and anything that was removed was misconfigured.
            _ => None,
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Load { module, .. } => write!(f, "modprobe {module}"),
            Self::LoadIpvs => f.write_str("modprobe ip_vs"),
            Self::Set { key, to, .. } => write!(f, "sysctl -qw {}", word(&format!("{key}={to}"))),
            Self::LinkUp { device } => write!(f, "ip link set dev {} up", word(device)),
            Self::LinkDown { device } => write!(f, "ip link set dev {} down", word(device)),
            Self::AddAddress(placement) => placement.fmt(f),
            Self::RemoveAddress { prefix, device } => {
                write!(f, "ip address del {prefix} dev {}", word(device))
            }
            Self::AddRoute { addr, device } => {
                write!(f, "ip route add {} dev {} src {addr}", Prefix::host(*addr), word(device))
            }
            Self::RemoveRoute { addr, device } => {
                write!(f, "{} route del {} dev {}", ip(*addr), Prefix::host(*addr), word(device))
            }
            Self::RemoveProxy { addr, device } => {
                write!(f, "ip neighbour del proxy {addr} dev {}", word(device))
            }
        }
    }
}

impl fmt::Display for Placement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ip address add {}", self.prefix)?;
        match Family::of(self.prefix.addr) {
            Family::Inet => write!(f, " broadcast {} dev {}", self.prefix.addr, word(&self.device))?,
            // A tunnel device would run duplicate address detection, although it has no neighbours.
            Family::Inet6 => write!(f, " dev {} nodad", word(&self.device))?,
        }
        if let Some(label) = &self.label {
            write!(f, " label {}", word(label))?;
        }
        // iproute2 defaults to scope global.
        if self.host_scope { f.write_str(" scope host") } else { Ok(()) }
    }
}

/// Returns `ip` or `ip -6`, depending on the family of `addr`.
fn ip(addr: IpAddr) -> &'static str {
    match Family::of(addr) {
        Family::Inet => "ip",
        Family::Inet6 => "ip -6",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_metacharacters_are_quoted() {
        let key = Key::conf(Family::Inet, "a$b", "arp_ignore");
        let prefix: Prefix = "10.0.0.1/32".parse().unwrap();
        let (device, label) = ("x;y".to_owned(), Some("lo:a b".to_owned()));
        let placement = Placement { prefix, device: "lo".to_owned(), label, host_scope: false };
        for (step, want) in [
            (Step::Set { key, from: 0, to: 1 }, "sysctl -qw 'net.ipv4.conf.a$b.arp_ignore=1'"),
            (Step::RemoveAddress { prefix, device }, "ip address del 10.0.0.1/32 dev 'x;y'"),
            (
                Step::AddAddress(placement),
                "ip address add 10.0.0.1/32 broadcast 10.0.0.1 dev lo label 'lo:a b'",
            ),
        ] {
            assert_eq!(step.to_string(), want);
        }
    }
}
