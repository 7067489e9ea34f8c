//! The sysctls below `net.ipv4.vs`: their names and values, which values are temporary, and when a change is safe.
//!
//! They apply to the whole network namespace, and exist only while the module `ip_vs` is loaded.

use std::cell::LazyCell;
use std::fmt;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;

use lvs_core::runtime::config::addresses;
use lvs_core::sys::netlink::ipvs::Client;
use lvs_core::sys::sysctl::{self, Key, SysctlError};

const PREFIX: &str = "net.ipv4.vs.";

/// The value with which tcpcheck turns a sysctl on for a time. The kernel treats it like 1, so a 1 can be left to the
/// administrator, whenever it is set.
pub const BORROWED: i32 = 2;

/// An IPVS sysctl that a command reads or changes. It displays as its [name](Self::name).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IpvsSysctl {
    /// IPVS forwards nothing while the backup sync daemon runs.
    BackupOnly,
    /// The load factor at which the connection table grows.
    ConnLfactor,
    /// The limit of the connection table.
    ConnMax,
    /// When a new connection from the port of an old one is scheduled again.
    ConnReuseMode,
    /// IPVS keeps the conntrack entries of its connections.
    Conntrack,
    /// The connections of a removed server are dropped, and a reused port leaves a server with weight 0.
    ExpireNodestConn,
    /// Persistent clients leave a server with weight 0.
    ExpireQuiescentTemplate,
    /// The kernel updates its counters and rates.
    RunEstimation,
    /// ICMP errors for unknown connections are scheduled to a real server.
    ScheduleIcmp,
    /// Any TCP packet can start a connection, not only a SYN.
    SloppyTcp,
    /// Of a persistent service, only the templates are synchronized.
    SyncPersistMode,
    /// The seconds after which a busy connection is synchronized again.
    SyncRefreshPeriod,
    /// Which packets of a connection are synchronized. It holds two numbers, so [`Self::read`] fails.
    SyncThreshold,
}

impl IpvsSysctl {
    const ALL: [Self; 13] = [
        Self::BackupOnly,
        Self::ConnLfactor,
        Self::ConnMax,
        Self::ConnReuseMode,
        Self::Conntrack,
        Self::ExpireNodestConn,
        Self::ExpireQuiescentTemplate,
        Self::RunEstimation,
        Self::ScheduleIcmp,
        Self::SloppyTcp,
        Self::SyncPersistMode,
        Self::SyncRefreshPeriod,
        Self::SyncThreshold,
    ];

    /// Returns the name as sysctl(8) writes it, such as `net.ipv4.vs.backup_only`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::BackupOnly => "net.ipv4.vs.backup_only",
            Self::ConnLfactor => "net.ipv4.vs.conn_lfactor",
            Self::ConnMax => "net.ipv4.vs.conn_max",
            Self::ConnReuseMode => "net.ipv4.vs.conn_reuse_mode",
            Self::Conntrack => "net.ipv4.vs.conntrack",
            Self::ExpireNodestConn => "net.ipv4.vs.expire_nodest_conn",
            Self::ExpireQuiescentTemplate => "net.ipv4.vs.expire_quiescent_template",
            Self::RunEstimation => "net.ipv4.vs.run_estimation",
            Self::ScheduleIcmp => "net.ipv4.vs.schedule_icmp",
            Self::SloppyTcp => "net.ipv4.vs.sloppy_tcp",
            Self::SyncPersistMode => "net.ipv4.vs.sync_persist_mode",
            Self::SyncRefreshPeriod => "net.ipv4.vs.sync_refresh_period",
            Self::SyncThreshold => "net.ipv4.vs.sync_threshold",
        }
    }

    /// Returns the name below `net.ipv4.vs`, such as `backup_only`.
    pub fn short_name(self) -> &'static str {
        &self.name()[PREFIX.len()..]
    }

    /// Returns the sysctl with this [short name](Self::short_name).
    pub fn from_short_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|sysctl| sysctl.short_name() == name)
    }

    /// Returns the key for lvs-core's `sysctl` module.
    pub fn key(self) -> Key {
        key_of(self.short_name())
    }

    /// Returns the file in /proc/sys.
    pub fn path(self) -> PathBuf {
        PathBuf::from("/proc/sys").join(self.name().replace('.', "/"))
    }

    /// Returns the current value, or `None` if the kernel lacks the sysctl.
    ///
    /// # Errors
    /// The file cannot be read, or does not hold one number.
    pub fn read(self) -> Result<Option<i32>, SysctlError> {
        sysctl::read(&self.key())
    }

    /// Sets the value.
    ///
    /// # Errors
    /// The kernel lacks the sysctl, or this process may not change it.
    pub fn write(self, value: i32) -> Result<(), SysctlError> {
        sysctl::write(&self.key(), value)
    }

    /// Returns the current value, or `None` if it cannot be read.
    pub fn value(self) -> Option<i32> {
        self.read().ok().flatten()
    }

    /// Returns true if the sysctl can be read and is not 0.
    pub fn is_on(self) -> bool {
        self.value().is_some_and(|value| value != 0)
    }

    /// Returns true if the sysctl can be read and is 0.
    pub fn is_off(self) -> bool {
        self.value() == Some(0)
    }

    /// Returns true if a command may turn the sysctl on, or advise that.
    ///
    /// If two directors forward to each other, `expire_nodest_conn` moves a reused port from this host's own server to
    /// the peer. The peer's synchronized entry then sends it back for as long as the client retries.
    pub fn is_safe_in(self, layout: Layout) -> bool {
        self != Self::ExpireNodestConn || !layout.may_loop()
    }

    /// Returns true if the administrator left the sysctl off, and a daemon has turned it on.
    pub fn is_temporary(self) -> bool {
        self.is_on() && self.admin_value() == Some(0)
    }

    /// Like [`Self::value`], but returns 0 instead of a [temporary](Self::is_temporary) value.
    pub fn admin_value(self) -> Option<i32> {
        let can_be_borrowed =
            matches!(self, Self::ExpireNodestConn | Self::ExpireQuiescentTemplate | Self::BackupOnly);
        self.value().map(|value| if can_be_borrowed && value == BORROWED { 0 } else { value })
    }
}

