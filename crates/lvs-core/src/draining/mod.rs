//! Draining real servers: the weights to set, the connections to wait for, and the progress display.

mod progress_bar;
mod sh_slots;

pub use progress_bar::{Progress, RemainingConnections, clock};
pub use sh_slots::sh_weights;
