//! The differences that the lists of services and VIPs do not show.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

/// One difference between what a daemon runs and its files. It contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Difference {
    /// A setting has another value.
    Named {
        /// The owner of the setting, such as `instance VI_1`.
        subject: String,
        /// The setting.
        setting: Setting,
        /// The running value.
        old: String,
        /// The planned value.
        new: String,
    },
    /// An option of tcpcheck has another value.
    Option {
        /// The option, such as `--reset-after`.
        name: String,
        /// The running value.
        old: String,
        /// The planned value.
        new: String,
        /// The number of services, if the option changes how each of them treats a failure.
        services: Option<usize>,
    },
    /// This subject differs in something that has no [`Setting`].
    Other(String),
    /// The connection sync is switched on.
    AddedSync,
    /// The connection sync is switched off.
    RemovedSync,
    /// This VRRP instance is new.
    AddedInstance(String),
    /// This VRRP instance is gone.
    RemovedInstance(String),
    /// A VIP belongs to another instance.
    MovedVip {
        /// The address.
        vip: IpAddr,
        /// The running instance.
        from: String,
        /// The planned instance.
        to: String,
    },
    /// An instance would no longer accept the advertisements of today's master.
    LosesMaster {
        /// The planned instance.
        instance: String,
        /// The master's address.
        master: IpAddr,
        /// The setting that would not match, such as `VRID`.
        cause: String,
    },
    /// An instance that is not an address owner would have a source of advertisements as a VIP.
    TakesSource {
        /// The planned instance.
        instance: String,
        /// The address.
        vip: IpAddr,
    },
}

/// The settings whose values are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Setting {
    /// A service's scheduler.
    Scheduler,
    /// A service's persistence timeout.
    Persistence,
    /// A service's sorry server, with its forwarding method.
    SorryServer,
    /// An instance's name.
    Name,
    /// An instance's virtual router ID.
    Vrid,
    /// An instance's interface.
    Interface,
    /// An instance's configured priority.
    Priority,
    /// The scripts that an instance tracks, without their arguments.
    TrackedScripts,
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Scheduler => "scheduler",
            Self::Persistence => "persistence",
            Self::SorryServer => "sorry server",
            Self::Name => "name",
            Self::Vrid => "VRID",
            Self::Interface => "interface",
            Self::Priority => "priority",
            Self::TrackedScripts => "tracked scripts",
        })
    }
}
