//! Selects the scripts of an event and builds their arguments.
//!
//! The order is keepalived's: first the script of the state, such as `notify_master`, with only its own arguments; then `notify`,
//! with `INSTANCE|GROUP NAME STATE PRIORITY` appended.

use lvs_core::conf::model::{Command, Notify};

use super::Event;
use crate::config::notify::SubjectKind;

/// A script that an event triggers.
#[derive(Debug)]
pub(super) struct ScriptCall<'a> {
    /// The configuration keyword of the script, such as `notify_master`.
    pub keyword: &'static str,
    /// The configured command.
    pub command: &'a Command,
    /// The arguments to append.
    pub arguments: Vec<String>,
}

/// Returns the scripts of an event in the order in which they run.
pub(super) fn script_calls<'a>(
    notify: &'a Notify,
    kind: SubjectKind,
    name: &str,
    event: Event,
    priority: u8,
) -> Vec<ScriptCall<'a>> {
    let (keyword, specific) = match event {
        Event::Master => ("notify_master", &notify.master),
        Event::Backup => ("notify_backup", &notify.backup),
        Event::Fault => ("notify_fault", &notify.fault),
        Event::Stop => ("notify_stop", &notify.stop),
        Event::Deleted => ("notify_deleted", &notify.deleted),
        Event::LowerPriority => ("notify_master_rx_lower_pri", &notify.master_rx_lower_pri),
        Event::Removed | Event::Priority(_) => ("notify", &None),
    };
    // `notify` runs only for state changes.
    let any = notify.any.as_ref().filter(|_| !matches!(event, Event::LowerPriority | Event::Priority(_)));
    let arguments = vec![kind.to_string(), name.to_owned(), event.name().to_owned(), priority.to_string()];
    let specific = specific.iter().map(|command| ScriptCall { keyword, command, arguments: Vec::new() });
    specific.chain(any.map(|command| ScriptCall { keyword: "notify", command, arguments })).collect()
}

#[cfg(test)]
mod tests;
