//! Reports state changes of instances and sync groups to notify scripts, FIFOs and email.
//!
//! A sync group is reported after its members, with priority 0. The scripts of each instance or group run in order, but none waits
//! more than a second for its predecessors.

pub(crate) mod delivery_queue;
mod event;
pub(crate) mod exit_wait;
pub mod notifier;
mod script_args;

pub use event::Event;
