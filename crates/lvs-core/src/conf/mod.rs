//! Parses, validates and prints keepalived.conf.
//!
//! | Step | Module | Job |
//! |---|---|---|
//! | 1 | `syntax` | Expands includes and definitions, and builds a tree of statements. |
//! | 2 | `parse` | Looks up each keyword in [`schema`] and stores its arguments in the [`model`]. |
//! | 3 | `validate` | Applies the rules that involve several settings, several blocks or the host. |
//! | 4 | [`findings`] | Reports every error, warning and note as a [`Diag`], in file order. |
//!
//! [`schema`] lists the keywords with their ranges and descriptions, [`model`] has their fields and defaults, and
//! [`print`](mod@print) converts a [`Config`] back to text. No step does I/O.

mod environment;
pub mod findings;
mod limits;
pub mod model;
mod parse;
mod pipeline;
pub mod print;
pub mod schema;
mod syntax;
mod umask;
mod validate;

pub(crate) use environment::ReadKeyFile;
pub use environment::{DroppedVrrp, Env, Host, KeyFile, RegexValidator};
pub use findings::{At, Diag, Excerpt, Files, Place, Severity};
pub use limits::MAX_FILE_BYTES;
pub use model::Config;
pub use pipeline::{Parsed, parse};
pub(crate) use syntax::decoded;
pub use syntax::{IncludeError, Loader, NoFiles, decode};
pub use umask::parse_umask;
pub use validate::{avoid_vmac_names, both_roles};

#[cfg(test)]
mod tests;
