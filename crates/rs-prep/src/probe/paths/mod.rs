//! Runs the stages of `probe` for the paths of many VIPs together, and rates each path.

mod route;
mod run;
mod verdict;

pub(crate) use run::observe;
