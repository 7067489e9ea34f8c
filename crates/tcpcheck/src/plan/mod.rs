//! Decides the kernel's table and the two sysctls that move clients. Nothing here does I/O or reads a clock.
//!
//! Start at [`decide::plan`]. It takes the [`facts`] of the servers that are not simply in service, and [`entry`] has its
//! rules for one server. The [`Planner`] keeps those facts between two cycles, and [`table`] builds whole services
//! from the result.

mod decide;
mod entry;
pub(crate) mod facts;
pub(crate) mod observation;
mod planner;
mod sh_slots;
pub(crate) mod table;
#[cfg(test)]
pub(crate) mod tests;
mod watch_list;

pub(crate) use decide::SysctlPlan;
pub(crate) use planner::Planner;
pub(crate) use watch_list::Moves;
