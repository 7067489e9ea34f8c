//! VRRP (RFC 9568 and RFC 3768) without I/O: packets, timers, and the state machines of routers and sync groups.
//!
//! RFC 9568 calls the master the Active Router. This crate says "master", as keepalived's configuration and logs do.

pub mod auth_ah;
pub mod auth_hmac;
pub mod event;
pub mod foreign_routers;
pub mod packet;
pub mod params;
pub mod router;
pub mod sync_group;
pub mod timers;
pub mod transition_reason;
pub mod validate;
