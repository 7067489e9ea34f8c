//! Compares what a site observes under keepalived and under lvs-tools, as pure functions.
//!
//! Every difference must be in the list of [`INTENDED`] ones.

mod difference;
mod intended;
mod observation;
mod verdict;

pub use intended::{INTENDED, Intended};
pub use observation::Topic;

pub(crate) use difference::Difference;
pub(crate) use observation::{Event, Key, Observation};
pub(crate) use verdict::{Step, Verdict};

#[cfg(test)]
mod tests;
