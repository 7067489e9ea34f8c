//! Prints an `auth_hmac` block without its keys.

use std::collections::BTreeSet;

use super::{Writer, quote};
use crate::conf::model::AuthHmac;

/// The text printed instead of an inline key. It is too short to be accepted as a key.
const PLACEHOLDER: &str = "REDACTED";

pub(super) fn print(out: &mut Writer, auth: &AuthHmac) {
    out.block("auth_hmac", |out| {
        for id in auth.keys.keys().chain(auth.key_files.keys()).collect::<BTreeSet<_>>() {
            let file = auth.key_files.get(id).map(|path| quote(&format!("file:{path}")));
            out.line(format_args!("key {id} {}", file.as_deref().unwrap_or(PLACEHOLDER)));
        }
        out.line(format_args!("active_key {}", auth.active_key));
        out.line(format_args!("mode {}", auth.mode.name()));
        match auth.time_window {
            Some(window) => out.line(format_args!("time_window {}", window.as_secs_f64().ceil())),
            None => out.line("anti_replay monotonic"),
        }
    });
}
