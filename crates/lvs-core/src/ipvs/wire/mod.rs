//! IPVS's generic netlink format: constants ([`uapi`]), requests ([`encode`]) and responses ([`decode`]).

pub mod decode;
pub mod encode;
pub mod uapi;

#[cfg(test)]
mod tests;
