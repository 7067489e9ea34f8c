//! The results of the checks that a reload has changed.

use serde::{Deserialize, Serialize};

/// A service none of whose real servers has passed its changed checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnprovenService {
    /// The [`ServiceName`](super::ServiceName).
    pub name: String,
    /// True if a server may still pass its first attempts. Otherwise all servers have failed.
    pub is_pending: bool,
    /// A failed check and its reason, if there is one.
    pub failure: Option<String>,
}
