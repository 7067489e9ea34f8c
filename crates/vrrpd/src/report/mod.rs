//! Builds and formats the status of a running vrrpd.
//!
//! The text output and the metrics are derived from its `Report`, so they always agree with `vrrpd status --json`. Ages are in
//! seconds. Timestamps are Unix times computed from the monotonic clock, so they stay consistent when the wall clock is set.

pub(crate) mod connection_sync;
pub mod handover;
pub mod metrics;
mod status_builder;
pub mod status_terminal;
pub mod status_text;

pub use status_builder::{Moment, build};
pub use status_text::summary;

#[cfg(test)]
pub(crate) mod tests;
