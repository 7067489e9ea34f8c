//! Relays the entries of `tcpcheck watch --share-drains` between the directors.
//!
//! A `message` belongs to one instance, and takes the way of its advertisements. It must pass the same `authentication`.
//! `carriers` chooses the instances, and `outbox` the time.

mod authentication;
mod carriers;
mod message;
mod outbox;
mod relay;

pub use message::DrainMessage;
pub(super) use relay::Relay;
