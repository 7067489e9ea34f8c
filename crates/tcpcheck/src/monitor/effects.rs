//! What the daemon must do after a call of `Monitor::observe` or `Monitor::settle`.
//!
//! The daemon destructures these types without `..`, so a new effect does not compile until it is handled.

use lvs_core::time::Time;

use crate::config::build_checks::ServerId;
use crate::monitor::EngineCommand;
use crate::monitor::event::Event;

/// The immediate effects of one attempt. Its effects on the table, and its events, are part of the next [`Changes`].
#[derive(Debug, Default)]
pub(crate) struct OutcomeEffects {
    /// When the check runs again. `None` if it is removed, suspended or idle.
    pub next_attempt: Option<Time>,
    /// The commands that start the standbys of a probe that has begun to fail.
    pub standby_starts: Vec<EngineCommand>,
    /// The warnings about probes that are ignored from now on.
    pub probe_warnings: Vec<String>,
}

/// Everything that has changed since the monitor last settled. The daemon applies the fields in this order, so that
/// a notify script sees the table that its event describes.
#[derive(Debug)]
pub(crate) struct Changes {
    /// The indexes of the virtual servers that have changed.
    pub services: Vec<u32>,
    /// True if the state file must be written.
    pub is_unsaved: bool,
    pub reports: Reports,
}

/// The notifications and log lines of [`Changes`], in the order in which they are due.
#[derive(Debug)]
pub(crate) struct Reports {
    /// The servers that passed while their virtual server was held back. Their up events are notified but not logged,
    /// because thousands of lines would trigger the journal's rate limit.
    pub first_passes: Vec<ServerId>,
    pub events: Vec<Event>,
}
