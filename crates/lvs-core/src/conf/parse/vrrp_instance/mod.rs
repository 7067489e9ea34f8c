//! Reads `vrrp_instance`.
//!
//! `block` collects the lines in a draft, and `required_settings` derives the values that depend on several lines.

mod address_family;
pub(in crate::conf) mod auth_hmac;
mod auth_pass;
pub(super) mod block;
mod required_settings;
mod unicast_peer;
mod use_vmac;
mod version_and_advert_int;
mod virtual_ipaddress;

#[cfg(test)]
mod tests;
