//! Connects evacuations and shared drains to the event loop.

mod evacuation;
pub(super) mod sharing;
