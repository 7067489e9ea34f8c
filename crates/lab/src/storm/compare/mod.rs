//! Compares what a site observes under keepalived and under lvs-tools, as pure functions.
//!
//! Every difference must be covered by a rule in `intended`.

mod difference;
mod intended;
mod observation;
mod verdict;

pub use observation::Topic;

pub(crate) use difference::Difference;
pub(crate) use intended::Intended;
pub(crate) use observation::{Event, Key, Observation};
pub(crate) use verdict::{Step, Verdict};

#[cfg(test)]
mod tests;
