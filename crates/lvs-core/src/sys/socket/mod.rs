//! IP sockets for VRRP and health checks.

pub mod echo;
mod error_queue;
mod options;
pub mod raw;
pub mod tcp;
pub mod udp;

pub use options::{CapAck, Icmp4Filter, Icmp6Filter};
pub(super) use options::{borrow, receive_waiting};
