//! Keeps the host in the desired state.
//!
//! Each instance, and the static configuration, is an *owner* with its own desired state. A *pass* plans the difference for one
//! owner and applies it one short operation per call, so that the event loop can send advertisements in between. A pass runs when
//! the desired state changes, when the kernel reports a change, after a failure, and periodically.

pub mod change_order;
pub mod desired_state;
mod lock_probe;
mod operations;
mod owner_state;
mod save_and_recover;
mod scheduler;

pub use scheduler::{Event, Reconciler};
