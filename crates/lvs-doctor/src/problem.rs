//! One finding of a diagnosis or comparison.

use serde::{Deserialize, Serialize};

/// The severity of a problem. The variants are ordered worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    /// Clients fail now.
    Critical,
    /// Redundancy or capacity is reduced, or clients will fail later.
    Warning,
    /// The check could not run.
    Unknown,
    /// A planned state, such as a drain.
    Note,
    /// Harmless by itself; reported only if it explains another problem.
    Hint,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Problem {
    pub code: String,
    pub severity: Severity,
    pub subject: String,
    pub cause: String,
    pub effect: String,
    pub fix: String,
    /// The code of the problem that explains this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symptom_of: Option<String>,
}
