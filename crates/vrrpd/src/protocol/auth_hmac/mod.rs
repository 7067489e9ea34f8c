//! `auth_hmac`: HMAC-SHA256 signatures on advertisements, in the format of keepalived 2.4.
//!
//! Every received advertisement passes [`Authenticator::verify`] before it is parsed. The messages with shared drains
//! use the same keys and trailer.

mod authenticator;
mod replay;
mod trailer;

pub use authenticator::{AuthError, Authenticator, Verified};
pub use replay::{Clocks, Sequence};
pub use trailer::without_trailer;
