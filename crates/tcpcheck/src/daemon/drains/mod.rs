//! Connects drains, evacuations and shared drains to the event loop.

mod changes;
mod evacuation;
pub(super) mod sharing;
mod stopped_rolls;
