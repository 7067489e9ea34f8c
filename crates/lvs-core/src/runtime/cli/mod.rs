//! The command-line parts that all commands share: usage errors, `--config-id`, `check` and `completions`.

mod brace_tolerance;
mod check_args;
mod completions;
mod config_id;
#[cfg(feature = "testing")]
mod doc_checks;
mod exit;
mod reload_errors;
mod usage_errors;
mod wait;

pub use brace_tolerance::BraceTolerance;
pub use check_args::{CheckArgs, ReportArgs};
pub use completions::{Candidate, CompletionsArgs, dynamic_candidates, interfaces, typed_option_value};
pub use config_id::ConfigId;
#[cfg(feature = "testing")]
pub use doc_checks::{bad_examples, missing_in_manual};
pub use exit::finish;
pub use usage_errors::parse;
pub use wait::{Wait, WaitError};
