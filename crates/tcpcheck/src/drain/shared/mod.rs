//! `--share-drains`: a drain or resume on one director reaches the others, and the newest one for each server wins.
//!
//! [`merge`] and [`directors`] decide, without I/O. [`relays`] holds the connections to vrrpd, which does the networking.

pub(crate) mod directors;
pub(crate) mod merge;
pub(crate) mod relays;

use std::time::Duration;

/// A director or a vrrpd counts as gone after three lost messages.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(7);
