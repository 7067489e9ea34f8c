//! The notify scripts and FIFOs of a configuration.

use std::fmt;

use lvs_core::conf::model::{Command, Global, Notify};

use crate::script_lookup::{Programs, pipes};

/// Whether a notification is about an instance or a sync group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SubjectKind {
    /// A `vrrp_instance`.
    Instance,
    /// A `vrrp_sync_group`.
    Group,
}

impl fmt::Display for SubjectKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Instance => "INSTANCE",
            Self::Group => "GROUP",
        })
    }
}

/// The notification settings of a configuration.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct NotifyConfig {
    /// The notify scripts of each instance and sync group, with its name.
    pub notify: Vec<(SubjectKind, String, Notify)>,
    /// `global_defs`, for the script user, script security, FIFOs and email.
    pub global: Global,
    /// The resolved programs of the scripts.
    pub programs: Programs,
}

impl NotifyConfig {
    /// Returns the commands of all notify scripts and FIFO readers.
    pub fn commands(&self) -> impl Iterator<Item = &Command> {
        let readers = pipes(&self.global).filter_map(|fifo| fifo.script.as_ref());
        self.notify.iter().flat_map(|(_, _, notify)| notify.commands()).chain(readers)
    }
}
