//! IPVS wire formats: generic netlink constants ([`uapi`]), requests ([`encode`]) and responses ([`decode`]), and the
//! connection synchronization protocol between directors ([`sync`]).

pub mod decode;
pub mod encode;
pub mod sync;
pub mod uapi;

#[cfg(test)]
mod tests;
