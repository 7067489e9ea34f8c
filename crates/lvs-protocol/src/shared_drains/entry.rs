//! The newest command that a director knows for one server.

use serde::{Deserialize, Serialize};

use crate::server_selection::{DrainMode, Drained};

/// With this limit, a signed message fits into IPv6's smallest packet.
pub const MAX_ENTRIES_PER_MESSAGE: usize = 40;

const GRACEFUL: u8 = 1;
const NOW: u8 = 2;
const ROLLED: u8 = 4;
const EVACUATED: u8 = 8;
const LEFT_MARKS: u8 = 16;

/// The state of a server, and when it was set. Of two entries for one server, the greater one wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DrainEntry {
    /// The server or host.
    pub server: Drained,
    /// The time of the command in milliseconds since 1970, or 0 for a drain from before the option was set.
    pub stamp: u64,
    /// What the command has left.
    pub state: DrainState,
}

/// How far a server is out of service. The default is a resumed server.
///
/// The order of the fields decides between entries with the same stamp, so all releases must keep it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "u8", try_from = "u8")]
pub struct DrainState {
    /// `None` if the server has no drain of its own. That of its host may still cover it.
    pub mode: Option<DrainMode>,
    /// True if an evacuation has finished.
    pub is_evacuated: bool,
    /// True if an evacuation has removed the server from its firewall marks.
    pub has_left_marks: bool,
    /// True if the drain belongs to a roll.
    pub is_rolled: bool,
}

/// A byte that no command of this release produces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:#04x} is not the state of a drain")]
pub struct InvalidState(u8);

impl From<DrainState> for u8 {
    fn from(state: DrainState) -> Self {
        let mode = match state.mode {
            None => 0,
            Some(DrainMode::Graceful) => GRACEFUL,
            Some(DrainMode::Now) => NOW,
        };
        let flag = |is_set: bool, bit: u8| if is_set { bit } else { 0 };

        mode | flag(state.is_rolled, ROLLED)
            | flag(state.is_evacuated, EVACUATED)
            | flag(state.has_left_marks, LEFT_MARKS)
    }
}

impl TryFrom<u8> for DrainState {
    type Error = InvalidState;

    fn try_from(byte: u8) -> Result<Self, InvalidState> {
        let is_rolled = byte & ROLLED != 0;
        let mode = match byte & !(ROLLED | EVACUATED | LEFT_MARKS) {
            GRACEFUL => Some(DrainMode::Graceful),
            0 if !is_rolled => None,
            NOW if !is_rolled => Some(DrainMode::Now),
            _ => return Err(InvalidState(byte)),
        };

        Ok(Self {
            mode,
            is_evacuated: byte & EVACUATED != 0,
            has_left_marks: byte & LEFT_MARKS != 0,
            is_rolled,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_bytes_round_trip_and_have_a_fixed_order() {
        let mut states: Vec<DrainState> = (0..=u8::MAX).filter_map(|byte| byte.try_into().ok()).collect();
        states.sort();

        let bytes: Vec<u8> = states.into_iter().map(u8::from).collect();
        assert_eq!(bytes, [0, 16, 8, 24, 1, 5, 17, 21, 9, 13, 25, 29, 2, 18, 10, 26]);
    }
}
