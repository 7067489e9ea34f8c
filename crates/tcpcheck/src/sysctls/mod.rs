//! The IPVS sysctls that tcpcheck turns on and restores.
//!
//! [`roll`] holds them for one roll or evacuation, and [`reset_after`] for as long as a daemon has that option.
//! Neither turns off what the other still needs.

pub(crate) mod reset_after;
pub(crate) mod roll;
