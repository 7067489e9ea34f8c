//! The IPVS sysctls that tcpcheck turns on and restores.
//!
//! [`roll`] holds them for one roll or evacuation. [`reset_after`] holds a [`lease`] for as long as [`demand`] and
//! [`orphans`] find it necessary. Both take the same [`loan`], and neither ends it while the other needs it.

mod counters;
pub(crate) mod demand;
pub(crate) mod lease;
mod loan;
mod orphans;
pub(crate) mod pause;
pub(crate) mod reset_after;
mod restart_time;
pub(crate) mod roll;
mod servers_file;
