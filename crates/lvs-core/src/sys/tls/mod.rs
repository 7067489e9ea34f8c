//! TLS for health checks, through the host's OpenSSL.

mod client;
mod openssl_loader;

pub use client::{Context, Identity, Negotiated, Stream};
