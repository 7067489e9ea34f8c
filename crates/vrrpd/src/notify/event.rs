//! The events that notifications report, and the state names that scripts receive.

use crate::protocol::event::State;

/// An event of an instance or sync group that triggers notifications.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The instance or sync group became master.
    Master,
    /// The instance or sync group became backup.
    Backup,
    /// The instance or sync group entered FAULT.
    Fault,
    /// The daemon is shutting down.
    Stop,
    /// A reload removed the instance or sync group, and `notify_deleted` is configured.
    Deleted,
    /// A reload removed the instance or sync group, and `notify_deleted` is not configured. Reported as FAULT.
    Removed,
    /// The master received an advertisement with a lower priority.
    LowerPriority,
    /// The effective priority changed. The value is true if the instance is master.
    Priority(bool),
}

impl Event {
    /// Returns the event for a transition to `to`, or `None` if that state is not reported.
    pub fn of(to: State) -> Option<Self> {
        match to {
            State::Master => Some(Self::Master),
            // keepalived has no RELEASED state. Like a backup, a released instance holds no VIPs.
            State::Backup | State::Released => Some(Self::Backup),
            State::Fault => Some(Self::Fault),
            State::Stopped => Some(Self::Stop),
            State::Init | State::Leaving => None,
        }
    }

    /// Returns the state name that scripts and FIFOs receive.
    pub fn name(self) -> &'static str {
        match self {
            Self::Master => "MASTER",
            Self::Backup => "BACKUP",
            Self::Fault | Self::Removed => "FAULT",
            Self::Stop => "STOP",
            Self::Deleted => "DELETED",
            Self::LowerPriority => "MASTER_RX_LOWER_PRI",
            Self::Priority(true) => "MASTER_PRIORITY",
            Self::Priority(false) => "BACKUP_PRIORITY",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_that_keepalived_lacks_are_not_reported() {
        assert_eq!(Event::of(State::Leaving), None);
        assert_eq!(Event::of(State::Released), Some(Event::Backup));
        assert_eq!(Event::of(State::Stopped), Some(Event::Stop));
    }
}
