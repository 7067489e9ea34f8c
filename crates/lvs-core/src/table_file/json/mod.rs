//! The JSON format that `ipvsctl list --json` prints and `apply` and `diff` read; see ipvsctl's schema/list.schema.json.
//!
//! On input, counters are optional, and so is every setting that has a default in rule lines.

mod change;
mod document;
mod positions;
mod read;

pub use change::change_to_json;
pub use document::{SnapshotDocument, to_json};
pub(super) use positions::Positions;
pub(super) use read::read;
