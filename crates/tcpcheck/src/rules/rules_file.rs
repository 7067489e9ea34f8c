//! Reads the rules file.

use anyhow::{anyhow, ensure};
use lvs_core::conf::{self, MAX_FILE_BYTES, Severity};
use lvs_core::internal::Lookups;
use lvs_core::sys::file;
use lvs_core::table_file::TableFile;
use lvs_protocol::candidates::Kind;

/// The file has no valid rule, but may have some once its host names resolve.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Unresolved(String);

/// Reads the file for a start. Bad rules are skipped, and reported as findings.
pub(crate) fn read(path: &str) -> anyhow::Result<TableFile> {
    let candidate = Kind::Rules.substitute();
    let path = candidate.as_deref().unwrap_or(path);

    let bytes = file::read_input(path, MAX_FILE_BYTES)
        .map_err(|e| anyhow!("{path}: {e}; create it with 'ipvsctl save {path}'"))?;
    let names = Lookups::default();
    let parsed = TableFile::parse(path, &conf::decode(&bytes), &names);

    if let Some(finding) = parsed.findings.iter().find(|finding| finding.severity == Severity::Error) {
        ensure!(!parsed.table.services.is_empty() || !names.has_failed(), Unresolved(finding.to_string()));
        ensure!(
            !parsed.table.services.is_empty(),
            "{finding}\n{path} has no valid rule; --rules takes a file from 'ipvsctl save', and --config other files"
        );
    }
    Ok(parsed)
}

/// Reads the file for a reload, which fails on any bad rule.
pub(super) fn read_valid(path: &str) -> anyhow::Result<TableFile> {
    let file = read(path)?;
    let errors = file.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let errors: Vec<_> = errors.map(ToString::to_string).collect();
    ensure!(errors.is_empty(), errors.join("\n"));
    Ok(file)
}
