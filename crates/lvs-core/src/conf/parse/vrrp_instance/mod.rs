//! Reads `vrrp_instance`.
//!
//! `block` collects the lines in a draft, and `required_settings` derives the values that depend on several lines.

pub(in crate::conf) mod auth_hmac;
mod auth_pass;
pub(super) mod block;
mod required_settings;
mod virtual_ipaddress;

#[cfg(test)]
mod tests;
