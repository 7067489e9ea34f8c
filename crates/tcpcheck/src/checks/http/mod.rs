//! HTTP_GET and SSL_GET checks. `fetch` drives one attempt, and `request` describes and rates each page.

mod error;
pub(crate) mod fetch;
mod mask_query;
mod parse_response;
mod regex;
mod regex_thread;
mod request;
pub mod tls;

pub use error::HttpError;
pub(crate) use mask_query::mask_option;
pub use parse_response::{Response, WINDOW_BYTES};
pub use regex::{Pattern, validate_regex};
pub use request::{HttpCheck, Page};

#[cfg(test)]
mod tests;
