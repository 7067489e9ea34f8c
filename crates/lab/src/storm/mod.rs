//! Random schedules of operator actions and faults, played against the real daemons.
//!
//! [`plan`] turns a seed into a schedule and shrinks failing schedules. [`play`] runs a schedule on a cluster of namespaces.
//! [`check`] decides whether the cluster has converged, and [`compare`] whether a site behaves as it does under keepalived.
//! Only [`play`] does I/O. doc/architecture.md lists the invariants.

pub mod check;
pub mod compare;
pub mod plan;
pub mod play;
