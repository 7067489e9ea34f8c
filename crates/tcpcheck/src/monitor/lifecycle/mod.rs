//! How the monitor gets its state at a start, and keeps it through a reload.

pub(super) mod initial_state;
pub(super) mod reload_carry_over;
mod startup_events;
