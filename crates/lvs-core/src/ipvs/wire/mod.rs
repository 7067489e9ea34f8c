//! IPVS's generic netlink format: constants ([`uapi`]), requests ([`encode`]) and responses ([`decode`]).

pub mod decode;
pub mod encode;
mod in_place;
pub mod uapi;

#[cfg(test)]
mod tests;
