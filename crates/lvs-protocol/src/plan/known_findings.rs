//! Separates the findings that an edit has caused from those of the running configuration.

use std::collections::BTreeSet;

use lvs_core::compatibility::Compatibility;
use lvs_core::conf::schema::Tool;
use lvs_core::conf::{Diag, Severity};
use lvs_core::runtime::config::load;
use serde::{Deserialize, Serialize};

use super::digest;

/// The digests of a configuration's warnings and errors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownFindings(BTreeSet<u64>);

impl KnownFindings {
    /// Records the findings of a configuration that is being loaded.
    pub fn of(findings: &[Diag]) -> Self {
        Self(findings.iter().filter(|finding| finding.severity != Severity::Note).map(identity).collect())
    }

    /// Returns the codes of the warnings that are not known.
    pub fn new_codes(&self, warnings: &[Diag]) -> BTreeSet<String> {
        warnings.iter().filter(|warning| self.lacks(warning)).map(|warning| warning.code.to_owned()).collect()
    }

    /// Returns the new errors in a file. A start of the `keepalived` command tolerates them, but its reload fails.
    pub fn new_errors(&self, path: &str, tool: Tool) -> Vec<String> {
        // The caller has loaded the file, and has reported an unreadable one.
        let Ok(parsed) = load(Compatibility::Keepalived, path, tool, None) else { return Vec::new() };
        let mut errors = Vec::new();
        for finding in &parsed.findings {
            let is_harmless = finding.code == "extra-brace" && parsed.config.outline.skipped.is_empty();
            if finding.stops(tool, false) && self.lacks(finding) && !is_harmless {
                errors.push(finding.headline());
            }
        }
        errors
    }

    fn lacks(&self, finding: &Diag) -> bool {
        !self.0.contains(&identity(finding))
    }
}

/// Identifies a finding by the text of its line, which other edits do not change. A missing brace moves to the last block.
fn identity(finding: &Diag) -> u64 {
    let line = finding.at.as_ref().filter(|_| finding.code != "missing-brace");
    digest(&(finding.code, line.map(|line| line.text.trim())))
}
