//! The inputs of a parser run besides the text: the configuration ID, the dialect and facts about the host.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;

use crate::addr::Family;
use crate::compatibility::Compatibility;
use crate::conf::model::Url;

/// The environment in which a configuration is parsed.
#[derive(Clone, Debug, Default)]
pub struct Env {
    /// The configuration ID for `@id` lines and `${_INSTANCE}`, by convention the host name up to the first dot.
    pub id: String,
    /// Facts about the target host. `None` disables host-specific findings.
    pub host: Option<Host>,
    /// The seed for `${_RANDOM}`. The same seed gives the same configuration.
    pub seed: u64,
    /// The validator for `regex` lines. `None` skips their validation.
    pub regex: Option<RegexValidator>,
    /// The name under which the daemons run, which changes the meaning of a few lines.
    pub compatibility: Compatibility,
    /// The reader of the key files of `auth_hmac`. `None` leaves them unread.
    pub read_key_file: Option<ReadKeyFile>,
}

/// Reads the key file at an absolute path.
pub(crate) type ReadKeyFile = fn(&str) -> io::Result<KeyFile>;

/// A key file of `auth_hmac`.
pub struct KeyFile {
    pub(crate) contents: Vec<u8>,
    pub(crate) is_world_readable: bool,
}

/// Validates the `regex` of a URL, and returns the reason if the HTTP check cannot use it.
pub type RegexValidator = fn(&Url) -> Result<(), String>;

/// Facts about the host, used for host-specific findings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Host {
    /// The names of the host's network interfaces.
    pub interfaces: BTreeSet<String>,
    /// The world-readable configuration files, named as they were given or included.
    pub exposed: BTreeSet<String>,
    /// The reason why each missing or disallowed program cannot be run, keyed by
    /// `Command::program_and_user`.
    pub refused: BTreeMap<String, String>,
    /// The host's IP addresses.
    pub addresses: BTreeSet<IpAddr>,
    /// Whether `net.ipv4.vs.backup_only` is set, which disables IPVS forwarding while the sync receiver runs.
    pub backup_only: bool,
    /// The VRRP advertisements that the host's firewall drops.
    pub dropped_vrrp: Vec<DroppedVrrp>,
}

/// A class of VRRP advertisements that this host's firewall drops.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DroppedVrrp {
    /// The interface on which the advertisements arrive.
    pub interface: String,
    /// The address family of the advertisements.
    pub family: Family,
    /// True for multicast advertisements, false for unicast.
    pub multicast: bool,
    /// The firewall rule that drops the advertisements.
    pub rule: String,
    /// A shell command that allows the advertisements.
    pub allow: String,
}
