//! Reads the rules file.

use anyhow::{anyhow, ensure};
use lvs_core::conf::{self, MAX_FILE_BYTES, Severity};
use lvs_core::sys::file;
use lvs_core::sys::resolver::{Hosts, Lookups};
use lvs_core::table_file::TableFile;
use lvs_protocol::candidates::Kind;

/// The file has no valid rule, but may have some once its host names resolve.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Unresolved(String);

/// A rules file, with the addresses of its host names.
#[derive(Default)]
pub(crate) struct Resolved {
    pub file: TableFile,
    pub hosts: Hosts,
    /// True if a host name has not resolved.
    pub has_failed_name: bool,
}

impl Resolved {
    pub(crate) fn parse(path: &str, text: &str, lookups: &Lookups) -> Self {
        let file = TableFile::parse(path, text, lookups);
        Self { file, hosts: lookups.hosts(), has_failed_name: lookups.has_failed() }
    }

    /// Reads the file. Bad rules are skipped, and reported as findings.
    pub(super) fn read(path: &str) -> anyhow::Result<Self> {
        let candidate = Kind::Rules.substitute();
        let path = candidate.as_deref().unwrap_or(path);

        let bytes = file::read_input(path, MAX_FILE_BYTES)
            .map_err(|e| anyhow!("{path}: {e}; create it with 'ipvsctl save {path}'"))?;
        let resolved = Self::parse(path, &conf::decode(&bytes), &Lookups::default());

        if let Some(finding) =
            resolved.file.findings.iter().find(|finding| finding.severity == Severity::Error)
        {
            let has_rule = !resolved.file.table.services.is_empty();
            ensure!(has_rule || !resolved.has_failed_name, Unresolved(finding.to_string()));
            ensure!(
                has_rule,
                "{finding}\n{path} has no valid rule; --rules takes a file from 'ipvsctl save', and --config other files"
            );
        }
        Ok(resolved)
    }
}

/// Reads the file, without regard to a running table. Bad rules are skipped, and reported as findings.
pub(crate) fn read(path: &str) -> anyhow::Result<TableFile> {
    Ok(Resolved::read(path)?.file)
}

/// Reads the file for a reload, which fails on any bad rule.
pub(super) fn read_valid(path: &str) -> anyhow::Result<Resolved> {
    let resolved = Resolved::read(path)?;
    let errors = resolved.file.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let errors: Vec<_> = errors.map(ToString::to_string).collect();
    ensure!(errors.is_empty(), errors.join("\n"));
    Ok(resolved)
}
