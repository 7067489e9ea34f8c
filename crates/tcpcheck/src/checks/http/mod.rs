//! HTTP_GET and SSL_GET checks. `fetch` drives one attempt over a `connection`, and `validate_response` rates each
//! page.

pub(crate) mod connection;
mod error;
pub(crate) mod fetch;
mod parse_response;
mod regex;
mod regex_thread;
mod request;
pub mod tls;
mod validate_response;

pub use error::HttpError;
pub use parse_response::{Response, WINDOW_BYTES};
pub use regex::{Pattern, validate_regex};
pub use request::{HttpCheck, Page};

#[cfg(test)]
mod tests;
