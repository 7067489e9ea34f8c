//! HTTP_GET and SSL_GET checks.
//!
//! `request` builds requests and validates responses, `parse_response` parses them, and `regex_thread` runs the regex.
//! `fetch`, `connection` and `tls` do the I/O.

pub(crate) mod connection;
mod error;
pub(crate) mod fetch;
pub(crate) mod parse_response;
mod regex_thread;
mod request;
pub mod tls;

pub use crate::checks::http::parse_response::{MAX_RESPONSE_BYTES, Pattern, Response};
pub use error::HttpError;
pub use request::{HttpCheck, Page, validate};
