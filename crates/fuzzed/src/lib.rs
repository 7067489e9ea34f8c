//! The fuzz targets. Each function takes arbitrary bytes and panics if an invariant is violated.
//!
//! `scripts/fuzz TARGET SECONDS` runs a target under libFuzzer, and `tests/smoke.rs` runs a short deterministic sample.
//! Each fix for a fuzzing failure gets a regression test next to the fixed code.

// Fuzz targets report failures by panicking.
#![allow(clippy::panic)]

mod auth_hmac;
mod check_responses;
mod conf;
mod control_input;
mod drain_message;
mod ipvs;
pub mod seeds;
mod vrrp;

pub use auth_hmac::{auth_hmac, auth_hmac_seeds};
pub use check_responses::{check_responses, http};
pub use conf::{conf, conf_growth};
pub use control_input::control_input;
pub use drain_message::{drain_message, drain_message_seeds};
pub use ipvs::{ip_vs_conn, netlink, rule_lines};
pub use vrrp::{replay, vrrp_packet};
