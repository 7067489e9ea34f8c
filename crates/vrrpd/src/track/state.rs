//! The kinds of tracked objects and their states.

use serde::Serialize;

/// The state of a tracked object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum TrackState {
    /// There is no result yet.
    Unknown,
    /// There is no result yet, and the object counts as failed until there is one (`init_fail`).
    Presumed,
    /// The object cannot be observed and is ignored, such as a rejected script or a BFD session without BIRD.
    Off,
    /// The object is healthy.
    Up,
    /// The object has failed.
    Down,
    /// A script has failed, but may do so on every host: it is provisional and has never passed, or it no longer starts.
    Doubtful,
    /// The number in a tracked file.
    Value(i64),
}