/// The facts that show whether this director and its peer forward to each other. An unknown fact is false.
#[derive(Clone, Copy, Debug, Default)]
pub struct Layout {
    /// True if `tcpcheck watch` has the option `--by-vip`.
    pub has_by_vip: bool,
    /// True if this host is one of the real servers in question.
    pub is_real_server: bool,
    /// True if one of the kernel's sync daemons runs.
    pub has_sync_daemon: bool,
    /// True if [`IpvsSysctl::BackupOnly`] is on.
    pub is_backup_only: bool,
}

impl Layout {
    /// Reads from the kernel the layout for a change that concerns these real servers.
    ///
    /// # Errors
    /// The sync daemons cannot be listed.
    pub fn read(servers: impl IntoIterator<Item = IpAddr>) -> io::Result<Self> {
        let own = LazyCell::new(addresses);
        if !servers.into_iter().any(|server| own.contains(&server)) {
            return Ok(Self::default());
        }

        let daemons = Client::open().map_err(io::Error::other)?.daemons().map_err(io::Error::other)?;
        Ok(Self {
            is_real_server: true,
            has_sync_daemon: !daemons.is_empty(),
            is_backup_only: IpvsSysctl::BackupOnly.is_on(),
            ..Self::default()
        })
    }

    fn may_loop(self) -> bool {
        self.has_by_vip || (self.is_real_server && self.has_sync_daemon && !self.is_backup_only)
    }
}

/// Returns the key of a sysctl that lvs-core's `sysctl_advice` calls by its [short name](IpvsSysctl::short_name).
pub fn key_of(short_name: &str) -> Key {
    Key::path(&format!("{PREFIX}{short_name}").replace('.', "/"))
}

impl fmt::Display for IpvsSysctl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[cfg(test)]
mod tests {
    use lvs_core::ipvs::sysctl_advice;

    use super::*;

    #[test]
    fn all_spellings_name_the_same_sysctl() {
        for sysctl in IpvsSysctl::ALL {
            assert_eq!(sysctl.key().to_string(), sysctl.name());
            assert_eq!(sysctl.path(), PathBuf::from("/proc/sys/net/ipv4/vs").join(sysctl.short_name()));
            assert_eq!(IpvsSysctl::from_short_name(sysctl.short_name()), Some(sysctl));
        }
    }

    #[test]
    fn expire_nodest_conn_is_unsafe_if_the_peer_forwards_to_this_host() {
        let both_roles = Layout { is_real_server: true, has_sync_daemon: true, ..Layout::default() };
        for (layout, is_safe) in [
            (Layout::default(), true),
            (Layout { has_by_vip: true, ..Layout::default() }, false),
            (both_roles, false),
            (Layout { is_backup_only: true, ..both_roles }, true),
            (Layout { has_sync_daemon: false, ..both_roles }, true),
            (Layout { is_real_server: false, ..both_roles }, true),
        ] {
            assert_eq!(IpvsSysctl::ExpireNodestConn.is_safe_in(layout), is_safe, "{layout:?}");
            assert!(IpvsSysctl::ExpireQuiescentTemplate.is_safe_in(layout), "{layout:?}");
        }
    }

    #[test]
    fn each_evaluated_sysctl_is_known() {
        for name in sysctl_advice::NAMES {
            assert!(IpvsSysctl::from_short_name(name).is_some(), "{name}");
        }
    }
}
