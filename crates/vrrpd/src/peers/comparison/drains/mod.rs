//! Relays the entries of `tcpcheck watch --share-drains` between the directors.
//!
//! A `message` belongs to one instance, and takes the way of its advertisements. It must pass the same `authentication`.

mod authentication;
mod message;
mod relay;

pub use message::DrainMessage;
pub(super) use relay::Relay;
