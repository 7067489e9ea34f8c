//! Keeps new `mh` services out of the table until each of their checks has an outcome (`--announce`).
//!
//! The kernel rebuilds the lookup table for every weight change, but only once for a service that is added complete.
//! Clients are unaffected, because the VIP waits for the same outcomes.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::build_checks::ServerId;

/// The virtual servers that stay out of the table, and what they wait for.
#[derive(Default)]
pub(crate) struct DeferredServices {
    /// The number of missing outcomes for each waiting virtual server.
    pub services: BTreeMap<u32, usize>,
    /// The checks whose outcomes are missing.
    pub checks: BTreeSet<u32>,
    /// Real servers that passed while their virtual server was waiting, and have not been reported yet.
    pub passed: Vec<ServerId>,
}
