//! The safeguards of `--prune`, which would delete every service that an empty or partly parsed file lacks.

use lvs_core::conf::model::Outline;
use lvs_core::conf::{Diag, Severity};

use super::unknown_format::CODE_INCLUDE_MISSING;

/// The error for an empty table with --prune.
pub(super) const EMPTY_TABLE_ERROR: &str = "it has no virtual service, and --prune would delete every service of the kernel; to confirm that, add --allow-empty";

/// The options that control the deletion of services that are not in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::Args)]
pub(crate) struct PruneArgs {
    /// Delete services that are not in the file
    #[arg(long)]
    pub(crate) prune: bool,
    /// With --prune, accept a file without services and delete every service
    #[arg(long, requires = "prune")]
    pub(super) allow_empty: bool,
}

/// Turns warnings about skipped parts of a keepalived.conf into errors, because `--prune` would delete their services.
pub(super) fn skipped_is_error(findings: &mut [Diag], outline: &Outline) {
    let skipped = |d: &Diag| {
        let at_top = d.at.as_ref().is_some_and(|e| outline.skipped.contains(&e.place));
        at_top || matches!(d.code, CODE_INCLUDE_MISSING | "unexpected-brace")
    };
    for d in findings.iter_mut().filter(|d| d.severity == Severity::Warning && skipped(d)) {
        d.severity = Severity::Error;
        // The intended block is unknown, so the error applies to every tool.
        d.block = None;
        d.message.push_str("; with --prune, services in the skipped part would be deleted");
    }
}
