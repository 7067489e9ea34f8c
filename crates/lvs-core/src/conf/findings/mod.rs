//! Collects and formats errors, warnings and notes about a configuration. The rules themselves are in `parse` and
//! `validate`.

pub(super) mod blocks_without_effect;
mod collector;
mod diagnostic;
mod location;
pub(crate) mod redact_secrets;
pub mod report;

pub(super) use collector::{Finding, Findings};
pub use diagnostic::{Diag, Excerpt, Severity};
pub use location::{At, Files, Place};
