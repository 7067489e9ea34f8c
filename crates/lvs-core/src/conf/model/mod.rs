//! The typed form of a keepalived.conf: one struct per block, with defaults applied and source locations attached.
//!
//! Inherited values are already resolved. For example, a real server without a port has the port of its virtual server,
//! and an instance without `garp_master_delay` has the global value. [`is_written`](crate::conf::At::is_written)
//! distinguishes explicit values from defaults. Blocks with errors are left out and reported as [`crate::conf::Diag`]s.

mod auth_hmac;
mod config;
mod defaults;
mod email;
mod global_defs;
mod health_check;
mod invalid_blocks;
mod routes_and_rules;
mod script_command;
mod tracking;
mod virtual_server;
mod vrrp_instance;

pub use auth_hmac::{AuthHmac, HmacKey, HmacKeyError, HmacMode};
pub use config::Config;
pub(crate) use defaults::{
    DEFAULT_PERSISTENCE_SECS, DEFAULT_PRIORITY, DEFAULT_STATIC_INTERFACE, DEFAULT_UNICAST_TTL, DEFAULT_WEIGHT,
};
pub use email::Mail;
pub use global_defs::{Fifo, FlushOnStop, Garp, GarpGroup, Global, SyncDaemon, VrrpVersion};
pub use health_check::{
    Check, CheckKind, Dns, DnsType, FileCheck, Http, HttpVersion, Misc, Probe, ReplyByte, Ssl, Status, Udp,
    Url,
};
pub use invalid_blocks::{LeftOut, Outline};
pub use routes_and_rules::{Extra, Route, Rule, StaticAddress, TrackGroup};
pub use script_command::Command;
pub use tracking::{BfdSession, LinkDelay, Reference, Script, TrackFile, TrackProcess, Weight};
pub use virtual_server::{GroupEntry, RealServer, ServerGroup, ServiceId, Sorry, Target, VirtualServer};
pub use vrrp_instance::{
    Address, AddressVmac, Authentication, Broadcast, InitialState, Instance, Notify, Peer, SyncGroup,
    Tracking, Unicast, Vmac,
};
