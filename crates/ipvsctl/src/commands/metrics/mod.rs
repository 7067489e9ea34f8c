//! `ipvsctl metrics`: the table's counters in Prometheus' text exposition format.
//!
//! Names follow Prometheus' conventions (base units, `_total` on counters); the labels that name a service or a
//! server are those of node_exporter's ipvs collector, so that a dashboard needs only another prefix. Rates are
//! left out: Prometheus computes them from the counters.

mod command;
mod definitions;

pub(crate) use command::{Args, run};
