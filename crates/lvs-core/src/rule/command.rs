//! The parsed form of an ipvsadm command.

use crate::ipvs::plan::Op;
use crate::ipvs::table::ServiceKey;

/// A parsed ipvsadm command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// A change to the table, timeouts or sync daemons.
    Op(Op),
    /// `-L`: list the table, connections, timeouts or sync daemons.
    List(List),
    /// `-S`: print the table as rule lines.
    Save {
        /// `-n`: do not resolve host and service names.
        numeric: bool,
    },
    /// `-R`: apply rule lines from standard input.
    Restore,
    /// `-h`: print the help.
    Help,
    /// `--version`: print the version.
    Version,
}

/// The options of `-L`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "each is named as its option")]
pub struct List {
    /// The only service to list, if one was given.
    pub service: Option<ServiceKey>,
    pub numeric: bool,
    pub connections: bool,
    pub timeouts: bool,
    pub daemons: bool,
    pub stats: bool,
    pub rate: bool,
    pub exact: bool,
    pub thresholds: bool,
    pub persistent_conn: bool,
    pub tun_info: bool,
    pub no_sort: bool,
}
