//! The JSON format that `ipvsctl list --json` prints and `apply` and `diff` read; see schema/list.schema.json.
//!
//! On input, counters are optional, and so is every setting that has a default in rule lines.

mod document;
mod error_messages;
mod positions;
mod read;

pub use document::{Document, ServerDoc, ServiceDoc, SnapshotDocument};
pub(crate) use positions::Positions;
pub use read::ValidationError;
pub(crate) use read::{JsonError, read};
